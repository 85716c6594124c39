/** What storage does and says when one call of the file system fails or misleads it. */
import { errorWith, replace } from '../../fake-process.js'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { constants } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { ExecutionContext } from 'ava'
import { BackupWriter, readBackup } from '../../../lib/shell/storage/backup-file.js'
import { BackupEncoder } from '../../../lib/shell/storage/backup-format.js'
import { DatabaseDescriptors } from '../../../lib/shell/storage/database-descriptors.js'
import { checkSettings, openDatabase } from '../../../lib/shell/storage/database-file.js'
import { retryRead } from '../../../lib/shell/storage/disk-retries.js'
import { PERMISSIONS_ADVICE, accessErrorOf } from '../../../lib/shell/storage/file-access.js'
import { fileIdentityOf, isAt } from '../../../lib/shell/storage/file-identity.js'
import { whileUnowned } from '../../../lib/shell/storage/inspect-lock.js'
import { SlotLock, isLocked } from '../../../lib/shell/storage/slot-lock.js'
import { storageErrorOf } from '../../../lib/shell/storage/storage-error.js'
import { closeAfterSyncs, syncInBackground } from '../../../lib/shell/storage/sync-thread.js'
import { onUnix } from '../../systems.js'
import { append, opened, sqliteIn, temporaryDirectory } from './support.js'

const test = onUnix.serial

/** Until the test ends, `instead` gets each call of that function, and may pass it on. */
function intercept(
  t: ExecutionContext,
  name: keyof typeof fs,
  instead: (real: () => unknown, ...args: unknown[]) => unknown,
): void {
  const real = fs[name] as (...args: unknown[]) => unknown
  t.teardown(syncBuiltinESMExports)
  replace(t, fs, name, (...args: unknown[]) => instead(() => real(...args), ...args))
  syncBuiltinESMExports()
}

function fail(code: string): never {
  throw errorWith(code)
}

/** Collects the blocking pauses, which take no time. */
function pausesOf(t: ExecutionContext): number[] {
  const pauses: number[] = []
  replace(t, Atomics, 'wait', (...args: number[]) => pauses.push(args[3]!))
  return pauses
}

test('a failed read is repeated after three pauses, and then counts as an error of the disk', (t) => {
  const pauses = pausesOf(t)
  const cause = errorWith('x')
  const error = t.throws(() => retryRead(() => fail('x')))
  t.like(error, { name: 'ReadError', code: 'EIO', message: 'x', cause })
  t.deepEqual(pauses.splice(0), [10, 100, 500])
  t.is(
    retryRead(() => (pauses.length < 3 ? fail('x') : 'read')),
    'read',
  )
})

test('a database is not replaced while its reads are short or give different results', (t) => {
  pausesOf(t)
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db')
  opened(sqliteIn(dir))
  let [headers, isShort] = [0, false]
  intercept(t, 'readSync', (real, _, bytes, __, length) => {
    const count = real() as number
    // Every second reading finds a damaged header, and the others find no `meta` row.
    if (length === 100 && ++headers % 2 === 0) (bytes as Buffer).fill(0, 18, 20)
    return isShort ? count - 1 : count
  })
  const database = openDatabase(path)
  database.exec('DELETE FROM meta').close()
  const refuses = (reason: string) =>
    t.throws(() => sqliteIn(dir).open(), {
      code: 'STORAGE',
      message: `${path} cannot be used: EIO: ${reason}; check its disk, then start again`,
    })
  refuses('repeated reads gave different results; the last read found: its header is damaged')
  isShort = true
  refuses(`the disk returned too few bytes, at byte 0 of ${fs.statSync(path).size}`)
})

test('a damaged database returns to its place if its replacement cannot get the name', (t) => {
  pausesOf(t)
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db')
  opened(sqliteIn(dir))
  const damaged = fs.readFileSync(path).fill(0, 18, 20)
  fs.writeFileSync(path, damaged)
  intercept(t, 'renameSync', (real, from) => (from === `${path}.new` ? fail('EIO') : real()))
  t.throws(() => sqliteIn(dir).open(), { code: 'STORAGE', message: /EIO/ })
  t.deepEqual(fs.readdirSync(dir).sort(), ['1.db', '1.db.witness', '1.lock'])
  t.true(damaged.equals(fs.readFileSync(path)))
})

