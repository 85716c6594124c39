/**
 * The leader's record of when each member connected. It decides which members are *on trial* (too
 * new to be trusted, because they may soon crash), and spaces out the moments at which new members
 * become *settled* (ready, so that the platform may stop another instance).
 */
import type { Instant } from '../input.js'
import type { Standing } from '../message.js'
import { GONE_MS } from './vote-plan.js'

/**
 * A process that has started or restarted may soon crash. It stays on trial until it has had a
 * leader for this long.
 */
export const TRIAL_MS = 10_000
/** The `startedAt` of an instance that has just restarted with its data. */
export const RESTARTED = 0
/**
 * The least time between two instances becoming settled. Each ready instance lets the platform stop
 * another one, and this gap keeps those shutdowns apart if the platform checks readiness every 2 s.
 */
const SETTLE_GAP_MS = 3000
/** Limits the wait when many instances start together. */
const SETTLE_WAIT_MS_MAX = 10_000

export interface Arrival {
  readonly at: number
  readonly hasRestarted: boolean
  readonly trialEndsAt: number
  /** True once the member no longer has to wait for `SETTLE_GAP_MS`. */
  isAdmitted: boolean
}

export class Arrivals {
  readonly #leadsSince: Instant
  readonly #arrivals = new WeakMap<object, Arrival>()
  #lastAdmittedAt: number

  constructor(leadsSince: Instant) {
    this.#leadsSince = leadsSince
    // The former leader may have just admitted a member.
    this.#lastAdmittedAt = leadsSince.mono
  }

  of(member: object | undefined): Arrival | undefined {
    return member && this.#arrivals.get(member)
  }

  /**
   * Records a member when its first standing (its report to the leader) arrives. Later calls for
   * the member are ignored.
   */
  add(now: number, member: object, { startedAt }: Standing, isAdmitted: boolean): void {
    if (this.#arrivals.has(member)) return
    const hasRestarted = startedAt === RESTARTED
    // An instance that started before this leadership has followed another leader, or has waited
    // for this one, so it is trusted. But an instance that connects late counts as new, whatever
    // its clock says.
    const isLate = !isAdmitted && now - this.#leadsSince.mono > GONE_MS
    const isOnTrial = hasRestarted || isLate || startedAt > this.#leadsSince.wall
    const trialEndsAt = isOnTrial ? now + TRIAL_MS : now
    this.#arrivals.set(member, {
      at: now,
      hasRestarted,
      trialEndsAt,
      isAdmitted: isAdmitted || hasRestarted,
    })
  }

  /**
   * Admits a member to become settled, or returns false while it must wait for `SETTLE_GAP_MS`.
   * Call it when nothing else keeps the member from being settled.
   */
  admit(now: number, arrival: Arrival | undefined, mustQueue: boolean): boolean {
    if (arrival === undefined || arrival.isAdmitted) return true
    const dueAt = Math.min(this.#lastAdmittedAt + SETTLE_GAP_MS, arrival.at + SETTLE_WAIT_MS_MAX)
    if (mustQueue && now < dueAt) return false
    this.#lastAdmittedAt = now
    return (arrival.isAdmitted = true)
  }
}
