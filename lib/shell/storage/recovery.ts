/**
 * Reads a database back. Every row in use is checked before any of the data is used.
 *
 * SQLite has no partly written rows. So a wrong checksum, a gap in the log, and a log or snapshot
 * that ends too early are always damage. A replica with a damaged database loses its vote, because
 * it may have forgotten what it acknowledged (the amnesia rule).
 */
import type Database from 'better-sqlite3'
import { isBytes } from '../../core/base/kind.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { follows, formatZxid } from '../../core/protocol/zxid.js'
import type { RecoveredSnapshot, SnapshotTail, ZnodeRecord } from '../../core/tree/record.js'
import { isLaterSnapshot, snapshotAfter } from '../../core/protocol/snapshot-number.js'
import type { Txn } from '../../core/tree/txn.js'
import { free } from '../memory/free.js'
import { entryOf } from '../wire/entry.js'
import { viewOf } from '../wire/slab.js'
import { forgetBytesOf, unpackSnapshotTail, unpackZnodes } from '../wire/snapshot.js'
import { StoredTxn } from '../wire/txn.js'
import { WireError } from '../wire/wire-error.js'
import type { Entry } from '../../core/zab/entry.js'
import { checksumOf } from './checksum.js'
import { readMeta } from './meta-row.js'
import type { MetaRow } from './meta-row.js'
import { readPosition } from './position-row.js'
import type { Position } from './position-row.js'
import { retryRead } from './disk-retries.js'
import { codeOf, storageErrorOf } from './storage-error.js'

/** Thrown if the database belongs to this replica but cannot be trusted. The message says why. */
export class Damage extends Error {
  override readonly name = 'Damage'
}

export interface Contents {
  readonly meta: MetaRow
  readonly position: Position
  readonly entries: readonly Entry<Txn>[]
  readonly snapshot: RecoveredSnapshot | undefined
  readonly nextSnapshot: number
}

/** The voter ids of the last reconfiguration in the log or, if there is none, of the `meta` row. */
export function votersIn({ meta, entries }: Pick<Contents, 'meta' | 'entries'>): readonly number[] {
  for (const { txn } of entries.toReversed())
    if (txn.body.kind === 'reconfigure') return txn.body.voterIds
  return meta.meta.registry.voterIds ?? meta.voterIds
}

/** Batches of one snapshot have consecutive ids from `batchId(snapshot, 0)` on. */
export function batchId(snapshot: number, batch: number): number {
  return snapshot * 2 ** 32 + batch
}

/**
 * @param treeZxid For a warm start, which reuses another replica's tree at this zxid. Only the end
 *   of the log is read then, and the snapshot's znodes are not checked.
 * @throws Damage if a row in use is missing or invalid, or SQLite reports corruption.
 */
export function readContents(database: Database.Database, treeZxid?: Zxid): Contents {
  try {
    const meta = readMeta(database)
    if (meta === undefined)
      throw new Damage("the 'meta' row (replica identity and epochs) is damaged")
    const position = readPosition(database)
    if (position === undefined) throw new Damage('the row that says where the log ends is damaged')
    const snapshot = readSnapshot(database, position)
    if (snapshot !== undefined && treeZxid === undefined)
      checkBatches(database, position.snapshot, snapshot.batches)
    const after =
      treeZxid === undefined ? position.base : endOfSkipped(database, position, treeZxid)
    const entries = readLog(database, after, position.last)
    const numbers = database.prepare('SELECT number FROM snapshot').pluck().all() as number[]
    let newest = position.snapshot
    for (const number of numbers) if (isLaterSnapshot(number, newest)) newest = number
    const nextSnapshot = snapshotAfter(newest)
    return { meta, position, entries, snapshot, nextSnapshot }
  } catch (error) {
    throw damageOf(error)
  }
}

/**
 * Turns errors of SQLite and the decoder that mean damage into `Damage`. Returns other errors
 * unchanged.
 */
export function damageOf(error: unknown): unknown {
  if (error instanceof Damage) return error
  if (error instanceof WireError) return new Damage(`a row does not decode: ${error.message}`)
  const code = codeOf(error)
  // The statements are correct, so SQLITE_ERROR means a missing table or column.
  if (code === 'SQLITE_NOTADB' || code === 'SQLITE_ERROR' || code.startsWith('SQLITE_CORRUPT')) {
    return new Damage(`SQLite reports: ${(error as Error).message}`)
  }
  return error
}

