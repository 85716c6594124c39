/**
 * The two znodes of a rate limiter. One multi writes both, and the leader deletes both when their time to live is over.
 *
 * The limiter's own znode has the format `{"end":1700000000000,"taken":3}`: the end of a fixed interval, and the
 * permits taken in it. Older releases know only this znode, and accept no other format. Its child `#permits` is the
 * log. It lists the batches of permits that still count.
 */
import type { Stat } from '../protocol/stat.js'
import { op } from '../session/op.js'
import type { Op } from '../session/op.js'
import { refusalError } from '../session/refusal.js'
import type { Session } from '../session/session.js'

const LOG = '#permits'
/** One write takes at most a tenth of the limit, so that other processes get permits too. */
const BATCHES = 10
/** A process holds permits at most this long, unless its answers take longer. */
export const HOLD_MS_MAX = 1000
/** The znodes outlive their permits by this time, because the clock of the next leader may be ahead. */
const SKEW_MS = 5000
/** A longer log has one batch for each of this many parts of the interval. */
const PARTS = 32

export interface Rate {
  readonly path: string
  readonly limit: number
  readonly intervalMs: number
}

/** The permits that one write has taken, or those of several writes in a row. */
export interface Batch {
  readonly firstZxid: number
  readonly zxid: number
  /** The time of the last write, by the leader's clock. */
  readonly at: number
  /** No caller gets one of the permits later than this after the last write. */
  readonly holdMs: number
  readonly count: number
}

/** The fixed interval of older releases. `end` is by the wall clock of the process that began it. */
interface Interval {
  readonly end: number
  readonly taken: number
}

interface Log extends Interval {
  /** The czxid of the log that the writer had read. It is absent if the writer has created the log. */
  readonly czxid?: number | undefined
  readonly ttlMs: number
  readonly earlier: readonly BatchFields[]
  /** The batch of the write itself. The stat of the log has its zxid and its time. */
  readonly holdMs: number
  readonly count: number
}

type BatchFields = readonly [
  firstZxid: number,
  zxid: number,
  at: number,
  holdMs: number,
  count: number,
]

export interface Stored {
  /** The stat of the limiter's own znode. */
  readonly stat: Stat | undefined
  readonly interval: Interval
  readonly log: { readonly stat: Stat; readonly ttlMs: number } | undefined
  /** In the order of their writes. */
  readonly batches: readonly Batch[]
}

export interface Taking {
  /** The stored batches that still count. */
  readonly earlier: readonly Batch[]
  readonly holdMs: number
  readonly count: number
  /** The number of unused permits that the write gives back. `earlier` does not contain them. */
  readonly unused: number
}

export function batchSizeMax({ limit }: Rate): number {
  return Math.ceil(limit / BATCHES)
}

/**
 * Reads both znodes from this process's copy of the tree.
 *
 * @throws ZooKeeperError `BAD_DATA` if a znode has other data.
 */
export function readPermits(session: Session, rate: Rate): Stored {
  const own = readText(session, rate.path)
  const interval = parseInterval(rate.path, own?.data ?? '')
  if (own === undefined) return { stat: undefined, interval, log: undefined, batches: [] }
  const { stat } = own
  const found = readText(session, logPathOf(rate))
  if (found === undefined) {
    return { stat, interval, log: undefined, batches: unlogged(rate, stat, interval, 0) }
  }
  const log = parseLog(logPathOf(rate), found.data)
  const logged = log.end === interval.end ? log.taken : 0
  const batches = [...batchesOf(rate, log, found.stat), ...unlogged(rate, stat, interval, logged)]
  return { stat, interval, log: { stat: found.stat, ttlMs: log.ttlMs }, batches }
}

/** Returns the operations that take a batch, if the znodes are still as they were read. The last one writes the log. */
export function opsToTake(rate: Rate, stored: Stored, taking: Taking, wall: number): Op[] {
  const { stat, log } = stored
  const { earlier, holdMs, count } = taking
  const longestMs = Math.max(HOLD_MS_MAX, holdMs, ...earlier.map((batch) => batch.holdMs))
  const ttl = Math.ceil(rate.intervalMs + longestMs + SKEW_MS)
  // A time to live cannot be changed. So a log with a shorter one is created again.
  const kept = log !== undefined && log.ttlMs >= ttl ? log : undefined
  const interval = nextInterval(rate, stored.interval, taking, wall)
  const data = JSON.stringify({
    ...interval,
    czxid: kept?.stat.czxid,
    ttlMs: kept?.ttlMs ?? ttl,
    earlier: merged(rate, earlier).map(fieldsOf),
    holdMs,
    count,
  } satisfies Log)
  const [text, logPath] = [JSON.stringify(interval), logPathOf(rate)]
  const own =
    stat === undefined
      ? op.create(rate.path, text, { ttl })
      : op.setData(rate.path, text, stat.version)
  if (kept !== undefined) return [own, op.setData(logPath, data)]
  const create = op.create(logPath, data, { ttl })
  return log === undefined ? [own, create] : [own, op.delete(logPath), create]
}

