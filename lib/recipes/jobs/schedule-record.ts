/**
 * The data of a schedule's znode: its expression, its settled times, and its latest runs.
 *
 * A process of 0.3.0 writes the data again without the runs when it gets the turn. So no outdated result stays.
 */
import { codeOf } from '../../core/base/kind.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Stat } from '../common/persistent-watch.js'
import { replaceData } from '../common/requests.js'
import { withReserve } from '../common/reserve.js'
import { Cron } from './cron.js'
import { SettledTimes } from './settled-times.js'

/** The data of a process's znode in `turns`. A process of 0.3.0 has none. */
export const TAKES_REQUESTS = 'takes-requests'

const TEXT_UNITS_MAX = 1000
/** A record in the reserve of a full state has this much of the error, and no stack. */
const BRIEF_UNITS_MAX = 100
const INTERRUPTED = 'the process has ended or lost its turn during the run'

/** The times are in ms since 1970. */
export interface StartedRun {
  /** The `time` that the job got. */
  readonly time: number
  readonly startedAt: number
  readonly byHand: boolean
}

export interface EndedRun extends StartedRun {
  /** In ms. Missing if the process could not record the end. */
  readonly duration?: number | undefined
  /** The beginning of the error's message. Missing if the run has succeeded. */
  readonly error?: string | undefined
  /** The beginning of the error's stack. A full state keeps none. */
  readonly stack?: string | undefined
}

export interface ScheduleRecord {
  readonly expression: string | undefined
  readonly timeZone: string | undefined
  readonly settled: SettledTimes
  /** The token of the turn to which `running` and `isRequested` belong. */
  readonly turn?: number | undefined
  readonly running?: StartedRun | undefined
  readonly isRequested?: true | undefined
  readonly lastRun?: EndedRun | undefined
  readonly failures?: number | undefined
}

/** @param turn The token of the present turn. A run of another turn counts as failed, and a request to it is void. */
export function recordIn(data: string, turn: number | undefined): ScheduleRecord {
  const fields = fieldsIn(data)
  const isPresent = turn !== undefined && fields['turn'] === turn
  const running = startedRunIn(fields['running'])
  const record = {
    expression: textIn(fields['expression']),
    timeZone: textIn(fields['timeZone']),
    settled: SettledTimes.from(fields['settled']),
    turn,
    running,
    isRequested: (isPresent && fields['isRequested'] === true) || undefined,
    lastRun: endedRunIn(fields['lastRun']),
    failures: numberIn(fields['failures']),
  }
  if (isPresent || running === undefined) return record
  return withEnd(record, { ...running, error: INTERRUPTED })
}

export function withEnd(record: ScheduleRecord, run: EndedRun): ScheduleRecord {
  const [error, stack] = [run.error, run.stack].map((text) => text?.slice(0, TEXT_UNITS_MAX))
  const failures = error === undefined ? 0 : (record.failures ?? 0) + 1
  return { ...record, running: undefined, lastRun: { ...run, error, stack }, failures }
}

/** Returns `undefined` if the record has no valid expression. */
export function cronOf({ expression, timeZone }: ScheduleRecord): Cron | undefined {
  try {
    return new Cron(expression, timeZone)
  } catch {
    return undefined
  }
}

/**
 * Leaves the runs out if they find no room, so that the schedule goes on. A request is refused then.
 *
 * @returns `undefined` if the znode has changed since it had the stat `read`.
 */
export async function writeRecord(
  session: Coordinator,
  path: string,
  record: ScheduleRecord,
  read: Stat,
  signal?: AbortSignal,
): Promise<Stat | undefined> {
  const write = (whole: ScheduleRecord): Promise<Stat | undefined> =>
    withReserve(path, (reserving) => {
      const data = JSON.stringify(reserving.length === 0 ? whole : briefOf(whole))
      return replaceData(session, path, data, read, signal, reserving)
    })
  try {
    return await write(record)
  } catch (error) {
    if (codeOf(error) !== 'QUOTA_EXCEEDED' || record.isRequested === true) throw error
    const { expression, timeZone, settled } = record
    return write({ expression, timeZone, settled })
  }
}

function briefOf({ lastRun, ...rest }: ScheduleRecord): ScheduleRecord {
  const error = lastRun?.error?.slice(0, BRIEF_UNITS_MAX)
  return { ...rest, lastRun: lastRun && { ...lastRun, error, stack: undefined } }
}

type Fields = Partial<Record<string, unknown>>

function fieldsIn(data: string): Fields {
  try {
    return { ...(JSON.parse(data) as object | null) }
  } catch {
    return {}
  }
}

function startedRunIn(value: unknown): StartedRun | undefined {
  const { time, startedAt, byHand } = (value ?? {}) as Fields
  if (typeof time !== 'number' || typeof startedAt !== 'number') return undefined
  return { time, startedAt, byHand: byHand === true }
}

function endedRunIn(value: unknown): EndedRun | undefined {
  const run = startedRunIn(value)
  if (run === undefined) return undefined
  const { duration, error, stack } = value as Fields
  return { ...run, duration: numberIn(duration), error: textIn(error), stack: textIn(stack) }
}

function textIn(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined
}

function numberIn(value: unknown): number | undefined {
  return typeof value === 'number' ? value : undefined
}
