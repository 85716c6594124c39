/**
 * Reads the `meta` and `position` rows of a stopped database, without a lock and without a write.
 *
 * SQLite would lock the file against a process that starts at the same time, and would move the WAL
 * into it. A copy of the whole file is too slow for every start. But both rows are on the first
 * pages, so SQLite gets a copy of only those, in memory.
 */
import { closeSync, readSync } from 'node:fs'
import createDebug from 'debug'
import type { DatabaseSummary } from '../../core/replica/start-rule.js'
import { openSync } from '../platform/files.js'
import { hasWal, inspectHeader, walPathOf } from './database-file.js'
import { isWitnessed } from './generation.js'
import { readMeta } from './meta-row.js'
import { readPosition } from './position-row.js'
import { sqlite } from './sqlite.js'
import { checkWal } from './wal-check.js'

const log = createDebug('vivarium:slots')

/** Enough for the schema and the root pages of all tables. */
const FIRST_BYTES = 128 * 1024
/** Offsets in the file's header: https://sqlite.org/fileformat2.html#the_database_header */
const JOURNAL_MODE = 18
const PAGE_COUNT = 28

/**
 * Returns `undefined` if the database is damaged, replaces a damaged one, or cannot be read. Its
 * opening reports why. This process must not have it open, because it would lose its file locks.
 */
export function summaryOf(path: string): DatabaseSummary | undefined {
  try {
    const database = new (sqlite())(firstPagesOf(path))
    try {
      const [row, position] = [readMeta(database), readPosition(database)]
      if (row === undefined || position === undefined) return undefined
      const { last, decided, generation } = position
      const isComplete = row.clean || hasWal(path) || isWitnessed(path, generation)
      if (!isComplete || (last === 0 && row.damage !== undefined)) return undefined
      const { clusterId, voter: hasVote } = row.meta
      return { clusterId, hasVote, voterIds: row.voterIds, last, decided }
    } finally {
      database.close()
    }
  } catch (error) {
    log('%s cannot be summarized: %o', path, error)
    return undefined
  }
}

function firstPagesOf(path: string): Buffer {
  if (inspectHeader(path) === 'damaged') throw new Error('its header is damaged')
  const pages = Buffer.alloc(FIRST_BYTES)
  const file = openSync(path, 'r')
  try {
    readSync(file, pages, 0, FIRST_BYTES, 0)
  } finally {
    closeSync(file)
  }
  const uncommitted = new Map<number, Buffer>()
  const { damage } = checkWal(walPathOf(path), (number, page, isCommit) => {
    const at = (number - 1) * page.length
    if (at < FIRST_BYTES) uncommitted.set(at, Buffer.from(page))
    if (!isCommit) return
    for (const [offset, bytes] of uncommitted) bytes.copy(pages, offset)
    uncommitted.clear()
  })
  if (damage !== undefined) throw new Error(damage)
  // A database in memory has no WAL. Without a page count, SQLite takes the size of the copy.
  pages.writeUInt16BE(0x0101, JOURNAL_MODE)
  pages.writeUInt32BE(0, PAGE_COUNT)
  return pages
}
