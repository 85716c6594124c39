/** The stored schedules of a queue, for `/api/queue`. */
import type { Session } from '../../app/session/session.js'
import { fetchSchedules } from '../../recipes/queue/schedules/schedule-calls.js'
import type { QueueSchedule } from '../../recipes/queue/schedules/schedule-options.js'
import { isOverdue } from '../queue-figures.js'
import { nameMatcher, typedCandidatesOf } from '../shown-text.js'
import { payloadIn } from './recipe-details.js'
import type { Payload } from './recipe-details.js'

/** The times are in ms since 1970. */
export interface StoredScheduleReport
  extends Omit<QueueSchedule, 'value' | 'data' | 'nextAt' | 'lastAt'>, Payload {
  readonly nextAt: number
  readonly lastAt: number | undefined
  readonly overdue: boolean
}

/**
 * Sorts by the next time, so that overdue schedules come first. An id selects one schedule, and
 * otherwise a name selects those whose jobs get it.
 */
export async function findSchedules(
  session: Session,
  queue: string,
  id: string | undefined,
  jobName: string | undefined,
): Promise<QueueSchedule[]> {
  const all = await fetchSchedules(session, queue)
  if (id === undefined) {
    const isNamed = jobName === undefined ? undefined : nameMatcher(jobName)
    return all
      .filter((one) => isNamed?.(one.name) ?? true)
      .sort((a, b) => a.nextAt.getTime() - b.nextAt.getTime())
  }
  return typedCandidatesOf(id)
    .flatMap((text) => all.filter((one) => one.id === text))
    .slice(0, 1)
}

export function storedScheduleReport(
  { clock }: Session,
  { value: _value, data, nextAt, lastAt, ...definition }: QueueSchedule,
  isPaused: boolean,
  dataLengthMax: number,
): StoredScheduleReport {
  const times = { nextAt: nextAt.getTime(), lastAt: lastAt?.getTime() }
  const overdue = isOverdue(clock.wall() - times.nextAt, isPaused)
  return { ...definition, ...payloadIn(data, dataLengthMax), ...times, overdue }
}
