/** Puts the job of a schedule that is due, in the txn that advances the schedule. */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { nextNumberOf } from '../../../core/protocol/sequence.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { checkUnchanged, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { timeText } from '../../common/date.js'
import { failedOp } from '../../common/multis.js'
import { fetchStat, fetchZnode } from '../../common/reads.js'
import { checkCapacity, countPut } from '../producing/capacity.js'
import { log, logQueue } from '../queue-log.js'
import { checkPut } from '../queue-options.js'
import { multiInFolders } from '../znodes/queue-folders.js'
import {
  ITEMS,
  TEMPORARY_ITEMS,
  idMarkerOf,
  itemCreation,
  markerCreations,
  pathIn,
} from '../znodes/queue-format.js'
import {
  SCHEDULES,
  TIMERS,
  parseSchedule,
  parseTimer,
  recordPath,
  scheduleWrites,
  timerPath,
} from './schedule-format.js'
import type { StoredSchedule } from './schedule-format.js'
import { jobIdOf } from './schedule-options.js'
import { dueTimes } from './schedule-times.js'
import type { Readings } from './schedule-times.js'

/**
 * @param name The name of a timer whose time is not after `readings.now`.
 * @throws ZooKeeperError with one of `RACE_CODES` if another process was faster.
 */
export async function putScheduled(
  session: Coordinator,
  queue: string,
  name: string,
  readings: Readings,
): Promise<void> {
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
  const isSkipped = due !== undefined && (await waitsForLastJob(session, queue, schedule))
  const time = isSkipped ? undefined : due
  const skipped = isSkipped ? (schedule.skipped ?? 0) + 1 : schedule.skipped
  const next = { ...schedule, nextAt, lastAt: time ?? schedule.lastAt, skipped, settled }
  const writes = nextAt === Infinity ? [op.delete(path)] : scheduleWrites(queue, next, 'setData')
  const advance = [check, op.delete(timer), ...writes]
  const job =
    time === undefined ? [] : await jobCreation(session, queue, schedule, time, found.stat.mzxid)
  const ops = [...advance, ...job]
  try {
    const made = (await multiInFolders(session, ops, schedule.isTemporary)).at(-1)
    if (job.length > 0 && made?.kind === 'create') countPut(session, queue, made.path)
  } catch (error) {
    if (codeOf(error) !== 'NODE_EXISTS' || failedOp(ops, error) !== job[0]) throw error
    // The program has put a job with that id, which counts as the job of this time.
    await multiInFolders(session, advance, true)
  }
  if (log.isEnabled) logAdvance(session, queue, schedule, next)
}

/**
 * A job keeps its id marker in every state and under every name, until it ends. This read follows
 * those of the clock and the record, so it is older than neither the due time nor the last put.
 */
async function waitsForLastJob(
  session: Coordinator,
  queue: string,
  { definition, lastAt }: StoredSchedule,
): Promise<boolean> {
  if (definition.overlap !== false || lastAt === undefined) return false
  const marker = pathIn(queue, TEMPORARY_ITEMS, idMarkerOf(jobIdOf(definition.id, lastAt)))
  return (await fetchStat(session, marker)) !== null
}

/**
 * The first operation creates the id marker.
 *
 * @param zxid That of the record's last write. It makes the names unique together with a count,
 *   because an import can write many records in one txn.
 */
async function jobCreation(
  session: Coordinator,
  queue: string,
  { definition, data, isTemporary }: StoredSchedule,
  time: number,
  zxid: number,
): Promise<Op[]> {
  checkCapacity(session, queue)
  const options = { ...definition, id: jobIdOf(definition.id, time) }
  const put = checkPut('', options, { isTemporary, signal: undefined })
  const unique = `${zxid}.${session.uniqueId()[1]}`
  const keyMarker = put.keyPrefix && `${put.keyPrefix}${unique},`
  // Only Apache ZooKeeper can run out of sequence numbers.
  const mayRunOut = !isTemporary && session.origin.isZooKeeper()
  const folder = mayRunOut ? await fetchStat(session, joinPath(queue, ITEMS)) : null
  const item = { ...put, name: '', keyMarker, sequence: folder ? nextNumberOf(folder) : undefined }
  return [
    ...markerCreations(queue, item, put.metadata),
    itemCreation(session, queue, item, data, unique),
  ]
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
