/**
 * The state that the tree will have once every proposed txn is committed. It stores only the
 * znodes, sessions and members that proposed txns have changed, and reads all others from the tree.
 * A leader keeps an overlay until it stops leading. Verifying a log and restoring a backup use
 * temporary overlays.
 */
import { assert } from '../../base/assert.js'
import { Fifo } from '../../base/fifo.js'
import { TransientMap } from '../../base/transient.js'
import { OPEN_ACL } from '../../protocol/acl.js'
import type { Acl } from '../../protocol/acl.js'
import { parentOf } from '../../protocol/path.js'
import type { SessionId, SessionOrigin } from '../../protocol/request.js'
import type { Zxid } from '../../protocol/zxid.js'
import { isOpen } from '../access.js'
import { applyTxn } from '../apply.js'
import { DivergenceError } from '../divergence-error.js'
import { OverlaySession } from './overlay-session.js'
import type { MemberRecord } from '../record.js'
import { Rows } from '../rows.js'
import { originKey } from '../session-state.js'
import type { StateLimit } from '../size.js'
import { ProposedSize } from '../state-size.js'
import type { Store } from '../store.js'
import { Quotas, countUsage, setsQuota } from '../quotas.js'
import type { Usage } from '../quotas.js'
import type { Positioned, Tree } from '../tree.js'
import type { Digest } from '../txn.js'
import type { Znode } from '../znode.js'

/** A path that a proposed txn changed. */
interface ProposedZnode {
  /**
   * A copy of the tree's znode with the proposed changes; `undefined` if a proposed txn deletes it.
   */
  znode: Znode | undefined
  /** zxid of the last proposed txn that changed the path. */
  zxid: Zxid
  /**
   * Number of the latest savepoint when `znode` was copied. While a newer savepoint is active, a
   * change goes to a new copy, so that a rollback can restore this entry unchanged.
   */
  readonly savepoint: number
}

/** The overlay's entry for a path as of the savepoint. A rollback restores this entry. */
interface Undo {
  readonly path: string
  readonly before: ProposedZnode | undefined
}

export class Overlay implements Store {
  readonly keepsResults = false
  readonly tree: Tree
  /**
   * These rows never move, so the overlay can keep its `Znode`s. It frees each one that it drops.
   */
  readonly rows: Rows = new Rows()
  /** The digest that the tree will have after all proposed txns. */
  digest: Digest
  /** The usage of all quotas after all proposed txns. */
  readonly quotas: Quotas
  readonly proposedSize: ProposedSize
  readonly #znodes = new TransientMap<string, ProposedZnode>()
  readonly #sessions: Map<SessionId, OverlaySession> = new Map()
  readonly #origins: Map<string, OverlaySession> = new Map()
  readonly #members: Map<number, { readonly member?: MemberRecord; readonly zxid: Zxid }> =
    new Map()
  /**
   * The path or session of each proposed change, oldest first, until the tree has applied the
   * change.
   */
  readonly #touched = new Fifo<{ readonly zxid: Zxid; readonly item: string | OverlaySession }>()
  /**
   * Total length of the paths of each session's ephemerals. It is counted when first needed, and
   * then kept up to date.
   */
  readonly #ephemeralBytes: Map<SessionId, number> = new Map()
  /**
   * Lets a rollback restore `#ephemeralBytes`. For each entry that changed since the savepoint, it
   * has the old value, or `undefined` if the entry did not exist.
   */
  readonly #savepointBytes = new TransientMap<SessionId, number | undefined>()
  #lastZxid: Zxid
  /** zxid of the txn being applied; 0 if there is none. */
  #zxid: Zxid = 0
  #savepoint: number = 0
  #undo: Undo[] | undefined = undefined
  #digestBefore: Digest = 0

  /** Starts without proposed txns. */
  constructor(tree: Tree, limit?: StateLimit) {
    assert(!tree.isFuzzy, 'log replay must finish before a leader prepares txns')
    this.tree = tree
    this.digest = tree.digest
    this.quotas = new Quotas(tree.quotas.all)
    this.proposedSize = new ProposedSize(tree, limit)
    this.#lastZxid = tree.lastZxid
  }

  /** zxid of the last txn applied here. */
  get lastZxid(): Zxid {
    return this.#lastZxid
  }

  /** Number of changed paths, sessions and members in the overlay, for metrics and tests. */
  get size(): number {
    return this.#znodes.size + this.#sessions.size + this.#members.size
  }

