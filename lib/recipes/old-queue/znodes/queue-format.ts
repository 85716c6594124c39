/**
 * The storage format of a queue: the names of its znodes, the writes that change an item's state,
 * and how to tell that state. docs/internals/queue.md has a diagram.
 *
 * An *item* is one job: a znode with the job's data. Each failed attempt writes that data again, so
 * the znode's version counts the failures. The children of the queue's znode, called *folders*,
 * hold the items and these other znodes:
 *
 * - A *lock* is an ephemeral that a consumer holds while it runs the item. Parking locks and pause
 *   flags share its folder, and can be persistent.
 * - A *marker* is an entry of the id index or the key index, and is created and deleted with its
 *   item. An id marker rejects a second item with that id (deduplication). Key markers order the
 *   items of one key, which run one at a time.
 * - The *job metadata* is the data of an item's first marker: per-item retry options, a long id or
 *   key, and a trace context.
 * - A *delivery record* (in `begun`) is created with the lock, and deleted when the attempt ends in
 *   an orderly way. So the records that remain count the crashes and session expiries during the
 *   item's attempts (the option `deaths`). If the lock has a *will* (core/protocol/will.ts), the
 *   leader creates the record instead, and only after a crash or an expiry.
 * - An *error record* stores the item's last error.
 * - A *backoff override* replaces the computed retry delay for one version of the item.
 * - A *consumer registration* (`delay-…`) is an ephemeral whose name announces a consumer's
 *   `retryDelay` while the queue has failed items.
 * - A *keep-alive node* (`anchor-…`) is a producer's ephemeral that keeps the folder `temporary`
 *   from being deleted during its puts.
 * - A *dead letter* is an item that has failed permanently.
 *
 * A *temporary* item is an ordinary znode too, not an ephemeral. It differs from a *persistent*
 * item in that its folder is deleted when empty. A *full state* means that the whole tree has
 * reached its size limit; small writes that let a queue drain may then still use a *reserve*
 * (common/reserve.ts).
 *
 * A write raises a znode's version without needing space, so versions store several facts:
 *
 * | znode           | its version                                           | see                 |
 * | --------------- | ----------------------------------------------------- | ------------------- |
 * | item            | counts failures and replacements                      | `failuresOf`        |
 * | first marker    | rises when `put` with `replace` overwrites the item   | `markerDeletions`   |
 * | lock            | above 0: it *parks* an item that is not running       | `isParkingLock`     |
 * | delivery record | above its note's `writes`: the process has lived on   | `hasSurvived`       |
 * | registration    | above 0: some failed items have no error record       | `hasMissingErrors`  |
 */
import { explain } from '../../../core/base/explanation.js'
import { isError } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { willFor } from '../../../core/protocol/will.js'
import { decodeName } from '../../../app/api/names.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { shortName } from '../../../app/api/short-name.js'
import { ignore } from '../../../app/api/ignored-errors.js'
import type { Coordinator, Data } from '../../../app/session/coordinator.js'

/**
 * Holds the persistent items. This folder is never deleted, so that its sequence numbers never
 * repeat.
 */
export const ITEMS = 'items'
/**
 * Holds the temporary items, and the markers of all items. It is
 * deleted when it is empty.
 */
export const TEMPORARY_ITEMS = 'temporary'
/** Holds one ephemeral lock per item in use. A lock has the name of its item. */
export const LOCKS = 'locks'
/** Holds the delivery records, by which crashes are counted. */
export const DELIVERIES = 'begun'
/**
 * Holds the error records, backoff overrides and consumer registrations. It is deleted when it is
 * empty.
 */
export const RETRIES = 'retries'
export const DEAD_LETTERS = 'dead'
/** The rate limiter of the consumers. */
export const RATE = 'rate'
/** While `LOCKS` has a persistent znode of this name, no item is taken. */
export const PAUSED = 'paused'
/**
 * Like `PAUSED`, for a pause that ends by itself. The znode's data is the duration in ms, counted
 * from its `mtime`.
 */
export const PAUSED_FOR = 'paused-for'

/** The error codes which mean that another process has changed a znode since it was read. */
export const RACE_CODES: readonly unknown[] = ['NO_NODE', 'NODE_EXISTS', 'BAD_VERSION']

