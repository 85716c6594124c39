/** Describes a worker for `vivarium workers`, and decides whether it is sick. */
import type { WorkerState } from '../worker-status.js'
import type { Context } from './machine.js'
import { NOT_ANNOUNCED, SICK_MS } from './supervised-process.js'
import type { SupervisedProcess } from './supervised-process.js'
import { FAILURES_MAX } from './supervised-worker.js'
import type { SupervisedWorker } from './supervised-worker.js'

/** A worker with `FAILURES_MAX` restarts within this time keeps crashing. */
const FREQUENT_MINUTES = 5

export const READY_ADVICE =
  "Add the line `import { ready } from 'vivarium/cluster'` to the program, and call `ready()` as the last step of its start"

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

/** Returns one line for each entry of the worker's `statuses`. */
export function healthOf(worker: SupervisedWorker, context: Context): WorkerHealth[] {
  const now = context.machine.now()
  const { lastRestart: last, processes } = worker
  return worker.statuses().map(({ pid, state }) => {
    const process = processes.find(({ child }) => child.pid === pid)
    const { residentBytes: bytes = null, delayMs } = process?.report ?? {}
    return {
      worker: worker.number,
      pid: pid ?? null,
      state: process?.isHung === true ? 'hung' : state,
      release: process?.child.release ?? null,
      uptimeMs: process === undefined ? null : Math.round(now - process.startedAt),
      restarts: worker.restarts,
      lastRestart: last ? { cause: last.cause, agoMs: Math.round(now - last.at) } : null,
      memoryBytes: bytes,
      memoryGrowthBytes: bytes && bytes - (process?.firstResidentBytes ?? bytes),
      eventLoopDelayMs: delayMs === undefined ? null : Math.max(delayMs, process?.blockedMs ?? 0),
      offers: process?.child.offers.names ?? [],
      problem: (state === 'stopped' ? undefined : problemOf(worker, process, context)) ?? null,
    }
  })
}

/** Says why the worker is sick; `undefined` if it is not. */
export function problemOf(
  worker: SupervisedWorker,
  process: SupervisedProcess | undefined,
  { machine, settings }: Context,
): string | undefined {
  const now = machine.now()
  if (process?.isHung === true)
    return `its event loop has been blocked for ${Math.floor(process.blockedMs / 1000)} s`
  if (process?.stoppedAt !== undefined) return undefined
  const recent = worker.recentRestarts.filter((at) => now - at < FREQUENT_MINUTES * 60_000)
  if (recent.length === FAILURES_MAX)
    return `it was restarted at least ${FAILURES_MAX} times in the last ${FREQUENT_MINUTES} minutes`
  if (process === undefined) return worker.crashLoop?.replace(/:?\n.*/s, '')
  if (process.failure !== undefined) return process.failure.message
  if (!process.hasLeader && now - process.ledAt >= SICK_MS)
    return `it has had no leader for ${Math.floor((now - process.ledAt) / 1000)} s`
  if (process.announced !== undefined || process.isLoading) return worker.lossOf(process)
  const advice = worker.offers === undefined ? `. ${READY_ADVICE}` : ''
  return `${NOT_ANNOUNCED} within ${settings.readyMs} ms${advice}`
}
