/**
 * One znode in memory. It caches partial hashes, so that its part of the digest is quick to update.
 * It does not know its watchers. In an overlay it is a copy that has only the number and size
 * of its children, not their names.
 *
 * The object only points at a row (rows.ts), and rows are reused and moved. So **keep no `Znode` of
 * a tree beyond the next txn**. Its stats, data and records never change, and may be kept.
 */
// oxlint-disable max-lines -- one class gives access to all fields of a row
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
import { FLOATS, INTEGERS, PAGE_ROWS, withValue } from './rows.js'
import type { Family, Page, Rows, Traits } from './rows.js'
import { ZNODE_BYTES } from './size.js'
import type { CreateTxn, Digest } from './txn.js'

// The offsets of the fields among a row's floats.
const CZXID = 0
const CTIME = 1
const MZXID = 2
const MTIME = 3
const IDENTITY = 4
const CONTENT = 5
const HASH = 6
// The offsets of the fields among a row's integers.
const VERSION = 0
const DATA_LENGTH = 1
const DATA_OFFSET = 2
const SHARING_INDEX = 3
const NEXT = 4
const PREVIOUS = 5

const NO_NAMES: readonly string[] = Object.freeze([])

const USUAL: Traits = { acl: OPEN_ACL, owner: 0, retention: KEPT, aversion: 0, access: 0 }

// Declared fields and plain methods make the object cheaper than private ones, and each read makes
// such an object.
export class Znode implements DataOwner {
  declare readonly row: number
  declare private readonly rows: Rows
  declare private readonly page: Page
  /** The row's index in its page. */
  declare private readonly at: number

  constructor(rows: Rows, row: number) {
    this.row = row
    this.rows = rows
    this.page = rows.pageOf(row)
    this.at = row & (PAGE_ROWS - 1)
  }

  /**
   * Stores a znode in a new row, without children. It keeps `data` and `acl`, which must not be
   * changed afterwards.
   */
  static add(rows: Rows, record: ZnodeRecord): Znode {
    const { path, data, czxid, ctime, mzxid, mtime, pzxid, created, version, owner } = record
    const { acl = OPEN_ACL, aversion = 0, retention = KEPT } = record
    const znode = new Znode(rows, rows.add(path))
    const { page, at } = znode
    znode.setFloat(CZXID, czxid)
    znode.setFloat(CTIME, ctime)
    znode.setFloat(IDENTITY, hashIdentity(path, czxid, ctime, owner))
    if (created !== 0 || pzxid !== czxid)
      page.families = withValue(page.families, at, familyOf(created, pzxid))
    znode.setTraits(acl, owner, retention, aversion)
    znode.setData(data, version, mzxid, mtime)
    return znode
  }

  private float(offset: number): number {
    return this.page.floats[this.at * FLOATS + offset]!
  }

  private setFloat(offset: number, value: number): void {
    this.page.floats[this.at * FLOATS + offset] = value
  }

  private integer(offset: number): number {
    return this.page.integers[this.at * INTEGERS + offset]!
  }

  private setInteger(offset: number, value: number): void {
    this.page.integers[this.at * INTEGERS + offset] = value
  }

  private get traits(): Traits {
    return this.page.traits[this.at] ?? USUAL
  }

  private setTraits(
    acl: readonly Acl[],
    owner: SessionId,
    retention: Retention,
    aversion: number,
  ): void {
    const { page } = this
    let traits: Traits | undefined
    if (acl !== OPEN_ACL || owner !== 0 || retention !== KEPT || aversion !== 0) {
      const access = hashAccess(this.float(IDENTITY), { acl, aversion, retention })
      traits = { acl, owner, retention, aversion, access }
    }
    page.traits = withValue(page.traits, this.at, traits)
  }

  private get family(): Family | undefined {
    return this.page.families[this.at]
  }

  get path(): string {
    return this.page.paths[this.at]!
  }

  /** The access control list. The default is the object {@link OPEN_ACL} itself. */
  get acl(): readonly Acl[] {
    return this.traits.acl
  }

  get version(): number {
    return this.integer(VERSION)
  }

