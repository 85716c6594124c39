/**
 * Role: looking for a leader (fast leader election).
 *
 * A member votes for the best candidate to which it has a link, and tells all others. Only a member
 * with links to a majority is a candidate, and a candidate votes for itself. Other members vote
 * only for candidates that vote for themselves. A second-hand vote for a candidate proves nothing,
 * because the candidate may have died or lost its data since.
 *
 * The round ends when a quorum agrees: at once if every reachable voter agrees, else after a short
 * wait for a better vote. A member that finds an established leader follows it in any round. The
 * notification must come from that leader itself, because the votes of other members may be old
 * (ZOOKEEPER-1514 and similar issues). Discovery, not election, keeps this safe.
 */
import { lostQuorumOf, votelessText } from '../protocol/lost-quorum.js'
import { EPOCH_MAX } from '../protocol/zxid.js'
import { compareVotes, elects, majorityOf } from './election.js'
import type { Ballot } from './election.js'
import { NoEpochLeftError } from './epoch-choice.js'
import type { LinkNumber, LinkState } from './links.js'
import type {
  FollowerInfoMessage,
  MemberState,
  NotificationMessage,
  Vote,
  ZabMessage,
} from './message.js'
import type { ZabMember } from './member.js'
import type { Role } from './role.js'

/** The value of `Vote.leader` when a member votes for no candidate. No member has this id. */
const NOBODY = 0
/** No notification tells whether its sender's state is wrong, so the text names the condition. */
const WRONG_STATE =
  'a leader to refill it (its disk holds a wrong state; if every voter says so, none can lead: end all members, move their directories aside, and restore a backup)'

export class Looking<T> implements Role<T> {
  readonly state = 'looking'
  readonly #zab: ZabMember<T>
  #vote: Vote
  /** The votes of this round by voter, including this member's own. */
  readonly #ballots = new Map<number, Ballot>()
  /**
   * The members whose last notification claimed no vote, in any round. Only `waitingFor` reads it.
   */
  readonly #withoutVote = new Set<number>()
  /**
   * Requests of members that already want to follow this one: they finished the round before this
   * member.
   */
  readonly #early = new Map<LinkNumber, FollowerInfoMessage>()
  /** True if some voter has reported, in any round, that it is not empty. */
  #hasHeardOfData = false
  /** The last state that each linked voter has reported. Only `waitingFor` reads it. */
  readonly #heard = new Map<number, MemberState>()
  #finalizeAt = Infinity
  #repeatAt: number
  #repeatMs: number

  constructor(zab: ZabMember<T>) {
    this.#zab = zab
    zab.round += 1
    this.#vote = this.#isCandidate() ? this.#ownVote() : this.#noVote()
    this.#repeatMs = zab.options.timing.notificationMs
    this.#repeatAt = zab.now + this.#repeatMs
  }

