/** Puts the job of a schedule that is due, in the txn that advances the schedule. */
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { checkUnchanged, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { timeText } from '../../common/date.js'
import { fetchStat, fetchZnode } from '../../common/reads.js'
import { log, logQueue } from '../stored/debug-log.js'
import {
  SCHEDULES,
  TIMERS,
  parseSchedule,
  parseTimer,
  pathIn,
  recordPath,
  scheduleWrites,
  timerPath,
} from './schedule-format.js'
import type { StoredSchedule } from './schedule-format.js'
import { jobIdOf } from './schedule-options.js'
import { dueTimes } from './schedule-times.js'
import type { Readings } from './schedule-times.js'
import { multiInFolders } from './schedule-writes.js'
import type { OpenQueue } from '../stored/open-queue.js'
import { putCommand } from '../stored/put-command.js'

/**
 * @param name The name of a timer whose time is not after `readings.now`.
 * @throws ZooKeeperError with one of `RACE_CODES` if another process was faster.
 */
export async function putScheduled(
  session: Coordinator,
  open: OpenQueue,
  name: string,
  readings: Readings,
): Promise<void> {
  const queue = open.path
  const timer = pathIn(queue, TIMERS, name)
  const path = pathIn(queue, SCHEDULES, parseTimer(name)!.record)
  const found = await fetchZnode(session, path)
  if (found === undefined) return removeStray(session, timer, [])
  const schedule = parseSchedule(found.data)
  if (schedule === undefined || recordPath(queue, schedule.definition.id) !== path)
    throw new ZooKeeperError('BAD_DATA', `${path} is not a valid schedule`, { path })
  const [check, current] = [checkUnchanged(path, found.stat), timerPath(queue, schedule)]
  if (current !== timer) {
    const isMissing = (await fetchStat(session, current)) === null
    return removeStray(session, timer, isMissing ? [check, op.create(current, '')] : [])
  }
  const { time: due, nextAt, settled } = dueTimes(schedule, readings)
  const isSkipped = due !== undefined && (await waitsForLastJob(open, schedule))
  const time = isSkipped ? undefined : due
  const skipped = isSkipped ? (schedule.skipped ?? 0) + 1 : schedule.skipped
  const next = { ...schedule, nextAt, lastAt: time ?? schedule.lastAt, skipped, settled }
  const writes = nextAt === Infinity ? [op.delete(path)] : scheduleWrites(queue, next, 'setData')
  const advance = [check, op.delete(timer), ...writes]
  const { definition, data } = schedule
  if (time === undefined) await multiInFolders(session, advance)
  else {
    // If the program has put a job with that id, it counts as the job of this time.
    const put = putCommand(data.length, { ...definition, id: jobIdOf(definition.id, time) })
    const writing = open.writes.sendWith(advance, put, data)
    // One at a time, these batches would hold up the session's other writes for many round trips.
    // A client can send the others only after its first one.
    open.writes.sendInOrder()
    await writing.finally(open.writes.sendInOrder)
  }
  if (log.isEnabled) logAdvance(session, queue, schedule, next)
}

/** This read follows those of the clock and the record, so it is older than neither. */
async function waitsForLastJob(
  open: OpenQueue,
  { definition, lastAt }: StoredSchedule,
): Promise<boolean> {
  if (definition.overlap !== false || lastAt === undefined) return false
  const state = await open.read((table) => table.find(jobIdOf(definition.id, lastAt))?.state)
  return state === 'waiting' || state === 'running'
}

/**
 * For a timer that does not match its record. Usually another process has just replaced it. It
 * still exists only after a manual edit, or an export that has read the two at different moments.
 */
async function removeStray(session: Coordinator, timer: string, repair: Op[]): Promise<void> {
  if (await fetchStat(session, timer)) await session.patient.multi([op.delete(timer), ...repair])
}

function logAdvance(
  session: Coordinator,
  queue: string,
  old: StoredSchedule,
  { definition: { id }, lastAt, nextAt, skipped }: StoredSchedule,
): void {
  if (skipped !== old.skipped)
    logQueue(session, queue, "schedule '%s' skips a time: its last job is unfinished", id)
  else if (lastAt !== old.nextAt)
    logQueue(session, queue, "schedule '%s' has missed times since %s", id, timeText(old.nextAt))
  const job = lastAt === old.lastAt ? 'no job' : `the job of ${timeText(lastAt!)}`
  const next = nextAt === Infinity ? 'has ended' : `is next due at ${timeText(nextAt)}`
  logQueue(session, queue, "schedule '%s' has put %s, and %s", id, job, next)
}