  /**
   * Applies a txn that was prepared earlier, for example by a former leader.
   *
   * @throws DivergenceError if the resulting digest differs from the txn's, or a znode no longer
   *   matches its hash.
   * @throws InvariantError if the txn does not fit this state.
   */
  apply(entry: Positioned): void {
    this.begin(entry.zxid)
    applyTxn(this, entry.zxid, entry.txn)
    this.end()
    if (this.digest === entry.txn.digest) return
    throw new DivergenceError(entry.zxid, entry.txn.digest, this.digest)
  }

  /** Starts a txn: all changes until `end` belong to it. */
  begin(zxid: Zxid): void {
    assert(this.#zxid === 0, 'the previous txn must end before the next txn begins')
    assert(zxid > this.#lastZxid, 'txns must be prepared in zxid order')
    assert(zxid > this.tree.lastZxid, 'a txn must be proposed before the tree applies it')
    this.#zxid = zxid
  }

  end(): void {
    assert(this.#zxid !== 0, 'Overlay.begin must be called before Overlay.end')
    assert(this.#undo === undefined, 'a savepoint must not outlast its txn')
    this.#lastZxid = this.#zxid
    this.#zxid = 0
  }

  /**
   * Called before the changes of a multi. `rollbackToSavepoint` undoes them, including those to
   * parents (ZOOKEEPER-1624).
   */
  setSavepoint(): void {
    assert(this.#undo === undefined, 'savepoints must not be nested')
    this.#undo = []
    this.#savepointBytes.clear()
    this.quotas.setSavepoint()
    this.#savepoint++
    this.#digestBefore = this.digest
  }

  releaseSavepoint(): void {
    assert(this.#undo !== undefined, 'a savepoint must be set before it is released')
    for (const { before } of this.#undo) before?.znode?.free()
    this.#undo = undefined
    this.quotas.releaseSavepoint()
  }

  rollbackToSavepoint(): void {
    const undo = this.#undo
    assert(undo !== undefined, 'a savepoint must be set before a rollback')
    this.#undo = undefined
    this.digest = this.#digestBefore
    this.quotas.rollbackToSavepoint()
    for (const [owner, bytes] of this.#savepointBytes.entries()) {
      if (bytes === undefined) this.#ephemeralBytes.delete(owner)
      else this.#ephemeralBytes.set(owner, bytes)
    }
    for (const { path, before } of undo) {
      this.#znodes.get(path)?.znode?.free()
      if (before === undefined) this.#znodes.delete(path)
      else this.#znodes.set(path, before)
    }
  }

  /** Drops the changes of txns up to `applied`, which the tree itself has applied. */
  prune(applied: Zxid): void {
    assert(
      applied <= this.tree.lastZxid,
      'proposed changes must be kept until the tree has applied them',
    )
    this.proposedSize.prune(applied)
    while ((this.#touched.first?.zxid ?? Infinity) <= applied) {
      const { item } = this.#touched.shift()!
      if (typeof item === 'string') {
        const proposed = this.#znodes.get(item)
        if (proposed !== undefined && proposed.zxid <= applied) {
          this.#znodes.delete(item)
          proposed.znode?.free()
        }
      } else if (item.zxid <= applied) this.#dropSession(item)
      else item.prune(applied, this.#isProposed)
    }
    for (const [replica, { zxid }] of this.#members) {
      if (zxid <= applied) this.#members.delete(replica)
    }
  }

  readonly #isProposed = (path: string): boolean => this.#znodes.has(path)

  #dropSession(session: OverlaySession): void {
    this.#sessions.delete(session.id)
    const key = originKey(session.origin)
    // A newer session may have replaced this session under the same key. Keep the newer session's
    // entry.
    if (this.#origins.get(key) === session) this.#origins.delete(key)
  }

  get(path: string): Znode | undefined {
    const proposed = this.#znodes.get(path)
    return proposed === undefined ? this.tree.get(path) : proposed.znode
  }

  change(path: string): Znode | undefined {
    const proposed = this.#znodes.get(path)
    if (proposed === undefined) {
      const committed = this.tree.get(path)
      if (committed === undefined) return undefined
      // Verify the znode against its hash before copying it. Without this check, a bit that has
      // flipped in this leader's memory would get into the txn, and so into every replica.
      committed.prove(path, this.tree.lastZxid)
      return this.#propose(path, committed.copy(this.rows), undefined)
    }
    if (proposed.znode === undefined) return undefined
    if (this.#undo !== undefined && proposed.savepoint !== this.#savepoint) {
      return this.#propose(path, proposed.znode.copy(this.rows), proposed)
    }
    this.#touch(path, proposed)
    return proposed.znode
  }

  insert(path: string, znode: Znode, _parentPath: string, parent: Znode): void {
    this.#set(path, znode)
    parent.countChild(znode, 1)
    this.quotas.count(path, 1, znode.dataLength)
    if (setsQuota(path)) this.quotas.limit(path, znode.data, this.#usageOf)
    if (znode.owner === 0) return
    const session = this.changeSession(znode.owner)
    assert(session !== undefined, 'the session that owns an ephemeral must exist')
    session.created.add(path)
    this.#countEphemeral(znode.owner, path.length)
  }

  remove(path: string, znode: Znode, _parentPath: string, parent: Znode): void {
    if (!this.#znodes.has(path)) znode.prove(path, this.tree.lastZxid)
    parent.countChild(znode, -1)
    this.quotas.count(path, -1, -znode.dataLength)
    this.quotas.unlimit(path)
    this.#countEphemeral(znode.owner, -path.length)
    this.#set(path, undefined)
  }

  /**
   * Total length of the paths of the session's ephemerals. The txn that closes the session lists
   * them all.
   */
  ephemeralBytesOf(id: SessionId): number {
    let bytes = this.#ephemeralBytes.get(id)
    if (bytes === undefined) {
      bytes = this.ephemeralsOf(id).reduce((sum, path) => sum + path.length, 0)
      if (this.#undo !== undefined) this.#savepointBytes.set(id, undefined)
      this.#ephemeralBytes.set(id, bytes)
    }
    return bytes
  }

  #countEphemeral(owner: SessionId, bytes: number): void {
    const before = this.#ephemeralBytes.get(owner)
    if (before === undefined) return
    if (!this.#savepointBytes.has(owner)) this.#savepointBytes.set(owner, before)
    this.#ephemeralBytes.set(owner, before + bytes)
  }

  dataChanged(path: string, znode: Znode, bytes: number): void {
    // A busy parent keeps its copy for long, so its sum must not drift.
    if (bytes !== 0 && this.#znodes.has(parentOf(path)))
      this.change(parentOf(path))?.countChildData(bytes)
    if (this.quotas.all.size === 0) return
    this.quotas.count(path, 0, bytes)
    this.quotas.limit(path, znode.data, this.#usageOf)
  }

  /**
   * Counts the znodes and data bytes of the subtree at `root` as they will be after all proposed
   * txns.
   */
  readonly #usageOf = (root: string): Usage => {
    let { count, bytes } = countUsage(this.tree, root)
    for (const [path, { znode }] of this.#znodes.entries()) {
      if (path !== root && !path.startsWith(`${root}/`)) continue
      const committed = this.tree.get(path)
      count += (znode === undefined ? 0 : 1) - (committed === undefined ? 0 : 1)
      bytes += (znode?.dataLength ?? 0) - (committed?.dataLength ?? 0)
    }
    return { count, bytes }
  }

  replaceAcl(_before: readonly Acl[], after: readonly Acl[]): readonly Acl[] {
    return isOpen(after) ? OPEN_ACL : after
  }

  #set(path: string, znode: Znode | undefined): void {
    const proposed = this.#znodes.get(path)
    if (
      proposed === undefined ||
      (this.#undo !== undefined && proposed.savepoint !== this.#savepoint)
    ) {
      this.#propose(path, znode, proposed)
      return
    }
    proposed.znode?.free()
    proposed.znode = znode
    this.#touch(path, proposed)
  }

  #propose<Z extends Znode | undefined>(
    path: string,
    znode: Z,
    before: ProposedZnode | undefined,
  ): Z {
    assert(this.#zxid !== 0, 'the leader’s proposed state must change only within a txn')
    this.#undo?.push({ path, before })
    this.#znodes.set(path, { znode, zxid: this.#zxid, savepoint: this.#savepoint })
    this.#touched.push({ zxid: this.#zxid, item: path })
    return znode
  }

  #touch(path: string, proposed: ProposedZnode): void {
    assert(this.#zxid !== 0, 'the leader’s proposed state must change only within a txn')
    if (proposed.zxid === this.#zxid) return
    proposed.zxid = this.#zxid
    this.#touched.push({ zxid: this.#zxid, item: path })
  }

  hasSession(id: SessionId): boolean {
    const session = this.#sessions.get(id)
    return session === undefined ? this.tree.hasSession(id) : !session.isClosed
  }

  /** The last cxid prepared for the session; `undefined` if the session does not exist. */
  lastCxidOf(id: SessionId): number | undefined {
    const session = this.#sessions.get(id)
    if (session === undefined) return this.tree.sessions.get(id)?.lastCxid
    return session.isClosed ? undefined : session.lastCxid
  }

  /**
   * zxid of the txn that gave the session to its View; `undefined` if the session does not exist.
   */
  attachedOf(id: SessionId): Zxid | undefined {
    const session = this.#sessions.get(id)
    if (session === undefined) return this.tree.sessions.get(id)?.attached
    return session.isClosed ? undefined : session.attached
  }

  isRemote(id: SessionId): boolean {
    return (this.#sessions.get(id) ?? this.tree.sessions.get(id))?.isRemote === true
  }

  /**
   * True if the request that `origin` identifies has opened a session, and that session still
   * exists.
   */
  hasOrigin(origin: SessionOrigin): boolean {
    const proposed = this.#origins.get(originKey(origin))
    if (proposed !== undefined) return !proposed.isClosed
    const committed = this.tree.sessionByOrigin(origin)
    return committed !== undefined && this.hasSession(committed.id)
  }

  /** All sessions: those of the tree in order of creation, then the proposed ones. */
  *sessions(): Generator<{
    readonly id: SessionId
    readonly origin: SessionOrigin
    readonly isRemote: boolean
  }> {
    for (const session of this.tree.sessions.values())
      if (this.hasSession(session.id)) yield this.#sessions.get(session.id) ?? session
    for (const session of this.#sessions.values()) {
      if (!session.isClosed && !this.tree.hasSession(session.id)) yield session
    }
  }

  /** Paths of the ephemerals that the session owns now, including proposed ones. */
  ephemeralsOf(id: SessionId): string[] {
    const committed = this.tree.sessions.get(id)?.ephemerals ?? []
    const paths: string[] = []
    for (const path of committed) if (this.get(path)?.owner === id) paths.push(path)
    const listed = new Set(paths)
    for (const path of this.#sessions.get(id)?.created ?? []) {
      if (!listed.has(path) && this.get(path)?.owner === id) paths.push(path)
    }
    return paths
  }

  changeSession(id: SessionId): OverlaySession | undefined {
    let session = this.#sessions.get(id)
    if (session === undefined) {
      const committed = this.tree.sessions.get(id)
      if (committed === undefined) return undefined
      const { timeoutMs, origin, password } = committed
      session = this.#addSession(id, timeoutMs, origin, password)
    }
    if (session.isClosed) return undefined
    this.#touchSession(session)
    return session
  }

  openSession(
    id: SessionId,
    timeoutMs: number,
    origin: SessionOrigin,
    password: Uint8Array | undefined,
  ): OverlaySession {
    const session = this.#addSession(id, timeoutMs, origin, password)
    this.#touchSession(session)
    return session
  }

  attachSession(session: OverlaySession, origin: SessionOrigin, zxid: Zxid): void {
    const key = originKey(session.origin)
    if (this.#origins.get(key) === session) this.#origins.delete(key)
    session.attach(origin, zxid)
    this.#origins.set(originKey(origin), session)
  }

  endSession(session: OverlaySession): void {
    session.isClosed = true
    this.#ephemeralBytes.delete(session.id)
  }

  #addSession(
    id: SessionId,
    timeoutMs: number,
    origin: SessionOrigin,
    password: Uint8Array | undefined,
  ): OverlaySession {
    const session = new OverlaySession(this.tree, id, timeoutMs, origin, password)
    this.#sessions.set(id, session)
    this.#origins.set(originKey(origin), session)
    return session
  }

  #touchSession(session: OverlaySession): void {
    assert(this.#zxid !== 0, 'the leader’s proposed state must change only within a txn')
    if (session.zxid === this.#zxid) return
    session.zxid = this.#zxid
    this.#touched.push({ zxid: this.#zxid, item: session })
  }

  member(replica: number): MemberRecord | undefined {
    const proposed = this.#members.get(replica)
    return proposed === undefined ? this.tree.members.get(replica) : proposed.member
  }

  setMember(member: MemberRecord): void {
    assert(this.#zxid !== 0, 'the leader’s proposed state must change only within a txn')
    this.#members.set(member.replica, { member, zxid: this.#zxid })
  }

  deleteMember(replica: number): void {
    assert(this.#zxid !== 0, 'the leader’s proposed state must change only within a txn')
    this.#members.set(replica, { zxid: this.#zxid })
  }
}