/** The prefix of every item's name. */
export const ITEM_PREFIX = 'item-'

/**
 * An item's name is `item-<priority>-<markers><number>`, and
 * `item-<priority>-after-<ms>-<markers><number>` during its delay. The number is a sequence number,
 * or `<zxid>.<count>` for a temporary item. The markers are `id=<id>,` and
 * `key=<key>,<zxid>.<count>,`, if the item has an id or a key (index/markers.ts). An item that has
 * moved can have its `History` before the markers: `t<time in base 36>-`, `f<failures>-` and
 * `c<crashes>-`. Other names are ignored.
 */
const ITEM_NAME =
  /^item-(\d{1,4})-(?:after-(\d+)-)?(?:t([\da-z]{1,10})-)?(?:f(\d+)-)?(?:c(\d+)-)?(id=[^,@]+,)?(key=[^,@]+,\d+\.\d+,)?(?:(-?\d{10,})|\d+\.\d+)$/
/**
 * Apache ZooKeeper's sequence numbers end at 2³¹. A client that gets a number above this limit puts
 * only temporary items from then on, because their names need no sequence number. The remaining
 * numbers are left for the first put of each later process.
 */
export const SEQUENCE_MAX: number = 2 ** 31 - 2 ** 27
/** An id or key that is longer than this appears in names as its hash. */
const MARKER_TEXT_BYTES_MAX = 64
const MARKER_NAME = /^(?:id=[^,@]+|key=[^,@]+,\d+\.\d+),$/
const REGISTRATION_NAME = /^delay-([\d.]+)-/
const DEAD_LETTER_PATH = /^(.*)\/dead\/(item-[^/]+)-(\d+)$/s
const KEEP_ALIVE_OR_REGISTRATION_PATH =
  /\/(?:temporary\/anchor|retries\/delay-[\d.]+)(?:--?\d+){2,}$/

/**
 * The data of a delivery record whose crash counts as caused by its own item, whatever else has
 * run (../consuming/crashes.ts). Only the latest record of an item decides.
 */
export const ALONE = 'alone'
/**
 * The data of a delivery record whose attempt is known to have run beside other jobs. It is never
 * written, but stored data can have it.
 */
export const CEDED = 'ceded'
/** The data of a lock whose delivery record the leader creates. */
export const DELIVERY_WILL: string = willFor(DELIVERIES)
export const RETRY_DELAY_MS_MAX = 3_600_000
/** The backoff overrides of this many failed items may use the reserve of a full tree. */
export const RESERVED_FAILURES = 100
/** This limit and the next are string lengths, in UTF-16 code units. */
const BRIEF_ERROR_LENGTH_MAX = 300
const STACK_LENGTH_MAX = 1000
/**
 * The prefix of a synthetic id, which an item gets if it has metadata but no id or key. No encoded
 * id of a program starts so.
 */
const SYNTHETIC_ID_PREFIX = 'id=%n'

/**
 * The names of an item's markers, which are znodes in `TEMPORARY_ITEMS`. The item's own name
 * contains them too.
 */
export interface Markers {
  readonly idMarker?: string | undefined
  readonly keyMarker?: string | undefined
}

/**
 * What an item keeps from its earlier znodes. A *move*, such as the end of a delay, replaces the
 * znode, and so loses its stat and its delivery records. The name has the history, because that
 * takes no further znode, and no byte of a quota.
 */
export interface History {
  /** The time of the put. An item with a marker needs none, because the marker stays. */
  readonly createdAt?: number | undefined
  readonly failures?: number | undefined
  readonly crashes?: number | undefined
}

export const NO_HISTORY: History = { createdAt: undefined, failures: undefined, crashes: undefined }

/** The parsed name of an item's znode. */
export interface ItemName extends Markers, History {
  readonly name: string
  readonly priority: number
  /** The item is due this long after its znode was created. 0 if the item is not delayed. */
  readonly delayMs: number
  /** `undefined` for a temporary item. */
  readonly sequence: number | undefined
  readonly isTemporary: boolean
}

