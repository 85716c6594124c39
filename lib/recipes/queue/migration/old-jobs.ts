/** Computes a job's record from its znodes in the old format (old-format.ts). It is pure. */
import { Random } from '../../../core/base/random.js'
import { RETRY_DELAY_MS_MAX, backoffMs } from '../options/delays.js'
import type { Note } from '../stored/notes.js'
import type { Parcel } from '../stored/parcels.js'
import type { PortableJob } from '../table/adoption.js'
import type { JobOptions } from '../table/job.js'
import { itemOf, parseBackoff, parseDeadLetter, parseObject, textOfMarker } from './old-format.js'
import type { Completion, Failure, ItemName, Metadata } from './old-format.js'

/** A parked job waits until `runNow`. */
const PARKED_MS = 100 * 365 * 86_400_000
/** The backoff after repeated crashes, if no worker has stored one. */
const CRASH_BACKOFF_MS = [30_000, 120_000] as const

export interface OldZnode {
  readonly data: Buffer
  readonly stat: Readonly<Record<'czxid' | 'mzxid' | 'ctime' | 'mtime' | 'version', number>> & {
    readonly ephemeralOwner: number | bigint
  }
}

export interface Item {
  readonly name: string
  readonly parsed: ItemName
  readonly znode: OldZnode
  /** The first marker. */
  readonly marker: OldZnode | undefined
  readonly lock: OldZnode | undefined
  /** By name. */
  readonly deliveries: ReadonlyMap<string, OldZnode>
  readonly errorRecord: OldZnode | undefined
  /** The names of its znodes in `retries`. */
  readonly backoffs: readonly string[]
}

export interface Assumptions {
  readonly now: number
  /**
   * Most backoffs are not stored, because each worker has computed them from its own option. This
   * stands in for that option, and a worker with a shorter one shortens them when it starts.
   */
  readonly retryDelayMs: number
  readonly noteBytesMax: number
}

export function parcelOfItem(item: Item, assumed: Assumptions): Parcel {
  const { name, parsed, znode, marker, lock, errorRecord } = item
  const { stat } = znode
  const metadata = parseObject<Metadata>(marker?.data)
  const { replaced = '' } = metadata
  const base = itemOf(replaced) === name ? parseBackoff(replaced)?.[0] : undefined
  const isDelayed = parsed.delayMs > 0
  // A delayed item was written only to read the leader's clock.
  const written = isDelayed ? 0 : Math.max(stat.version - (base ?? 0), 0)
  const failures = written + (base === undefined ? parsed.failures : 0)
  const { count, last } = crashesOf(item)
  const crashes = count + (base === undefined ? parsed.crashes : 0)
  const failure = parseObject<Failure>(errorRecord?.data)
  const isCrashNoted = failure.isCrash === true && errorRecord!.stat.mzxid > stat.mzxid
  let note: Note | undefined = failures > 0 || isCrashNoted ? failure : undefined
  let { dueAt, retryDelayMs } = dueOf(item, written > 0 ? failures : 0, metadata, assumed)
  if (lock !== undefined && lock.stat.version > 0 && !lock.stat.ephemeralOwner) {
    ;[dueAt, retryDelayMs] = [assumed.now + PARKED_MS, undefined]
    note = { error: String(lock.data) }
  } else if (last === 'unjudged' && crashes > 1) {
    const waitMs = Math.ceil(new Random(stat.czxid).range(...CRASH_BACKOFF_MS))
    ;[dueAt, retryDelayMs] = [Math.max(dueAt ?? 0, assumed.now + waitMs), undefined]
    note = { error: `${crashes} processes have died while processing this item` }
  }
  const hasStarted = failures + crashes > 0 || metadata.requeued === true || note !== undefined
  const { id, key, priority, options } = identityOf(parsed, metadata)
  const job: PortableJob = {
    id,
    key,
    priority,
    options,
    createdAt: parsed.createdAt ?? (marker ?? znode).stat.ctime,
    // Within a priority, `items` comes before `temporary`, and a delayed job joins behind both.
    queuedAt: isDelayed ? stat.ctime + parsed.delayMs : Number(parsed.sequence === undefined),
    turn: (isDelayed ? undefined : parsed.sequence) ?? stat.czxid,
    dueAt,
    changedAt: failures + crashes > 0 ? stat.mtime : undefined,
    failures: failures || undefined,
    crashes: crashes || undefined,
    crash: last === 'alone' ? { startedAt: 0, survivals: 0, stage: last } : undefined,
    retryDelayMs,
    history: written + count > 0 ? 'repeat' : hasStarted ? 'started' : undefined,
  }
  return { job, value: znode.data, note: errorNote(note) }
}

