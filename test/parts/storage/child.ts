/**
 * A process that opens a database, for tests that kill it, fill its disk or compete with it.
 * `node child.js <what> <directory>` writes one JSON value per line to its standard output.
 */
import { readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import type { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { append, sqliteIn, zxidsOf } from './support.js'

const [what, directory = ''] = process.argv.slice(2)

function say(value: unknown): void {
  writeSync(1, `${JSON.stringify(value)}\n`)
}

/** Writes forever, and prints the last counter of each write once it is durable. */
function writeForEver(storage: SqliteStorage): void {
  const recovered = storage.open()
  let last = zxidsOf(recovered).length
  say({ damage: recovered.damage, last })
  for (;;) {
    const count = 1 + (last % 7)
    storage.write([append(1, last + 1, last + count, 500)])
    last += count
    say({ last })
    storage.maintain(0)
  }
}

/** Holds the database, reads its files as a backup script would, and waits to be killed. */
function hold(storage: SqliteStorage): void {
  storage.open()
  readFileSync(join(directory, '1.db'))
  readFileSync(join(directory, '1.db-wal'))
  say('open')
  // The timer keeps the storage reachable. A garbage collection would close the database, and
  // release its lock.
  setInterval(() => storage.bytes, 1000)
}

function attempt(storage: SqliteStorage): void {
  try {
    storage.open()
    say('OPEN')
  } catch (error) {
    say(error instanceof StorageError ? error.code : String(error))
  }
  storage.close()
}

/** Writes until the disk is full, and then tries some more writes. */
function fillDisk(storage: SqliteStorage): void {
  storage.open()
  let last = 0
  try {
    for (;;) {
      storage.write([append(1, last + 1, last + 5, 10_000)])
      last += 5
    }
  } catch (error) {
    const code = error instanceof StorageError ? error.code : String(error)
    say({ code, last, latched: isRefused(storage, error) })
  }
  storage.close()
}

function isRefused(storage: SqliteStorage, expected: unknown): boolean {
  try {
    storage.write([])
    return false
  } catch (error) {
    return error === expected && storage.failed === expected
  }
}

const ACTIONS: Readonly<Record<string, (storage: SqliteStorage) => void>> = {
  write: writeForEver,
  hold,
  attempt,
  fill: fillDisk,
}

ACTIONS[what ?? '']?.(sqliteIn(directory))
