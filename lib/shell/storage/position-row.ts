/**
 * The row that says where the log ends and which snapshot is in use. The other tables imply the
 * same values. But this row is on another page, so it reveals the loss of the page with the last
 * rows of the log.
 *
 * The row also contains the checksum of the `meta` row at the time of writing, the generation
 * (generation.ts), and the part of the log that is known to be committed.
 */
import type Database from 'better-sqlite3'
import type { Zxid } from '../../core/protocol/zxid.js'
import { checksumOfRow } from './checksum.js'

export interface Position {
  /** The zxid before the first log entry. Housekeeping deletes the rows up to it. */
  readonly base: Zxid
  /** The last zxid of the log; `base` if it is empty. */
  readonly last: Zxid
  /** The number of the complete snapshot in use, or 0. Housekeeping deletes the others. */
  readonly snapshot: number
  /** Identifies the WAL that got the newest write (generation.ts); 0 if that is unknown. */
  readonly generation: number
  /** The log is known to be committed up to this zxid; 0 if that is unknown. */
  readonly decided: Zxid
}

/** Columns that a database of format 2 may lack, or have without a value. */
const ADDED = ['generation', 'meta_crc', 'decided', 'decided_crc'] as const

export function addColumns(database: Database.Database): void {
  const columns = database.pragma('table_info(position)') as readonly { readonly name: string }[]
  for (const added of ADDED) {
    if (columns.some(({ name }) => name === added)) continue
    database.exec(`ALTER TABLE position ADD COLUMN ${added} INTEGER`)
  }
}

/**
 * Returns a function that writes the `position` row. Write the `meta` row first, because its
 * checksum is copied.
 */
export function preparePosition(database: Database.Database): (position: Position) => void {
  const statement = database.prepare(
    `INSERT OR REPLACE INTO position (id, base, last, snapshot, crc, generation, meta_crc, decided, decided_crc)
       VALUES (1, ?, ?, ?, ?, ?, (SELECT crc FROM meta), ?, ?)`,
  )
  return ({ base, last, snapshot, generation, decided }) => {
    const checksum = checksumOfRow([base, last, snapshot])
    statement.run(base, last, snapshot, checksum, generation, decided, checksumOfRow([decided]))
  }
}

export function writePosition(database: Database.Database, position: Position): void {
  preparePosition(database)(position)
}

interface Row {
  readonly base: Zxid
  readonly last: Zxid
  readonly snapshot: number
  readonly crc: number
  readonly generation?: number | null
  readonly meta_crc?: number | null
  readonly decided?: number | null
  readonly decided_crc?: number | null
  readonly current_meta_crc: number | null
}

/** `undefined` if there is no such row or its checksum is wrong. */
export function readPosition(database: Database.Database): Position | undefined {
  const row = database
    .prepare('SELECT *, (SELECT crc FROM meta) AS current_meta_crc FROM position WHERE id = 1')
    .get() as Row | undefined
  if (row === undefined) return undefined
  const { base, last, snapshot } = row
  if (row.crc !== checksumOfRow([base, last, snapshot])) return undefined
  const isCurrent = row.meta_crc === row.current_meta_crc
  const generation = (isCurrent && row.generation) || 0
  const { decided } = row
  const isKnown = typeof decided === 'number' && row.decided_crc === checksumOfRow([decided])
  return { base, last, snapshot, generation, decided: isKnown ? decided : 0 }
}
