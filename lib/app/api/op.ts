/**
 * Builders for the operations of a multi and of a multiRead. They only store their arguments. multi
 * and multiRead check and copy the arguments.
 */
import type { Acl } from '../../core/protocol/acl.js'
import type { OptionSet } from '../../core/base/option-set.js'
import type { Stat } from '../../core/protocol/stat.js'
import type { Encoding } from './data.js'

/** An operation of `multi` that creates a znode. `op.create` builds it. */
export interface CreateOp {
  /** The type of the operation. */
  readonly kind: 'create'
  /** The path of the new znode, without its sequence number. */
  readonly path: string
  /** The data of the new znode; `undefined` for an empty znode. */
  readonly data: string | Uint8Array | undefined
  /** The create mode and the ACL of the new znode. */
  readonly options: CreateOpOptions | undefined
}

/**
 * The create mode and the ACL of a new znode. Without options, the znode is persistent and open to
 * everybody.
 */
export interface CreateOpOptions {
  /**
   * Creates an ephemeral znode, which is deleted when this session is closed or expires, also if
   * the session object resumes. It cannot have children.
   *
   * @default false
   */
  readonly ephemeral?: boolean | undefined
  /**
   * Appends a sequence number of ten digits to the name: the number of children that the parent has
   * ever had. The result of the call has the actual path.
   *
   * @default false
   */
  readonly sequential?: boolean | undefined
  /**
   * Creates a container znode, which the leader deletes some time after its last child is gone. A
   * container that has never had a child stays. Cannot be combined with `ephemeral`, `sequential`
   * or `ttl`.
   *
   * @default false
   */
  readonly container?: boolean | undefined
  /**
   * Time to live (TTL) in ms, an integer from 1 to 2⁴⁰−1. The leader deletes the znode when its
   * data has not been set for this long, by the leader's wall clock, and it has no children.
   * Creating or deleting a child does not restart the time. Cannot be combined with `ephemeral` or
   * `container`. By default a znode has no TTL. Apache ZooKeeper refuses this option in its default
   * configuration.
   */
  readonly ttl?: number
  /**
   * The access control list of the znode, with at most 128 entries and 8 KiB. Children do not
   * inherit it.
   *
   * @default acl.open
   */
  readonly acl?: readonly Acl[] | undefined
}

export const CREATE_OP_OPTIONS: OptionSet<CreateOpOptions> = {
  ephemeral: true,
  sequential: true,
  container: true,
  ttl: true,
  acl: true,
}

/** An operation of `multi` that deletes a znode. `op.delete` builds it. */
export interface DeleteOp {
  /** The type of the operation. */
  readonly kind: 'delete'
  /** The path of the znode to delete. */
  readonly path: string
  /** The expected `stat.version`; −1 matches any version. */
  readonly version: number
}

/** An operation of `multi` that replaces a znode's data. `op.setData` builds it. */
export interface SetDataOp {
  /** The type of the operation. */
  readonly kind: 'setData'
  /** The path of the znode to write. */
  readonly path: string
  /** The new data. A string is stored as UTF-8. */
  readonly data: string | Uint8Array
  /** The expected `stat.version`; −1 matches any version. */
  readonly version: number
}

/** An operation of `multi` that asserts a znode's existence and version. `op.check` builds it. */
export interface CheckOp {
  /** The type of the operation. */
  readonly kind: 'check'
  /** The path of the znode that must exist. */
  readonly path: string
  /** The expected `stat.version`; −1 matches any version. */
  readonly version: number
}

/** An operation of a multi, made by a builder of `op`. */
export type Op = CreateOp | DeleteOp | SetDataOp | CheckOp

/** A read of `multiRead` that returns a znode's data. `op.getData` builds it. */
export interface GetDataOp<E extends Encoding = Encoding> {
  /** The type of the read. */
  readonly kind: 'getData'
  /** The path of the znode to read. */
  readonly path: string
  /** How the data is returned; `undefined` means `'buffer'`. */
  readonly encoding: E | undefined
}

/** A read of `multiRead` that lists a znode's children. `op.getChildren` builds it. */
export interface GetChildrenOp {
  /** The type of the read. */
  readonly kind: 'getChildren'
  /** The path of the znode whose children are listed. */
  readonly path: string
}

/** A read of a multiRead, made by a builder of `op`. */
export type ReadOp = GetDataOp | GetChildrenOp

