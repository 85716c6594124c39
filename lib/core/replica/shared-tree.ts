/**
 * One replica's use of a tree that other replicas of its thread may use too.
 * docs/internals/handover.md has the rules.
 *
 * The first replica that commits a txn applies it. Another replica is *behind the tree* until it
 * has committed the same txn, which it then compares with the first one's log entry. Usually a tree
 * has only one replica, which is never behind.
 */
import { LOG_BYTES_PINNED_MAX } from '../base/limits.js'
import { formatZxid } from '../protocol/zxid.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Change } from '../tree/change.js'
import type { Tree } from '../tree/tree.js'
import type { Txn } from '../tree/txn.js'
import type { Entry } from '../zab/entry.js'
import type { History } from '../zab/history.js'
import { Leading } from '../zab/leading.js'
import type { ZabMember } from '../zab/member.js'
import { applyDecided } from './apply-decided.js'

/** True if two txns have the same content, not only the same digest. */
export type TxnComparison = (one: Txn, other: Txn) => boolean

/** Thrown if a replica cannot go on with a shared tree. It must load its own tree from its disk. */
export class SharingEndedError extends Error {
  override readonly name = 'SharingEndedError'
}

/** What the replicas of one tree have in common. */
interface Common {
  readonly tree: Tree
  readonly users: Set<SharedTree>
  /** The log of the replica that has applied the tree's newest txn. */
  newestLog: History<Txn>
  isSuspect: boolean
}

export class SharedTree {
  readonly #common: Common
  readonly #history: History<Txn>
  readonly #isSameTxn: TxnComparison | undefined
  /** The newest txn that this replica has applied or compared. */
  #position: Zxid

  /** Wraps a tree that a replica has built itself. That replica is the tree's only user so far. */
  static of(tree: Tree, history: History<Txn>, isSameTxn: TxnComparison | undefined): SharedTree {
    const common = { tree, users: new Set<SharedTree>(), newestLog: history, isSuspect: false }
    return new SharedTree(common, history, tree.lastZxid, isSameTxn)
  }

  private constructor(
    common: Common,
    history: History<Txn>,
    position: Zxid,
    isSameTxn: TxnComparison | undefined,
  ) {
    this.#common = common
    this.#history = history
    this.#position = position
    this.#isSameTxn = isSameTxn
    common.users.add(this)
  }

  get tree(): Tree {
    return this.#common.tree
  }

  /** A log that has the tree's newest txns, unless they were trimmed. */
  get newestLog(): History<Txn> {
    return this.#common.newestLog
  }

  /** True if a replica has failed while it used the tree, so that the tree may be wrong. */
  get isSuspect(): boolean {
    return this.#common.isSuspect
  }

  get isBehind(): boolean {
    return this.#position < this.tree.lastZxid
  }

  /** The number of replicas that use the tree. */
  get users(): number {
    return this.#common.users.size
  }

  /**
   * Lets another replica use the tree. Its log must be equal to the tree's history up to
   * `position`.
   */
  shareWith(history: History<Txn>, position: Zxid): SharedTree {
    return new SharedTree(this.#common, history, position, this.#isSameTxn)
  }

  /** Ends this replica's use of the tree. Idempotent. */
  leave(): void {
    this.#common.users.delete(this)
  }

  /** Makes all other replicas of this tree load their own. */
  markSuspect(): void {
    this.#common.isSuspect = true
  }

  /** @throws SharingEndedError if the tree may be wrong. */
  check(): void {
    if (this.isSuspect)
      throw new SharingEndedError('the other replica of this process has found a wrong state')
  }

  /**
   * Commits the log of a leader up to the tree's zxid. A leader must not be behind the tree,
   * because it prepares txns and makes snapshots from the state at the end of its own log. Other
   * roles may stay behind.
   *
   * @returns True if `zab` has new effects.
   * @throws SharingEndedError if the tree may be wrong, or has txns of a later leader.
   */
  catchUp(zab: ZabMember<Txn>): boolean {
    this.check()
    const { role, history } = zab
    if (!this.isBehind || !(role instanceof Leading)) return false
    const { lastZxid } = this.tree
    if (role.isEstablished || !history.has(lastZxid))
      throw new SharingEndedError('another leader has served the other replica of this process')
    zab.deliver(lastZxid)
    return true
  }

  /** True if the log of the tree has this very entry. */
  hasEntry({ zxid, txn }: Entry<Txn>): boolean {
    const known = this.#common.newestLog.get(zxid)?.txn
    if (known === undefined) return false
    return this.#isSameTxn?.(known, txn) ?? known.digest === txn.digest
  }

  /**
   * The txns that the tree has applied after `zxid`. Those that this replica has not committed yet
   * come from the other log.
   *
   * @returns `undefined` if that log no longer has them.
   */
  entriesAfter(zxid: Zxid): readonly Entry<Txn>[] | undefined {
    const own = this.#history.between(zxid, this.#position)
    const from = Math.max(zxid, this.#position)
    const { tree, newestLog } = this.#common
    if (from === tree.lastZxid) return own
    if (from < newestLog.base || !newestLog.has(tree.lastZxid)) return undefined
    return own.concat(newestLog.between(from, tree.lastZxid))
  }

  /**
   * Takes this replica's next committed txn.
   *
   * @returns The changes of the tree; `undefined` if another replica has applied the txn.
   * @throws DivergenceError if the txn does not fit the tree, or gives a wrong digest.
   * @throws SharingEndedError if the tree has applied another txn, or if that cannot be checked.
   */
  commit(entry: Entry<Txn>): readonly Change[] | undefined {
    this.check()
    const { isBehind } = this
    this.#position = entry.zxid
    if (!isBehind) {
      this.#common.newestLog = this.#history
      // `isSuspect` stays set if applying throws, because the txn may have changed a part of the
      // tree.
      this.#common.isSuspect = true
      const { changes } = applyDecided(this.tree, entry)
      this.#common.isSuspect = false
      return changes
    }
    if (entry.zxid <= this.tree.lastZxid && this.hasEntry(entry)) return undefined
    throw new SharingEndedError(
      `the other replica of this process does not confirm txn ${formatZxid(entry.zxid)}`,
    )
  }

  /**
   * This replica must keep its log after the returned zxid, so that the others can compare their
   * txns with it. A replica that would pin more than `LOG_BYTES_PINNED_MAX` is ignored. A leader
   * sends it a snapshot by then.
   */
  get pinned(): Zxid {
    let pinned = Infinity
    for (const other of this.#common.users) {
      const position = other.#position
      if (position >= this.#position || position < this.#history.base) continue
      if (this.#history.bytesBetween(position, this.#position) <= LOG_BYTES_PINNED_MAX)
        pinned = Math.min(pinned, position)
    }
    return pinned
  }
}
