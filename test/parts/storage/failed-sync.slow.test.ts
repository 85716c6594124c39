/**
 * Nothing that a failed sync covered reaches the database file. Here the failure forgets its bytes,
 * and SQLite's own descriptor is never told of it.
 */
import { errorWith, replace } from '../../fake-process.js'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import ava from 'ava'
import type { ExecutionContext } from 'ava'
import { REPORTS_SYNC_ERRORS_TO_ALL } from '../../../lib/shell/platform/system.js'
import type { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { append, copyFiles, sqliteIn, temporaryDirectory, zxids, zxidsOf } from './support.js'

const test = REPORTS_SYNC_ERRORS_TO_ALL ? ava.serial : ava.skip
const SYNCED = 40

/** Calls `before` ahead of each call of that function for a file with this suffix. */
function beforeCall(
  t: ExecutionContext,
  name: 'fsyncSync' | 'writeSync',
  suffix: string,
  before: (...args: unknown[]) => void,
): void {
  const real = fs[name] as (...args: unknown[]) => unknown
  t.teardown(syncBuiltinESMExports)
  replace(t, fs, name, (file: number, ...args: unknown[]) => {
    if (isFile(file, suffix)) before(...args)
    return real(file, ...args)
  })
  syncBuiltinESMExports()
}

function isFile(descriptor: number, suffix: string): boolean {
  return fs.readlinkSync(`/proc/self/fd/${descriptor}`).endsWith(suffix)
}

/** Syncs in the background end only when the test says so. */
function holdSyncs(t: ExecutionContext) {
  const held: { readonly file: number; readonly end: (failure?: object) => void }[] = []
  replace(t, Worker.prototype, 'postMessage', function (this: Worker, file: number) {
    held.push({ file, end: (failure) => void this.emit('message', failure) })
  })
  t.teardown(() => held.splice(0).forEach(({ end }) => end()))
  return held
}

const EIO = { code: 'EIO', message: 'EIO: i/o error, fsync' }

/** A storage with synced entries. `forget` restores the WAL's frames as they are now. */
function start(t: ExecutionContext, wal: 'in use' | 'checkpointed') {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db-wal')
  const storage = sqliteIn(dir)
  storage.open()
  t.teardown(() => storage.close())
  const bytes = wal === 'in use' ? 3000 : 100_000
  for (let counter = 1; counter <= SYNCED; counter++)
    storage.write([append(1, counter, counter, bytes)])
  while (storage.maintain(1000));
  const synced = fs.readFileSync(path)
  const forget = (): void => {
    const now = fs.readFileSync(path)
    // SQLite itself syncs the header of a new WAL.
    synced.copy(now.fill(0, 32), 32, 32)
    fs.writeFileSync(path, now, { flag: 'r+' })
  }
  return { dir, storage, forget }
}

function opensWith(t: ExecutionContext, dir: string, last: number): void {
  const storage = sqliteIn(dir)
  const recovered = storage.open()
  storage.close()
  t.is(recovered.damage, undefined)
  t.deepEqual(zxidsOf(recovered), zxids(1, 1, last))
}

const writeNext = (storage: SqliteStorage) =>
  storage.writeInBackground([append(1, SYNCED + 1, SYNCED + 3, 3000)])!

for (const wal of ['in use', 'checkpointed'] as const) {
  test(`a failed sync in the background loses no synced write, with a WAL that is ${wal}`, async (t) => {
    const { dir, storage, forget } = start(t, wal)
    const held = holdSyncs(t)
    const synced = writeNext(storage)
    forget()
    held.shift()!.end(EIO)
    await t.throwsAsync(synced, { code: 'STORAGE', message: /EIO/ })
    storage.close()
    opensWith(t, dir, SYNCED)
  })

  for (const last of ['write', 'close'] as const) {
    test(`a last ${last} whose sync fails loses no synced write, with a WAL that is ${wal}`, async (t) => {
      const { dir, storage, forget } = start(t, wal)
      const held = holdSyncs(t)
      const synced = writeNext(storage).catch(() => {})
      let failures = 1
      beforeCall(t, 'fsyncSync', '-wal', () => {
        if (failures-- <= 0) return
        forget()
        throw errorWith('EIO')
      })
      if (last === 'write') t.throws(() => storage.write([append(1, SYNCED + 4, SYNCED + 4)]))
      else storage.close()
      // The sync in the background may succeed all the same.
      held.shift()!.end()
      await synced
      storage.close()
      opensWith(t, dir, SYNCED)
    })
  }
}

test('a commit stays if only the sync of the witness fails', async (t) => {
  const { dir, storage } = start(t, 'checkpointed')
  const held = holdSyncs(t)
  const synced = writeNext(storage)
  held.shift()!.end()
  await new Promise(setImmediate)
  t.true(isFile(held[0]!.file, '.witness'))
  held.shift()!.end(EIO)
  await t.throwsAsync(synced, { code: 'STORAGE' })
  storage.close()
  opensWith(t, dir, SYNCED + 3)
})

/** The files of a process that was killed after a commit whose sync may have failed. */
async function killed(t: ExecutionContext) {
  const { dir, storage } = start(t, 'in use')
  const before = fs.statSync(join(dir, '1.db-wal')).size
  await writeNext(storage)
  const copy = temporaryDirectory(t)
  copyFiles(dir, copy)
  return { dir: copy, before, after: fs.statSync(join(copy, '1.db-wal')).size }
}

test('an opening writes the last commit again and syncs it, before the database file changes', async (t) => {
  const { dir, before, after } = await killed(t)
  const database = fs.readFileSync(join(dir, '1.db'))
  const written: number[] = []
  const atSync: unknown[] = []
  beforeCall(t, 'writeSync', '-wal', (_, __, length, at) => {
    written.push(Number(at), Number(at) + Number(length))
  })
  beforeCall(t, 'fsyncSync', '-wal', () => {
    atSync.push(written[0], written.at(-1), fs.readFileSync(join(dir, '1.db')).equals(database))
  })
  opensWith(t, dir, SYNCED + 3)
  t.deepEqual(atSync, [before, after, true])
})

test('an opening does not write a frame back that it has misread', async (t) => {
  const { dir, after } = await killed(t)
  const real = fs.readSync as (...args: unknown[]) => number
  let readings = 0
  t.teardown(syncBuiltinESMExports)
  replace(t, fs, 'readSync', (file: number, bytes: Buffer, ...args: number[]) => {
    const count = real(file, bytes, ...args)
    // The first reading of the last frame is the check of the whole WAL.
    if (args[2]! + count === after && ++readings === 2) bytes[100]! ^= 1
    return count
  })
  syncBuiltinESMExports()
  opensWith(t, dir, SYNCED + 3)
  t.true(readings > 2)
})

test('a last commit that vanishes after the recovery of SQLite harms no other', async (t) => {
  const { dir, before } = await killed(t)
  const wal = join(dir, '1.db-wal')
  const real = fs.openSync as (...args: unknown[]) => number
  let hasVanished = false
  t.teardown(syncBuiltinESMExports)
  replace(t, fs, 'openSync', (path: string, flags: unknown, ...rest: unknown[]) => {
    if (path === wal && flags === 'r+' && !hasVanished) {
      hasVanished = true
      fs.writeFileSync(wal, fs.readFileSync(wal).fill(0, before), { flag: 'r+' })
    }
    return real(path, flags, ...rest)
  })
  syncBuiltinESMExports()
  opensWith(t, dir, SYNCED + 3)
  t.true(hasVanished)
})
