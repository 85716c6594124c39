/** Temporary read errors and a full disk do no harm: only damage that is found twice counts. */
import { spawnSync } from 'node:child_process'
import fs, {
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import type Database from 'better-sqlite3'
import { sqlite } from '../../../lib/shell/storage/sqlite.js'
import { PAGE_BYTES } from '../../../lib/shell/storage/database-file.js'
import { StorageError } from '../../../lib/shell/storage/storage-error.js'
import { append, copyFiles, sqliteIn, temporaryDirectory, zxids, zxidsOf } from './support.js'

/**
 * These tests run one after the other, because some replace the function with which a storage
 * pauses.
 */
const test = ava.serial

const CHILD = fileURLToPath(new URL('child.js', import.meta.url))
const ENTRIES = 40

/** A directory with the files of a replica that was closed or killed. */
function leftBy(t: ExecutionContext, end: 'closed' | 'killed'): string {
  const [closed, killed] = [temporaryDirectory(t), temporaryDirectory(t)]
  const storage = sqliteIn(closed)
  storage.open()
  for (let counter = 1; counter <= ENTRIES; counter++) {
    storage.write([append(1, counter, counter, 3000)])
  }
  copyFiles(closed, killed)
  storage.close()
  return end === 'closed' ? closed : killed
}

function flipByte(path: string, at: number): void {
  const bytes = readFileSync(path)
  bytes[at] = bytes[at]! ^ 0xff
  writeFileSync(path, bytes)
}

function opensWhole(t: ExecutionContext, directory: string): void {
  const storage = sqliteIn(directory)
  const recovered = storage.open()
  storage.close()
  t.is(recovered.damage, undefined)
  t.deepEqual(zxidsOf(recovered), zxids(1, 1, ENTRIES))
}

/** Opens a directory whose disk reads correctly from the storage's first pause on. */
function opensAfterPause(t: ExecutionContext, directory: string, recover: () => void): void {
  const { wait } = Atomics
  let pauses = 0
  const pause = (): string => {
    if ((pauses += 1) === 1) recover()
    return 'timed-out'
  }
  try {
    Object.assign(Atomics, { wait: pause })
    opensWhole(t, directory)
  } finally {
    Object.assign(Atomics, { wait })
  }
  t.true(pauses > 0, 'the wrong byte was read')
}

for (const [end, file, at] of [
  ['closed', '1.db', 10],
  ['closed', '1.db', 18],
  ['closed', '1.db', 60],
  ['closed', '1.db', 70],
  ['closed', '1.db', PAGE_BYTES + PAGE_BYTES - 6],
  ['closed', '1.db', 8 * PAGE_BYTES + 2000],
  ['killed', '1.db-wal', 4],
  ['killed', '1.db-wal', 100_000],
] as const) {
  test(`byte ${at} of ${file} reads wrongly once after the replica was ${end}: it opens with all its data`, (t) => {
    const directory = leftBy(t, end)
    const path = join(directory, file)
    flipByte(path, at)
    opensAfterPause(t, directory, () => flipByte(path, at))
  })
}

test('if SQLite misreads a byte of the WAL once and stops there, no later commit is lost', (t) => {
  const directory = leftBy(t, 'killed')
  const wal = join(directory, '1.db-wal')
  const { prototype } = sqlite()
  const pragma = Reflect.get(prototype, 'pragma') as (...args: unknown[]) => unknown
  try {
    // The storage calls this function after it has checked the WAL, and before SQLite reads it.
    Reflect.set(
      prototype,
      'pragma',
      function (this: Database.Database, ...args: unknown[]): unknown {
        if (this.name === join(directory, '1.db')) {
          Reflect.set(prototype, 'pragma', pragma)
          flipByte(wal, 100_000)
        }
        return Reflect.apply(pragma, this, args)
      },
    )
    opensAfterPause(t, directory, () => flipByte(wal, 100_000))
  } finally {
    Reflect.set(prototype, 'pragma', pragma)
  }
})

test('a failed read is not damage: the opening is refused, and a later one succeeds', (t) => {
  const directory = leftBy(t, 'killed')
  const wal = join(directory, '1.db-wal')
  renameSync(wal, `${wal}.away`)
  // Reading a directory as a file gives an error, like reading a broken sector.
  mkdirSync(wal)
  t.throws(() => sqliteIn(directory).open(), {
    instanceOf: StorageError,
    code: 'STORAGE',
    message: /1\.db/,
  })
  rmdirSync(wal)
  renameSync(`${wal}.away`, wal)
  opensWhole(t, directory)
})

test('a database is not declared damaged while reading it gives I/O errors', (t) => {
  const directory = leftBy(t, 'closed')
  const path = join(directory, '1.db')
  const at = 8 * PAGE_BYTES
  flipByte(path, at + 2000)
  const before = readFileSync(path)
  const { readSync } = fs
  const refuse = (...args: unknown[]): unknown => {
    const [, , , length, from] = args as number[]
    if (from! <= at && at < from! + length!)
      throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' })
    return Reflect.apply(readSync, fs, args)
  }
  try {
    Object.assign(fs, { readSync: refuse })
    syncBuiltinESMExports()
    t.throws(() => sqliteIn(directory).open(), { code: 'STORAGE', message: /EIO.*check its disk/ })
  } finally {
    Object.assign(fs, { readSync })
    syncBuiltinESMExports()
  }
  t.deepEqual(readFileSync(path), before)
  const storage = sqliteIn(directory)
  t.is(typeof storage.open().damage, 'string')
  storage.close()
})

test('a damaged database stays in place while the disk is full, and is replaced once there is room', (t) => {
  const directory = leftBy(t, 'closed')
  const path = join(directory, '1.db')
  flipByte(path, 8 * PAGE_BYTES + 2000)
  const before = readFileSync(path)
  // The limit for the size of files, in KiB, has the effect of a full disk. Its signal is ignored,
  // so that the write fails.
  const command = `trap '' XFSZ; ulimit -f 12; exec "$0" "$1" attempt "$2"`
  const args = ['-c', command, process.execPath, CHILD, directory]
  const { stdout } = spawnSync('bash', args, { encoding: 'utf8' })
  t.is(JSON.parse(stdout), 'STORAGE')
  t.deepEqual(readFileSync(path), before)
  t.deepEqual(readdirSync(directory).sort(), ['1.db', '1.db.witness', '1.lock'])

  const storage = sqliteIn(directory)
  t.regex(storage.open().damage ?? '', /checksum|malformed/)
  storage.close()
  t.deepEqual(readFileSync(`${path}.damaged`), before)
})
