/** Describes a worker for `vivarium workers`, and decides whether it is sick. */
import type { WorkerState } from '../worker-status.js'
import type { Context } from './machine.js'
import type { Pool } from './pool.js'
import { FREQUENT_MS, FREQUENT_RESTARTS } from './restart-history.js'
import { HUNG_MS } from './supervised-process.js'
import type { SupervisedWorker } from './supervised-worker.js'

/** One line of `vivarium workers --json`. What is unknown is `null`. */
export interface WorkerHealth {
  readonly worker: number
  readonly pid: number | null
  readonly state: WorkerState | 'hung'
  readonly release: string | null
  readonly uptimeMs: number | null
  readonly restarts: number
  readonly lastRestart: { readonly cause: string; readonly agoMs: number } | null
  readonly memoryBytes: number | null
  /** Since the process became ready. */
  readonly memoryGrowthBytes: number | null
  readonly eventLoopDelayMs: number | null
  /** Its ports and sockets, and its queues and other background work. */
  readonly offers: readonly string[]
  /** Why the worker is sick. */
  readonly problem: string | null
}

export function healthOf(
  worker: SupervisedWorker,
  pool: Pool,
  { machine, settings }: Context,
): WorkerHealth {
  const { child, heartbeat, blockedMs, isHung, firstResidentBytes, offers } = worker.process
  const { last, count } = worker.history
  const now = machine.now()
  const memoryBytes = heartbeat?.residentBytes ?? null
  const fault = worker.isRetired ? undefined : pool.conditionOf(worker).fault
  return {
    worker: worker.number,
    pid: child?.pid ?? null,
    state: isHung ? 'hung' : pool.statusOf(worker).state,
    release: child?.release ?? null,
    uptimeMs: child === undefined ? null : Math.round(now - worker.startedAt),
    restarts: count,
    lastRestart: last ? { cause: last.cause, agoMs: Math.round(now - last.at) } : null,
    memoryBytes,
    memoryGrowthBytes: memoryBytes && memoryBytes - (firstResidentBytes ?? memoryBytes),
    eventLoopDelayMs: heartbeat ? Math.max(heartbeat.delayMs, blockedMs) : null,
    offers: offers.names,
    problem: problemOf(worker, now, settings.readyMs) ?? fault ?? null,
  }
}

function problemOf(worker: SupervisedWorker, now: number, readyMs: number): string | undefined {
  const { wasReady, report, blockedMs, isHung, offers } = worker.process
  // A process that is still loading may block for longer, but then its port gives no answer.
  if (isHung || (offers.open.length > 0 && blockedMs >= HUNG_MS))
    return `its event loop has been blocked for ${Math.floor(blockedMs / 1000)} s`
  if (worker.isRetired) return undefined
  if (worker.history.isFrequent(now))
    return `it was restarted at least ${FREQUENT_RESTARTS} times in the last ${FREQUENT_MS / 60_000} minutes`
  if (wasReady ? worker.isStuck : worker.state === 'starting' && worker.unchangedMs >= readyMs)
    return `it is not ready: ${worker.condition().missing}`
  if (worker.failures > 0 && !wasReady) return 'it has died, and is not ready again yet'
  if (worker.history.hasMoved)
    return 'it was restarted with other data, which no reload has deployed'
  if (report.excessiveBytes !== undefined) return 'it has exceeded its memory limit'
  return report.failure
}