/** The type of {@link op}. */
export interface OpBuilders {
  /** Builds an operation for `multi` that creates a znode, like {@link Coordinator.create}. */
  create(path: string, data?: string | Uint8Array, options?: CreateOpOptions): CreateOp
  /**
   * Builds an operation for `multi` that deletes a znode without children. The default version, −1,
   * matches any version.
   */
  delete(path: string, version?: number): DeleteOp
  /**
   * Builds an operation for `multi` that replaces a znode's data. The default version, −1, matches
   * any version.
   */
  setData(path: string, data: string | Uint8Array, version?: number): SetDataOp
  /**
   * Builds a precondition for `multi`, which changes nothing. The multi fails with `NO_NODE`,
   * `NO_AUTH` or `BAD_VERSION` unless the znode exists, may be read and has that version. The
   * default version, −1, matches any version.
   */
  check(path: string, version?: number): CheckOp
  // Without this overload, TypeScript would not infer 'buffer' for a `getData` without `encoding`
  // in a list of reads.
  /** Builds a read for `multiRead` that returns a znode's stat, and its data as a `Buffer`. */
  getData(
    path: string,
    options?: {
      /** Without an encoding, the data is a `Buffer`. */
      readonly encoding?: undefined
    },
  ): GetDataOp<'buffer'>
  /**
   * Builds a read for `multiRead` that returns a znode's stat, and its data in the given encoding.
   */
  getData<E extends Encoding = 'buffer'>(
    path: string,
    options?: {
      /**
       * Returns the data as a `Buffer`, as a string (`'utf8'`), or as deeply frozen JSON
       * (`'json'`).
       *
       * @default 'buffer'
       */
      readonly encoding?: E | undefined
    },
  ): GetDataOp<E>
  /** Builds a read for `multiRead` that returns a znode's stat and the names of its children. */
  getChildren(path: string): GetChildrenOp
}

/**
 * Returns a call's version, or −1 if the argument was left out. A default parameter would also
 * turn `stat?.version` into −1, and so drop the condition. `checkVersion` refuses `undefined`.
 */
export function versionOf(version: number | undefined, isPassed: boolean): number {
  return isPassed ? version! : -1
}

/**
 * Builders for the operations of {@link Coordinator.multi} and the reads of
 * {@link Coordinator.multiRead}, like ZooKeeper's `Op`. A builder only stores its arguments;
 * `multi` and `multiRead` validate and copy them.
 */
export const op: OpBuilders = {
  create: (path, data, options) => ({ kind: 'create', path, data, options }),
  delete: (path, ...rest) => ({
    kind: 'delete',
    path,
    version: versionOf(rest[0], rest.length > 0),
  }),
  setData: (path, data, ...rest) => ({
    kind: 'setData',
    path,
    data,
    version: versionOf(rest[0], rest.length > 0),
  }),
  check: (path, ...rest) => ({ kind: 'check', path, version: versionOf(rest[0], rest.length > 0) }),
  getData: <E extends Encoding = 'buffer'>(
    path: string,
    options?: { readonly encoding?: E | undefined },
  ): GetDataOp<E> => ({ kind: 'getData', path, encoding: options?.encoding }),
  getChildren: (path) => ({ kind: 'getChildren', path }),
}

/** A check that also names a zxid (`CheckOperation`). Only recipes use it. */
export interface ZxidCheckOp extends CheckOp {
  readonly zxid: number
}

/**
 * Succeeds only for the znode that was created at `czxid`. If the znode was deleted and created
 * again, it fails with `NO_NODE`.
 *
 * Like `checkUnchanged`, it is a plain `op.check` at Apache ZooKeeper.
 */
export function checkSameZnode(path: string, czxid: number): ZxidCheckOp {
  return { kind: 'check', path, version: -1, zxid: czxid }
}

/**
 * Succeeds only if the znode's data was not written since it had that stat, and no deletion or
 * restore came between.
 */
export function checkUnchanged(
  path: string,
  { version, czxid, mzxid }: Pick<Stat, 'version' | 'czxid' | 'mzxid'>,
): ZxidCheckOp {
  // After 2^32 − 1 writes the version is −1, which in a check matches any version.
  return { kind: 'check', path, version, zxid: version === -1 ? czxid : mzxid }
}