  get deadline(): number {
    return Math.min(this.#finalizeAt, this.#repeatAt)
  }

  enter(): void {
    this.#castOwn()
    this.#tellAll()
    this.#tally()
  }

  leave(): void {
    // There is nothing to end: all state of the round is in this object.
  }

  onTimeout(): void {
    if (this.#zab.now >= this.#repeatAt) {
      const { notificationMaxMs } = this.#zab.options.timing
      this.#repeatMs = Math.min(this.#repeatMs * 2, notificationMaxMs)
      this.#repeatAt = this.#zab.now + this.#repeatMs
      this.#tellAll()
      // Votes again, because this member may be a candidate again after a handover
      // (`ZabMember.abstain`).
      if (this.#vote.leader === NOBODY) this.#revote(false)
    }
    if (this.#zab.now >= this.#finalizeAt) this.#decide()
  }

  onLinkUp(link: LinkState): void {
    const before = this.#vote.leader
    // With one more link this member may become a candidate, and the new member's vote may be
    // needed to end the round.
    this.#revote(false)
    if (this.#vote.leader === before) this.#zab.send(link.link, this.notification())
    this.#tally()
  }

  onLinkDown(link: LinkState): void {
    this.#early.delete(link.link)
    this.#ballots.delete(link.member.replicaId)
    this.#withoutVote.delete(link.member.replicaId)
    this.#heard.delete(link.member.replicaId)
    this.#revote(false)
    this.#tally()
  }

  onMessage(link: LinkState, message: ZabMessage<T>): void {
    if (message.kind === 'notification') return this.#onNotification(link, message)
    if (message.kind === 'followerInfo') return this.#onFollowerInfo(link, message)
    // All other messages are ignored: they were meant for this member's previous role.
  }

  onPersisted(): void {
    // The finished write may have made this database's right to vote durable, so its own ballot is
    // cast again.
    this.#castOwn()
    this.#tally()
  }

  notification(): NotificationMessage {
    const { history, round } = this.#zab
    return {
      kind: 'notification',
      state: 'looking',
      round,
      vote: this.#vote,
      voter: history.isVoter,
      empty: history.isEmpty,
      established: false,
    }
  }

  waitingFor(): string | undefined {
    const { options, links, history, voterIds } = this.#zab
    const missing = voterIds.filter((id) => id !== options.id && links.of(id) === undefined)
    const voteless = voterIds.filter((id) => this.#isVoteless(id))
    const verdict = this.#mayHaveLeader() ? '' : lostQuorumOf(voterIds, voteless, missing)
    const words = [
      ...missing.map((id) => `replica ${id} (no link)`),
      ...voteless.map((id) => votelessText(id, verdict === '')),
    ]
    if (verdict !== '') return words.join(', ') + verdict
    if (history.needsSnapshot) words.push(WRONG_STATE)
    // A first start needs all voters. The text says so, because users may expect that a majority is
    // enough. A member that has lost its files is empty too, so the text does not claim that the
    // ensemble is new.
    const rule = `; if the ensemble is new, it begins when all ${voterIds.length} are there`
    const areAllHeard = this.#reachable().every((id) => id === options.id || this.#heard.has(id))
    const isRuleShown = this.#isFirstStart() && areAllHeard && voterIds.length > 1
    if (words.length > 0) return words.join(', ') + (isRuleShown ? rule : '')
    if (!history.isVoter && !history.isEmpty) return 'an established leader'
    const { lastResignation } = this.#zab
    const why = lastResignation === undefined ? '' : ` (it led and resigned: ${lastResignation})`
    return `the end of the election${why}`
  }

  /**
   * True if voters without a vote prove nothing: one of them has found a leader, or all are empty
   * and may form a new cluster without this observer.
   */
  #mayHaveLeader(): boolean {
    if (!this.#zab.isConfiguredVoter && !this.#hasHeardOfData) return true
    return [...this.#heard.values()].some((state) => state !== 'looking')
  }

  /** True if no cluster was ever formed, as far as this member knows. */
  #isFirstStart(): boolean {
    return this.#zab.history.isEmpty && !this.#hasHeardOfData
  }

  #isVoteless(id: number): boolean {
    const { options, history } = this.#zab
    // Before the cluster is formed no database has a vote, and none has lost one.
    if (this.#isFirstStart()) return false
    if (id === options.id) return !history.isVoter
    const ballot = this.#ballots.get(id)
    return ballot === undefined ? this.#withoutVote.has(id) : !ballot.voter
  }

  #ownVote(): Vote {
    const { history, options } = this.#zab
    return { leader: options.id, epoch: history.meta.currentEpoch, zxid: history.lastZxid }
  }

  #noVote(): Vote {
    return { ...this.#ownVote(), leader: NOBODY }
  }

  /**
   * True if this member is a voter whose database has the right to vote, or is empty and may form a
   * new cluster.
   */
  #hasBallot(): boolean {
    const { history, isConfiguredVoter } = this.#zab
    return isConfiguredVoter && (history.isVoter || history.isEmpty)
  }

  /**
   * True if this member may be elected and could lead. A member with a wrong log must not lead,
   * because the log would spread to others. A member without links to a majority is no candidate
   * either. For example, with four voters, a candidate with only one link could keep winning that
   * peer's vote. The other three voters would then never reach a quorum.
   */
  #isCandidate(): boolean {
    const { voterIds, isAbstaining } = this.#zab
    if (this.#zab.history.needsSnapshot) return false
    if (isAbstaining) return false
    return this.#hasBallot() && this.#reachable().length >= majorityOf(voterIds.length)
  }

  #reachable(): number[] {
    const { options, links, voterIds } = this.#zab
    return voterIds.filter((id) => id === options.id || links.of(id) !== undefined)
  }

  #castOwn(): void {
    if (!this.#hasBallot()) {
      this.#ballots.delete(this.#zab.options.id)
      return
    }
    this.#ballots.set(this.#zab.options.id, {
      vote: this.#vote,
      state: 'looking',
      voter: this.#zab.countsItself(),
      empty: this.#zab.history.isEmpty,
    })
  }

  #onNotification(link: LinkState, message: NotificationMessage): void {
    const sender = link.member.replicaId
    // A notification shows that the sender no longer wants to follow this member.
    this.#early.delete(link.link)
    // Votes of observers are ignored, even while the cluster is formed (ZOOKEEPER-764).
    if (!this.#isElector(sender, message)) return
    if (message.state === 'leading' && message.established && message.vote.leader === sender) {
      return this.#zab.follow(link)
    }
    // This member's candidate says that it has won, maybe in another round. Discovery verifies the
    // claim.
    const isMine = message.vote.leader === sender && this.#vote.leader === sender
    if (message.state === 'leading' && isMine) return this.#followElected(link)
    this.#heard.set(sender, message.state)
    if (!message.empty) this.#hasHeardOfData = true
    const ballot = this.#ballotOf(link, message)
    if (ballot.voter) this.#withoutVote.delete(sender)
    else this.#withoutVote.add(sender)
    if (!ballot.voter && !(ballot.empty && this.#zab.history.isEmpty)) {
      // The sender's vote does not count. Its ballot is kept so that `waitingFor` can name the
      // members without a vote.
      this.#ballots.set(sender, ballot)
      return
    }
    if (message.state === 'looking' && message.round < this.#zab.round) {
      return this.#zab.send(link.link, this.notification())
    }
    const isNewRound = message.state === 'looking' && message.round > this.#zab.round
    if (isNewRound) {
      this.#zab.round = message.round
      this.#ballots.clear()
      this.#countEarly()
    }
    if (message.round !== this.#zab.round) return
    this.#ballots.set(sender, ballot)
    this.#revote(isNewRound)
    this.#tally()
  }

  /** The sender wants to follow this member. This request replaces the sender's last known vote. */
  #onFollowerInfo(link: LinkState, message: FollowerInfoMessage): void {
    this.#early.set(link.link, message)
    this.#countEarly()
    this.#revote(false)
    this.#tally()
  }

  /**
   * Counts each FOLLOWERINFO received so far as a vote for this member in the current round, even
   * if its sender elected this member in an earlier round.
   */
  #countEarly(): void {
    for (const [number, { voter, empty }] of this.#early) {
      const link = this.#zab.links.get(number)
      if (link === undefined) continue
      const vote = this.#ownVote()
      const isVoter = this.#zab.counts(link.member, voter)
      this.#ballots.set(link.member.replicaId, { vote, state: 'following', voter: isVoter, empty })
    }
  }

  /**
   * True if the sender is a known voter, or claims a vote and has a newer log, which may have made
   * it a voter.
   */
  #isElector(sender: number, message: NotificationMessage): boolean {
    return this.#zab.voterIds.includes(sender) || (message.voter && this.#isAhead(message))
  }

  #isAhead({ vote }: NotificationMessage): boolean {
    return compareVotes(vote, { ...this.#ownVote(), leader: vote.leader }) > 0
  }

  #ballotOf(link: LinkState, message: NotificationMessage): Ballot {
    // A sender with a newer log may have got its right to vote from a txn that this member lacks.
    // So its claim is trusted, or this member might never find a leader. That is safe: following
    // needs no quorum, and a leader checks the right to vote against its own log.
    const voter = this.#isAhead(message)
      ? message.voter
      : this.#zab.counts(link.member, message.voter)
    return { vote: message.vote, state: message.state, voter, empty: message.empty }
  }

  /**
   * Votes for the best of the members that vote for themselves, but never for one with an older log
   * than this member's. Tells all others if the vote has changed or the round is new.
   */
  #revote(isNewRound: boolean): void {
    let best = this.#isCandidate() ? this.#ownVote() : this.#noVote()
    for (const [id, { vote, voter, empty }] of this.#ballots) {
      const isEligible = voter || (empty && this.#zab.history.isEmpty)
      if (vote.leader !== id || id === this.#zab.options.id || !isEligible) continue
      if (compareVotes(vote, best) > 0) best = vote
    }
    const isNews = best.leader !== this.#vote.leader || compareVotes(best, this.#vote) !== 0
    this.#vote = best
    this.#castOwn()
    if (isNews || isNewRound) this.#tellAll()
  }

  #tellAll(): void {
    const notification = this.notification()
    for (const { link } of this.#zab.links.all()) this.#zab.send(link, notification)
  }

  /**
   * Ends the round if enough members agree. Otherwise waits for more votes, or a short time for a
   * better one.
   */
  #tally(): void {
    const { options, now, voterIds } = this.#zab
    if (!elects(this.#vote, this.#ballots, voterIds)) {
      this.#finalizeAt = Infinity
      return
    }
    const isUnanimous = this.#reachable().every((id) => this.#agrees(id))
    if (isUnanimous) return this.#decide()
    if (this.#finalizeAt === Infinity) this.#finalizeAt = now + options.timing.finalizeMs
  }

  #agrees(id: number): boolean {
    const ballot = this.#ballots.get(id)
    if (ballot === undefined) return false
    // This ballot does not count, so the round need not wait for its sender to agree.
    if (!ballot.voter && !(ballot.empty && this.#zab.history.isEmpty)) return true
    return ballot.vote.leader === this.#vote.leader
  }

  #decide(): void {
    const { options, links } = this.#zab
    const leader = this.#vote.leader
    if (leader === options.id) {
      return this.#zab.lead(this.#early)
    }
    const link = links.of(leader)
    // Ballots are removed with their links, so the leader's link exists if its ballot does.
    if (link === undefined) return
    this.#followElected(link)
  }

  /**
   * Follows a leader that is not established yet. If no epoch is left for it, this member fails
   * too, instead of waiting.
   */
  #followElected(link: LinkState): void {
    const { history, voterIds } = this.#zab
    if (voterIds.length > 1 && history.meta.acceptedEpoch === EPOCH_MAX - 1)
      throw new NoEpochLeftError()
    this.#zab.follow(link)
  }
}
