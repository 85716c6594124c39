/** The options of one member of the ensemble. */
import { DEFAULT_TIME_BUDGET, pingIntervalMs } from '../base/time-budget.js'
import type { TimeBudget } from '../base/time-budget.js'

export interface ZabOptions<T> {
  readonly id: number
  /** Ids of all voters, ascending. They apply until a txn in the log changes the voters. */
  readonly voterIds: readonly number[]
  /**
   * The incarnation of this member's database, as in the handshakes of its links and in the
   * registry.
   */
  readonly incarnation: { readonly incarnation: number; readonly incarnationKey: number }
  /** Approximate bytes of a txn, for the send windows and the size of the log. */
  readonly sizeOf: (txn: T) => number
  readonly timing: ZabTiming
  /** The highest zxid counter within an epoch. COUNTER_MAX except in tests. */
  readonly counterMax: number
  /**
   * The send window: the limit of unacknowledged proposal bytes per learner. Further proposals wait
   * in the log.
   */
  readonly windowBytes: number
  /**
   * True if the followers of this member always wait for COMMIT, and so get no `commitIfDurable`.
   */
  readonly awaitsCommit?: boolean | undefined
}

export interface ZabTiming {
  /**
   * A leader's shortest ping interval, used while sessions wait for a lease. An idle leader uses
   * `quietTickMs`.
   */
  readonly tickMs: number
  /** A peer that was silent for this time counts as gone: the option `electionTimeout`. */
  readonly silenceMs: number
  /** Discovery and synchronization may last this long without progress. */
  readonly initMs: number
  /** How long to wait for a better vote after a quorum has agreed. */
  readonly finalizeMs: number
  /**
   * Interval at which a looking member repeats its vote. It doubles each time, up to
   * `notificationMaxMs`.
   */
  readonly notificationMs: number
  readonly notificationMaxMs: number
  /** Absent: every txn is sent and stored at once. */
  readonly pace?: Pace | undefined
}

/**
 * The longest delays of txns that nobody waits for. They apply only while txns are more frequent
 * than that.
 */
export interface Pace {
  /**
   * The longest delay before a leader sends such txns to a voter or to its own Views. A write takes
   * this much longer if a voter of the quickest quorum stalls.
   */
  readonly batchMs: number
  /**
   * Observers wait `batchMs` times their number, so that more of them cause no more messages. This
   * is the upper limit of that delay.
   */
  readonly observerMsMax: number
  /** The longest delay before an observer writes such txns to its disk. */
  readonly diskMs: number
}

/** Ping interval of an idle leader. It is at least one tick. */
export function quietTickMs({
  tickMs,
  silenceMs,
}: Pick<ZabTiming, 'tickMs' | 'silenceMs'>): number {
  return Math.max(tickMs, pingIntervalMs(silenceMs))
}

export function timingOf(budget: TimeBudget): Pick<ZabTiming, 'silenceMs' | 'initMs'> {
  return { silenceMs: budget.electionTimeoutMs, initMs: budget.stalledMs }
}

export const DEFAULT_TIMING: ZabTiming = {
  tickMs: 100,
  ...timingOf(DEFAULT_TIME_BUDGET),
  finalizeMs: 200,
  notificationMs: 200,
  notificationMaxMs: 3000,
}
