/** What any process can do with a schedule: read its state, and ask for a run. */
import { outcomeUnknown } from '../../app/api/refusal.js'
import { attempt } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { joinPath } from '../../core/protocol/path.js'
import { contendersAmong } from '../common/contenders.js'
import { checkPlace, quiet } from '../common/endings.js'
import type { Stat } from '../common/persistent-watch.js'
import { fetchChildren, fetchTexts } from '../common/reads.js'
import { abortable } from '../common/requests.js'
import { checkTimeoutOptions, withTimeout } from '../common/timeouts.js'
import type { TimeoutOptions } from '../common/timeouts.js'
import { sleep } from '../common/wait-for.js'
import { LABEL } from '../common/znode-names.js'
import { TAKES_REQUESTS, cronOf, recordIn, writeRecord } from './schedule-record.js'
import type { EndedRun, ScheduleRecord, StartedRun } from './schedule-record.js'

/** The delay between two looks for the answer to a request. */
const POLL_MS = 50

/** The times are in ms since 1970. */
export interface ScheduleState {
  readonly expression: string
  readonly timeZone: string
  /** The number of processes that have the schedule. */
  readonly processes: number
  /** The latest scheduled time whose run was started or skipped. */
  readonly lastTime: number | undefined
  /** The first scheduled time without a run. It is in the past if no process has started it. */
  readonly nextTime: number | undefined
  readonly running: StartedRun | undefined
  /** The latest run that has ended. A process of 0.3.0 records none. */
  readonly lastRun: EndedRun | undefined
  /** The number of runs that have failed in a row. */
  readonly failures: number
}

/**
 * - `started`: the run with that `time` has begun.
 * - `busy`: the run with that `time` still goes on, so no other was started.
 * - `noProcess`: no process has the schedule.
 * - `unsupported`: the process that has the turn is of 0.3.0 or older.
 */
export type RunAnswer =
  | { readonly outcome: 'started' | 'busy'; readonly time: number }
  | { readonly outcome: 'noProcess' | 'unsupported' }

/**
 * Resolves with `undefined` if no process has ever had the schedule. A replica reads its own tree, also in an outage.
 *
 * @param path The schedule's znode: `/schedules/<name>`.
 */
export async function fetchScheduleState(
  session: Coordinator,
  path: string,
): Promise<ScheduleState | undefined> {
  checkPlace(session, path)
  const { record, processes } = await fetchView(session, path)
  const cron = cronOf(record)
  if (cron === undefined) return undefined
  const { expression, timeZone } = cron
  const { settled, running, lastRun, failures = 0 } = record
  const now = session.clock.wall()
  const until = settled.at(now)?.[1]
  // A schedule that is new, or has a new expression, is settled until a moment that is none of its times.
  const lastTime = until !== undefined && cron.after(until - 1) === until ? until : undefined
  const next = cron.after(until ?? now)
  const nextTime = next === Infinity ? undefined : next
  return { expression, timeZone, processes, lastTime, nextTime, running, lastRun, failures }
}

/**
 * Asks the process that has the turn to run the job now. Resolves when the run has begun, or cannot begin.
 *
 * @param path The schedule's znode: `/schedules/<name>`.
 * @throws ZooKeeperError `OUTCOME_UNKNOWN` if the call ends after the request was stored. The run may still begin.
 */
export function requestRun(
  session: Coordinator,
  path: string,
  options?: TimeoutOptions,
): Promise<RunAnswer> {
  return attempt(() => {
    checkPlace(session, path)
    checkTimeoutOptions(options)
    return withTimeout({ session, path }, options, (signal) =>
      quiet(session, signal, request(session, path, signal)),
    )
  })
}

async function request(
  session: Coordinator,
  path: string,
  signal: AbortSignal | undefined,
): Promise<RunAnswer> {
  await abortable(session.patient.sync('/'), signal)
  let { record, stat, processes, takesRequests } = await fetchView(session, path, signal)
  if (record.running !== undefined) return { outcome: 'busy', time: record.running.time }
  const before = record.lastRun?.time
  for (;;) {
    const time = (record.running ?? record.lastRun)?.time
    if (time !== undefined && time !== before) return { outcome: 'started', time }
    if (stat === undefined || processes === 0) return { outcome: 'noProcess' }
    if (!takesRequests) return { outcome: 'unsupported' }
    const { turn } = record
    const isStored =
      record.isRequested ??
      (await writeRecord(session, path, { ...record, isRequested: true }, stat, signal)) !==
        undefined
    try {
      await sleep(session, POLL_MS, signal)
      ;({ record, stat, processes, takesRequests } = await fetchView(session, path, signal))
    } catch (error) {
      if (!isStored) throw error
      throw outcomeUnknown(`the run of ${path} has not begun yet, but it may still begin`, error)
    }
    const hasNoTrace = (record.isRequested ?? record.running ?? record.lastRun) === undefined
    if (isStored && record.turn === turn && hasNoTrace)
      throw outcomeUnknown(`the process of ${path} has found no room to record the run`)
  }
}

interface View {
  readonly record: ScheduleRecord
  readonly stat: Stat | undefined
  readonly processes: number
  readonly takesRequests: boolean
}

/** Reads the record and the znode of the process that has the turn at one moment. */
async function fetchView(session: Coordinator, path: string, signal?: AbortSignal): Promise<View> {
  const turns = joinPath(path, 'turns')
  const names = await fetchChildren(session, turns, signal)
  const line = contendersAmong(turns, names, [LABEL.candidate]).map((one) => one.path)
  const [found, first] = await fetchTexts(session, [path, ...line.slice(0, 1)], signal)
  if (line.length > 0 && first === undefined) return fetchView(session, path, signal)
  return {
    record: recordIn(found?.data ?? '', first?.stat.czxid),
    stat: found?.stat,
    processes: line.length,
    takesRequests: first?.data === TAKES_REQUESTS,
  }
}
