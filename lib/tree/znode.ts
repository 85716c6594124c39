/**
 * One znode in memory. It caches partial hashes, so that its part of the digest is quick to update. It does not know
 * its path or its watchers. In an overlay it is a copy that has only the number of its children, not their names.
 */
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import type { SessionId } from '../protocol/request.js'
import { KEPT } from '../protocol/retention.js'
import type { Retention } from '../protocol/retention.js'
import type { Stat } from '../protocol/stat.js'
import type { Zxid } from '../protocol/zxid.js'
import { addDigest, hashAccess, hashContent, hashIdentity, hashZnode } from './digest.js'
import { DivergenceError } from './divergence-error.js'
import type { ZnodeRecord } from './record.js'
import type { CreateTxn, Digest } from './txn.js'

export class Znode {
  // The fields that reads use come first. So they are close together in memory, which makes reads among a million
  // znodes faster.
  /** The access control list. The default is the object {@link OPEN_ACL} itself. */
  acl: readonly Acl[]
  #stat: Stat | undefined = undefined
  /** `data` as a JSON value and as text. Each is `undefined` until a read has decoded it. */
  json: unknown = undefined
  text: string | undefined = undefined
  data: Uint8Array | undefined
  readonly czxid: Zxid
  readonly ctime: number
  /** The session that owns the ephemeral; 0 for a persistent znode. */
  readonly owner: SessionId
  /** `CONTAINER`, a time to live in ms, or `KEPT` for any other znode, including an ephemeral. */
  readonly retention: Retention
  // Numbers that change begin as 0, not as `undefined`. Then V8 overwrites them in place, and allocates nothing.
  mzxid: Zxid = 0
  mtime: number = 0
  pzxid: Zxid = 0
  version: number
  /** Number of children ever created. This is also the sequence number of the next sequential child. */
  created: number
  /** Version of `acl`. */
  aversion: number
  numChildren: number = 0
  /** Names of the children; `undefined` if there are none, to save memory. */
  children: Set<string> | undefined = undefined
  readonly #identity: Digest
  #content: Digest = 0
  /** Hash of ACL, ACL version and retention; 0 for the defaults. */
  #access: Digest
  #hash: Digest = 0

  /**
   * Use {@link createZnode} or {@link znodeFromRecord}.
   *
   * @param from  A record, or the znode to copy.
   */
  constructor(from: Omit<ZnodeRecord, 'path'>, identity: Digest, content: Digest) {
    const { acl = OPEN_ACL, aversion = 0, retention = KEPT } = from
    this.acl = acl
    this.data = from.data
    this.czxid = from.czxid
    this.ctime = from.ctime
    this.owner = from.owner
    this.retention = retention
    this.mzxid = from.mzxid
    this.mtime = from.mtime
    this.pzxid = from.pzxid
    this.version = from.version
    this.created = from.created
    this.aversion = aversion
    this.#identity = identity
    this.#content = content
    this.#access = hashAccess(identity, this)
    this.#hash = this.#count()
  }

