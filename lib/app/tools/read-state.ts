/**
 * Reads the files of a replica that is not running, for tools. Znodes have the same form as in a
 * session's reads. ACLs are not checked, because access to the files gives access to all data.
 */
import { inspectDirectory, recoverState } from './inspect.js'
import type { DatabaseInspection, InspectOptions } from './inspect.js'
import type { Acl } from '../../core/protocol/acl.js'
import type { Stat } from '../../core/protocol/stat.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { checkPath } from '../api/arguments.js'

/**
 * Inspects all databases of a directory. The result is ordered by id.
 *
 * @throws ZooKeeperError STORAGE if the directory has no database.
 */
export function inspect(
  dir: string,
  options: InspectOptions = {},
): Promise<readonly DatabaseInspection[]> {
  return inspectDirectory(dir, options)
}

/** A znode with all fields that are stored in the files. */
export interface StoredZnode {
  readonly data: Uint8Array | undefined
  readonly stat: Stat
  readonly acl: readonly Acl[]
  /**
   * When the leader deletes the znode by itself. 0: never. −1: it is a container. Otherwise: after
   * this many ms without children and without a change of its data.
   */
  readonly retention: number
}

/**
 * The znodes in the files of a stopped replica. Reads throw ZooKeeperError `NO_NODE` for a missing
 * znode, and TypeError for an invalid path.
 */
export interface StoredState {
  /** Id of the replica whose files were read. */
  readonly id: number
  readonly path: string
  /** All txns up to this zxid are committed. Later txns in the log may never be committed. */
  readonly decided: Zxid
  /** The newest txn that the state includes. */
  readonly last: Zxid
  stat(path: string): Stat
  data(path: string): StoredZnode
  children(path: string): { readonly children: string[]; readonly stat: Stat }
}

/**
 * Reads the state of the replica `id`, or of the one with the newest log.
 *
 * @throws ZooKeeperError `SLOT_TAKEN` if a running process has the database open.
 * @throws ZooKeeperError `DAMAGED` if the database is damaged.
 * @throws ZooKeeperError `STORAGE` if there is no such database.
 */
export async function readState(dir: string, id?: number): Promise<StoredState> {
  const { id: found, path, tree, decided } = await recoverState(dir, id)
  const get = (of: string): NonNullable<ReturnType<typeof tree.get>> => {
    checkPath(of)
    const znode = tree.get(of)
    if (znode === undefined) throw new ZooKeeperError('NO_NODE', `no znode at ${of}`, { path: of })
    return znode
  }
  return {
    id: found,
    path,
    decided,
    last: tree.lastZxid,
    stat: (of) => get(of).stat,
    data: (of) => {
      const { data, stat, acl, retention } = get(of)
      return { data, stat, acl, retention }
    },
    children: (of) => {
      const znode = get(of)
      return { children: [...znode.children()], stat: znode.stat }
    },
  }
}
