/**
 * The learners of a leader, and whether those with a vote make a quorum. Each member is one
 * learner.
 */
import { assert } from '../base/assert.js'
import type { Epoch, Zxid } from '../protocol/zxid.js'
import { majorityOf, reachedByQuorum } from './election.js'
import type { LinkNumber, LinkState } from './links.js'
import type { AckEpochMessage, FollowerInfoMessage } from './message.js'
import type { ZabMember } from './member.js'

/**
 * The progress of the learner:
 * - `info`: it has asked to follow.
 * - `epochSent`: it was sent the new epoch.
 * - `epochAcked`: it has promised the epoch. It waits until the leader knows with which history the
 *   epoch begins.
 * - `snapshot`: it is being sent a snapshot.
 * - `newLeaderSent`: the whole history is on its link.
 * - `synchronized`: the whole history is on its disk.
 * - `serving`: it was sent UPTODATE.
 */
type LearnerPhase =
  | 'info'
  | 'epochSent'
  | 'epochAcked'
  | 'snapshot'
  | 'newLeaderSent'
  | 'synchronized'
  | 'serving'

export class Learner {
  readonly link: LinkState
  readonly info: FollowerInfoMessage
  phase: LearnerPhase = 'info'
  /**
   * True if the learner has reported that its database has the right to vote, and has stored this
   * right.
   */
  voter: boolean
  history: AckEpochMessage | undefined
  /** Newest zxid that was sent to the learner. */
  sent: Zxid = 0
  /** Newest decided zxid that was sent to the learner. */
  commitSent: Zxid = 0
  /** Newest zxid that the learner was told to commit once it is on its disk. */
  commitIfDurableSent: Zxid = 0
  /** True if the learner has forwarded requests in this step. */
  hasForwarded = false
  /**
   * The learner's requests wait for the txns up to this zxid. This is an estimate, and affects only
   * the speed.
   */
  awaited: Zxid = 0
  /**
   * The keys of the learner's watches (core/protocol/watch-keys.ts). Until it tells them, it gets
   * every txn at once.
   */
  watched: Set<number> | undefined
  /** The newest decided txn that a session or a watch of the learner waits for. */
  needed: Zxid = 0
  /** When the learner was last allowed to get all txns. */
  sharedAt: number = -Infinity
  /** When its application last got all decided txns by another route than the learner's link. */
  bypassedAt: number = -Infinity
  /** Newest zxid on the learner's disk. */
  acked: Zxid = 0
  /** The position of the learner's newest ack among all acks that the leader has received. */
  ackNumber = 0
  /** Number of the latest ping that the learner has answered. */
  ponged = 0
  /** When the learner was sent the epoch. Before that it answers no ping. */
  epochSentAt: number = Infinity

  constructor(link: LinkState, info: FollowerInfoMessage) {
    this.link = link
    this.info = info
    this.voter = info.voter
  }

  get id(): number {
    return this.link.member.replicaId
  }

  /** True if the learner was sent NEWLEADER. From then on it gets new proposals. */
  get getsProposals(): boolean {
    return this.phase === 'newLeaderSent' || this.isSynchronized
  }

  /**
   * True if the learner has acknowledged NEWLEADER. Only then can it count towards the broadcast
   * quorum.
   */
  get isSynchronized(): boolean {
    return this.phase === 'synchronized' || this.phase === 'serving'
  }
}

export class Learners<T> {
  readonly #zab: ZabMember<T>
  readonly #byLink = new Map<LinkNumber, Learner>()
  /**
   * The values of `#byLink`. The array is replaced, never changed, so a loop over it may remove
   * learners.
   */
  #all: readonly Learner[] = []

  constructor(zab: ZabMember<T>) {
    this.#zab = zab
  }

  get(link: LinkNumber): Learner | undefined {
    return this.#byLink.get(link)
  }

  /** All learners, in the order in which they asked to follow. */
  all(): readonly Learner[] {
    return this.#all
  }