test('a connection has the settings for durable writes, or is refused with the one it lacks', (t) => {
  const dir = temporaryDirectory(t)
  opened(sqliteIn(dir))
  const database = openDatabase(join(dir, '1.db'))
  t.teardown(() => void database.close())
  for (const [name, value] of Object.entries({
    fullfsync: 1,
    checkpoint_fullfsync: 1,
    wal_autocheckpoint: 0,
    journal_size_limit: 4 * 2 ** 20,
    temp_store: 2,
    trusted_schema: 0,
    cell_size_check: 1,
  }))
    t.is(database.pragma(name, { simple: true }), value, name)
  database.pragma('synchronous = NORMAL')
  t.throws(() => checkSettings('1.db', database), {
    code: 'STORAGE',
    message:
      'SQLite did not apply a setting that durable writes to 1.db need: expected synchronous 2, found 1',
  })
})

test('a refusal names the file or directory whose permissions explain it', (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, 'missing', '1.db')
  let refused: [path: string, mode: number, code: string] = ['', 0, '']
  intercept(t, 'accessSync', (real, name, mode) =>
    name === refused[0] && mode === refused[1] ? fail(refused[2]) : real(),
  )
  replace(t, process, 'geteuid', () => 7)
  replace(t, process, 'getgroups', () => [8, 9])
  fs.chmodSync(dir, 0o750)
  const { uid, gid } = fs.statSync(dir)
  const demand = (code: string, what: string): string =>
    `${code}: user 7 (groups 8, 9) must be allowed to ${what} ${dir}, which belongs to user ${uid} (group ${gid}) and has mode 0750`
  const rows: [cause: string, refusal: typeof refused, message?: string][] = [
    ['SQLITE_CANTOPEN', [`${dir}/.`, 1, 'EACCES'], demand('EACCES', 'enter')],
    ['EPERM', [dir, 6, 'EPERM'], demand('EPERM', 'read and write')],
    ['EROFS', [dir, 6, 'EROFS'], `EROFS: ${dir} is on a read-only file system`],
    ['ERR_ACCESS_DENIED', ['', 0, ''], `Node denies access to ${path}. ${PERMISSIONS_ADVICE}`],
    ['EACCES', [dir, 6, 'EIO']],
    ['EIO', [dir, 6, 'EACCES']],
  ]
  for (const [code, refusal, message] of rows) {
    refused = refusal
    const error = accessErrorOf(path, errorWith(code))
    t.deepEqual(error && [error.code, error.message], message && ['STORAGE', message])
  }
})

test('a file is recognized by its inode, and by its time of creation where both know it', (t) => {
  let stat = (): object => ({ ino: 1n, birthtimeNs: 2_999_999n, ctimeNs: 3_000_000n })
  intercept(t, 'statSync', () => stat())
  // The first is the same time as Deno reports it.
  const known = ['2000000', undefined, '3000000'].map((created) => ({ inode: '1', created }))
  const matches = () => [...known, { inode: '9' }, undefined].map((each) => isAt('a', each))
  t.deepEqual(matches(), [true, true, false, false, false])
  stat = () => ({ ino: 1n, birthtimeNs: 3n, ctimeNs: 3n })
  t.deepEqual(matches(), [true, true, true, false, false])
  stat = () => fail('ENOTDIR')
  t.is(fileIdentityOf('a'), undefined)
  stat = () => fail('EACCES')
  t.throws(() => fileIdentityOf('a'), { code: 'EACCES' })
})

test('a lock is tried six times, and an unusable or new lock file does not count as free', (t) => {
  const pauses = pausesOf(t)
  const path = join(temporaryDirectory(t), '1.lock')
  const [first, second] = [new SlotLock(path), new SlotLock(path)]
  t.teardown(() => first.release())
  const taken = (by: string) => ({ code: 'SLOT_TAKEN', message: `${path} is locked by ${by}` })
  t.throws(() => whileUnowned(path, () => first.acquire()), taken('a living process'))
  t.throws(() => second.acquire(), taken('another process'))
  t.is(pauses.filter((ms) => ms >= 1 && ms <= 8).length, 5)
  first.release()
  fs.writeFileSync(path, 'x'.repeat(4096))
  for (const use of [() => second.tryAcquire(), () => isLocked(path)])
    t.throws(use, { code: 'DAMAGED' })
})

test('a database that another file has replaced can be backed up, and is put back beside it', (t) => {
  const dir = temporaryDirectory(t)
  const path = join(dir, '1.db')
  const descriptors = new DatabaseDescriptors()
  t.teardown(() => descriptors.close())
  const storage = sqliteIn(dir, { descriptors })
  storage.open()
  storage.write([append(1, 1, 3)])
  storage.close()
  t.deepEqual([descriptors.isLinked, descriptors.missing(path), storage.bytes], [true, [], 0])
  fs.rmSync(path)
  fs.writeFileSync(path, 'other')
  t.deepEqual([descriptors.isLinked, descriptors.missing(path)], [false, [path]])
  t.like(descriptors.writeBackup(join(dir, 'backup')), { zxid: 2 ** 32 + 3, digest: 3 })
  replace(t, Date, 'now', () => 5)
  const copies: string[] = []
  t.is(
    descriptors.putBack(path, (copy) => copies.push(copy)),
    `${path}.replaced-5`,
  )
  t.deepEqual([copies, fs.readFileSync(`${path}.replaced-5`, 'utf8')], [[`${path}.new`], 'other'])
  t.is(fs.readdirSync(dir).sort().join(), '1.db,1.db.replaced-5,1.db.witness,1.lock,backup')
  fs.renameSync(path, `${path}.damaged`)
  t.deepEqual(descriptors.missing(path), [], 'a damaged database is not put back')
})

