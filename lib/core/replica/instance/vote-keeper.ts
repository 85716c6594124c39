/**
 * The work of an established leader of instances. It changes the voters as `planChange` says, forgets members that are
 * gone, and tells each learner its verdict. The object is dropped when the leadership ends.
 */
import { INSTANCE_ID_MIN } from '../../protocol/card.js'
import { CONFIG_PATH, votersIn } from '../../protocol/voter-list.js'
import { epochOf } from '../../protocol/zxid.js'
import type { Tree } from '../../tree/tree.js'
import type { Txn } from '../../tree/txn.js'
import type { Leading } from '../../zab/leading.js'
import type { Learner } from '../../zab/learners.js'
import type { LinkNumber } from '../../zab/links.js'
import type { ZabMember } from '../../zab/member.js'
import type { Effect } from '../effect.js'
import type { Proposer } from '../leader/proposer.js'
import { isNear } from '../leader/voter-change.js'
import type { Standing, Verdict } from '../message.js'
import type { InstanceOptions } from './events.js'
import { GONE_MS, MISSING_MS, planChange } from './vote-plan.js'
import type { PlannedChange, Seat } from './vote-plan.js'

export interface KeeperParts {
  readonly options: InstanceOptions
  readonly zab: ZabMember<Txn>
  readonly leading: Leading<Txn>
  readonly proposer: Proposer
  readonly emit: (effect: Effect) => void
}

export class VoteKeeper {
  /** True while the next step may be possible at any turn. Otherwise a call at each ping is enough. */
  isBusy = true
  readonly #parts: KeeperParts
  readonly #standings = new WeakMap<Learner, Standing>()
  readonly #verdicts = new WeakMap<Learner, Verdict>()
  /** The time of each learner's first standing. */
  readonly #arrivals = new WeakMap<Learner, number>()
  /** The members whose last standing said that they leave. Nobody waits for their return. */
  #leavers = new Set<number>()
  /** The time since which each voter, and each recorded member, has not been present. */
  #missingSince = new Map<number, number>()

  constructor(parts: KeeperParts) {
    this.#parts = parts
  }

