/** The leader's record of the members that have come to it: which are on trial, and which may be settled next. */
import type { Instant } from '../input.js'
import type { Standing } from '../message.js'
import { GONE_MS } from './vote-plan.js'

/** A process that has started or restarted may soon crash. It is trusted after it has had a leader for this long. */
export const TRIAL_MS = 10_000
/** The `startedAt` of an instance that has just restarted with its data. 0.3.0 takes it for the oldest instance. */
export const RESTARTED = 0
/** Each instance that gets ready lets the platform end another one. This gap keeps those ends apart, if it probes every 2 s. */
const TURN_MS = 3000
/** Limits the wait when many instances start together. */
const TURN_WAIT_MS_MAX = 10_000

export interface Arrival {
  readonly at: number
  readonly hasRestarted: boolean
  readonly trialEndsAt: number
  hasTurn: boolean
}

export class Arrivals {
  readonly #leadsSince: Instant
  readonly #arrivals = new WeakMap<object, Arrival>()
  #lastTurnAt: number

  constructor(leadsSince: Instant) {
    this.#leadsSince = leadsSince
    // The former leader may have just given a turn.
    this.#lastTurnAt = leadsSince.mono
  }

  of(member: object | undefined): Arrival | undefined {
    return member && this.#arrivals.get(member)
  }

  /** Only the first standing of a member counts. */
  add(now: number, member: object, { startedAt }: Standing, hasTurn: boolean): void {
    if (this.#arrivals.has(member)) return
    const hasRestarted = startedAt === RESTARTED
    // An earlier instance has followed another leader, or has waited for this one.
    // One that comes late is new, whatever its clock says.
    const isLate = !hasTurn && now - this.#leadsSince.mono > GONE_MS
    const isOnTrial = hasRestarted || isLate || startedAt > this.#leadsSince.wall
    const trialEndsAt = isOnTrial ? now + TRIAL_MS : now
    this.#arrivals.set(member, {
      at: now,
      hasRestarted,
      trialEndsAt,
      hasTurn: hasTurn || hasRestarted,
    })
  }

  /** Call it when nothing else keeps the member from being settled. Returns false while it must wait. */
  takeTurn(now: number, arrival: Arrival | undefined, mustQueue: boolean): boolean {
    if (arrival === undefined || arrival.hasTurn) return true
    const dueAt = Math.min(this.#lastTurnAt + TURN_MS, arrival.at + TURN_WAIT_MS_MAX)
    if (mustQueue && now < dueAt) return false
    this.#lastTurnAt = now
    return (arrival.hasTurn = true)
  }
}