/** Returns the part of an item's name before its number. */
export function itemNamePrefix(priority: number, delayMs: number, item: Markers & History): string {
  let label = `${ITEM_PREFIX}${String(priority).padStart(4, '0')}-`
  if (delayMs !== 0) label += `after-${delayMs}-`
  // In base 36, the time is no longer than most delays, whose end thus needs no space.
  if (item.createdAt !== undefined) label += `t${item.createdAt.toString(36)}-`
  if (item.failures) label += `f${item.failures}-`
  if (item.crashes) label += `c${item.crashes}-`
  return label + markersOf(item).join('')
}

/** @returns `undefined` if the name is not that of an item. */
export function parseItemName(name: string): ItemName | undefined {
  const match = ITEM_NAME.exec(name)
  if (match === null) return undefined
  const { 1: priority, 2: delayMs = 0, 6: idMarker, 7: keyMarker, 8: digits } = match
  const { 3: createdAt, 4: failures, 5: crashes } = match
  const number = digits === undefined ? undefined : Number(digits)
  // After its last number, Apache ZooKeeper gives negative ones to creates that overlap in time.
  const sequence = number !== undefined && number < 0 ? number >>> 0 : number
  const isTemporary = sequence === undefined
  return {
    name,
    priority: Number(priority),
    delayMs: Number(delayMs),
    sequence,
    isTemporary,
    idMarker,
    keyMarker,
    createdAt: createdAt === undefined ? undefined : Number.parseInt(createdAt, 36),
    failures: failures === undefined ? undefined : Number(failures),
    crashes: crashes === undefined ? undefined : Number(crashes),
  }
}

/** @param stat That of the item's first marker, or else of the item. */
export function createdAtOf({ createdAt }: History, stat: Pick<ItemStat, 'ctime'>): number {
  return createdAt ?? stat.ctime
}

/** Prepares the move of an item whose znode has that `ctime`. */
export function withCreatedAt(item: ItemName, ctime: number): ItemName {
  return markersOf(item).length > 0 ? item : { ...item, createdAt: createdAtOf(item, { ctime }) }
}

export function markersOf({ idMarker, keyMarker }: Markers): string[] {
  if (idMarker === undefined) return keyMarker === undefined ? [] : [keyMarker]
  return keyMarker === undefined ? [idMarker] : [idMarker, keyMarker]
}

export function isMarker(name: string): boolean {
  return MARKER_NAME.test(name)
}

export function isKeyMarker(name: string): boolean {
  return name.startsWith('key=')
}

export function idMarkerOf(id: string): string {
  return `id=${markerText(id)},`
}

/** Returns the prefix that the key markers of all items with that key share. */
export function keyPrefixOf(key: string): string {
  return `key=${markerText(key)},`
}

/** Returns the key prefix of a key marker, or `undefined` for an id marker. */
export function keyPrefixIn(marker: string): string | undefined {
  return isKeyMarker(marker) ? marker.slice(0, marker.indexOf(',') + 1) : undefined
}

/**
 * Returns the id and the key of an item. One that its name has only as a hash comes from the
 * metadata, or is missing.
 */
export function idAndKeyOf(
  markers: Markers,
  metadata: JobMetadata = {},
): { id?: string; key?: string } {
  const texts: { id?: string; key?: string } = {}
  for (const marker of markersOf(markers)) {
    const { text, isHash } = decodeMarker(marker)
    const field = marker === markers.idMarker ? 'id' : 'key'
    const known = isHash ? metadata[field] : text
    if (known !== undefined) texts[field] = known
  }
  return texts
}

/** True if the marker has a hash, which starts with `%h`, in place of a long id or key. */
export function isHashed(marker: string | undefined): boolean {
  return marker?.startsWith('%h', marker.indexOf('=') + 1) === true
}

export function syntheticIdMarker(unique: string): string {
  return `${SYNTHETIC_ID_PREFIX}${unique},`
}

export function isSyntheticId(idMarker: string): boolean {
  return idMarker.startsWith(SYNTHETIC_ID_PREFIX)
}

/** Decodes the id or key in a marker's name. If the name has only a hash, `text` is that hash. */
export function decodeMarker(marker: string): { readonly text: string; readonly isHash: boolean } {
  const name = marker.slice(marker.indexOf('=') + 1, marker.indexOf(','))
  try {
    return { text: decodeName(name.replaceAll('%2C', ',').replaceAll('%40', '@')), isHash: false }
  } catch (error) {
    ignore(error, 'decode the id or key of a job', 'BAD_ARGUMENTS')
    return { text: name, isHash: true }
  }
}

