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
import type { DataOwner, Sharing } from './data-buffers.js'
import { addDigest, hashAccess, hashContent, hashIdentity, hashZnode } from './digest.js'
import { DivergenceError } from './divergence-error.js'
import type { ZnodeRecord } from './record.js'
import type { CreateTxn, Digest } from './txn.js'

// The indexes in `Znode.#numbers`.
const CZXID = 0
const CTIME = 1
const MZXID = 2
const MTIME = 3
const PZXID = 4
const IDENTITY = 5
const CONTENT = 6
const HASH = 7

const NO_NAMES: readonly string[] = Object.freeze([])

export class Znode implements DataOwner {
  // The fields that reads use come first. So they are close together in memory, which makes reads among a million
  // znodes faster.
  /** The access control list. The default is the object {@link OPEN_ACL} itself. */
  acl: readonly Acl[]
  #stat: Stat | undefined = undefined
  /** `data` as a JSON value and as text. Each is `undefined` until a read has decoded it. */
  json: unknown = undefined
  text: string | undefined = undefined
  data: Uint8Array | undefined
  /** The session that owns the ephemeral; 0 for a persistent znode. */
  readonly owner: SessionId
  /** `CONTAINER`, a time to live in ms, or `KEPT` for any other znode, including an ephemeral. */
  readonly retention: Retention
  version: number
  /** Number of children ever created. This is also the sequence number of the next sequential child. */
  created: number
  /** Version of `acl`. */
  aversion: number
  numChildren: number = 0
  // The children form a ring in the order of their creation. With a `Set` of their names, loading a large
  // tree takes a third longer.
  #firstChild: Znode | undefined = undefined
  #next: Znode = this
  #previous: Znode = this
  /** The znode in whose ring this one is. */
  #parent: Znode | undefined = undefined
  #name = ''
  /** The cache of `childNames`. */
  #childNames: string[] | undefined = undefined
  /** The zxids, times and hashes. As fields, each would be an object of its own for the garbage collector. */
  readonly #numbers: number[]
  /** Hash of ACL, ACL version and retention; 0 for the defaults. */
  #access: Digest
  sharing: Sharing | undefined = undefined
  sharingIndex: number = 0

  /**
   * Use {@link createZnode} or {@link znodeFromRecord}.
   *
   * @param from  A record, or the znode to copy.
   */
  constructor(from: Omit<ZnodeRecord, 'path'>, identity: Digest, content: Digest) {
    const { acl = OPEN_ACL, aversion = 0, retention = KEPT } = from
    this.acl = acl
    this.data = from.data
    this.owner = from.owner
    this.retention = retention
    this.version = from.version
    this.created = from.created
    this.aversion = aversion
    const { czxid, ctime, mzxid, mtime, pzxid } = from
    this.#numbers = [czxid, ctime, mzxid, mtime, pzxid, identity, content, Number.NaN]
    this.#access = hashAccess(identity, this)
    this.#numbers[HASH] = this.#count()
  }

  get czxid(): Zxid {
    return this.#numbers[CZXID]!
  }

  get ctime(): number {
    return this.#numbers[CTIME]!
  }

  get mzxid(): Zxid {
    return this.#numbers[MZXID]!
  }

  get mtime(): number {
    return this.#numbers[MTIME]!
  }

  get pzxid(): Zxid {
    return this.#numbers[PZXID]!
  }

  get #identity(): Digest {
    return this.#numbers[IDENTITY]!
  }

  get #content(): Digest {
    return this.#numbers[CONTENT]!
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
    return this.#numbers[HASH]!
  }

  /**
   * Compares the znode with its hash, before its state goes to other members. Reads all of its data.
   *
   * @param zxid The zxid to report in the error.
   * @throws DivergenceError if a bit has flipped in memory since the last txn that changed the znode.
   */
  prove(path: string, zxid: Zxid): void {
    const isIntact =
      this.hash === this.#count() &&
      this.#access === hashAccess(this.#identity, this) &&
      this.#identity === hashIdentity(path, this.czxid, this.ctime, this.owner) &&
      this.#content === hashContent(this.data, this.mzxid, this.mtime, this.version)
    if (isIntact) return
    throw new DivergenceError(
      zxid,
      this.hash,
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
    this.#numbers[HASH] = this.#count()
    this.#stat = undefined
  }

  setData(data: Uint8Array | undefined, version: number, zxid: Zxid, time: number): void {
    this.data = data
    this.json = undefined
    this.text = undefined
    this.version = version
    this.#numbers[MZXID] = zxid
    this.#numbers[MTIME] = time
    this.#numbers[CONTENT] = hashContent(data, zxid, time, version)
    this.#numbers[HASH] = this.#count()
    this.#stat = undefined
  }

  /** Records that the txn at `zxid` created or deleted a child. `created` counts all children ever created. */
  childrenChanged(created: number, zxid: Zxid): void {
    this.created = created
    this.#numbers[PZXID] = zxid
    this.#numbers[HASH] = this.#count()
    this.#stat = undefined
  }

  /** The names of the children, oldest first. Do not change the array, and do not keep it beyond the next txn. */
  get childNames(): readonly string[] {
    if (this.#firstChild === undefined) return NO_NAMES
    if (this.#childNames !== undefined) return this.#childNames
    const names: string[] = []
    let child = this.#firstChild
    for (; names.length < this.numChildren; child = child.#next) names.push(child.#name)
    this.#childNames = names
    return names
  }

  /** Yields the same names as `childNames`, without making an array. The tree must not change meanwhile. */
  *children(): Generator<string, undefined> {
    let child = this.#firstChild
    for (let left = this.numChildren; left > 0 && child !== undefined; left--) {
      yield child.#name
      child = child.#next
    }
  }

  hasChild(name: string, child: Znode): boolean {
    return child.#parent === this && child.#name === name
  }

  /** `child` must not have a parent yet. */
  addChild(name: string, child: Znode): void {
    const first = (this.#firstChild ??= child)
    child.#parent = this
    child.#name = name
    child.#next = first
    child.#previous = first.#previous
    first.#previous.#next = child
    first.#previous = child
    this.#childNames?.push(name)
    this.countChildren(1)
  }

  /** Takes this znode from the children of its parent, if it has one. */
  leaveParent(): void {
    const parent = this.#parent
    if (parent === undefined) return
    if (parent.#firstChild === this)
      parent.#firstChild = this.#next === this ? undefined : this.#next
    this.#previous.#next = this.#next
    this.#next.#previous = this.#previous
    this.#parent = undefined
    this.#next = this
    this.#previous = this
    parent.#childNames = undefined
    parent.countChildren(-1)
  }

  /** Changes only the number of children. An overlay calls it for its copies, which have no ring. */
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
