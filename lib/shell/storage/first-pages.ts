/**
 * Reads the `meta` and `position` rows of a closed database, with and without its WAL. It takes no
 * lock and changes no file.
 *
 * SQLite would lock the file against a process that starts at the same time, and would move the WAL
 * into it. A copy of the whole file is too slow for every start. But both rows are on the first
 * pages, so SQLite gets a copy of only those, in memory.
 */
import { closeSync, readSync } from 'node:fs'
import type Database from 'better-sqlite3'
import { Log } from '../logging/log.js'
import { openSync } from '../platform/files.js'
import { walPathOf } from './database-file.js'
import { readMeta } from './meta-row.js'
import type { MetaRow } from './meta-row.js'
import { readPosition } from './position-row.js'
import type { Position } from './position-row.js'
import { sqlite } from './sqlite.js'
import { checkWal } from './wal-check.js'
import type { WalFinding } from './wal-check.js'

const log = new Log('storage')

/** Enough for the schema and the root pages of all tables. */
const FIRST_BYTES = 128 * 1024
/** Offsets in the file's header: https://sqlite.org/fileformat2.html#the_database_header */
const JOURNAL_MODE = 18
const PAGE_COUNT = 28

export interface Rows {
  readonly meta: MetaRow
  readonly position: Position
  /** As stored, even if the `meta` row has changed since; 0 if the row has none. */
  readonly generation: number
  /** All columns of the `position` row, for a comparison. */
  readonly positionText: string
  readonly metaPage: number
  readonly positionPage: number
}

export interface FirstPages {
  readonly wal: WalFinding
  /** The rows of the database file alone; `undefined` if they are damaged. */
  readonly alone: Rows | undefined
  /** The rows after a replay of the WAL; `undefined` if they are damaged. */
  readonly replayed: Rows | undefined
  /** The numbers of the pages that a replay writes. */
  readonly written: ReadonlySet<number>
  /** The numbers of the pages that the database file has exactly as some frame of the WAL. */
  readonly checkpointed: ReadonlySet<number>
}

/** This process must not have the database open, because it would lose its file locks. */
export function readFirstPages(path: string): FirstPages {
  const alone = Buffer.alloc(FIRST_BYTES)
  const file = openSync(path, 'r')
  try {
    readSync(file, alone, 0, FIRST_BYTES, 0)
  } finally {
    closeSync(file)
  }
  const replayed = Buffer.from(alone)
  const [written, checkpointed] = [new Set<number>(), new Set<number>()]
  const uncommitted = new Map<number, Buffer>()
  const wal = checkWal(walPathOf(path), (number, page, isCommit) => {
    if (number > 0 && number * page.length <= FIRST_BYTES)
      uncommitted.set(number, Buffer.from(page))
    if (!isCommit) return
    for (const [each, bytes] of uncommitted) {
      const at = (each - 1) * bytes.length
      bytes.copy(replayed, at)
      written.add(each)
      if (bytes.equals(alone.subarray(at, at + bytes.length))) checkpointed.add(each)
    }
    uncommitted.clear()
  })
  return { wal, alone: rowsIn(alone), replayed: rowsIn(replayed), written, checkpointed }
}

function rowsIn(pages: Buffer): Rows | undefined {
  // A database in memory has no WAL. Without a page count, SQLite takes the size of the copy.
  pages.writeUInt16BE(0x0101, JOURNAL_MODE)
  pages.writeUInt32BE(0, PAGE_COUNT)
  const database = new (sqlite())(pages)
  try {
    return readRows(database)
  } catch (error) {
    log.failure(error, 'the first pages of a database cannot be read')
    return undefined
  } finally {
    database.close()
  }
}

function readRows(database: Database.Database): Rows | undefined {
  const [meta, position] = [readMeta(database), readPosition(database)]
  if (meta === undefined || position === undefined) return undefined
  const row = database.prepare('SELECT * FROM position').get() as { generation?: number | null }
  const rootPage = database.prepare('SELECT rootpage FROM sqlite_schema WHERE name = ?').pluck()
  return {
    meta,
    position,
    generation: row.generation ?? 0,
    positionText: JSON.stringify(row),
    metaPage: Number(rootPage.get('meta')),
    positionPage: Number(rootPage.get('position')),
  }
}