function batchesOf(rate: Rate, log: Log, { czxid, mzxid, mtime, version }: Stat): Batch[] {
  // A batch is not younger than the log, even if the leader's clock was set back.
  const earlier = log.earlier.map(([firstZxid, zxid, at, holdMs, count]) => {
    return { firstZxid, zxid, at: Math.min(at, mtime), holdMs, count }
  })
  const latest = { firstZxid: mzxid, zxid: mzxid, at: mtime, holdMs: log.holdMs, count: log.count }
  if ((log.czxid ?? czxid) === czxid) return [...earlier, latest]
  // The znodes were deleted and created again while the write was on its way, and their versions happened to match. The
  // writer uses no permit then. But it has overwritten `version` writes, and each of them may have taken a full batch.
  const count = Math.min(rate.limit, version * batchSizeMax(rate))
  return [{ ...latest, holdMs: HOLD_MS_MAX, count }]
}

/** Returns the permits that older releases took since the log was written. They count until their interval ends. */
function unlogged({ intervalMs }: Rate, stat: Stat, interval: Interval, logged: number): Batch[] {
  const count = interval.taken - logged
  if (count <= 0) return []
  const { mzxid, mtime } = stat
  const restMs = Math.min(Math.max(interval.end - mtime, 0), intervalMs)
  return [{ firstZxid: mzxid, zxid: mzxid, at: mtime, holdMs: restMs - intervalMs, count }]
}

function nextInterval(
  rate: Rate,
  { end, taken }: Interval,
  taking: Taking,
  wall: number,
): Interval {
  const latest = Math.ceil(wall + rate.intervalMs)
  // An end that is far away comes from a clock that was ahead.
  if (end <= wall || end > latest + SKEW_MS) return { end: latest, taken: taking.count }
  return { end: Math.ceil(end), taken: Math.max(taken - taking.unused, 0) + taking.count }
}

/** Shortens a long log. A batch joins the next one, so its permits count a little longer. */
function merged({ intervalMs }: Rate, batches: readonly Batch[]): readonly Batch[] {
  if (batches.length <= PARTS) return batches
  const partOf = ({ at }: Batch): number => Math.floor((at * PARTS) / intervalMs)
  const result: Batch[] = []
  for (const batch of batches) {
    const last = result.at(-1)
    if (last === undefined || partOf(last) !== partOf(batch)) {
      result.push(batch)
      continue
    }
    const holdMs = Math.max(batch.holdMs, last.holdMs - Math.max(batch.at - last.at, 0))
    const { firstZxid, count } = last
    result[result.length - 1] = { ...batch, firstZxid, holdMs, count: count + batch.count }
  }
  return result
}

function fieldsOf({ firstZxid, zxid, at, holdMs, count }: Batch): BatchFields {
  return [firstZxid, zxid, at, holdMs, count]
}

function logPathOf({ path }: Rate): string {
  return `${path === '/' ? '' : path}/${LOG}`
}

function readText(session: Session, path: string): { data: string; stat: Stat } | undefined {
  // An error costs much more than this check, and most limiters for a key begin without znodes.
  if (session.existsSync(path) === null) return undefined
  return session.getDataSync(path, { encoding: 'utf8' })
}

function parseInterval(path: string, data: string): Interval {
  if (data === '') return { end: 0, taken: 0 }
  const [, end, taken] = /^\{"end":(\d+(?:\.\d+)?),"taken":(\d+)\}$/.exec(data) ?? []
  if (end === undefined) throw badData(path)
  return { end: Number(end), taken: Number(taken) }
}

function parseLog(path: string, data: string): Log {
  try {
    const log = JSON.parse(data) as Log
    const { end, taken, ttlMs, holdMs, count, earlier } = log
    const areNumbers = [end, taken, ttlMs, holdMs, count, ...earlier.flat()].every(Number.isFinite)
    if (areNumbers && earlier.every(({ length }) => length >= 5)) return log
  } catch {
    // The text is no JSON, or it has another shape.
  }
  throw badData(path)
}

function badData(path: string): Error {
  const message = `${path} does not hold the state of a rate limiter`
  return refusalError({ code: 'BAD_DATA', message })
}
