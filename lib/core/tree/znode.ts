/**
 * One znode in memory. It caches partial hashes, so that its part of the digest is quick to update. It does not know
 * its watchers. In an overlay it is a copy that has only the number of its children, not their names.
 *
 * Most znodes are persistent leaves with the open ACL, and each thread has its own copy of them. So a znode has fields
 * only for such a leaf. The rest is in `Family` and `Traits`.
 */
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { nameOf } from '../protocol/path.js'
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
const IDENTITY = 4
const CONTENT = 5
const HASH = 6

const NO_NAMES: readonly string[] = Object.freeze([])

/** The fields of a znode that has or had children. */
interface Family {
  created: number
  count: number
  pzxid: Zxid
  /**
   * The children form a ring in the order of their creation. With a `Set` of their names, loading a large tree takes a
   * third longer.
   */
  first: Znode | undefined
  /** The cache of `childNames`. */
  names: string[] | undefined
  /** True if the children have their names. Until the first `childNames` they have their paths, which cost nothing. */
  isNamed: boolean
}

/** The fields that most znodes leave at their defaults. */
interface Traits {
  readonly owner: SessionId
  readonly retention: Retention
  readonly aversion: number
  /** Hash of ACL, ACL version and retention; 0 for the defaults. */
  readonly access: Digest
}

const USUAL: Traits = { owner: 0, retention: KEPT, aversion: 0, access: 0 }

export class Znode implements DataOwner {
  // The fields that reads use come first. So they are close together in memory, which makes reads among a million
  // znodes faster.
  /** The access control list. The default is the object {@link OPEN_ACL} itself. */
  acl: readonly Acl[]
  #stat: Stat | undefined = undefined
  /** `data` as a JSON value and as text. Each is `undefined` until a read has decoded it. */
  json: unknown = undefined
  text: string | undefined = undefined
  /** Data in a shared buffer has no view until it is read, because a view takes 100 bytes. */
  #data: Uint8Array | undefined
  #traits: Traits
  sharing: Sharing | undefined = undefined
  sharingIndex: number = 0
  #dataOffset = 0
  dataLength: number
  version: number
  #family: Family | undefined = undefined
  #next: Znode = this
  #previous: Znode = this
  /** The znode in whose ring this one is. */
  #parent: Znode | undefined = undefined
  /** The name or the path of this znode; see `Family.isNamed`. */
  #name = ''
  /** The zxids, times and hashes. As fields, each would be an object of its own for the garbage collector. */
  readonly #numbers: number[]

  /**
   * Use {@link createZnode} or {@link znodeFromRecord}.
   *
   * @param from  A record, or the znode to copy.
   */
  constructor(
    from: Omit<ZnodeRecord, 'path' | 'data'>,
    data: Uint8Array | undefined,
    identity: Digest,
    content: Digest,
  ) {
    const { acl = OPEN_ACL, aversion = 0, retention = KEPT, owner } = from
    this.acl = acl
    this.#data = data
    this.dataLength = data?.length ?? 0
    this.version = from.version
    const { czxid, ctime, mzxid, mtime, pzxid, created } = from
    this.#numbers = [czxid, ctime, mzxid, mtime, identity, content, Number.NaN]
    if (created !== 0 || pzxid !== czxid) this.#family = familyOf(created, pzxid)
    const access = hashAccess(identity, { acl, aversion, retention })
    const isUsual = owner === 0 && retention === KEPT && aversion === 0 && access === 0
    this.#traits = isUsual ? USUAL : { owner, retention, aversion, access }
    this.#numbers[HASH] = this.#count()
  }

  /** The session that owns the ephemeral; 0 for a persistent znode. */
  get owner(): SessionId {
    return this.#traits.owner
  }

  /** `CONTAINER`, a time to live in ms, or `KEPT` for any other znode, including an ephemeral. */
  get retention(): Retention {
    return this.#traits.retention
  }

  /** Version of `acl`. */
  get aversion(): number {
    return this.#traits.aversion
  }

  /** Number of children ever created. This is also the sequence number of the next sequential child. */
  get created(): number {
    return this.#family?.created ?? 0
  }

  get numChildren(): number {
    return this.#family?.count ?? 0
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
    return this.#family === undefined ? this.czxid : this.#family.pzxid
  }