function dueOf(
  { parsed, znode: { stat }, backoffs }: Item,
  failures: number,
  { retryDelay }: Metadata,
  assumed: Assumptions,
): Pick<PortableJob, 'dueAt' | 'retryDelayMs'> {
  if (parsed.delayMs > 0) return { dueAt: stat.ctime + parsed.delayMs }
  const waits = backoffs
    .map(parseBackoff)
    .flatMap((one) => (one?.[0] === stat.version ? one[1] : []))
  if (waits.length > 0) return { dueAt: (stat.version > 0 ? stat.mtime : 0) + Math.min(...waits) }
  if (failures === 0) return {}
  const retryDelayMs = Math.min(retryDelay ?? assumed.retryDelayMs, RETRY_DELAY_MS_MAX)
  const dueAt = stat.mtime + Math.ceil(backoffMs(retryDelayMs, failures))
  return retryDelay === undefined ? { dueAt, retryDelayMs } : { dueAt }
}

/**
 * A worker has written JSON into the record of a crash that it has judged, and has stored the
 * backoff. `alone` means that no other job can have caused the crash. An ephemeral record revokes
 * the will of its lock. Any other will is executed, because the lock's process is gone.
 */
function crashesOf({ name, lock, deliveries }: Item): {
  readonly count: number
  readonly last: 'judged' | 'unjudged' | 'alone'
} {
  const records = [...deliveries.values()].filter(({ stat }) => !stat.ephemeralOwner)
  const hasWill = lock?.data.includes('\0vivarium-will:') === true
  if (hasWill && !deliveries.has(`${name}@${lock.stat.ephemeralOwner}`))
    return { count: records.length + 1, last: 'unjudged' }
  const last = records.sort((left, right) => left.stat.czxid - right.stat.czxid).at(-1)
  const text = String(last?.data ?? '{')
  const count = records.length
  return { count, last: text === 'alone' ? text : text.startsWith('{') ? 'judged' : 'unjudged' }
}

export function parcelOfDeadLetter(name: string, znode: OldZnode, child?: OldZnode): Parcel {
  const { item, number } = parseDeadLetter(name)!
  const failure: Failure = child
    ? parseObject<Failure>(child.data)
    : { error: 'the state was full, so the error was not stored', attempts: number }
  const job: PortableJob = {
    ...identityOf(item, failure.rider ?? {}),
    ...endOf('dead', znode, failure.createdAt ?? item.createdAt),
    failures: Math.max(failure.attempts ?? 0, 1),
  }
  return { job, value: znode.data, note: errorNote(failure) }
}

export function parcelOfCompleted(znode: OldZnode, { noteBytesMax }: Assumptions): Parcel {
  const end = znode.data.indexOf('\n') + 1
  const stored = parseObject<Completion>(znode.data.subarray(0, end))
  const { id, key, priority = 0, attempts = 1, startedAt = znode.stat.ctime } = stored
  const fields: Note = {
    startedAt,
    progress: stored.typedProgress ?? JSON.stringify(stored.progress),
    result: stored.typedResult ?? JSON.stringify(stored.result),
    error: stored.attempts === undefined ? 'its record is invalid' : stored.error,
  }
  let note = Buffer.from(JSON.stringify(fields))
  if (note.length > noteBytesMax) {
    const error = `its record must have at most ${noteBytesMax} bytes, not ${note.length}`
    note = Buffer.from(JSON.stringify({ startedAt, error }))
  }
  const failures = attempts - 1 || undefined
  const job = { id, key, priority, ...endOf('completed', znode, stored.createdAt), failures }
  return { job, value: znode.data.subarray(end), note }
}

function identityOf(
  { idMarker, keyMarker, priority }: ItemName,
  { id, key, attempts, retryDelay, carrier }: Metadata,
): Pick<PortableJob, 'id' | 'key' | 'priority' | 'options'> {
  const options: JobOptions = { attempts, retryDelay, carrier }
  return {
    id: textOfMarker(idMarker, id),
    key: textOfMarker(keyMarker, key),
    priority,
    options: (attempts ?? retryDelay ?? carrier) === undefined ? undefined : options,
  }
}

function endOf(
  state: 'dead' | 'completed',
  { stat: { ctime } }: OldZnode,
  createdAt: number = ctime,
): Omit<PortableJob, 'priority'> {
  return { state, createdAt, queuedAt: 0, turn: 0, changedAt: ctime, history: 'started' }
}

function errorNote({ error, stack }: Note = {}): Buffer | undefined {
  return error === undefined ? undefined : Buffer.from(JSON.stringify({ error, stack }))
}