/**
 * Escapes the separators: a comma ends the id or key, and `@` ends the item's name within the name
 * of a delivery record.
 */
function markerText(text: string): string {
  return shortName(text, MARKER_TEXT_BYTES_MAX).replaceAll(',', '%2C').replaceAll('@', '%40')
}

/** Returns the name of the queue's child that holds such an item. */
export function folderOf({ isTemporary }: Pick<ItemName, 'isTemporary'>): string {
  return isTemporary ? TEMPORARY_ITEMS : ITEMS
}

/**
 * The first sort key of items; age is the second. Within a priority, persistent items come before
 * temporary ones.
 */
export function rankOf({ priority, isTemporary }: ItemName): number {
  return 2 * priority + Number(isTemporary)
}

/** Returns the path of a znode in a folder of the queue. */
export function pathIn(queue: string, folder: string, name: string): string {
  return `${joinPath(queue, folder)}/${name}`
}

export function itemPath(queue: string, item: Pick<ItemName, 'name' | 'isTemporary'>): string {
  return pathIn(queue, folderOf(item), item.name)
}

export function markerPathsOf(queue: string, markers: Markers): string[] {
  return markersOf(markers).map((marker) => pathIn(queue, TEMPORARY_ITEMS, marker))
}

export function deliveryPath(
  session: Pick<Coordinator, 'id'>,
  queue: string,
  item: string,
): string {
  return pathIn(queue, DELIVERIES, `${item}@${session.id}`)
}

/**
 * Returns the name of the item to which a delivery record, error record or backoff override
 * belongs.
 */
export function itemOf(name: string): string {
  const end = name.indexOf('@')
  return end < 0 ? name : name.slice(0, end)
}

export function newKeepAlivePath(session: Coordinator, queue: string): string {
  return pathIn(queue, TEMPORARY_ITEMS, `anchor-${session.uniqueId().join('-')}`)
}

export function newRegistrationName(session: Coordinator, retryDelayMs: number): string {
  return `delay-${Number(retryDelayMs.toFixed(3))}-${session.uniqueId().join('-')}`
}

/**
 * @returns The retry delay in ms; `undefined` if the name is not that of a consumer registration.
 */
export function parseRegistration(name: string): number | undefined {
  const match = REGISTRATION_NAME.exec(name)
  return match === null ? undefined : Number(match[1]) || 0
}

export function isKeepAliveOrRegistration(path: string): boolean {
  return KEEP_ALIVE_OR_REGISTRATION_PATH.test(path)
}

/** @returns `undefined` if the path is not that of a dead letter. */
export function parseDeadLetter(
  path: string,
): { readonly queue: string; readonly item: ItemName; readonly number: number } | undefined {
  const [, queue = '', name = '', number] = DEAD_LETTER_PATH.exec(path) ?? []
  const item = parseItemName(name)
  return item && { queue: queue || '/', item, number: Number(number) }
}

export type ItemState = 'waiting' | 'running' | 'delayed'

/** The fields of a stat that matter to a queue. */
export interface ItemStat {
  readonly czxid: number
  readonly ctime: number
  readonly mtime: number
  readonly version: number
}

/** Returns the end of a timed pause by the leader's clock. */
export function pauseEndOf(data: Uint8Array, mtime: number): number {
  return mtime + (Number(new TextDecoder().decode(data)) || 0)
}

/** Returns the name of a backoff override: `<item>@<version>-<ms>`. */
export function overrideName(item: string, version: number, waitMs: number): string {
  // The name has a fixed length, so that even a full state accepts a new override in place of the
  // previous one.
  return `${item}@${version}-${String(Math.ceil(waitMs)).padStart(12 - String(version).length, '0')}`
}

export function versionOfOverride(name: string): number {
  return Number.parseInt(name.slice(name.indexOf('@') + 1))
}

/**
 * The job metadata, stored as JSON in the item's first marker. The marker's data is empty if no
 * field is set.
 */