/**
 * Checks a blob's checksum. Checks its type too, because a flipped bit can change the type of a
 * column.
 */
function isIntact(key: number, bytes: unknown, checksum: unknown): bytes is Uint8Array {
  return isBytes(bytes) && checksumOf(key, bytes) === checksum
}

/**
 * The last zxid of the log that a warm start does not need. It needs the entries from `treeZxid` or
 * the last decided txn on, whichever is older, and no entry if that zxid is not in the log.
 */
function endOfSkipped(database: Database.Database, position: Position, treeZxid: Zxid): Zxid {
  const joinPoint = Math.min(treeZxid, position.decided)
  if (joinPoint <= position.base) return position.last
  const before = database.prepare('SELECT max(zxid) FROM log WHERE zxid < ?').pluck().get(joinPoint)
  return Math.max(position.base, typeof before === 'number' ? before : 0)
}

/** Reads the entries after `base`. They must end with `last`. */
function readLog(database: Database.Database, base: Zxid, last: Zxid): Entry<Txn>[] {
  const entries: Entry<Txn>[] = []
  const longTxn = database.prepare('SELECT txn FROM log WHERE zxid = ?').pluck()
  let previous = base
  for (const run of logRuns(database, base)) {
    for (let at = 0; at < run.length;) {
      const zxid = numberIn(run, at, ZXID_DIGITS)
      const crc = numberIn(run, at + ZXID_DIGITS, CRC_DIGITS)
      const begin = at + ZXID_DIGITS + CRC_DIGITS + LENGTH_DIGITS
      const length = numberIn(run, begin - LENGTH_DIGITS, LENGTH_DIGITS)
      const isLong = length > RUN_TXN_BYTES_MAX
      at = isLong ? begin : begin + length
      // A damaged row may have any length. Unlike `viewOf`, `subarray` accepts that.
      const txn = isLong ? longTxn.get(zxid) : run.subarray(begin, at)
      if (!follows(previous, zxid)) {
        const hole = `${formatZxid(previous)} and ${formatZxid(zxid)}`
        throw new Damage(`the log has a hole between ${hole}`)
      }
      if (!isIntact(zxid, txn, crc)) {
        throw new Damage(`the log entry ${formatZxid(zxid)} has a wrong checksum`)
      }
      const stored = isLong
        ? new StoredTxn(viewOf(txn, 0, txn.length), 0, txn.length)
        : new StoredTxn(run, begin, at)
      entries.push(entryOf(zxid, stored))
      previous = zxid
    }
  }
  if (previous !== last) {
    throw new Damage(`the log ends at ${formatZxid(previous)}, expected ${formatZxid(last)}`)
  }
  return entries
}

/** The number of log rows that `logRuns` joins into one buffer. */
const RUN_ROWS = 250
/**
 * A longer txn gets its own buffer. So the joined buffer of `logRuns` stays small, and the log
 * shares long data with the tree.
 */
const RUN_TXN_BYTES_MAX = 2048
const ZXID_DIGITS = 16
const CRC_DIGITS = 10
const LENGTH_DIGITS = 8

/**
 * Yields the log rows after `base`, many in one buffer. Each row is its zxid, checksum and txn
 * length as fixed-width decimal numbers, then the txn unless it is long. Reading each row as an
 * object would take five times as long.
 */
function* logRuns(database: Database.Database, base: Zxid): Iterable<Uint8Array> {
  const head = `printf('%0${ZXID_DIGITS}d%0${CRC_DIGITS}d%0${LENGTH_DIGITS}d', zxid, crc, length(txn))`
  const body = `CASE WHEN length(txn) > ${RUN_TXN_BYTES_MAX} THEN '' ELSE txn END`
  const statement = database
    .prepare(
      `SELECT max(zxid), CAST(group_concat(${head} || ${body}, '') AS BLOB)
         FROM (SELECT * FROM log WHERE zxid > ? ORDER BY zxid LIMIT ${RUN_ROWS})`,
    )
    .raw()
  let after: Zxid | null = base
  while (after !== null) {
    const [last, run] = statement.get(after) as [Zxid | null, Buffer | null]
    if (run !== null) yield viewOf(run, 0, run.length)
    after = last
  }
}

