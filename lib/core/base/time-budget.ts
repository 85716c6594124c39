/**
 * The timeouts that run during a failover, all derived from the option `electionTimeout`.
 * docs/running/failover.md states them for users.
 *
 * A shorter election timeout only makes the detection of a failure quicker. A longer one is meant
 * for a slower network, so all other times grow with it.
 */
import { assert } from './assert.js'

export const ELECTION_TIMEOUT_MS_DEFAULT = 3000
export const ELECTION_TIMEOUT_MS_MIN = 1000
export const ELECTION_TIMEOUT_MS_MAX = 60_000

const HEARTBEAT_MS_MIN = 50
const HEARTBEAT_MS_MAX = 2000
/** A busy machine alone can delay a confirmation for nearly this long. */
const OVERDUE_MS_MIN = 1000
const MARGIN_MS_MIN = 50
const MARGIN_MS_MAX = 1000
/** The largest assumed difference between the rates of two monotonic clocks: 2 %. */
const DRIFT_MAX = 0.02

/** What a replica tells its sessions, and a gateway its clients. */
export interface FailoverSettings {
  readonly electionTimeoutMs: number
  /** True if there are several voters, and they do not share a directory. */
  readonly spansMachines: boolean
}

export interface TimeBudget {
  /** A member that was silent for this long counts as failed. */
  readonly electionTimeoutMs: number
  /** The time for electing a leader, synchronizing with it, and renewing a lease. */
  readonly recoveryMs: number
  /** The confirmation of a heartbeat, or a gateway's answer, is late after this long. */
  readonly lateMs: number
  /** The longest pause that the failure of one machine causes. */
  readonly failoverMs: number
  /** The default timeout of the calls of `open`. A disk write that takes this long hangs. */
  readonly callTimeoutMs: number
  /** The default session timeout. */
  readonly sessionTimeoutMs: number
  /** A session with a shorter timeout can lose its locks in a failover even on a fast network. */
  readonly shortestSessionMs: number
  /** A synchronization, or a link to any member, is given up after this long without progress. */
  readonly stalledMs: number
}

export function timeBudgetOf(electionTimeoutMs: number): TimeBudget {
  const scaledMs = Math.max(electionTimeoutMs, ELECTION_TIMEOUT_MS_DEFAULT)
  const recoveryMs = Math.ceil((scaledMs * 2) / 3)
  const callTimeoutMs = scaledMs + recoveryMs
  return {
    electionTimeoutMs,
    recoveryMs,
    lateMs: Math.ceil(scaledMs / 2),
    failoverMs: electionTimeoutMs + recoveryMs,
    callTimeoutMs,
    sessionTimeoutMs: 2 * callTimeoutMs,
    shortestSessionMs: 2 * electionTimeoutMs,
    stalledMs: 2 * callTimeoutMs,
  }
}

export const DEFAULT_TIME_BUDGET: TimeBudget = timeBudgetOf(ELECTION_TIMEOUT_MS_DEFAULT)

/** The longest interval between a leader's pings to a member with this election timeout. */
export function pingIntervalMs(electionTimeoutMs: number): number {
  return electionTimeoutMs / 6
}

/** Interval between the heartbeats of a View whose shortest session timeout is `timeoutMs`. */
export function heartbeatIntervalMs(timeoutMs: number): number {
  return Math.min(Math.max(timeoutMs / 6, HEARTBEAT_MS_MIN), HEARTBEAT_MS_MAX, timeoutMs / 3)
}

/**
 * The time by which a lease ends before its session: a tenth of the timeout, limited to the range
 * from 50 to 1000 ms and to half of the timeout. It covers one round of pings and the drift between
 * two monotonic clocks. For timeouts above 50 s the drift can exceed 1000 ms, so the margin is then
 * `DRIFT_MAX` times the timeout.
 */
export function leaseMarginMs(timeoutMs: number): number {
  const marginMs = Math.min(Math.max(timeoutMs / 10, MARGIN_MS_MIN), MARGIN_MS_MAX, timeoutMs / 2)
  return Math.max(marginMs, timeoutMs * DRIFT_MAX)
}

/**
 * The age at which a lease is overdue. In a healthy ensemble, the next heartbeat has waited for a
 * ping by then, and its confirmation has come back.
 */
export function leaseOverdueMs({ lateMs }: TimeBudget, sessionTimeoutMs: number): number {
  const halfMs = Math.max(sessionTimeoutMs / 2, OVERDUE_MS_MIN)
  return Math.min(heartbeatIntervalMs(sessionTimeoutMs) + lateMs, halfMs)
}

/** Asserts that a failover fits into the default timeouts of calls and sessions. */
function checkTimeBudget(budget: TimeBudget): void {
  const { electionTimeoutMs, failoverMs, sessionTimeoutMs } = budget
  const leaseMs = sessionTimeoutMs - leaseMarginMs(sessionTimeoutMs)
  assert(pingIntervalMs(electionTimeoutMs) < budget.lateMs, 'the wait for a ping must not be late')
  assert(failoverMs <= budget.callTimeoutMs, 'a call must outlast a failover')
  assert(
    leaseOverdueMs(budget, sessionTimeoutMs) + failoverMs < leaseMs,
    'the oldest lease of a healthy session must outlast a failover',
  )
  assert(budget.shortestSessionMs <= sessionTimeoutMs, 'the default must not cause a warning')
  assert(failoverMs < budget.stalledMs, 'a link must outlast a failover')
}

for (const ms of [ELECTION_TIMEOUT_MS_MIN, ELECTION_TIMEOUT_MS_DEFAULT, ELECTION_TIMEOUT_MS_MAX])
  checkTimeBudget(timeBudgetOf(ms))
