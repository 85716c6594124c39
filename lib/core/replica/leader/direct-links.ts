/**
 * The leader's side of the direct links (../direct-link.ts). A link gets only the txns that its
 * View waits for, with those before them. The View's replica still gets every txn, in batches, and
 * passes it on. So this class may give up on any link at any time.
 */
import { assert } from '../../base/assert.js'
import { DIRECT_BATCH_BYTES_MAX } from '../../base/limits.js'
import type { Zxid } from '../../protocol/zxid.js'
import type { Txn } from '../../tree/txn.js'
import type { History } from '../../zab/history.js'
import type { DirectLinkId, DirectReply } from '../direct-link.js'
import type { Effect } from '../effect.js'
import type { LinkNumber } from '../input.js'

export class DirectLink {
  readonly id: DirectLinkId
  /** The link of the View's replica. */
  readonly learner: LinkNumber
  readonly #history: History<Txn>
  /** The View has the txns up to this zxid, or will get them. -1 until it has said so. */
  #sent: Zxid = -1
  #needed: Zxid = 0
  #replies: DirectReply[] = [{ kind: 'opened' }]

  constructor(id: DirectLinkId, learner: LinkNumber, history: History<Txn>) {
    this.id = id
    this.learner = learner
    this.#history = history
  }

  onPosition(position: Zxid): void {
    this.#sent = Math.max(this.#sent, position)
  }

  /**
   * Has the txns up to `zxid` sent as soon as they are committed.
   *
   * @returns false if the View lacks too much for that. Its replica must then get the txns at once.
   */
  need(zxid: Zxid): boolean {
    const history = this.#history
    const isNear =
      this.#sent >= history.base && history.bytesBetween(this.#sent, zxid) <= DIRECT_BATCH_BYTES_MAX
    if (isNear) this.#needed = Math.max(this.#needed, zxid)
    return isNear
  }

  answer(round: number, zxid: Zxid): void {
    this.#replies.push({ kind: 'synced', round, zxid })
  }

  /** Returns the message of this step, if there is one. */
  take(): Effect | undefined {
    const history = this.#history
    const upTo = Math.min(this.#needed, history.committed)
    // The log may have been trimmed while a sync waited for a commit. The replica's next batch has
    // the txns then.
    if (upTo > this.#sent && this.#sent >= history.base) {
      const entries = history.between(this.#sent, upTo)
      const last = entries.at(-1)?.zxid ?? 0
      assert(last <= history.committed, 'a direct link must carry only committed txns')
      this.#replies.unshift({ kind: 'txns', entries })
      this.#sent = upTo
    }
    if (this.#replies.length === 0) return undefined
    const replies = this.#replies
    this.#replies = []
    return { kind: 'sendDirect', id: this.id, replies }
  }
}

export class DirectLinks {
  readonly #history: History<Txn>
  readonly #emit: (effect: Effect) => void
  readonly #byId = new Map<DirectLinkId, DirectLink>()
  readonly #byLearner = new Map<LinkNumber, DirectLink>()

  constructor(history: History<Txn>, emit: (effect: Effect) => void) {
    this.#history = history
    this.#emit = emit
  }

  get(id: DirectLinkId): DirectLink | undefined {
    return this.#byId.get(id)
  }

  of(learner: LinkNumber): DirectLink | undefined {
    return this.#byLearner.get(learner)
  }

  /** Only a member opens a link, so whoever may merely connect gains no way to write. */
  open(id: DirectLinkId, learner: LinkNumber): void {
    assert(!this.#byId.has(id), 'a direct link must belong to one learner')
    assert(!this.#byLearner.has(learner), 'a learner must have at most one direct link')
    const link = new DirectLink(id, learner, this.#history)
    this.#byId.set(id, link)
    this.#byLearner.set(learner, link)
  }

  close(link: DirectLink): void {
    const { id, learner } = link
    assert(this.#byLearner.get(learner) === link, 'only an open direct link may be closed')
    this.#byId.delete(id)
    this.#byLearner.delete(learner)
    this.#emit({ kind: 'closeDirect', id })
  }

  closeAll(): void {
    for (const link of this.#byId.values()) this.close(link)
  }

  /** Call it at the end of each step. */
  flush(): void {
    for (const link of this.#byId.values()) {
      const effect = link.take()
      if (effect !== undefined) this.#emit(effect)
    }
  }
}
