/** Moves a schedule's next time back after the leader's clock was set back. */
import { describe } from '../../../app/api/arguments.js'
import { checkUnchanged, op } from '../../../app/api/op.js'
import { warnOnce } from '../../../app/api/warning.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { timeText } from '../../common/date.js'
import { fetchZnode } from '../../common/reads.js'
import { logQueue } from '../stored/debug-log.js'
import {
  SCHEDULES,
  TIMERS,
  newRevision,
  parseSchedule,
  pathIn,
  parseTimer,
  scheduleWrites,
  timerPath,
} from './schedule-format.js'
import { isAhead, rewoundPosition } from './schedule-times.js'
import { multiInFolders } from './schedule-writes.js'

/**
 * Writes nothing unless the schedule is ahead of the clock. Leaves a stray timer or an invalid
 * record to the moment when the timer is due.
 *
 * @param name The name of a timer.
 * @param estimate An estimate of the leader's clock, which saves a reading for most schedules.
 * @param fetchNow Reads that clock. The reading must be newer than the timer.
 * @returns The schedule's next time, if it has to wait for the clock to pass settled times.
 * @throws ZooKeeperError with one of `RACE_CODES` if another process was faster.
 */
export async function rewindIfAhead(
  session: Coordinator,
  queue: string,
  name: string,
  estimate: number,
  fetchNow: () => Promise<number>,
): Promise<number | undefined> {
  const timer = pathIn(queue, TIMERS, name)
  const path = pathIn(queue, SCHEDULES, parseTimer(name)!.record)
  const found = await fetchZnode(session, path)
  const schedule = found && parseSchedule(found.data)
  if (!schedule || timerPath(queue, schedule) !== timer || !isAhead(schedule, estimate))
    return undefined
  const now = await fetchNow()
  if (!isAhead(schedule, now)) return undefined
  const { definition } = schedule
  const position = rewoundPosition(schedule, now)
  const subject = `the schedule ${describe(definition.id)} of ${queue}`
  const [was, clock] = [timeText(schedule.nextAt), timeText(now)]
  if (position.nextAt === schedule.nextAt) {
    const message = `${subject} puts no job until ${was}, because the leader's clock has passed its earlier times before. That clock was set back, and now shows ${clock}`
    warnOnce(message, `a schedule of ${queue} waits for the clock`)
    return schedule.nextAt
  }
  const next = { ...schedule, ...position, revision: newRevision(session) }
  const writes = scheduleWrites(queue, next, 'setData')
  await multiInFolders(session, [checkUnchanged(path, found.stat), op.delete(timer), ...writes])
  const nextAt = timeText(next.nextAt)
  logQueue(session, queue, "schedule '%s' goes back from %s to %s", definition.id, was, nextAt)
  const message = `the leader's clock was set back, and now shows ${clock}. So ${subject} continues with ${nextAt} instead of ${was}`
  warnOnce(message, `a schedule of ${queue} follows the clock back`)
  return undefined
}