  /** The stat as ZooKeeper shows it. The object is frozen, built on first use and cached until the znode changes. */
  get stat(): Stat {
    // `??=` would look into the stat object, which costs a cache miss in a large tree.
    if (this.#stat === undefined) this.#stat = Object.freeze(this.toStat())
    return this.#stat
  }

  /** Builds a new `Stat`. Unlike `stat`, the result is neither frozen nor cached. */
  toStat(): Stat {
    return {
      czxid: this.czxid,
      mzxid: this.mzxid,
      pzxid: this.pzxid,
      ctime: this.ctime,
      mtime: this.mtime,
      version: this.version,
      // cversion counts creations plus deletions of children, and deletions = created − numChildren.
      cversion: 2 * this.created - this.numChildren,
      aversion: this.aversion,
      ephemeralOwner: this.owner,
      dataLength: this.data === undefined ? 0 : this.data.length,
      numChildren: this.numChildren,
    }
  }

  /** This znode's part of the digest. */
  get hash(): Digest {
    return this.#hash
  }

  /**
   * Compares the znode with its hash, before its state goes to other members. Reads all of its data.
   *
   * @param zxid The zxid to report in the error.
   * @throws DivergenceError if a bit has flipped in memory since the last txn that changed the znode.
   */
  prove(path: string, zxid: Zxid): void {
    const isIntact =
      this.#hash === this.#count() &&
      this.#access === hashAccess(this.#identity, this) &&
      this.#identity === hashIdentity(path, this.czxid, this.ctime, this.owner) &&
      this.#content === hashContent(this.data, this.mzxid, this.mtime, this.version)
    if (isIntact) return
    throw new DivergenceError(
      zxid,
      this.#hash,
      this.#count(),
      `znode ${path} has changed in memory without a txn: it no longer matches its hash`,
    )
  }

  #count(): Digest {
    const hash = hashZnode(this.#identity, this.#content, this.pzxid, this.created)
    return this.#access === 0 ? hash : addDigest(hash, this.#access)
  }

  /** `acl` must come from `Store.replaceAcl`, so that znodes with equal lists share one object. */
  setAcl(acl: readonly Acl[], aversion: number): void {
    this.acl = acl
    this.aversion = aversion
    this.#access = hashAccess(this.#identity, this)
    this.#hash = this.#count()
    this.#stat = undefined
  }

  setData(data: Uint8Array | undefined, version: number, zxid: Zxid, time: number): void {
    this.data = data
    this.json = undefined
    this.text = undefined
    this.version = version
    this.mzxid = zxid
    this.mtime = time
    this.#content = hashContent(data, zxid, time, version)
    this.#hash = this.#count()
    this.#stat = undefined
  }

  /** Records that the txn at `zxid` created or deleted a child. `created` counts all children ever created. */
  childrenChanged(created: number, zxid: Zxid): void {
    this.created = created
    this.pzxid = zxid
    this.#hash = this.#count()
    this.#stat = undefined
  }

  addChild(name: string): void {
    this.children ??= new Set()
    this.children.add(name)
    this.numChildren = this.children.size
    this.#stat = undefined
  }

  /** Does nothing if there is no such child. */
  removeChild(name: string): void {
    if (this.children === undefined) return
    this.children.delete(name)
    this.numChildren = this.children.size
    if (this.numChildren === 0) this.children = undefined
    this.#stat = undefined
  }

  /** Changes the number of children of a copy that does not keep their names. */
  countChildren(change: 1 | -1): void {
    this.numChildren += change
    this.#stat = undefined
  }

  /**
   * A copy for an overlay: the same state and hashes, the number of children but not their names.
   */
  copy(): Znode {
    const copy = new Znode(this, this.#identity, this.#content)
    copy.numChildren = this.numChildren
    return copy
  }

  toRecord(path: string): ZnodeRecord {
    const record = {
      path,
      data: this.data,
      czxid: this.czxid,
      ctime: this.ctime,
      mzxid: this.mzxid,
      mtime: this.mtime,
      pzxid: this.pzxid,
      version: this.version,
      created: this.created,
      owner: this.owner,
    }
    const { acl, aversion, retention } = this
    if (acl === OPEN_ACL && aversion === 0 && retention === KEPT) return record
    return { ...record, acl, aversion, retention }
  }
}

/** The znode that the txn at `zxid` creates. It keeps `data` and `acl`, which must not be changed afterwards. */
export function createZnode(txn: CreateTxn, zxid: Zxid, time: number): Znode {
  return znodeFromRecord({
    path: txn.path,
    data: txn.data,
    czxid: zxid,
    ctime: time,
    mzxid: zxid,
    mtime: time,
    pzxid: zxid,
    version: 0,
    created: 0,
    owner: txn.owner,
    acl: txn.acl,
    retention: txn.retention,
  })
}

/** A znode from a snapshot, without children: they have their own rows. */
export function znodeFromRecord(record: ZnodeRecord): Znode {
  const { path, data, czxid, ctime, mzxid, mtime, version, owner } = record
  const identity = hashIdentity(path, czxid, ctime, owner)
  return new Znode(record, identity, hashContent(data, mzxid, mtime, version))
}
