/** The prepared SQL statements with which sqlite-storage.ts writes. */
import type Database from 'better-sqlite3'
import { preparePosition } from './position-row.js'
import type { Position } from './position-row.js'

export interface Statements {
  readonly begin: Database.Statement
  readonly commit: Database.Statement
  readonly append: Database.Statement
  readonly appendMany: Database.Statement
  readonly truncate: Database.Statement
  readonly clear: Database.Statement
  readonly insertBatch: Database.Statement
  readonly insertSnapshot: Database.Statement
  readonly completeSnapshot: Database.Statement
  readonly position: (position: Position) => void
}

/** Rows in one INSERT. A statement for each row takes three times as long. */
const MANY_ROWS = 16
const LOG_COLUMNS = 3

export function prepareStatements(database: Database.Database): Statements {
  return {
    begin: database.prepare('BEGIN IMMEDIATE'),
    commit: database.prepare('COMMIT'),
    append: database.prepare('INSERT INTO log (zxid, txn, crc) VALUES (?, ?, ?)'),
    // With OR FAIL, SQLite keeps no journal for the statement. None is needed: after an error the
    // whole transaction is rolled back.
    appendMany: database.prepare(
      `INSERT OR FAIL INTO log (zxid, txn, crc) VALUES (?, ?, ?)${', (?, ?, ?)'.repeat(MANY_ROWS - 1)}`,
    ),
    truncate: database.prepare('DELETE FROM log WHERE zxid > ?'),
    clear: database.prepare('DELETE FROM log'),
    insertBatch: database.prepare('INSERT INTO snapshot_node (id, nodes, crc) VALUES (?, ?, ?)'),
    insertSnapshot: database.prepare('INSERT INTO snapshot (number, batches) VALUES (?, 0)'),
    completeSnapshot: database.prepare(
      'UPDATE snapshot SET batches = ?, tail = ?, crc = ? WHERE number = ?',
    ),
    position: preparePosition(database),
  }
}

/** Appends rows to the log. `values` has the columns of one row after another. */
export function insertRows({ append, appendMany }: Statements, values: readonly unknown[]): void {
  const many = MANY_ROWS * LOG_COLUMNS
  let at = 0
  for (; at + many <= values.length; at += many) appendMany.run(...values.slice(at, at + many))
  for (; at < values.length; at += LOG_COLUMNS)
    append.run(values[at], values[at + 1], values[at + 2])
}
