/**
 * The state of a replica before its latest input. The library does not expose it, so it is derived
 * from the role object, the inputs and the effects.
 */
import type { Zxid } from '../../../../lib/core/protocol/zxid.js'
import type { LoadedReplica } from '../../../../lib/core/replica/loaded-replica.js'
import type { Effect } from '../../../../lib/core/replica/effect.js'
import type { Input } from '../../../../lib/core/replica/input.js'
import type { Message } from '../../../../lib/core/replica/message.js'
import type { Txn } from '../../../../lib/core/tree/txn.js'
import { Following } from '../../../../lib/core/zab/following.js'
import { Leading } from '../../../../lib/core/zab/leading.js'
import type { AckEpochMessage } from '../../../../lib/core/zab/message.js'
import type { AnyRole } from '../../../../lib/core/zab/member.js'

/** The phase of a learner, by its last received or sent message. */
export type LearnerStep =
  | 'asking'
  /** It has received the epoch, and has not sent its promise (ACKEPOCH) yet. */
  | 'promising'
  | 'promised'
  | 'diff'
  | 'snap'
  /** The whole snapshot is here, NEWLEADER is not. */
  | 'snapEnded'
  /** It has received NEWLEADER, and is writing the history. */
  | 'storing'
  | 'acked'
  | 'serving'

/** The phase of a leader. */
export type LeaderStep =
  | 'gathering'
  /** Its own promise of the epoch is on its way to its disk. */
  | 'promising'
  | 'discovery'
  | 'synchronization'
  | 'broadcast'

/** A replica that runs takes an input at least every tick. */
const LONG_TICKS = 4

export class Standing {
  loaded: LoadedReplica | undefined
  role: AnyRole<Txn> | undefined
  /** True ms of its last input. */
  steppedAt = 0
  /** True ms at which it took its last input after a long sleep. */
  wokeAt: number = -Infinity
  learner: LearnerStep = 'asking'
  /** It was sent a snapshot in this role. */
  isBySnapshot = false
  /** Slices of the snapshot that have come. */
  slices = 0
  /** The ACKEPOCH that it has sent in this role. */
  ackEpoch: AckEpochMessage | undefined
  /** Last zxid of the history that NEWLEADER concluded. */
  newLeaderLast: Zxid = 0
  /** Epoch of a synchronization that was given up before it was durable. */
  givenUpEpoch: number | undefined
  leader: LeaderStep = 'gathering'
  /** Learners that have acknowledged NEWLEADER. */
  acks = 0
  /** Ids of its learners. */
  followers: readonly number[] = []
  /** True if a majority agrees in this round, and the member waits for better votes. */
  isFinalizing = false
  deadline: number = Infinity
  /** The candidate of a looking member. */
  votedFor = 0
  /** Logical clock of elections. */
  round = 0
  /** Everything up to here was applied. */
  committed: Zxid = 0

  /** Called after all groups of marks have seen the step. */
  update(now: number, loaded: LoadedReplica, input: Input, effects: readonly Effect[]): void {
    const { role } = loaded.zab
    if (role !== this.role) this.#enter(role)
    this.loaded = loaded
    if (now - this.steppedAt > LONG_TICKS * loaded.zab.options.timing.tickMs) this.wokeAt = now
    this.steppedAt = now
    if (role instanceof Following) this.#follow(role, input, effects)
    else if (role instanceof Leading) this.#lead(role, loaded, effects)
    else {
      this.#look(role.deadline, input)
      this.votedFor = role.notification().vote.leader
    }
    this.deadline = role.deadline
    this.round = loaded.zab.round
    this.committed = loaded.history.committed
  }

  #enter(role: AnyRole<Txn>): void {
    const isUnfinished = this.learner === 'diff' || this.learner === 'snap'
    if (this.role instanceof Following && (isUnfinished || this.learner === 'storing'))
      this.givenUpEpoch = this.ackEpoch?.epoch
    this.role = role
    this.learner = 'asking'
    this.isBySnapshot = false
    this.slices = 0
    this.ackEpoch = undefined
    this.newLeaderLast = 0
    this.leader = 'gathering'
    this.acks = 0
    this.isFinalizing = false
    this.deadline = Infinity
  }

  /**
   * The deadline for repeating a vote only moves later. So an earlier deadline belongs to another
   * timer.
   */
  #look(deadline: number, input: Input): void {
    if (deadline < this.deadline) this.isFinalizing = this.deadline !== Infinity
    else if (deadline > this.deadline && input.kind !== 'timeout') this.isFinalizing = false
  }

  #follow(role: Following<Txn>, input: Input, effects: readonly Effect[]): void {
    if (input.kind === 'message' && input.link === role.link.link) this.#taken(input.message)
    for (const effect of effects) {
      if (effect.kind !== 'send' || effect.link !== role.link.link) continue
      if (effect.message.kind === 'ackEpoch') {
        this.learner = 'promised'
        this.ackEpoch = effect.message
      }
      if (effect.message.kind === 'ackNewLeader') this.learner = 'acked'
    }
    if (role.isServing) this.learner = 'serving'
  }

  #taken(message: Message): void {
    switch (message.kind) {
      case 'leaderInfo':
        this.learner = 'promising'
        return
      case 'diff':
        this.learner = 'diff'
        return
      case 'snap':
        this.learner = 'snap'
        this.isBySnapshot = true
        return
      case 'snapNodes':
        if (this.learner === 'snap') this.slices += 1
        return
      case 'snapEnd':
        if (this.learner === 'snap') this.learner = 'snapEnded'
        return
      case 'newLeader':
        this.learner = 'storing'
        this.newLeaderLast = message.lastZxid
        return
      default:
    }
  }

  #lead(role: Leading<Txn>, loaded: LoadedReplica, effects: readonly Effect[]): void {
    this.followers = role.learners.map(({ id }) => id)
    if (this.leader === 'broadcast') return
    this.acks = role.learners.filter(({ isSynchronized }) => isSynchronized).length
    if (role.isEstablished) this.leader = 'broadcast'
    else if (role.epoch === 0) this.leader = 'gathering'
    else if (loaded.history.meta.currentEpoch === role.epoch) this.leader = 'synchronization'
    else if (this.leader !== 'discovery') {
      const hasTold = effects.some((each) => {
        return each.kind === 'send' && each.message.kind === 'leaderInfo'
      })
      this.leader = hasTold ? 'discovery' : 'promising'
    }
  }
}
