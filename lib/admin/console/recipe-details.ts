/**
 * Reads the details that are specific to a kind of recipe, such as a schedule's last run or the
 * keys of a store, for recipe-report.ts and other reports. All reads use the session, so ACLs
 * apply; what the session may not read is left out.
 */
import { joinPath, nameOf } from '../../core/protocol/path.js'
import { fetchScheduleState } from '../../recipes/jobs/schedule-state.js'
import type { ScheduleState } from '../../recipes/jobs/schedule-state.js'
import { nextNumberOf } from '../../core/protocol/sequence.js'
import { KeyCopy } from '../../recipes/store/key-copy.js'
import { ReplicaSource } from '../../recipes/log/replica-source.js'
import { listLogZnodes } from '../../recipes/log/log-znodes.js'
import type { LogKind } from '../../recipes/log/log-znodes.js'
import { keptPath } from '../../recipes/topic/topic-messages.js'
import { MESSAGES } from '../../recipes/common/znode-names.js'
import { showTypedData } from '../shown-value.js'
import type { Session } from '../../app/session/session.js'
import { READ_REFUSED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import type { OwnerReport, Processes } from './processes.js'

const DATA_LENGTH_MAX = 200
/**
 * The keys of a larger store or rate limiter are not counted, because parsing them would block the
 * application's thread.
 */
const COUNTED_BYTES_MAX = 512 * 1024

/** A preview of a znode's data. It has no fields if the session may not read the znode. */
export interface Payload {
  /** The beginning of the data. Missing if there is none, or if it is not UTF-8. */
  readonly data?: string
  readonly bytes?: number
}

export interface ScheduleReport extends Omit<ScheduleState, 'lastTime' | 'nextTime' | 'lastRun'> {
  /** The latest run that has ended. */
  readonly ended: ScheduleState['lastRun']
  /**
   * The latest scheduled time whose run was started or skipped. Missing if there was none with the
   * current cron expression.
   */
  readonly lastRun?: number | undefined
  /**
   * The next scheduled time that has had no run. It is in the past if the run is overdue. Missing
   * if there is no further time.
   */
  readonly nextRun?: number | undefined
}

export interface ShardsReport {
  /** The number of shards; `undefined` if no process takes part. */
  readonly count: number | undefined
  readonly owners: readonly (OwnerReport & {
    readonly session: number
    readonly shards: readonly number[]
  })[]
}

/** The permits that were taken in the interval which ends at `end`, in ms since 1970. */
export interface RateReport {
  readonly taken: number
  readonly end: number
}

/**
 * The writes to a topic from `since` to `lastAt`, both in ms since 1970. The payload is that of the
 * last one.
 */
export interface TopicReport extends Payload {
  readonly writes: number
  readonly since: number
  readonly lastAt: number
}

export function topicOf(session: Session, path: string): TopicReport | undefined {
  const znode = joinPath(path, MESSAGES)
  const payload = payloadOf(session, znode)
  const stat = payload.bytes === undefined ? null : session.existsSync(znode)
  if (stat === null) return undefined
  // The parent znode of the subscribers has used one sequence number. Each other number stands for
  // a write that was kept in a child znode.
  const keptWrites = Math.max(nextNumberOf(stat) - 1, 0)
  const newest = keptPath(znode, keptWrites)
  const kept = session.existsSync(newest)
  const last =
    kept !== null && kept.czxid > stat.mzxid
      ? { lastAt: kept.ctime, ...payloadOf(session, newest) }
      : { lastAt: stat.mtime, ...payload }
  // The version is a signed 32-bit number that wraps around, so it is read as unsigned.
  return { writes: (stat.version >>> 0) + keptWrites, since: stat.ctime, ...last }
}

/**
 * The keys of a store or a rate limiter. The report names none of them, because they may be
 * secrets.
 */
export interface KeysReport {
  /**
   * The number of keys. Missing if the session may not read the znodes, or if a large set has no
   * checkpoint (snapshot of its keys) yet.
   */
  readonly count?: number | undefined
  /**
   * False for a set above `COUNTED_BYTES_MAX`: `count` is then the number of keys in its last
   * checkpoint.
   */
  readonly isExact: boolean
  readonly znodes: number
  readonly bytes: number
}

export function payloadOf(session: Session, path: string): Payload {
  try {
    return payloadIn(session.getDataSync(path).data, DATA_LENGTH_MAX)
  } catch (error) {
    ignore(error, 'read a payload', READ_REFUSED)
    return {}
  }
}

export function payloadIn(bytes: Uint8Array, lengthMax: number): Payload {
  const typed = showTypedData(bytes)
  if (typed !== undefined) return { bytes: bytes.length, data: typed.slice(0, lengthMax) }
  try {
    const decoder = new TextDecoder('utf-8', { fatal: true })
    // With `stream`, a multi-byte character that the truncation has split is not an error.
    const start = decoder.decode(bytes.subarray(0, 3 * lengthMax), { stream: true })
    return { bytes: bytes.length, ...(start !== '' && { data: start.slice(0, lengthMax) }) }
  } catch (error) {
    ignore(error, 'decode a payload', 'ERR_ENCODING_INVALID_ENCODED_DATA')
    return { bytes: bytes.length }
  }
}

/** @returns `undefined` if the session can read no schedule there. */
export async function scheduleOf(
  session: Session,
  path: string,
): Promise<ScheduleReport | undefined> {
  const state = await fetchScheduleState(session, path).catch(
    ignoring('read a schedule', READ_REFUSED, 'BAD_DATA'),
  )
  if (state === undefined) return undefined
  const { lastTime, nextTime, lastRun, ...others } = state
  return { ...others, lastRun: lastTime, nextRun: nextTime, ended: lastRun }
}

export function shardsOf(session: Session, path: string, processes: Processes): ShardsReport {
  const [members, owned] = [
    ownersIn(session, `${path}/members`),
    ownersIn(session, `${path}/owners`),
  ]
  const shards = new Map<number, number[]>(members.map(([, owner]) => [owner, []]))
  for (const [znode, owner] of owned) {
    const own = shards.get(owner) ?? []
    shards.set(owner, own)
    own.push(Number(nameOf(znode)))
  }
  const owners = [...shards].map(([id, own]) => {
    return { session: id, ...processes.ofSession(id), shards: own.sort((a, b) => a - b) }
  })
  const count = members[0] && numberOf(fieldsOf(session, members[0][0])['shards'])
  return { count, owners }
}

export function rateOf(session: Session, path: string): RateReport | undefined {
  const fields = fieldsOf(session, path)
  const [taken, end] = [numberOf(fields['taken']), numberOf(fields['end'])]
  return taken === undefined || end === undefined ? undefined : { taken, end }
}

export function keysOf(session: Session, path: string, kind: LogKind): KeysReport | undefined {
  const place = { session, path, kind }
  try {
    const { batches, others, chunks } = listLogZnodes(place)
    const names = [...batches, ...[...others, ...chunks].map(({ name }) => name)]
    if (names.length === 0) return undefined
    let bytes = 0
    for (const name of names) bytes += session.existsSync(joinPath(path, name))?.dataLength ?? 0
    const sizes = { znodes: names.length, bytes }
    if (bytes > COUNTED_BYTES_MAX) {
      const head = others.findLast(({ role }) => role === 'head')
      // In a checkpoint's JSON the count comes before the keys, so the keys need not be parsed.
      const start = head && payloadOf(session, joinPath(path, head.name)).data
      const [, count] = /"keys":(\d+)/.exec(start ?? '') ?? []
      return { count: count === undefined ? undefined : Number(count), isExact: false, ...sizes }
    }
    const copy = new KeyCopy({ ...place, source: new ReplicaSource(place) })
    const table = copy.tryRead()
    const count = table && table.rows.size - copy.countExpired(table)
    copy.close()
    return { count, isExact: true, ...sizes }
  } catch (error) {
    ignore(error, 'count keys', READ_REFUSED, 'BAD_DATA')
    return undefined
  }
}

/** Returns the paths of a znode's ephemeral children, each with the session that owns it. */
function ownersIn(session: Session, path: string): readonly (readonly [string, number])[] {
  try {
    const paths = session.getChildrenSync(path).children.map((name) => joinPath(path, name))
    const all = paths.map((each) => [each, session.existsSync(each)?.ephemeralOwner ?? 0] as const)
    return all.filter(([, owner]) => owner !== 0)
  } catch (error) {
    ignore(error, 'read the owners of znodes', READ_REFUSED)
    return []
  }
}

/** Returns the JSON object in a znode; an empty object if the session cannot read one there. */
function fieldsOf(session: Session, path: string): Partial<Record<string, unknown>> {
  try {
    const { data } = session.getDataSync(path, { encoding: 'json' })
    return typeof data === 'object' ? { ...data } : {}
  } catch (error) {
    ignore(error, 'read a JSON object', READ_REFUSED, 'BAD_DATA')
    return {}
  }
}

function numberOf(value: unknown): number | undefined {
  return typeof value === 'number' ? value : undefined
}
