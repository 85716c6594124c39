/**
 * The storage format of a queue's schedules. Each has two znodes:
 *
 * - Its *record*, `schedules/<id>`: one line of JSON, and then the data of its jobs.
 * - Its *timer*, `timers/<id>@<next time>,<revision>`, without data. Workers watch only these
 *   names.
 *
 * Each write of a record replaces its timer, and no timer's name is used twice. So a write that is
 * based on an outdated record fails, even if the record was deleted and created again, which Apache
 * ZooKeeper's check of versions does not notice.
 */
import { ignore } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { shortName } from '../../../app/api/short-name.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { dateOf } from '../../common/date.js'
import type { Range } from '../../jobs/settled-times.js'
import { checkDefinition } from './schedule-options.js'
import type { Definition, QueueSchedule } from './schedule-options.js'
import { joinPath } from '../../../core/protocol/path.js'

export const SCHEDULES = 'schedules'
export const TIMERS = 'timers'

/** A longer id appears in names as its hash. */
const NAME_BYTES_MAX = 64
const TIMER_NAME = /^(.+)@(\d+),[\d-]+$/s
/** A record without `overlap` means `overlap: false` if its revision ends with this. */
const NO_OVERLAP = '-'

export interface StoredSchedule {
  readonly definition: Definition
  readonly data: Buffer
  /** Unique for each call that has changed the schedule, and each time that it was set back. */
  readonly revision: string
  /** This field and the next are in ms since 1970. */
  readonly nextAt: number
  readonly lastAt: number | undefined
  /** The number of times that `overlap: false` has skipped; `undefined` before the first. */
  readonly skipped: number | undefined
  /** See schedule-times.ts. A record may lack it. */
  readonly settled?: readonly Range[] | undefined
}

export function newRevision(session: Coordinator): string {
  return session.uniqueId().join('-')
}

export function pathIn(
  queue: string,
  folder: typeof SCHEDULES | typeof TIMERS,
  name: string,
): string {
  return `${joinPath(queue, folder)}/${name}`
}

export function recordPath(queue: string, id: string): string {
  return pathIn(queue, SCHEDULES, shortName(id, NAME_BYTES_MAX))
}

export function timerPath(queue: string, { definition, nextAt, revision }: StoredSchedule): string {
  return pathIn(queue, TIMERS, `${shortName(definition.id, NAME_BYTES_MAX)}@${nextAt},${revision}`)
}

/** @returns `undefined` if the name is not that of a timer. */
export function parseTimer(name: string): { record: string; nextAt: number } | undefined {
  const [, record, nextAt] = TIMER_NAME.exec(name) ?? []
  return record === undefined ? undefined : { record, nextAt: Number(nextAt) }
}

/** Writes the record and creates its timer. The multi must delete the previous timer first. */
export function scheduleWrites(
  queue: string,
  schedule: StoredSchedule,
  kind: 'create' | 'setData',
): Op[] {
  const { definition, data, ...state } = schedule
  const line = Buffer.from(`${JSON.stringify({ ...definition, ...state })}\n`)
  return [
    op[kind](recordPath(queue, definition.id), Buffer.concat([line, data])),
    op.create(timerPath(queue, schedule), ''),
  ]
}

/** @returns `undefined` if the record is invalid, for example after a manual edit. */
export function parseSchedule(record: Buffer): StoredSchedule | undefined {
  const end = record.indexOf('\n') + 1
  try {
    const fields = {
      ...(JSON.parse(record.toString('utf8', 0, end)) as Partial<Definition & StoredSchedule>),
    }
    const { id, when, revision, nextAt, lastAt, skipped } = fields
    if (typeof revision !== 'string' || !/^[\d-]{1,64}$/.test(revision)) return undefined
    if (!isTime(nextAt) || (lastAt !== undefined && !isTime(lastAt))) return undefined
    if (skipped !== undefined && !Number.isSafeInteger(skipped)) return undefined
    const overlap = fields.overlap ?? !revision.endsWith(NO_OVERLAP)
    const definition = checkDefinition(id, when, { ...fields, overlap })
    const settled = areRanges(fields.settled) ? fields.settled : undefined
    return { definition, data: record.subarray(end), revision, nextAt, lastAt, skipped, settled }
  } catch (error) {
    return ignore(error, 'parse a schedule', 'SyntaxError', 'BAD_ARGUMENTS')
  }
}

export function listedSchedule({
  definition,
  data,
  nextAt,
  lastAt,
  skipped = 0,
}: StoredSchedule): QueueSchedule {
  const last = lastAt === undefined ? undefined : dateOf(lastAt)
  const listed = { ...definition, value: data, data, nextAt: dateOf(nextAt), lastAt: last }
  return definition.overlap === false ? { ...listed, skipped } : listed
}

function areRanges(ranges: unknown): ranges is readonly Range[] {
  const isRange = (range: unknown): boolean =>
    Array.isArray(range) && range.length === 2 && range.every(isTime) && range[0]! <= range[1]!
  return Array.isArray(ranges) && ranges.every(isRange)
}

function isTime(time: unknown): time is number {
  return typeof time === 'number' && time >= 0 && dateOf(time).getTime() === time
}