export interface JobMetadata {
  /** The id and the key are stored here only if the item's name has just their hash. */
  readonly id?: string | undefined
  readonly key?: string | undefined
  /** This field and the next are the options of `put`, which override those of the consumer. */
  readonly attempts?: number | undefined
  readonly retryDelay?: number | undefined
  /** The trace context that the producer passes on to the consumer. */
  readonly carrier?: Record<string, string> | undefined
  /**
   * The name of the backoff override that the latest `put` with `replace` has created. Failures
   * count from its version.
   */
  readonly replaced?: string | undefined
  /** True if the item's latest delay comes from `requeue`. A replacement ends such a delay. */
  readonly requeued?: true | undefined
}

export function metadataText(metadata: JobMetadata | undefined): string {
  const json = metadata === undefined ? '{}' : JSON.stringify(metadata)
  return json === '{}' ? '' : json
}

/**
 * True if the item's data has been written since it was put, as each failure and each replacement
 * does. The version of a delayed item has no meaning, because such an item is also written to read
 * the leader's clock.
 */
export function mayHaveFailed(
  { delayMs }: ItemName,
  { version }: Pick<ItemStat, 'version'>,
): boolean {
  return version > 0 && delayMs === 0
}

/** Returns the number of failed attempts since the item was put or last replaced. */
export function failuresOf(
  { name, delayMs, failures = 0 }: ItemName,
  version: number,
  { replaced }: JobMetadata,
): number {
  // A delayed item is written only to learn the leader's time.
  if (delayMs > 0) return failures
  const isReplaced = replaced !== undefined && itemOf(replaced) === name
  return isReplaced ? Math.max(version - versionOfOverride(replaced), 0) : failures + version
}

/** Returns the number of crashes before the item's last move. A replacement resets it. */
export function earlierCrashesOf(
  { name, crashes = 0 }: ItemName,
  { replaced }: JobMetadata,
): number {
  return replaced !== undefined && itemOf(replaced) === name ? 0 : crashes
}

/**
 * Parses a znode's JSON. Missing or invalid data, for example after a manual edit, counts as an
 * empty object.
 */
export function parseObject<T>(data: Buffer | undefined): Partial<T> {
  try {
    return data === undefined || data.length === 0 ? {} : { ...(JSON.parse(String(data)) as T) }
  } catch (error) {
    ignore(error, 'parse a record of a job', 'SyntaxError')
    return {}
  }
}

/**
 * True for a *parking* lock, which holds an item back although it is not running. An item that is
 * too large to be moved gets one. Any other lock means that the item is running.
 */
export function isParkingLock(lock: Pick<ItemStat, 'version'>): boolean {
  return lock.version > 0
}

/**
 * Creates a persistent parking lock. `isParkingLock` tests the znode's version, so the reason is
 * stored by a second write.
 */
export function parkingLockCreation(lock: string, reason: string): Op[] {
  return [op.create(lock, ''), op.setData(lock, reason)]
}

/**
 * Notes in a delivery record that its process has outlived its session, and so has not crashed.
 * This writes the same data again, and only raises the znode's version.
 */
export function recordSurvival(
  session: Coordinator,
  delivery: string,
  data: Data,
): Promise<unknown> {
  return session.patient.setData(delivery, data)
}

/** True for a delivery record after `recordSurvival`. */
export function hasSurvived(
  delivery: Pick<ItemStat, 'version'> | undefined,
  data?: Buffer,
): boolean {
  return (delivery?.version ?? 0) > (crashNoteOf(data)?.writes ?? 0)
}

/** The JSON in the delivery record of a crash that a consumer has noticed. */
export interface CrashNote {
  /** The end of the item's backoff, by the leader's clock. */
  readonly dueAt: number
  /** True if the crash may still make a dead letter. */
  readonly isOpen: boolean
  /** How often a note has raised the record's version. */
  readonly writes: number
}

export function crashNoteOf(data: Buffer | undefined): CrashNote | undefined {
  if (!String(data).startsWith('{')) return undefined
  return { dueAt: 0, isOpen: false, writes: 0, ...parseObject<CrashNote>(data) }
}

/**
 * Flags in a registration that some failed items have no error record, so that a client must read
 * every item's stat to find them. This only raises the znode's version, which needs no space: error
 * records are omitted exactly when space is short.
 */
export function flagMissingErrors(session: Coordinator, registration: string): Promise<unknown> {
  return session.patient.setData(registration, '')
}

/** True for a registration after `flagMissingErrors`. */
export function hasMissingErrors(registration: Pick<ItemStat, 'version'> | undefined): boolean {
  return (registration?.version ?? 0) > 0
}