  get #identity(): Digest {
    return this.#numbers[IDENTITY]!
  }

  get #content(): Digest {
    return this.#numbers[CONTENT]!
  }

  /** The data, in a view that the znode keeps for further reads. */
  get data(): Uint8Array | undefined {
    if (this.#data === undefined) this.#data = this.peekData()
    return this.#data
  }

  /** The data, in a view that the znode does not keep. Use it for a walk over many znodes. */
  peekData(): Uint8Array | undefined {
    // Between `setData` and `Store.dataChanged`, `sharing` is still the buffer of the old data.
    if (this.#data !== undefined || this.dataLength === 0 || this.sharing === undefined)
      return this.#data
    return new Uint8Array(this.sharing.buffer, this.#dataOffset, this.dataLength)
  }

  placeData(data: Uint8Array | undefined, sharing: Sharing | undefined): void {
    this.sharing = sharing
    this.#data = sharing === undefined ? data : undefined
    if (sharing !== undefined) this.#dataOffset = data?.byteOffset ?? 0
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
      dataLength: this.dataLength,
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
      this.#traits.access === hashAccess(this.#identity, this) &&
      this.#identity === hashIdentity(path, this.czxid, this.ctime, this.owner) &&
      this.#content === hashContent(this.peekData(), this.mzxid, this.mtime, this.version)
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
    const { access } = this.#traits
    return access === 0 ? hash : addDigest(hash, access)
  }

  /** `acl` must come from `Store.replaceAcl`, so that znodes with equal lists share one object. */
  setAcl(acl: readonly Acl[], aversion: number): void {
    this.acl = acl
    const { owner, retention } = this.#traits
    const access = hashAccess(this.#identity, { acl, aversion, retention })
    this.#traits = { owner, retention, aversion, access }
    this.#numbers[HASH] = this.#count()
    this.#stat = undefined
  }

  /** In a tree, `Store.dataChanged` must follow. */
  setData(data: Uint8Array | undefined, version: number, zxid: Zxid, time: number): void {
    this.#data = data
    this.dataLength = data?.length ?? 0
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
    const family = this.#ownFamily()
    family.created = created
    family.pzxid = zxid
    this.#numbers[HASH] = this.#count()
    this.#stat = undefined
  }

  #ownFamily(): Family {
    return (this.#family ??= familyOf(0, this.czxid))
  }

  /** The names of the children, oldest first. Do not change the array, and do not keep it beyond the next txn. */
  get childNames(): readonly string[] {
    const family = this.#family
    if (family?.first === undefined) return NO_NAMES
    if (family.names !== undefined) return family.names
    const names: string[] = []
    for (let child = family.first; names.length < family.count; child = child.#next) {
      if (!family.isNamed) child.#name = nameOf(child.#name)
      names.push(child.#name)
    }
    family.isNamed = true
    family.names = names
    return names
  }

  /** Yields the same names as `childNames`, without making an array. The tree must not change meanwhile. */
  *children(): Generator<string, undefined> {
    let child = this.#family?.first
    for (let left = this.numChildren; left > 0 && child !== undefined; left--) {
      yield nameOf(child.#name)
      child = child.#next
    }
  }

  hasChild(name: string, child: Znode): boolean {
    return child.#parent === this && nameOf(child.#name) === name
  }

  /** `child` must not have a parent yet. */
  addChild(path: string, child: Znode): void {
    const family = this.#ownFamily()
    const first = (family.first ??= child)
    child.#parent = this
    child.#name = family.isNamed ? nameOf(path) : path
    child.#next = first
    child.#previous = first.#previous
    first.#previous.#next = child
    first.#previous = child
    family.names?.push(child.#name)
    this.countChildren(1)
  }

  /** Takes this znode from the children of its parent, if it has one. */
  leaveParent(): void {
    const parent = this.#parent
    if (parent === undefined) return
    const family = parent.#ownFamily()
    if (family.first === this) family.first = this.#next === this ? undefined : this.#next
    this.#previous.#next = this.#next
    this.#next.#previous = this.#previous
    this.#parent = undefined
    this.#next = this
    this.#previous = this
    family.names = undefined
    parent.countChildren(-1)
  }

  /** Changes only the number of children. An overlay calls it for its copies, which have no ring. */
  countChildren(change: 1 | -1): void {
    this.#ownFamily().count += change
    this.#stat = undefined
  }

  /**
   * A copy for an overlay: the same state and hashes, the number of children but not their names.
   */
  copy(): Znode {
    const copy = new Znode(this, this.peekData(), this.#identity, this.#content)
    if (this.numChildren !== 0) copy.#ownFamily().count = this.numChildren
    return copy
  }

  toRecord(path: string): ZnodeRecord {
    const record = {
      path,
      data: this.peekData(),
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

function familyOf(created: number, pzxid: Zxid): Family {
  return { created, count: 0, pzxid, first: undefined, names: undefined, isNamed: false }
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
  return new Znode(record, data, identity, hashContent(data, mzxid, mtime, version))
}
