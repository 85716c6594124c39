/**
 * The sliding window of a rate limiter: decides which permits still count against the limit.
 *
 * Processes reserve permits in batches, which the permit log lists (permit-znodes.ts). A batch's
 * permits are handed out during its "hold", a short period after its write. So a batch counts until
 * one interval after its hold has ended.
 *
 * A process estimates the time of a batch once, when it first reads the batch, and uses its own
 * monotonic clock from then on. The estimate comes from the leader's clock, and lies between the
 * process's previous read of the znodes and this read.
 */
import type { Clock } from '../../app/session/lifecycle/port.js'
import { STEP_MS } from './leader-timing.js'
import type { LeaderTiming } from './leader-timing.js'
import type { PermitBatch, ParsedZnodes } from './permit-znodes.js'

/** If the previous read is not older than this, a batch of uncertain age counts as just written. */
const RECENT_MS = 5000

export interface Counted {
  /** The stored batches that still count. */
  readonly batches: readonly PermitBatch[]
  /** The number of permits that count against the limit. */
  readonly taken: number
  /** The time at which the next permits stop counting, by the monotonic clock. */
  readonly freeAt: number
  /**
   * False if some batches count only because the leader's clock is not known yet. The response to a
   * write reveals that clock.
   */
  readonly isSure: boolean
}

interface Permits {
  readonly zxid: number
  readonly count: number
  readonly freeAt: number
  /** Replaces `freeAt` if the log is deleted. */
  readonly orphanFreeAt: number
}

export class PermitWindow {
  readonly #clock: Clock
  readonly #timing: LeaderTiming
  readonly #intervalMs: number
  /**
   * For the zxid of each stored batch, an upper bound for the time of its write. All times are by
   * the monotonic clock.
   */
  #writtenAt = new Map<number, number>()
  #readAt = -Infinity
  /** The czxid and the permits of the log at the previous reading. */
  #log: { readonly czxid: number | undefined; readonly permits: readonly Permits[] } | undefined
  /**
   * The permits of deleted logs. The leader deletes a log too early if its clock is set forward.
   */
  #orphans: readonly Permits[] = []

  constructor(clock: Clock, timing: LeaderTiming, intervalMs: number) {
    this.#clock = clock
    this.#timing = timing
    this.#intervalMs = intervalMs
  }

  count({ batches: stored, log }: ParsedZnodes): Counted {
    const now = this.#clock.mono()
    const writtenAt = new Map<number, number>()
    const batches: PermitBatch[] = []
    const permits: Permits[] = []
    let isSure = true
    for (const batch of stored) {
      const { zxid, count, holdMs } = batch
      const at = this.#writtenAt.get(zxid) ?? this.#estimate(batch, now)
      if (at === undefined) isSure = false
      else writtenAt.set(zxid, at)
      const freeAt = (at ?? now) + holdMs + this.#intervalMs
      if (freeAt <= now || count === 0) continue
      batches.push(batch)
      // A batch of unknown age counts as new only until the next write reveals its age. An orphan
      // gets no such correction, and the log's expiry says that the batch is as old as it can be.
      const orphanFreeAt = (at ?? this.#readAt) + holdMs + this.#intervalMs
      permits.push({ zxid, count, freeAt, orphanFreeAt })
    }
    this.#writtenAt = writtenAt
    if (isSure) this.#readAt = now
    this.#keepOrphans(log?.stat.czxid, permits, now)
    let [taken, freeAt] = [0, Infinity]
    for (const one of [...permits, ...this.#orphans]) {
      taken += one.count
      freeAt = Math.min(freeAt, one.freeAt)
    }
    return { batches, taken, freeAt, isSure }
  }

  #estimate(batch: PermitBatch, now: number): number | undefined {
    const isRecent = now - this.#readAt <= RECENT_MS
    if (isRecent && !this.#timing.knowsLeaderOf(batch.zxid)) return now
    const ageMs = this.#timing.ageOf(batch)
    if (ageMs === undefined) return isRecent ? now : undefined
    // The previous read would have shown a batch of that age. So a clock was stepped.
    if (isRecent && now - ageMs < this.#readAt - STEP_MS) return now
    return Math.max(now - ageMs, this.#readAt)
  }

  #keepOrphans(czxid: number | undefined, permits: readonly Permits[], now: number): void {
    const before = this.#log
    this.#log = { czxid, permits }
    const isReplaced = before?.czxid !== undefined && before.czxid !== czxid
    // A log that is created again with a longer TTL contains the batches of its predecessor.
    const isGone = (old: Permits): boolean =>
      czxid === undefined || !permits.some(({ zxid }) => zxid === old.zxid)
    const gone = isReplaced ? before.permits.filter(isGone) : []
    const orphans = [...this.#orphans, ...gone.map((old) => ({ ...old, freeAt: old.orphanFreeAt }))]
    this.#orphans = orphans.filter(({ freeAt }) => freeAt > now)
  }
}
