/**
 * One session in the state after all proposed txns. It holds only the changes by proposed txns. The
 * outcomes of applied txns are in the tree's session.
 */
import { assert } from '../../base/assert.js'
import { Fifo } from '../../base/fifo.js'
import type { Outcome, SessionId, SessionOrigin } from '../../protocol/request.js'
import type { Zxid } from '../../protocol/zxid.js'
import { addDigest, hashOutcome, hashSession, subtractDigest } from '../digest.js'
import { identityOf } from '../session-state.js'
import type { SessionSlot } from '../store.js'
import type { Tree } from '../tree.js'
import type { Digest } from '../txn.js'

/** The outcome of a proposed txn. */
interface ProposedOutcome {
  readonly cxid: number
  readonly zxid: Zxid
  readonly hash: Digest
}

const CREATED_MIN = 64

export class OverlaySession implements SessionSlot {
  readonly id: SessionId
  readonly timeoutMs: number
  /** Set only for the session of a gateway's client. */
  readonly password: Uint8Array | undefined
  /** zxid of the last proposed txn that changed the session. */
  zxid: Zxid = 0
  /** True if a proposed txn ends the session. */
  isClosed: boolean = false
  /**
   * Paths at which proposed txns created ephemerals of this session. Some may have been deleted
   * since.
   */
  readonly created: Set<string> = new Set()
  #createdMax: number = CREATED_MIN
  readonly #tree: Tree
  #origin: SessionOrigin
  #attached: Zxid
  #identity: Digest
  #lastCxid: number = 0
  #settled: number = 0
  #outcomesDigest: Digest = 0
  readonly #proposed = new Fifo<ProposedOutcome>()

  /** Copies the session from the tree, or makes a new one if the tree does not have the id. */
  constructor(
    tree: Tree,
    id: SessionId,
    timeoutMs: number,
    origin: SessionOrigin,
    password: Uint8Array | undefined,
  ) {
    this.id = id
    this.timeoutMs = timeoutMs
    this.password = password
    this.#tree = tree
    const session = tree.sessions.get(id)
    this.#origin = origin
    this.#attached = session?.attached ?? id
    this.#identity = session?.identity ?? identityOf(id, timeoutMs, origin, password, id)
    if (session === undefined) return
    this.#lastCxid = session.lastCxid
    this.#settled = session.settled
    this.#outcomesDigest = session.outcomesDigest
  }

  get origin(): SessionOrigin {
    return this.#origin
  }

  /** zxid of the txn that gave the session to its View. */
  get attached(): Zxid {
    return this.#attached
  }

  get isRemote(): boolean {
    return this.password !== undefined
  }

  get lastCxid(): number {
    return this.#lastCxid
  }

  get hash(): Digest {
    return addDigest(hashSession(this.#identity, this.#lastCxid), this.#outcomesDigest)
  }

  /**
   * Moves the session to another View. The session's cxids restart at 1, and its stored outcomes
   * are dropped.
   */
  attach(origin: SessionOrigin, zxid: Zxid): void {
    assert(zxid > this.#attached, 'a session’s moves between Views must be in zxid order')
    this.#origin = origin
    this.#attached = zxid
    this.#identity = identityOf(this.id, this.timeoutMs, origin, this.password, zxid)
    this.#lastCxid = 0
    this.#settled = 0
    this.#outcomesDigest = 0
    this.#proposed.clear()
  }

  keep(cxid: number, zxid: Zxid, outcome: Outcome): void {
    assert(cxid > this.#lastCxid, 'a session’s requests must be prepared in cxid order')
    const hash = hashOutcome(this.id, cxid, outcome)
    this.#lastCxid = cxid
    this.#proposed.push({ cxid, zxid, hash })
    this.#outcomesDigest = addDigest(this.#outcomesDigest, hash)
  }

  /**
   * Drops the outcomes up to the cxid `settled`, and subtracts their hashes from `#outcomesDigest`.
   * The hashes come from `#proposed` for txns that the tree has not applied yet, and from the
   * tree's session for applied txns. The tree's session still has these outcomes, because the
   * overlay always drops an outcome before the tree does.
   */
  forget(settled: number): void {
    if (settled <= this.#settled) return
    const applied = this.#tree.lastZxid
    const committed = this.#tree.sessions.get(this.id)
    // If a proposed txn has moved the session to another View, the tree still has the outcomes for
    // the former View. Their hashes must not be subtracted from `#outcomesDigest`, because `attach`
    // has already reset that sum to 0.
    const isSame = committed?.attached === this.#attached
    const inTree = isSame ? committed.digestBetween(this.#settled, settled) : 0
    let dropped = inTree
    while ((this.#proposed.first?.cxid ?? Infinity) <= settled) {
      const proposed = this.#proposed.shift()!
      if (proposed.zxid > applied) dropped = addDigest(dropped, proposed.hash)
    }
    this.#outcomesDigest = subtractDigest(this.#outcomesDigest, dropped)
    this.#settled = settled
  }

  /**
   * Drops changes that the tree has applied. `isProposed` tells whether a proposed txn has changed
   * a path.
   */
  prune(applied: Zxid, isProposed: (path: string) => boolean): void {
    while ((this.#proposed.first?.zxid ?? Infinity) <= applied) this.#proposed.shift()
    if (this.created.size <= this.#createdMax) return
    for (const path of this.created) if (!isProposed(path)) this.created.delete(path)
    this.#createdMax = Math.max(CREATED_MIN, 2 * this.created.size)
  }
}