export function stateOf(
  lock: Pick<ItemStat, 'version'> | undefined,
  dueAt: number | undefined,
  now: number,
): ItemState {
  if (lock !== undefined) return isParkingLock(lock) ? 'delayed' : 'running'
  return dueAt !== undefined && now < dueAt ? 'delayed' : 'waiting'
}

/** The stored JSON of an error record, and of a dead letter's child `failure`. */
export interface Failure {
  readonly error: string
  readonly attempts: number
  readonly stack?: string | undefined
  /** True in the error record of an item that backs off after crashes. */
  readonly isCrash?: true | undefined
  /** Only a dead letter has this field and the next. */
  readonly createdAt?: number | undefined
  /**
   * The job metadata, which a retry of the dead letter restores. The field's name is part of the
   * stored format.
   */
  readonly rider?: JobMetadata | undefined
}

export function failureOf(error: unknown, attempts: number): Failure {
  const stack = isError(error) && typeof error.stack === 'string' ? error.stack : undefined
  return { error: explain(error), attempts, stack: stack?.slice(0, STACK_LENGTH_MAX) }
}

export function truncated(failure: Failure): Failure {
  return { ...failure, error: failure.error.slice(0, BRIEF_ERROR_LENGTH_MAX), stack: undefined }
}

export function failurePath(deadLetterPath: string): string {
  return `${deadLetterPath}/failure`
}

/** @param data The data of the dead letter's child, if it has one. */
export function parseFailure(deadLetterPath: string, data: Buffer | undefined): Failure {
  if (data !== undefined) return { error: '', attempts: 0, ...parseObject<Failure>(data) }
  const attempts = parseDeadLetter(deadLetterPath)?.number ?? 0
  return { error: 'the state was full, so the error was not stored', attempts }
}

/**
 * Returns the operation that creates an existing item anew, behind all others of its priority and
 * with the same markers. Above `SEQUENCE_MAX` the item becomes temporary, so the caller must create
 * that folder if it is missing.
 *
 * @param unique `<zxid>.<count>`, from a znode that the same transaction deletes, so that no other
 *   item gets that name.
 */
export function itemCreation(
  session: Coordinator,
  queue: string,
  item: ItemName,
  data: Data,
  unique: string,
  delayMs: number = 0,
): Op {
  const isExhausted = (item.sequence ?? 0) > SEQUENCE_MAX && session.origin.isZooKeeper()
  const isTemporary = item.isTemporary || isExhausted
  const stem = pathIn(
    queue,
    folderOf({ isTemporary }),
    itemNamePrefix(item.priority, delayMs, item),
  )
  if (isTemporary) return op.create(stem + unique, data)
  return op.create(stem, data, { sequential: true })
}

export function markerCreations(queue: string, markers: Markers, metadata?: JobMetadata): Op[] {
  return markerPathsOf(queue, markers).map((path, at) =>
    op.create(path, at === 0 ? metadataText(metadata) : ''),
  )
}

/** @param version The expected version of the first marker, which each replacement raises. */
export function markerDeletions(queue: string, markers: Markers, version: number = -1): Op[] {
  return markerPathsOf(queue, markers).map((path, at) => op.delete(path, at === 0 ? version : -1))
}

export function lockCreation(lock: string, will: string = ''): Op {
  return op.create(lock, will, { ephemeral: true })
}

/**
 * Returns operations that fail a multi if the item has a lock, and otherwise leave nothing behind.
 */
export function unlockedCheck(queue: string, { name }: ItemName): Op[] {
  const lock = pathIn(queue, LOCKS, name)
  // With an ephemeral, the multi could grow into the reserve of a full state.
  return [op.create(lock, ''), op.delete(lock)]
}

/**
 * @param number The suffix of the name: the fencing token of the item's lock or, without `failure`,
 *   the number of attempts.
 */
export function deadLetterCreation(
  queue: string,
  item: ItemName,
  data: Data,
  number: number,
  failure?: Failure,
): Op[] {
  const path = pathIn(queue, DEAD_LETTERS, `${item.name}-${number}`)
  const child = failure === undefined ? [] : [op.create(failurePath(path), JSON.stringify(failure))]
  return [op.create(path, data), ...child]
}