  onStanding(now: number, link: LinkNumber, standing: Standing): void {
    const learner = this.#parts.leading.learners.find((each) => each.link.link === link)
    if (learner?.phase !== 'serving') return
    this.#standings.set(learner, standing)
    if (!this.#arrivals.has(learner)) this.#arrivals.set(learner, now)
  }

  /** Takes the next step. Returns the verdict for the leader itself. */
  advance(now: number, tree: Tree, own: Standing): Verdict {
    const { zab, leading, proposer, options, emit } = this.#parts
    const seats = this.#seats(now, tree, own)
    const isDecided =
      !proposer.isChanging && !zab.history.registry.isChangedAfter(zab.history.committed)
    const planned = isDecided ? planChange(seats, zab.options.id, options.size) : undefined
    const isFinal = planned === undefined && zab.voterIds.length <= options.size
    const verdictOf = this.#judge(seats, isDecided, isFinal)
    for (const learner of leading.learners) {
      const standing = this.#standings.get(learner)
      if (standing === undefined) continue
      const verdict = verdictOf(learner.id, standing)
      const last = this.#verdicts.get(learner) ?? { isSettled: false, isReleased: false }
      if (last.isSettled === verdict.isSettled && last.isReleased === verdict.isReleased) continue
      this.#verdicts.set(learner, verdict)
      emit({ kind: 'send', link: learner.link.link, message: { kind: 'verdict', ...verdict } })
    }
    const change = isDecided ? (planned ?? this.#tidying(seats, tree)) : undefined
    if (change !== undefined) this.#request(change, tree)
    const isCatchingUp = leading.learners.some((each) => {
      return (
        this.#standings.has(each) && this.#verdicts.get(each) === undefined && !isNear(zab, each)
      )
    })
    this.isBusy = !isDecided || change !== undefined || isCatchingUp
    return verdictOf(zab.options.id, own)
  }

  #seats(now: number, tree: Tree, own: Standing): Seat[] {
    const { zab, leading } = this.#parts
    const learners = new Map(leading.learners.map((each) => [each.id, each]))
    const { id: self } = zab.options
    const ids = new Set([...zab.voterIds, ...learners.keys(), ...tree.members.keys()])
    const missingSince = new Map<number, number>()
    const leavers = new Set<number>()
    const seats = [...ids].map((id): Seat => {
      const learner = learners.get(id)
      const standing = id === self ? own : learner && this.#standings.get(learner)
      const isListed = zab.voterIds.includes(id)
      const hasVote = id === self || (learner !== undefined && leading.hasVote(learner))
      const isInSync = id === self || (learner !== undefined && isNear(zab, learner))
      const isPresent = standing !== undefined && isInSync && (hasVote || !isListed)
      if (!isPresent) missingSince.set(id, this.#missingSince.get(id) ?? now)
      const missingMs = now - (missingSince.get(id) ?? now)
      if (standing?.isLeaving ?? (learner === undefined && this.#leavers.has(id))) leavers.add(id)
      // A learner may want a vote until it has said otherwise. So may a member that is about to follow again.
      const mayReturn = !leavers.has(id) && missingMs < (isListed ? GONE_MS : MISSING_MS)
      const isExpected = learner !== undefined || mayReturn
      const wantsVote = standing ? !standing.isLeaving && standing.mainId === id : isExpected
      const { zone = '', startedAt = 0 } = standing ?? {}
      return { id, isListed, hasVote, isPresent, missingMs, wantsVote, zone, startedAt }
    })
    this.#missingSince = missingSince
    this.#leavers = leavers
    return seats
  }

  /** @param isFinal  True if no further change of the voters is due. */
  #judge(
    seats: readonly Seat[],
    isDecided: boolean,
    isFinal: boolean,
  ): (id: number, standing: Standing) => Verdict {
    const byId = new Map(seats.map((seat) => [seat.id, seat]))
    const staying = seats.filter((each) => each.isListed && each.isPresent && each.wantsVote)
    const isFull = staying.length >= this.#parts.options.size
    // Without a spare, waiting for a voter that is gone would gain nothing.
    const isImproving = seats.some(
      ({ isListed, isPresent, wantsVote }) => wantsVote && isListed !== isPresent,
    )
    const { learners } = this.#parts.leading
    const voters = learners.filter((each) => staying.some(({ id }) => id === each.id))
    const heardAt = Math.min(...voters.map(({ link }) => link.heardAt))
    const arrivals = new Map(learners.map((each) => [each.id, this.#arrivals.get(each)]))
    const isAbandoned = !seats.some(({ wantsVote }) => wantsVote)
    return (id, { mainId, isLeaving }) => {
      const main = byId.get(mainId)
      // A voter whose machine has vanished seems present for some seconds. So each must have answered since this arrival.
      const isProved = isDecided && isFinal && heardAt >= (arrivals.get(id) ?? -Infinity)
      const isSettled =
        isProved && main?.isPresent === true && (isFull || (main.isListed && !isImproving))
      const isFree = isDecided && byId.get(id)?.isListed === false
      return { isSettled, isReleased: isLeaving && (isFree || isAbandoned) }
    }
  }

  /** Stores the present addresses of the voters, or else forgets a member that is gone. */
  #tidying(seats: readonly Seat[], tree: Tree): PlannedChange | undefined {
    const { zab, proposer } = this.#parts
    const stored = votersIn(tree.get(CONFIG_PATH))
    const isStale =
      stored.map(({ id }) => id).join() !== zab.voterIds.join() ||
      stored.some(({ id, address }) => address !== this.#addressOf(id, tree))
    if (isStale) return { add: zab.options.id }
    const gone = seats.filter(({ id, isListed, missingMs }) => {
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
    const isOwnRemoval = 'remove' in planned && planned.remove === self
    // An observer dials only the voters of its log. So it must learn of the successor from this leader.
    const { changedAt } = zab.history.registry
    const isUntold = (each: Learner): boolean => isNear(zab, each) && each.commitSent < changedAt
    if (isOwnRemoval && leading.learners.some(isUntold)) return
    // A leader hands over only after its epoch has decided a txn. Adding itself again is one that changes nothing.
    const isEarly = epochOf(zab.history.committed) < leading.epoch
    const change = isOwnRemoval && isEarly ? { add: self } : planned
    proposer.change({ ...change, addressOf: (id) => this.#addressOf(id, tree) })
  }

  #addressOf(id: number, tree: Tree): string {
    const { zab, options } = this.#parts
    if (id === zab.options.id) return options.address
    const stored = votersIn(tree.get(CONFIG_PATH)).find((each) => each.id === id)
    return zab.links.of(id)?.member.address ?? stored?.address ?? ''
  }
}