  /**
   * The learner must use the newest link of its member. A link that a newer one has replaced counts
   * as down.
   */
  add(learner: Learner): void {
    const { link } = learner.link
    assert(
      this.#zab.links.of(learner.id)?.link === link,
      'a learner must use the newest link of its member',
    )
    assert(
      this.all().every(({ id }) => id !== learner.id),
      'a member must not be added as a learner twice',
    )
    this.#byLink.set(link, learner)
    this.#all = [...this.#byLink.values()]
  }

  /** Removes and returns the learner on `link`, if there is one. */
  remove(link: LinkNumber): Learner | undefined {
    const learner = this.#byLink.get(link)
    this.#byLink.delete(link)
    this.#all = [...this.#byLink.values()]
    return learner
  }

  /** True if the learner is in the list of voters. All other learners are observers. */
  isConfigured({ id }: Learner): boolean {
    return this.#zab.voterIds.includes(id)
  }

  /**
   * Learners that can now be sent the history of the epoch. Observers get only decided txns. Before
   * the leader is established it is not certain which txns are decided, so observers wait until
   * then.
   */
  unsynchronized(isEstablished: boolean): Learner[] {
    const learners: Learner[] = []
    for (const learner of this.#all) {
      if (learner.phase === 'epochAcked' && (isEstablished || this.isConfigured(learner)))
        learners.push(learner)
    }
    return learners
  }

  /**
   * True if the learner must honor its promised epochs: it is a voter, or has been granted a vote
   * to become one.
   */
  isBound(learner: Learner): boolean {
    const { member } = learner.link
    const hasVote = learner.info.voter && this.#zab.history.registry.matches(learner.id, member)
    return hasVote || this.isConfigured(learner)
  }

  /**
   * The newest epoch that a voter or future voter (`isBound`) has promised. Observers are left out,
   * because one observer with a very high epoch could use up all epoch numbers.
   */
  get acceptedEpoch(): Epoch {
    const bound = this.all().filter((learner) => this.isBound(learner))
    return Math.max(0, ...bound.map(({ info }) => info.acceptedEpoch))
  }

  clear(): void {
    this.#byLink.clear()
    this.#all = []
  }

  /** True if the learner's acks and votes count towards a quorum. */
  counts(learner: Learner): boolean {
    return this.#zab.counts(learner.link.member, learner.voter)
  }

  isQuorum(condition: (learner: Learner) => boolean): boolean {
    let count = this.#zab.countsItself() ? 1 : 0
    for (const learner of this.#byLink.values()) {
      if (this.counts(learner) && condition(learner)) count += 1
    }
    return count >= majorityOf(this.#zab.voterIds.length)
  }

  /**
   * The newest position that a quorum has reached.
   *
   * @param own This member's position. It is used only if this member has a vote.
   * @param of Gives a learner's position; `undefined` if it has none.
   */
  reachedByQuorum(own: number, of: (learner: Learner) => number | undefined): number | undefined {
    const positions: number[] = this.#zab.countsItself() ? [own] : []
    for (const learner of this.#all) {
      const position = this.counts(learner) ? of(learner) : undefined
      if (position !== undefined) positions.push(position)
    }
    return reachedByQuorum(positions, majorityOf(this.#zab.voterIds.length))
  }

  /**
   * True if every voter is linked and empty. Only then may a new cluster be formed.
   *
   * @param condition Must also hold for each voter other than the leader.
   */
  isFormation(condition: (learner: Learner) => boolean = () => true): boolean {
    const { history, options, voterIds, isConfiguredVoter } = this.#zab
    if (!history.isEmpty || !isConfiguredVoter) return false
    const empty = new Set([options.id])
    for (const learner of this.#byLink.values()) {
      if (learner.info.empty && this.isConfigured(learner) && condition(learner))
        empty.add(learner.id)
    }
    return empty.size === voterIds.length
  }
}
