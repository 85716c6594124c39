/**
 * Lets a leader's messages wait for a few milliseconds if no request depends on them.
 *
 * Each message wakes two threads of a learner, and each proposal costs it an fsync. For a single small write that is
 * most of the work. So during a burst of writes, only these learners get their messages at once:
 *
 * - learners that have sent a request recently get everything (the leader's own Views count as one learner);
 * - the quickest voters that make a quorum with the leader get the proposals, but not the commits.
 *
 * All other learners get their txns in batches. To a replica the delay looks like a slow link, so it affects no
 * guarantee. If a chosen voter stalls, another one acknowledges the txns after the delay, and is then the quickest.
 */
import type { Zxid } from '../../core/protocol/zxid.js'
import type { LinkNumber } from '../../core/replica/input.js'
import type { Message } from '../../core/replica/message.js'
import type { PeerBatch, Run } from './peer-batch.js'

/** The delay in ms of a message that is not urgent. */
export const PACE_MS = 5
/** A longer gap between two proposals ends a burst of writes. A checkpoint or one slow fsync takes less time. */
export const BURST_GAP_MS = 25
/** This many proposals at the start of a burst are never delayed. So occasional writes reach all learners at once. */
export const BURST_PROPOSALS = 16
/** For this time after a learner has forwarded a request, the leader does not delay messages to that learner. */
const REQUESTER_MS = 250
/** A batch with this many txns is sent without further delay. */
const TXNS_MAX = 32

/** A peer, or the Views of this process. */
type Receiver = LinkNumber | 'views'

/** The messages for one receiver. */
interface Unsent {
  readonly txns: number
  /** True if there are only txns and commits. */
  readonly isBroadcast: boolean
}

export class Pacing {
  /** The number of voters, the leader included. */
  voters = 1
  readonly #requestedAt = new Map<Receiver, number>()
  /** The newest ack of each voter. Sorted by descending zxid, then by time of arrival. */
  #acks: { readonly link: LinkNumber; readonly zxid: Zxid }[] = []
  #proposed: Zxid = 0
  #proposedAt = -Infinity
  /** The time between the last two proposals. */
  #gapMs = Infinity
  #burstLength = 0

  requested(now: number, receiver: Receiver): void {
    this.#requestedAt.set(receiver, now)
  }

  /** Must be called with each message from a peer. */
  received(now: number, link: LinkNumber, message: Message): void {
    if (message.kind === 'forward') this.requested(now, link)
    if (message.kind !== 'ack') return
    const acks = this.#acks.filter((ack) => ack.link !== link)
    const { zxid, voter } = message
    if (voter) acks.splice(acks.findLastIndex((ack) => ack.zxid >= zxid) + 1, 0, { link, zxid })
    this.#acks = acks
  }

  /** Must be called with each message for a peer. */
  queued(now: number, message: Message): void {
    const zxid = message.kind === 'proposal' ? message.entries.at(-1)?.zxid : undefined
    if (zxid === undefined || zxid <= this.#proposed) return
    const gapMs = now - this.#proposedAt
    // A burst continues after one slow write, but not after two in a row: writes at that rate would share no batch.
    const gapMsMax = this.#gapMs > PACE_MS ? PACE_MS : BURST_GAP_MS
    this.#burstLength = gapMs > gapMsMax ? 1 : this.#burstLength + 1
    this.#gapMs = gapMs
    this.#proposed = zxid
    this.#proposedAt = now
  }

  linkDown(link: LinkNumber): void {
    this.#requestedAt.delete(link)
    this.#acks = this.#acks.filter((ack) => ack.link !== link)
  }

  mayWait(now: number, receiver: Receiver, { isBroadcast, txns }: Unsent): boolean {
    if (this.#burstLength <= BURST_PROPOSALS || now - this.#proposedAt > PACE_MS) return false
    const isRequester = now - (this.#requestedAt.get(receiver) ?? -Infinity) < REQUESTER_MS
    return !isRequester && isBroadcast && txns < TXNS_MAX
  }

  /** Removes from a peer's batch the messages that must be sent now, and returns them. */
  takeUrgent(now: number, link: LinkNumber, batch: PeerBatch): readonly Run[] {
    if (!this.mayWait(now, link, batch)) return batch.take()
    return batch.txns > 0 && this.#isNeeded(link) ? batch.takeWithoutCommit() : []
  }

  #isNeeded(link: LinkNumber): boolean {
    // The number of followers that form a majority together with the leader.
    const needed = Math.floor(this.voters / 2)
    const rank = this.#acks.findIndex((ack) => ack.link === link)
    return this.#acks.length < needed || (rank >= 0 && rank < needed)
  }
}