/**
 * Parses a fixed-width decimal number. The digits are not validated, because a damaged row fails
 * its checksum.
 */
function numberIn(run: Uint8Array, at: number, digits: number): number {
  let number = 0
  for (let index = at; index < at + digits; index++) number = number * 10 + (run[index] ?? 0) - 48
  return number
}

interface SnapshotRow {
  readonly batches: number
  readonly tail: Uint8Array
  readonly crc: number
}

function readSnapshot(
  database: Database.Database,
  position: Position,
): (RecoveredSnapshot & { readonly batches: number }) | undefined {
  const { base, last, snapshot } = position
  if (snapshot === 0) {
    if (base > 0) throw new Damage('the log was trimmed and there is no snapshot')
    return undefined
  }
  const row = database
    .prepare('SELECT batches, tail, crc FROM snapshot WHERE number = ?')
    .get(snapshot) as SnapshotRow | undefined
  if (row === undefined) throw new Damage(`snapshot ${snapshot} is missing`)
  if (!isIntact(batchId(snapshot, row.batches), row.tail, row.crc)) {
    throw new Damage(`the tail of snapshot ${snapshot} has a wrong checksum`)
  }
  const tail = unpackSnapshotTail(row.tail)
  checkExtent(tail, base, last)
  const { batches } = row
  return { tail, nodes: readBatches(database, snapshot, batches), batches }
}

/**
 * Throws if the log does not reach from the snapshot's start to its end. A fuzzy snapshot is
 * useless without it.
 */
function checkExtent(tail: SnapshotTail, base: Zxid, last: Zxid): void {
  if (tail.start < base || tail.end > last) {
    const needed = `${formatZxid(tail.start)} to ${formatZxid(tail.end)}`
    const found = `${formatZxid(base)} to ${formatZxid(last)}`
    throw new Damage(`the snapshot needs the log from ${needed}, found ${found}`)
  }
}

interface BatchRow {
  readonly nodes: Uint8Array
  readonly crc: number
}

/** Returns a function that reads and checks one batch. */
function prepareBatch(
  database: Database.Database,
  snapshot: number,
): (batch: number) => Uint8Array {
  const select = database.prepare('SELECT nodes, crc FROM snapshot_node WHERE id = ?')
  return (batch) => {
    const id = batchId(snapshot, batch)
    const row = select.get(id) as BatchRow | undefined
    if (row === undefined) throw new Damage(`batch ${batch} of snapshot ${snapshot} is missing`)
    if (!isIntact(id, row.nodes, row.crc)) {
      throw new Damage(`batch ${batch} of snapshot ${snapshot} has a wrong checksum`)
    }
    return row.nodes
  }
}

/**
 * Compares all checksums first, so that damage is found before a tree is built. That takes little
 * time compared with decoding.
 */
function checkBatches(database: Database.Database, snapshot: number, batches: number): void {
  const read = prepareBatch(database, snapshot)
  for (let batch = 0; batch < batches; batch++) freeBlob(read(batch))
}

/**
 * Frees the bytes of a batch at once. As garbage, they would raise the memory of a start by up to
 * 64 MB.
 */
function freeBlob({ buffer, length }: Uint8Array): void {
  if (buffer.byteLength === length) free(buffer as ArrayBuffer)
}

/**
 * Yields the znodes of each batch. `checkBatches` has just passed, so an invalid batch now means a
 * failing disk.
 */
function* readBatches(
  database: Database.Database,
  snapshot: number,
  batches: number,
): Generator<readonly ZnodeRecord[]> {
  const read = prepareBatch(database, snapshot)
  for (let batch = 0; batch < batches; batch++) {
    let nodes: Uint8Array
    try {
      nodes = retryRead(() => read(batch))
    } catch (error) {
      throw storageErrorOf(database.name, error)
    }
    const records = unpackZnodes(nodes)
    yield records
    forgetBytesOf(records)
    freeBlob(nodes)
  }
}
