/**
 * The stored format of a rate limiter, and the multis that update and delete it. One multi writes
 * both znodes:
 *
 * - The main znode, at the limiter's path, is a fixed-window counter:
 *   `{"end":1700000000000,"taken":3}` has the end of the interval and the permits taken in it.
 * - The permit log, below `/zookeeper/permits`, is the sliding window: it lists the batches of
 *   permits that still count. A batch is what one process has reserved with one write. Its "hold"
 *   is how long that process may hand the permits out. A batch counts against the limit until
 *   `at + holdMs + intervalMs`, one interval after its hold has ended (permit-window.ts).
 *
 * The log is not a child or a sibling of the main znode, because programs list their limiters, and
 * reset one by deleting or emptying its znode. A reset voids the batches of the log.
 *
 * The leader deletes both znodes when their TTL is over. On a server without TTLs, the clients do
 * that (permit-sweep.ts). A third, ephemeral znode exists only while a starving process asks for
 * priority (permit-queue.ts).
 */
import type { OperationResult } from '../../core/protocol/request.js'
import type { Stat } from '../common/persistent-watch.js'
import type { Znode } from '../common/reads.js'
import { checkAfterWrite } from '../common/requests.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import { refusalError } from '../../app/api/refusal.js'
import { ignore } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/** The parent of all permit logs, as an absolute path outside any namespace (chroot). */
export const PERMIT_LOGS = '/zookeeper/permits'
/** One write takes at most a tenth of the limit, so that other processes get permits too. */
const BATCHES_PER_LIMIT = 10
/** The longest hold of a batch, unless the process's writes take longer. */
export const HOLD_MS_MAX = 1000
/**
 * The znodes outlive their permits by this time, because the clock of the next leader may be ahead.
 */
const SKEW_MS = 5000
/**
 * When a log has more batches than this, they are merged into buckets, this many for each interval.
 */
const LOG_BUCKETS = 32

export interface LimiterConfig {
  /**
   * True for the rate limit of a job queue. Its writes may use the reserved space of a state that
   * has reached its size limit (../common/reserve.ts), because jobs must still be processed then.
   */
  readonly usesReserve?: boolean
  readonly path: string
  readonly limit: number
  readonly intervalMs: number
}

/** The absolute paths of a limiter's znodes, outside any namespace. */
export interface Paths {
  readonly main: string
  readonly log: string
  /**
   * The ephemeral of a process with priority (`PermitPriority`). It is not a child of the log,
   * which could then not be deleted.
   */
  readonly priority: string
}

/** The permits that one write has taken, or those of several writes in a row. */
export interface PermitBatch {
  /** The zxid of the first of those writes. `zxid` is that of the last. */
  readonly firstZxid: number
  readonly zxid: number
  /** The time of the last write, by the leader's clock. */
  readonly at: number
  /**
   * No caller gets one of the permits later than this after the last write. Can be zero or negative
   * for a batch from `unloggedBatches`.
   */
  readonly holdMs: number
  readonly count: number
}

/**
 * The fixed interval in the main znode. `end` is by the wall clock of the process that started the
 * interval.
 */
interface Interval {
  readonly end: number
  readonly taken: number
}

/**
 * The JSON of the permit log. `end` and `taken` are a copy of the main znode at the time of the
 * write.
 */
