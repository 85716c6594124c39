/**
 * Maintains the voters of an ensemble that uses `discover`; only the established leader runs it.
 * Each learner reports its *standing* (zone, start time, whether it is shutting down). The leader
 * changes the voters as `planChange` says, deletes the records of members that are gone, and tells
 * each learner its *verdict*: whether it is ready (settled), and whether it may exit (released).
 * The object is dropped when the leadership ends.
 */
import { INSTANCE_ID_MIN } from '../../protocol/descriptor.js'
import { CONFIG_PATH, votersIn } from '../../protocol/voter-list.js'
import { epochOf } from '../../protocol/zxid.js'
import type { Tree } from '../../tree/tree.js'
import type { Txn } from '../../tree/txn.js'
import { majorityOf } from '../../zab/election.js'
import type { Leading } from '../../zab/leading.js'
import type { Learner } from '../../zab/learners.js'
import type { LinkNumber } from '../../zab/links.js'
import type { ZabMember } from '../../zab/member.js'
import type { Effect } from '../effect.js'
import type { Instant } from '../input.js'
import type { Proposer } from '../leader/proposer.js'
import { isCaughtUp } from '../leader/voter-change.js'
import type { Standing, Verdict } from '../message.js'
import { Arrivals } from './arrivals.js'
import type { InstanceOptions } from './events.js'
import type { Leave } from './leave.js'
import type { Roster } from './roster.js'
import { GONE_MS, MISSING_MS, isUnstable, planChange } from './vote-plan.js'
import type { PlannedChange, MemberInfo } from './vote-plan.js'

export interface KeeperParts {
  readonly options: InstanceOptions
  readonly zab: ZabMember<Txn>
  readonly leading: Leading<Txn>
  readonly proposer: Proposer
  readonly roster: Roster
  readonly leave: Leave
  readonly emit: (effect: Effect) => void
}

export class VoteKeeper {
  readonly #parts: KeeperParts
  readonly #standings = new WeakMap<Learner, Standing>()
  readonly #verdicts = new WeakMap<Learner, Verdict>()
  /** Keyed by `Learner`. For the leader itself, the key is its `Leading` role. */
  readonly #arrivals: Arrivals
  /** The members that have been settled, with the same keys. */
  readonly #settled = new WeakSet<object>()
  #isBusy = true
  #linkCount = 0
  /** The time at which a member has last begun to leave. */
  #leaveBegunAt = -Infinity
  /** The members whose last standing said that they leave. Nobody waits for their return. */
  #leavers = new Set<number>()
  /** The time since which each voter, and each recorded member, has not been present. */
  #missingSince = new Map<number, number>()

  constructor(now: Instant, parts: KeeperParts) {
    this.#parts = parts
    this.#arrivals = new Arrivals(now)
  }

  /**
   * True while `advance` should be called in every step. Otherwise a call at each ping is enough.
   */
  get isBusy(): boolean {
    return this.#isBusy || this.#parts.zab.links.count !== this.#linkCount
  }

  onStanding(now: number, link: LinkNumber, standing: Standing): void {
    const learner = this.#parts.leading.learners.find((each) => each.link.link === link)
    if (learner?.phase !== 'serving') return
    this.#standings.set(learner, standing)
    const isAdmitted = this.#settled.has(learner) || this.#parts.zab.voterIds.includes(learner.id)
    this.#arrivals.add(now, learner, standing, isAdmitted)
  }

  /** The learner says that it has been settled before. */
  onSettled(link: LinkNumber): void {
    const learner = this.#parts.leading.learners.find((each) => each.link.link === link)
    if (learner !== undefined) this.#settled.add(learner)
  }