  get dataLength(): number {
    return this.integer(DATA_LENGTH)
  }

  /** The session that owns the ephemeral; 0 for a persistent znode. */
  get owner(): SessionId {
    return this.traits.owner
  }

  /** `CONTAINER`, a time to live in ms, or `KEPT` for any other znode, including an ephemeral. */
  get retention(): Retention {
    return this.traits.retention
  }

  /** Version of `acl`. */
  get aversion(): number {
    return this.traits.aversion
  }

  /**
   * Number of children ever created. This is also the sequence number of the next sequential child.
   */
  get created(): number {
    return this.family?.created ?? 0
  }

  get numChildren(): number {
    return this.family?.count ?? 0
  }

  get czxid(): Zxid {
    return this.float(CZXID)
  }

  get ctime(): number {
    return this.float(CTIME)
  }

  get mzxid(): Zxid {
    return this.float(MZXID)
  }

  get mtime(): number {
    return this.float(MTIME)
  }

  get pzxid(): Zxid {
    return this.family === undefined ? this.czxid : this.family.pzxid
  }

  /** `data` as a JSON value and as text. Each is `undefined` until a read has decoded it. */
  get json(): unknown {
    return this.page.jsons[this.at]
  }

  set json(json: unknown) {
    this.page.jsons = withValue(this.page.jsons, this.at, json)
    this.dropView()
  }

  get text(): string | undefined {
    return this.page.texts[this.at]
  }

  set text(text: string | undefined) {
    this.page.texts = withValue(this.page.texts, this.at, text)
    this.dropView()
  }

  private dropView(): void {
    if (this.sharing !== undefined) this.page.views[this.at] = undefined
  }

  /** The data, in a view that the znode keeps for further reads. */
  get data(): Uint8Array | undefined {
    return (this.page.views[this.at] ??= this.peekData())
  }

  /** The data, in a view that the znode does not keep. Use it for a walk over many znodes. */
  peekData(): Uint8Array | undefined {
    const view = this.page.views[this.at]
    const { sharing, dataLength } = this
    // Between `setData` and `Store.dataChanged`, `sharing` is still the buffer of the old data.
    if (view !== undefined || dataLength === 0 || sharing === undefined) return view
    return new Uint8Array(sharing.buffer, this.integer(DATA_OFFSET), dataLength)
  }

  get sharing(): Sharing | undefined {
    return this.page.sharings[this.at]
  }

  placeData(data: Uint8Array, sharing: Sharing | undefined): void {
    const { page, at } = this
    page.sharings = withValue(page.sharings, at, sharing)
    page.views[at] = sharing === undefined ? data : undefined
    if (sharing === undefined) return
    this.setInteger(DATA_OFFSET, data.byteOffset)
    this.setInteger(SHARING_INDEX, sharing.owners.push(this.row) - 1)
  }

  leaveSharing(): Sharing | undefined {
    const { sharing } = this
    if (sharing === undefined) return undefined
    sharing.owners[this.integer(SHARING_INDEX)] = -1
    this.page.sharings[this.at] = undefined
    return sharing
  }

  /**
   * The stat as ZooKeeper shows it. The object is frozen, built on first use and cached until the
   * znode changes.
   */
  get stat(): Stat {
    // `??` would look into the stat object, which costs a cache miss in a large tree.
    const stat = this.page.stats[this.at]
    return stat === undefined ? this.cacheStat() : stat
  }

  private cacheStat(): Stat {
    const stat = Object.freeze(this.toStat())
    this.page.stats = withValue(this.page.stats, this.at, stat)
    return stat
  }