interface Log extends Interval {
  /**
   * The czxid of the log that the writer had read. It is absent if the writer has created the log.
   */
  readonly czxid?: number | undefined
  readonly ttlMs: number
  /**
   * True if a limiter, and not the application, has created the main znode. That znode then has a
   * TTL too.
   */
  readonly isMade: boolean
  /** The batches of earlier writes that still counted at this write. */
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

/** A limiter's znodes as read at one moment, before parsing. */
export interface RawZnodes {
  readonly main: Znode<string> | undefined
  readonly log: Znode<string> | undefined
  readonly priority?: Stat | undefined
}

export interface ParsedZnodes {
  /** The stat of the main znode. */
  readonly stat: Stat | undefined
  readonly interval: Interval
  readonly log: (Pick<Log, 'ttlMs' | 'isMade'> & { readonly stat: Stat }) | undefined
  readonly priority: Stat | undefined
  /** The batches in the order of their writes. */
  readonly batches: readonly PermitBatch[]
}

export interface NewBatch {
  /** The stored batches that still count. */
  readonly earlier: readonly PermitBatch[]
  readonly holdMs: number
  readonly count: number
  /** The number of unused permits that the write gives back. `earlier` does not contain them. */
  readonly unused: number
  /** False if the server refuses znodes with a time to live. */
  readonly hasTtl: boolean
}

export function pathsOf({ scope }: Coordinator, { path }: LimiterConfig): Paths {
  return pathsOfLog(scope.toTreePath(path).replaceAll('%', '%25').replaceAll('/', '%2F'))
}

/** @param name The name of the log. */
export function pathsOfLog(name: string): Paths {
  const main = name.replaceAll('%2F', '/').replaceAll('%25', '%')
  return { main, log: `${PERMIT_LOGS}/${name}`, priority: `${PERMIT_LOGS}-first-${name}` }
}

export function batchSizeMax({ limit }: LimiterConfig): number {
  return Math.ceil(limit / BATCHES_PER_LIMIT)
}

/**
 * Parses the znodes. The limiter counts as reset, which voids the log's batches, if the main znode
 * is missing, empty, or was created after the log's last write.
 *
 * @throws ZooKeeperError `BAD_DATA` if a znode has data of another format.
 */
export function parsePermits(
  rate: LimiterConfig,
  paths: Paths,
  { main, log: found, priority }: RawZnodes,
): ParsedZnodes {
  const stat = main?.stat
  const interval = parseInterval(rate.path, main?.data ?? '')
  if (found === undefined) {
    return {
      stat,
      interval,
      log: undefined,
      priority,
      batches: unloggedBatches(rate, stat, interval, 0),
    }
  }
  const log = parseLog(paths.log, found.data)
  const isLogOfMain = stat !== undefined && stat.czxid <= found.stat.mzxid
  const isReset = !isLogOfMain || interval.end === 0
  const logged = !isReset && log.end === interval.end ? log.taken : 0
  const batches = isReset ? [] : batchesOf(rate, log, found.stat)
  return {
    stat,
    interval,
    priority,
    log: { stat: found.stat, ttlMs: log.ttlMs, isMade: isLogOfMain && log.isMade },
    batches: [...batches, ...unloggedBatches(rate, stat, interval, logged)],
  }
}

/**
 * Returns the multi that reserves the batch `next`. It is a compare-and-set, which fails if the
 * znodes have changed since the read.
 */
export function opsToReserve(
  rate: LimiterConfig,
  paths: Paths,
  stored: ParsedZnodes,
  next: NewBatch,
  wallNow: number,
): Op[] {
  const { stat, log } = stored
  const { earlier, holdMs, count, hasTtl } = next
  const ttl = ttlOf(rate, stored, next)
  // A TTL cannot be changed. So znodes with a shorter TTL are deleted and created again.
  const keptLog = log?.ttlMs === ttl ? log : undefined
  const interval = nextInterval(rate, stored.interval, next, wallNow)
  const data = JSON.stringify({
    ...interval,
    czxid: keptLog?.stat.czxid,
    ttlMs: ttl,
    isMade: stat === undefined || log?.isMade === true,
    earlier: mergeBatches(rate, earlier).map(fieldsOf),
    holdMs,
    count,
  } satisfies Log)
  const text = JSON.stringify(interval)
  // The main znode must outlive the log. Otherwise its expiry would look like a reset.
  const createMain = op.create(paths.main, text, hasTtl ? { ttl: ttl + 1 } : {})
  const createLog = op.create(paths.log, data, hasTtl ? { ttl } : {})
  const main = stat === undefined ? [createMain] : compareAndSet(paths.main, text, stat)
  if (log === undefined) return [...main, createLog]
  if (keptLog !== undefined) return [...main, ...compareAndSet(paths.log, data, log.stat)]
  const isReplaceable = log.isMade && stat?.numChildren === 0 && stat.aversion === 0
  const mainOps = isReplaceable ? [op.delete(paths.main, stat.version), createMain] : main
  return [...mainOps, op.delete(paths.log, log.stat.version), createLog]
}

function compareAndSet(path: string, data: string, read: Stat): Op[] {
  return [op.setData(path, data, read.version), ...checkAfterWrite(path, read)]
}

/** Returns the znodes as the operations of `opsToReserve` have left them. */
export function znodesAfter(
  paths: Paths,
  ops: readonly Op[],
  results: readonly OperationResult<Coordinator['id']>[],
): RawZnodes {
  const at = (path: string): Znode<string> | undefined => {
    const index = ops.findLastIndex((one) => one.path === path && one.kind !== 'check')
    const [write, result] = [ops[index], results[index]]
    const isSet = write !== undefined && 'data' in write && result !== undefined && 'stat' in result
    return isSet ? { data: String(write.data), stat: result.stat } : undefined
  }
  return { main: at(paths.main), log: at(paths.log) }
}

/** Returns the TTL that the log needs after the write. It is never shorter than the present one. */
export function ttlOf(
  rate: LimiterConfig,
  { log }: ParsedZnodes,
  { earlier, holdMs }: NewBatch,
): number {
  const longestMs = Math.max(HOLD_MS_MAX, holdMs, ...earlier.map((batch) => batch.holdMs))
  return Math.max(Math.ceil(rate.intervalMs + longestMs + SKEW_MS), log?.ttlMs ?? 0)
}

/**
 * Returns the operations that delete the expired znodes, as a leader with TTL support would have
 * done.
 *
 * @param now By the leader's clock.
 */
export function opsToDelete(paths: Paths, { main, log }: RawZnodes, now: number): Op[] {
  if (log === undefined) return []
  const { ttlMs, isMade } = parseLog(paths.log, log.data)
  if (now - Math.max(log.stat.mtime, main?.stat.mtime ?? 0) <= ttlMs) return []
  const ops = [op.delete(paths.log, log.stat.version)]
  const isMainCreated = isMade && main !== undefined && main.stat.czxid <= log.stat.mzxid
  const isUnused = isMainCreated && main.stat.numChildren === 0
  return isUnused ? [...ops, op.delete(paths.main, main.stat.version)] : ops
}

/**
 * Returns the log's batches. If its writer had read another log of the same path, returns a
 * worst-case estimate instead.
 */
function batchesOf(
  rate: LimiterConfig,
  log: Log,
  { czxid, mzxid, mtime, version }: Stat,
): PermitBatch[] {
  // A batch is not younger than the log, even if the leader's clock was set back.
  const earlier = log.earlier.map(([firstZxid, zxid, at, holdMs, count]) => {
    return { firstZxid, zxid, at: Math.min(at, mtime), holdMs, count }
  })
  const latest = { firstZxid: mzxid, zxid: mzxid, at: mtime, holdMs: log.holdMs, count: log.count }
  if ((log.czxid ?? czxid) === czxid) return [...earlier, latest]
  // The znodes were deleted and created again while the write was in flight, and their versions
  // happened to match. The writer uses no permit then. But it has overwritten `version` writes, and
  // each of them may have reserved a full batch.
  const count = Math.min(rate.limit, version * batchSizeMax(rate))
  return [{ ...latest, holdMs: HOLD_MS_MAX, count }]
}

/**
 * Returns the permits that are counted only in the main znode, as a batch. Sessions that may not
 * write the log take such permits. They count until their fixed interval ends. The window adds one
 * interval to each hold, so `holdMs` subtracts one here.
 */
function unloggedBatches(
  { intervalMs }: LimiterConfig,
  stat: Stat | undefined,
  interval: Interval,
  logged: number,
): PermitBatch[] {
  const count = interval.taken - logged
  if (stat === undefined || count <= 0) return []
  const { mzxid, mtime } = stat
  const restMs = Math.min(Math.max(interval.end - mtime, 0), intervalMs)
  return [{ firstZxid: mzxid, zxid: mzxid, at: mtime, holdMs: restMs - intervalMs, count }]
}

function nextInterval(
  rate: LimiterConfig,
  { end, taken }: Interval,
  next: NewBatch,
  wallNow: number,
): Interval {
  const newEnd = Math.ceil(wallNow + rate.intervalMs)
  // An end that is far away comes from a clock that was ahead.
  if (end <= wallNow || end > newEnd + SKEW_MS) return { end: newEnd, taken: next.count }
  return { end: Math.ceil(end), taken: Math.max(taken - next.unused, 0) + next.count }
}

/**
 * Shortens a long log. A batch is merged into the next one of the same bucket, so its permits count
 * a little longer.
 */
function mergeBatches(
  { intervalMs }: LimiterConfig,
  batches: readonly PermitBatch[],
): readonly PermitBatch[] {
  if (batches.length <= LOG_BUCKETS) return batches
  const bucketOf = ({ at }: PermitBatch): number => Math.floor((at * LOG_BUCKETS) / intervalMs)
  const result: PermitBatch[] = []
  for (const batch of batches) {
    const last = result.at(-1)
    if (last === undefined || bucketOf(last) !== bucketOf(batch)) {
      result.push(batch)
      continue
    }
    const holdMs = Math.max(batch.holdMs, last.holdMs - Math.max(batch.at - last.at, 0))
    const { firstZxid, count } = last
    result[result.length - 1] = { ...batch, firstZxid, holdMs, count: count + batch.count }
  }
  return result
}

function fieldsOf({ firstZxid, zxid, at, holdMs, count }: PermitBatch): BatchFields {
  return [firstZxid, zxid, at, holdMs, count]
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
  } catch (error) {
    // The text is no JSON, or it has another shape.
    ignore(error, 'parse a permit log', 'SyntaxError', 'TypeError')
  }
  throw badData(path)
}

function badData(path: string): Error {
  const message = `${path} does not hold the state of a rate limiter`
  return refusalError({ code: 'BAD_DATA', message })
}
