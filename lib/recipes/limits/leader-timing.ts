/**
 * Estimates the offset of the ensemble leader's wall clock, and the latency of a write, from the
 * responses to this process's writes. A rate limiter needs the offset to compute the age of
 * permits, which the leader timestamps, without synchronized clocks.
 */
import type { Stat } from '../../core/protocol/stat.js'
import { epochOf } from '../../core/protocol/zxid.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/** A timestamp that is off by more than this shows that a clock was stepped. */
export const STEP_MS = 1000

export class LeaderTiming {
  /** The round-trip time of the latest write. */
  roundTripMs = 0
  readonly #clock: Clock
  /** The epoch of the leader whose clock is known. */
  #epoch = -1
  /** That leader's wall clock is ahead of this process's by at least this time. */
  #aheadMs = 0
  /** The epoch and offset of the previous leader that this process knew. */
  #former: { readonly epoch: number; readonly aheadMs: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the instance that all sessions of the same replica or client share. */
  static of({ origin, clock }: Coordinator): LeaderTiming {
    return origin.context.of(LeaderTiming, clock)
  }

  /** @param sentAt The time at which this process sent the write, by its monotonic clock. */
  onResponse({ mzxid, mtime }: Pick<Stat, 'mzxid' | 'mtime'>, sentAt: number): void {
    this.roundTripMs = this.#clock.mono() - sentAt
    const leastMs = mtime - this.#clock.wall()
    // A slow response bounds the offset only loosely. So the earlier estimate stays if it is
    // consistent with this response.
    const fits = this.#aheadMs >= leastMs && this.#aheadMs <= leastMs + this.roundTripMs
    const isNew = !this.knowsLeaderOf(mzxid)
    if (isNew) this.#former = { epoch: this.#epoch, aheadMs: this.#aheadMs }
    if (isNew || !fits) this.#aheadMs = leastMs
    this.#epoch = epochOf(mzxid)
  }

  knowsLeaderOf(zxid: number): boolean {
    return epochOf(zxid) === this.#epoch
  }

  /**
   * Returns a lower bound for the time since the leader made a write. An unknown earlier leader is
   * assumed to have had the same clock as the present one.
   *
   * @returns `undefined` if this process must write first, because there is a new leader or a clock
   *   was set.
   */
  ageOf({ zxid, at }: { readonly zxid: number; readonly at: number }): number | undefined {
    // Wall clocks count whole ms. Rounding can add 1 ms to each of the two differences.
    const byOwnMs = this.#clock.wall() - at - 2
    if (epochOf(zxid) > this.#epoch || byOwnMs + this.#aheadMs < -STEP_MS) return undefined
    const formerMs = this.#former?.epoch === epochOf(zxid) ? this.#former.aheadMs : Infinity
    return Math.max(byOwnMs + Math.min(this.#aheadMs, formerMs), 0)
  }
}