test('a backup is written from pieces of any size, and begins again at a second start', async (t) => {
  const path = join(temporaryDirectory(t), 'backup')
  const about = { kind: 'about', origin: { clusterId: 'c', voterIds: [1], time: 5 } } as const
  const end = { kind: 'end', end: { zxid: 7, digest: 8 } } as const
  const encoder = new BackupEncoder()
  const parts = [about, { kind: 'log', entries: [] }, about, about, end] as const
  const stream = Buffer.concat(parts.map((part) => encoder.encode(part)))
  fs.writeFileSync(path, '')
  for (const size of [1, 10, stream.length]) {
    const writer = new BackupWriter(path)
    for (let at = 0; at < stream.length; at += size)
      await writer.take(stream.subarray(at, at + size))
    const written = await writer.finish()
    const bytes = fs.statSync(path).size
    t.deepEqual([written, writer.size], [{ ...end.end, path, bytes }, bytes])
    t.like([...readBackup(path)], [{ part: about }, { part: end, read: bytes, size: bytes }])
  }
  t.throws(() => new BackupWriter(join(path, 'x')), { code: 'STORAGE', message: /ENOTDIR/ })
  t.throws(() => readBackup(`${path}x`).next(), { code: 'STORAGE', message: /ENOENT/ })
  intercept(t, 'readSync', () => fail('EIO'))
  t.throws(() => readBackup(path).next(), { code: 'STORAGE', message: /EIO; check its disk/ })
})

test('a background sync reports its error, and blocks only if its thread has ended', async (t) => {
  const file = fs.openSync(join(temporaryDirectory(t), 'file'), 'w')
  t.teardown(() => fs.closeSync(file))
  const blocking: unknown[] = []
  intercept(t, 'fsyncSync', (_, each) => blocking.push(each))
  await Promise.all([syncInBackground(file), syncInBackground(file)])
  await t.throwsAsync(syncInBackground(2 ** 30), { code: 'EBADF', message: /^EBADF: / })
  t.deepEqual(blocking, [])
  // The thread ends instead of getting the next call.
  const undo: (() => unknown)[] = []
  replace(
    { teardown: (run) => undo.push(run) },
    Worker.prototype,
    'postMessage',
    function (this: Worker) {
      void this.terminate()
    },
  )
  await syncInBackground(file).finally(undo[0])
  await syncInBackground(file)
  t.deepEqual(blocking, [file])
})

test('a file that is closed during its background syncs stays open until they have ended', async (t) => {
  const file = fs.openSync(join(temporaryDirectory(t), 'file'), 'w')
  const closed: unknown[] = []
  intercept(t, 'closeSync', (close, each) => (closed.push(each), close()))
  const syncs = [syncInBackground(file), syncInBackground(file)]
  closeAfterSyncs(file)
  t.deepEqual(closed, [])
  await Promise.all(syncs)
  t.deepEqual(closed, [file])
})

test('a file that cannot be created fails with the error of the system, not with one of SQLite', (t) => {
  const dir = temporaryDirectory(t)
  let code = ''
  intercept(t, 'linkSync', () => fail(code))
  code = 'ENOSPC'
  t.throws(() => new SlotLock(join(dir, '1.lock')).acquire(), { message: /ENOSPC.*make room/ })
  // A file system without hard links is no fault.
  code = 'EPERM'
  t.notThrows(() => opened(sqliteIn(dir)))
})

test('a lack of descriptors is named, although SQLite does not report it', (t) => {
  const path = join(temporaryDirectory(t), '1.db')
  const error = errorWith('SQLITE_CANTOPEN')
  t.regex(storageErrorOf(path, error).message, /SQLITE_CANTOPEN/)
  intercept(t, 'openSync', () => fail('EMFILE'))
  t.regex(storageErrorOf(path, error).message, /EMFILE/)
})

test('an exceeded quota is named, although Node has no name for it', (t) => {
  const error = Object.assign(errorWith('UNKNOWN'), { errno: -constants.errno.EDQUOT })
  t.regex(storageErrorOf('1.db', error).message, /EDQUOT.*make room/)
})
