/** The calls `schedule`, `unschedule` and `schedules` of a queue. */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { argumentError, copyData } from '../../../app/api/arguments.js'
import { checkUnchanged, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { warnOnce } from '../../../app/api/warning.js'
import type { Coordinator, Data } from '../../../app/session/coordinator.js'
import { failedOp, payloadBytesOf } from '../../common/multis.js'
import { perPath } from '../../common/per-path.js'
import { fetchChildren, fetchStat, fetchZnode } from '../../common/reads.js'
import { abortable } from '../../common/requests.js'
import { serialized } from '../../common/serialize.js'
import { inSlices } from '../../common/slices.js'
import { checkCron } from '../../jobs/cron.js'
import { logQueue } from '../stored/debug-log.js'
import {
  SCHEDULES,
  listedSchedule,
  newRevision,
  parseSchedule,
  pathIn,
  recordPath,
  scheduleWrites,
  timerPath,
} from './schedule-format.js'
import type { StoredSchedule } from './schedule-format.js'
import type { Definition, QueueSchedule } from './schedule-options.js'
import { fetchSharedNow, firstPosition, firstTime } from './schedule-times.js'
import type { Position } from './schedule-times.js'
import { RACE_CODES, multiInFolders } from './schedule-writes.js'

/** A worker's multi has the data twice, and must fit into one request of any kind of session. */
const DATA_BYTES_MAX = 256 * 1024

interface Target {
  readonly session: Coordinator
  readonly queue: string
  readonly signal: AbortSignal | undefined
}

/** A record that exists. A manual edit may have made it invalid, or have deleted its timer. */
interface Found {
  readonly schedule: StoredSchedule | undefined
  readonly mzxid: number
  readonly hasTimer: boolean
  /** Deletes the timer, and fails if the record has changed. */
  readonly guard: readonly Op[]
}

/** Resolves with false if the same schedule is stored already. */
export async function storeSchedule(
  target: Target,
  asked: Definition,
  given: Data,
): Promise<boolean> {
  const { session, queue, signal } = target
  const { id, timeZone, missed } = asked
  const data = checkData(session, given)
  const cron = typeof asked.when === 'string' ? checkCron(asked.when, timeZone) : undefined
  const when = cron?.isRewrittenDate === true ? cron.expression : asked.when
  const definition = { ...asked, when }
  let reading: { readonly revision: string | undefined; readonly now: number } | undefined
  const fetchFirst = async (old: StoredSchedule | undefined): Promise<Position> => {
    // Refuses an expression without a further time before the write that reads the clock.
    firstTime(definition, session.clock.wall())
    // If only workers have written since the last attempt, `settled` covers their jobs.
    if (old === undefined || reading?.revision !== old.revision) {
      const now = await abortable(fetchSharedNow(session, queue), signal)
      reading = { revision: old?.revision, now }
    }
    return firstPosition(definition, old, reading.now)
  }
  const isChanged = await change(target, id, async (found) => {
    const old = found?.schedule
    const keepsTimes =
      old && isSame(old.definition.when, when) && old.definition.timeZone === timeZone
    // The stored `nextAt` of a date may differ from that date. A correction to a time that has
    // passed would skip its job.
    const isLost = missed === 'skip' && (cron?.date ?? Infinity) < session.clock.wall()
    const { nextAt, settled } = keepsTimes
      ? { nextAt: isLost ? old.nextAt : (cron?.date ?? old.nextAt), settled: old.settled }
      : await fetchFirst(old)
    const isStored = old?.nextAt === nextAt && isSame(old.definition, definition)
    if (isStored && found?.hasTimer === true && old.data.equals(data)) return undefined
    const lastAt = old?.lastAt
    const revision = newRevision(session)
    const skipped = definition.overlap === false ? old?.skipped : undefined
    const schedule = { definition, data, revision, nextAt, lastAt, skipped, settled }
    return scheduleWrites(queue, schedule, found ? 'setData' : 'create')
  })
  logQueue(session, queue, "schedule '%s' %s", id, isChanged ? 'was stored' : 'is unchanged')
  return isChanged
}

/** Resolves with false if there is no such schedule. */
export async function removeSchedule(target: Target, id: string): Promise<boolean> {
  const { session, queue } = target
  const isRemoved = await change(
    target,
    id,
    async (found) => found && [op.delete(recordPath(queue, id))],
  )
  if (isRemoved) logQueue(session, queue, "schedule '%s' was removed", id)
  return isRemoved
}

/** Leaves out invalid records, with a warning. */
export async function fetchSchedules(
  session: Coordinator,
  queue: string,
): Promise<QueueSchedule[]> {
  const all: QueueSchedule[] = []
  await inSlices(
    session,
    await fetchChildren(session, joinPath(queue, SCHEDULES)),
    async (name) => {
      const path = pathIn(queue, SCHEDULES, name)
      const found = await fetchZnode(session, path)
      const schedule = found && parseSchedule(found.data)
      if (schedule) all.push(listedSchedule(schedule))
      else if (found) warnOnce(`${path} is not a valid schedule: store it again, or remove it`)
    },
  )
  return all.sort((left, right) => (left.id < right.id ? -1 : 1))
}

/**
 * Compare-and-set, after the session's earlier calls for that id. Workers may write the record
 * every second, so a retry has only one read and one write. Otherwise a distant client could never
 * win.
 *
 * @param writesFor Resolves with `undefined` if there is nothing to change.
 */
function change(
  { session, queue, signal }: Target,
  id: string,
  writesFor: (found: Found | undefined) => Promise<Op[] | undefined>,
): Promise<boolean> {
  const path = recordPath(queue, id)
  return serialized(session, path, signal, async () => {
    await session.patient.sync(queue, { signal })
    for (let found: Found | undefined; ;) {
      found = await abortable(fetchRecord(session, queue, path, found?.mzxid), signal)
      const writes = await writesFor(found)
      if (writes === undefined) return false
      const ops = [...(found?.guard ?? []), ...writes]
      try {
        const send = (): Promise<unknown> => multiInFolders(session, ops, signal)
        await (found ? send() : sendCreation({ session, queue, signal }, send))
        return true
      } catch (error) {
        // Only an operation of the multi can lose a race. Other errors are those of a folder.
        if (!RACE_CODES.includes(codeOf(error)) || !failedOp(ops, error)) throw error
      }
    }
  })
}

class FirstCreation {
  readonly ended: Promise<unknown>

  constructor(ended: Promise<unknown>) {
    this.ended = ended
  }
}

/**
 * Sends the first of concurrent creations alone. The leader deletes both folders while they are
 * empty, so a long pipeline of creations could find one or the other missing at every attempt.
 */
function sendCreation(
  { session, queue, signal }: Target,
  send: () => Promise<unknown>,
): Promise<unknown> {
  const creations = perPath(session, FirstCreation)
  const first = creations.get(queue)
  if (first !== undefined) return abortable(first.ended, signal).then(send)
  const sending = send()
  creations.ensure(queue, (forget) => new FirstCreation(sending.then(forget, forget)))
  return sending
}

/** @param seenZxid The record's mzxid at the previous read. A later write has created a timer. */
async function fetchRecord(
  session: Coordinator,
  queue: string,
  path: string,
  seenZxid: number | undefined,
): Promise<Found | undefined> {
  const found = await fetchZnode(session, path)
  if (found === undefined) return undefined
  const { mzxid } = found.stat
  const [schedule, check] = [parseSchedule(found.data), checkUnchanged(path, found.stat)]
  const timer = schedule && timerPath(queue, schedule)
  const wasWritten = seenZxid !== undefined && seenZxid !== mzxid
  if (timer !== undefined && (wasWritten || (await fetchStat(session, timer)) !== null))
    return { schedule, mzxid, hasTimer: true, guard: [check, op.delete(timer)] }
  if ((await fetchStat(session, path))?.mzxid === mzxid)
    return { schedule, mzxid, hasTimer: false, guard: [check] }
  return fetchRecord(session, queue, path, mzxid)
}

function checkData(session: Coordinator, given: Data): Buffer {
  const data = Buffer.from(copyData(given))
  const bytesMax = Math.min(DATA_BYTES_MAX, Math.floor(payloadBytesOf(session) / 3))
  if (data.length <= bytesMax) return data
  const message = `the value of a schedule has ${data.length} bytes; the limit is ${bytesMax}`
  throw argumentError('DATA_TOO_LARGE', message)
}

function isSame<T>(left: T, right: T): boolean {
  return JSON.stringify(left) === JSON.stringify(right)
}