  private dropStat(): void {
    this.page.stats[this.at] = undefined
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
      // cversion counts creations plus deletions of children, and deletions = created −
      // numChildren.
      cversion: 2 * this.created - this.numChildren,
      aversion: this.aversion,
      ephemeralOwner: this.owner,
      dataLength: this.dataLength,
      numChildren: this.numChildren,
    }
  }

  /** This znode's part of the digest. */
  get hash(): Digest {
    return this.float(HASH)
  }

  /**
   * Compares the znode with its hash, before its state goes to other members. Reads all of its
   * data.
   *
   * @param zxid The zxid to report in the error.
   * @throws DivergenceError if a bit has flipped in memory since the last txn that changed the
   *   znode.
   */
  prove(path: string, zxid: Zxid): void {
    const isIntact =
      this.hash === this.count() &&
      this.traits.access === hashAccess(this.float(IDENTITY), this) &&
      this.float(IDENTITY) === hashIdentity(path, this.czxid, this.ctime, this.owner) &&
      this.float(CONTENT) === hashContent(this.peekData(), this.mzxid, this.mtime, this.version)
    if (isIntact) return
    throw new DivergenceError(
      zxid,
      this.hash,
      this.count(),
      `znode ${path} has changed in memory without a txn: it no longer matches its hash`,
    )
  }

  private count(): Digest {
    const hash = hashZnode(this.float(IDENTITY), this.float(CONTENT), this.pzxid, this.created)
    const { access } = this.traits
    return access === 0 ? hash : addDigest(hash, access)
  }

  /** `acl` must come from `Store.replaceAcl`, so that znodes with equal lists share one object. */
  setAcl(acl: readonly Acl[], aversion: number): void {
    this.setTraits(acl, this.owner, this.retention, aversion)
    this.setFloat(HASH, this.count())
    this.dropStat()
  }

  /** In a tree, `Store.dataChanged` must follow. */
  setData(data: Uint8Array | undefined, version: number, zxid: Zxid, time: number): void {
    const { page, at } = this
    page.views[at] = data
    page.jsons[at] = undefined
    page.texts[at] = undefined
    this.setInteger(DATA_LENGTH, data?.length ?? 0)
    this.setInteger(VERSION, version)
    this.setFloat(MZXID, zxid)
    this.setFloat(MTIME, time)
    this.setFloat(CONTENT, hashContent(data, zxid, time, version))
    this.setFloat(HASH, this.count())
    this.dropStat()
  }

  /**
   * Records that the txn at `zxid` created or deleted a child. `created` counts all children ever
   * created.
   */
  childrenChanged(created: number, zxid: Zxid): void {
    const family = this.ownFamily()
    family.created = created
    family.pzxid = zxid
    this.setFloat(HASH, this.count())
    this.dropStat()
  }

  private ownFamily(): Family {
    const { page, at } = this
    if (this.family === undefined)
      page.families = withValue(page.families, at, familyOf(0, this.czxid))
    return this.family!
  }

  /**
   * The names of the children, oldest first. Do not change the array, and do not keep it beyond the
   * next txn.
   */
  get childNames(): readonly string[] {
    const { family } = this
    if (family === undefined || family.first < 0) return NO_NAMES
    if (family.names !== undefined) return family.names
    const names: string[] = []
    for (let row = family.first; names.length < family.count;) {
      const child = new Znode(this.rows, row)
      names.push(child.keptName())
      row = child.integer(NEXT)
    }
    family.names = names
    return names
  }

  /**
   * Like `childNames`, in a new array. It makes no strings, and so is faster for a znode with many
   * children.
   */
  childPaths(): string[] {
    const paths: string[] = []
    for (
      let row = this.family?.first ?? -1, left = this.numChildren;
      left > 0 && row >= 0;
      left--
    ) {
      const child = new Znode(this.rows, row)
      paths.push(child.path)
      row = child.integer(NEXT)
    }
    return paths
  }

  private keptName(): string {
    const { page, at } = this
    if (page.names[at] === undefined) page.names = withValue(page.names, at, nameOf(this.path))
    return page.names[at]!
  }

  /**
   * Yields the same names as `childNames`, without making an array. The tree must not change
   * meanwhile.
   */
  *children(): Generator<string, undefined> {
    let row = this.family?.first ?? -1
    for (let left = this.numChildren; left > 0 && row >= 0; left--) {
      const child = new Znode(this.rows, row)
      yield nameOf(child.path)
      row = child.integer(NEXT)
    }
  }

  hasChild(name: string, child: Znode): boolean {
    return child.page.parents[child.at] === (this.family ?? null) && nameOf(child.path) === name
  }

  /** `child` must not have a parent yet. */
  addChild(child: Znode): void {
    const family = this.ownFamily()
    child.page.parents = withValue(child.page.parents, child.at, family)
    if (family.first < 0) family.first = child.row
    else this.link(new Znode(this.rows, family.first).integer(PREVIOUS), child.row)
    this.link(child.row, family.first)
    family.names?.push(child.keptName())
    this.countChild(child, 1)
  }

  /**
   * Removes this znode from the children of its parent, if it has one.
   *
   * @param parent In fuzzy replay, it may be missing, or be a later znode at the parent's path.
   */
  leaveParent(parent: Znode | undefined): void {
    const family = this.page.parents[this.at]
    if (family === undefined) return
    const next = this.integer(NEXT)
    if (family.first === this.row) family.first = next === this.row ? -1 : next
    this.link(this.integer(PREVIOUS), next)
    family.names = undefined
    family.count -= 1
    family.bytes -= this.bytes
    parent?.dropStat()
  }

  private link(previous: number, next: number): void {
    this.rows.pageOf(previous).integers[(previous % PAGE_ROWS) * INTEGERS + NEXT] = next
    this.rows.pageOf(next).integers[(next % PAGE_ROWS) * INTEGERS + PREVIOUS] = previous
  }

  /**
   * Changes only the number and size of the children. An overlay calls it for its copies, which
   * have no ring.
   */
  countChild(child: Znode, change: 1 | -1): void {
    const family = this.ownFamily()
    family.count += change
    family.bytes += change * child.bytes
    this.dropStat()
  }

  /** Records that the data of a child has grown by `bytes`. For an overlay's copy. */
  countChildData(bytes: number): void {
    this.ownFamily().bytes += bytes
  }

  /** The same for a tree, from the child's side. */
  countInParent(bytes: number): void {
    const family = this.page.parents[this.at]
    if (family !== undefined) family.bytes += bytes
  }

  /** The size of the children in the state, without their descendants. */
  get childBytes(): number {
    return this.family?.bytes ?? 0
  }

  /** The size of this znode in the state. */
  get bytes(): number {
    return ZNODE_BYTES + this.path.length + this.dataLength
  }

  /**
   * A copy for an overlay: the same state and hashes, the number of children but not their names.
   */
  copy(rows: Rows): Znode {
    const copy = this.copyNumbers(rows)
    const { page, at } = copy
    const { family } = this
    page.views[at] = this.peekData()
    page.traits = withValue(page.traits, at, this.page.traits[this.at])
    page.families = withValue(
      page.families,
      at,
      family && familyOf(family.created, family.pzxid, family.count, family.bytes),
    )
    return copy
  }

  /** Moves the znode into a free row, and returns it there. */
  move(): Znode {
    const { page, at, row, sharing } = this
    const moved = this.copyNumbers(this.rows)
    moved.page.setReferences(moved.at, page, at)
    if (sharing !== undefined) sharing.owners[this.integer(SHARING_INDEX)] = moved.row
    const family = page.parents[at]
    if (family !== undefined) {
      if (family.first === row) family.first = moved.row
      // For an only child, the first link changes what the second reads.
      this.link(this.integer(PREVIOUS), moved.row)
      this.link(moved.row, this.integer(NEXT))
    }
    this.free()
    return moved
  }

  private copyNumbers(rows: Rows): Znode {
    const copy = new Znode(rows, rows.add(this.path))
    for (let offset = 0; offset < FLOATS; offset++) copy.setFloat(offset, this.float(offset))
    for (let offset = 0; offset < INTEGERS; offset++) copy.setInteger(offset, this.integer(offset))
    return copy
  }

  free(): void {
    this.rows.delete(this.row)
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

function familyOf(created: number, pzxid: Zxid, count = 0, bytes = 0): Family {
  return { created, count, bytes, pzxid, first: -1, names: undefined }
}

/** The znode that the txn at `zxid` creates. */
export function createZnode(rows: Rows, txn: CreateTxn, zxid: Zxid, time: number): Znode {
  return Znode.add(rows, {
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