  /**
   * Sends the verdicts that have changed, and requests the next change of the voters. Returns the
   * verdict for the leader itself.
   */
  advance(now: number, tree: Tree, own: Standing, isSettled: boolean): Verdict {
    const { zab, leading, proposer, options, emit } = this.#parts
    this.#arrivals.add(now, leading, own, true)
    if (isSettled) this.#settled.add(leading)
    this.#linkCount = zab.links.count
    const members = this.#members(now, tree, own)
    const isDecided =
      !proposer.isChanging && !zab.history.registry.isChangedAfter(zab.history.committed)
    const planned = isDecided ? planChange(members, zab.options.id, options.size) : undefined
    const isFinal = planned === undefined && zab.voterIds.length <= options.size
    const verdictOf = this.#judge(now, members, isDecided, isFinal)
    for (const learner of leading.learners) {
      const standing = this.#standings.get(learner)
      if (standing === undefined) continue
      const verdict = verdictOf(learner.id, standing)
      if (verdict.isSettled) this.#settled.add(learner)
      const last = this.#verdicts.get(learner) ?? { isSettled: false, isReleased: false }
      if (last.isSettled === verdict.isSettled && last.isReleased === verdict.isReleased) continue
      this.#verdicts.set(learner, verdict)
      emit({ kind: 'send', link: learner.link.link, message: { kind: 'verdict', ...verdict } })
    }
    const change = isDecided ? (planned ?? this.#cleanupChange(members, tree)) : undefined
    if (change !== undefined) this.#request(change, tree)
    const isCatchingUp = leading.learners.some((each) => {
      return (
        this.#standings.has(each) &&
        this.#verdicts.get(each) === undefined &&
        !isCaughtUp(zab, each)
      )
    })
    this.#isBusy = !isDecided || change !== undefined || isCatchingUp
    return verdictOf(zab.options.id, own)
  }

  #members(now: number, tree: Tree, own: Standing): MemberInfo[] {
    const { zab, leading } = this.#parts
    const learners = new Map(leading.learners.map((each) => [each.id, each]))
    const { id: self } = zab.options
    const ids = new Set([...zab.voterIds, ...learners.keys(), ...tree.members.keys()])
    const missingSince = new Map<number, number>()
    const leavers = new Set<number>()
    const members = [...ids].map((id): MemberInfo => {
      const learner = learners.get(id)
      const standing = id === self ? own : learner && this.#standings.get(learner)
      const isListed = zab.voterIds.includes(id)
      const hasVote = id === self || (learner !== undefined && leading.hasVote(learner))
      const isInSync = id === self || (learner !== undefined && isCaughtUp(zab, learner))
      const isPresent = standing !== undefined && isInSync && (hasVote || !isListed)
      if (!isPresent) missingSince.set(id, this.#missingSince.get(id) ?? now)
      const missingMs = now - (missingSince.get(id) ?? now)
      if (standing?.isLeaving ?? (learner === undefined && this.#leavers.has(id))) leavers.add(id)
      // A learner may want a vote until it has said otherwise. So may a member that is about to
      // follow again.
      const mayReturn = !leavers.has(id) && missingMs < (isListed ? GONE_MS : MISSING_MS)
      const isExpected = learner !== undefined || mayReturn
      const wantsVote = standing ? !standing.isLeaving && standing.mainId === id : isExpected
      const { zone = '', startedAt = 0 } = standing ?? {}
      const hasEnded = isListed && this.#hasEnded(now, id, tree, missingSince.get(id))
      const member = id === self ? leading : learner
      const isSettled = member !== undefined && this.#settled.has(member)
      const { hasRestarted = false, trialEndsAt = now } = this.#arrivals.of(member) ?? {}
      const life = { startedAt, hasRestarted, isOnTrial: now < trialEndsAt, isSettled, hasEnded }
      return { id, isListed, hasVote, isPresent, missingMs, wantsVote, zone, ...life }
    })
    this.#missingSince = missingSince
    if ([...leavers].some((id) => !this.#leavers.has(id))) this.#leaveBegunAt = now
    this.#leavers = leavers
    return members
  }

  /**
   * True if the voter's process seems to have exited: it has no link, answers no probe, and no
   * other process of its directory is there to adopt its slot. A false positive only moves a vote.
   */
  #hasEnded(now: number, id: number, tree: Tree, missingSince: number | undefined): boolean {
    const { zab, leading, roster } = this.#parts
    if (missingSince === undefined || zab.links.of(id) !== undefined) return false
    if (leading.learners.some((each) => this.#standings.get(each)?.mainId === id)) return false
    return roster.misses(id, this.#addressOf(id, tree), missingSince, now)
  }

  /** @param isFinal  True if no further change of the voters is due. */
  #judge(
    now: number,
    members: readonly MemberInfo[],
    isDecided: boolean,
    isFinal: boolean,
  ): (id: number, standing: Standing) => Verdict {
    const byId = new Map(members.map((member) => [member.id, member]))
    const staying = members.filter((each) => each.isListed && each.isPresent && each.wantsVote)
    const isFull = staying.length >= this.#parts.options.size
    // Without a spare (an observer that could take the vote), waiting for a voter that is gone
    // would gain nothing.
    const isImproving = members.some(
      ({ isListed, isPresent, wantsVote, isOnTrial }) =>
        wantsVote && isListed !== isPresent && (isListed || !isOnTrial),
    )
    const { learners } = this.#parts.leading
    const voters = learners.filter((each) => staying.some(({ id }) => id === each.id))
    const heardAt = Math.min(...voters.map(({ link }) => link.heardAt))
    const arrivals = new Map(learners.map((each) => [each.id, this.#arrivals.of(each)]))
    const isAbandoned =
      !members.some(({ wantsVote }) => wantsVote) && !this.#parts.leave.awaitsSuccessor(now)
    const isSteady = !staying.some(isUnstable)
    const hasSurplus =
      members.filter(({ wantsVote }) => wantsVote).length > this.#parts.options.size
    return (id, { mainId, isLeaving }) => {
      const main = byId.get(mainId)
      // A voter whose machine has vanished seems present for some seconds. So each voter must have
      // answered since this member arrived.
      const isProved = isDecided && isFinal && heardAt >= (arrivals.get(id)?.at ?? -Infinity)
      const isSafe =
        main?.isListed === true
          ? isFull || !isImproving
          : isFull && (isSteady || main?.hasRestarted === true)
      const isSettled =
        isProved &&
        main?.isPresent === true &&
        isSafe &&
        this.#arrivals.admit(now, arrivals.get(mainId), hasSurplus)
      const isFree = isDecided && byId.get(id)?.isListed === false
      return { isSettled, isReleased: isLeaving && (isFree || isAbandoned) }
    }
  }

  /**
   * Returns a change that stores the voters' current addresses if the stored ones are stale, or
   * else one that deletes the record of a member that is gone.
   */
  #cleanupChange(members: readonly MemberInfo[], tree: Tree): PlannedChange | undefined {
    const { zab, proposer } = this.#parts
    const stored = votersIn(tree.get(CONFIG_PATH))
    const isStale =
      stored.map(({ id }) => id).join() !== zab.voterIds.join() ||
      stored.some(({ id, address }) => address !== this.#addressOf(id, tree))
    if (isStale) return { add: zab.options.id }
    const gone = members.filter(({ id, isListed, missingMs }) => {
      return id >= INSTANCE_ID_MIN && !isListed && missingMs >= GONE_MS && !zab.links.of(id)
    })
    if (gone.length === 0) return undefined
    const owners = new Set(proposer.owners().map(({ replica }) => replica))
    const forgotten = gone.find(({ id }) => !owners.has(id))
    return forgotten && { remove: forgotten.id }
  }

  #request(planned: PlannedChange, tree: Tree): void {
    const { zab, leading, proposer } = this.#parts
    const { id: self } = zab.options
    if ('remove' in planned && !this.#isAnsweredWithout(planned.remove)) return
    const isOwnRemoval = 'remove' in planned && planned.remove === self
    // An observer dials only the voters of its log. So it must learn of the successor from this
    // leader.
    const { changedAt } = zab.history.registry
    const isUntold = (each: Learner): boolean =>
      isCaughtUp(zab, each) && each.commitSent < changedAt
    if (isOwnRemoval && leading.learners.some(isUntold)) return
    // A leader hands over only after its epoch has decided a txn. Adding itself again produces such
    // a txn, and changes nothing.
    const isEarly = epochOf(zab.history.committed) < leading.epoch
    const change = isOwnRemoval && isEarly ? { add: self } : planned
    proposer.change({ ...change, addressOf: (id) => this.#addressOf(id, tree) })
  }

  /**
   * A voter that has vanished seems present for some seconds. So a removal waits until a majority
   * of the remaining voters has answered since a member last began to leave.
   */
  #isAnsweredWithout(removed: number): boolean {
    const { voterIds, links, options } = this.#parts.zab
    const rest = voterIds.filter((id) => id !== removed)
    const heard = rest.filter(
      (id) => id === options.id || (links.of(id)?.heardAt ?? -Infinity) >= this.#leaveBegunAt,
    )
    return heard.length >= majorityOf(rest.length)
  }

  #addressOf(id: number, tree: Tree): string {
    const { zab, options } = this.#parts
    if (id === zab.options.id) return options.address
    const stored = votersIn(tree.get(CONFIG_PATH)).find((each) => each.id === id)
    return zab.links.of(id)?.member.address ?? stored?.address ?? ''
  }
}
