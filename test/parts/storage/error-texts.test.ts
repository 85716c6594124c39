/** The codes of the errors of storage, and the advice in their messages. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { shellQuote } from '../../../lib/core/base/shell-quote.js'
import {
  BackupWriter,
  readBackup,
  writeBackupSync,
} from '../../../lib/shell/storage/backup-file.js'
import { BackupEncoder } from '../../../lib/shell/storage/backup-format.js'
import { checkIdentity } from '../../../lib/shell/storage/identity.js'
import { storageErrorOf } from '../../../lib/shell/storage/storage-error.js'
import { opened, sqliteIn, temporaryDirectory } from './support.js'

test('each failure of the disk or of SQLite gets its code and its advice', (t) => {
  const full = '; make room on its disk, but keep all files of this directory, then start again'
  const broken = '; check its disk, then start again'
  const unusable = (advice: string) => (reason: string) =>
    [reason, 'STORAGE', `1.db cannot be used: ${reason}: EBADF${advice}`] as const
  for (const [reason, code, message] of [
    ['INSTALLATION', 'INSTALLATION', 'EBADF'],
    ['SQLITE_BUSY_RECOVERY', 'SLOT_TAKEN', '1.db is held by another process'],
    ['SQLITE_LOCKED_VTAB', 'SLOT_TAKEN', '1.db is held by another process'],
    ['SQLITE_NOTADB', 'DAMAGED', '1.db is damaged: EBADF'],
    [undefined, 'STORAGE', '1.db cannot be used: EBADF'],
    ['EBADF', 'STORAGE', '1.db cannot be used: EBADF'],
    ...['ENOSPC', 'EDQUOT', 'SQLITE_FULL'].map(unusable(full)),
    ...['EIO', 'SQLITE_IOERR_READ', 'SQLITE_CORRUPT'].map(unusable(broken)),
  ]) {
    const cause = Object.assign(new Error('EBADF'), { code: reason })
    t.like(storageErrorOf('1.db', cause), { name: 'StorageError', code, message, cause })
  }
})

test('the database of another replica or ensemble is refused with both identities', (t) => {
  const own = { replicaId: 1, voterIds: [1, 2] }
  const other = { replicaId: 1, voterIds: [1, 3] }
  const ensemble =
    '1.db belongs to another ensemble: expected voters 1, 2, found 1, 3 (use `vivarium member` to change the members of a running ensemble)'
  const advice =
    '. This database is empty. If the options are right, and `vivarium inspect` shows neither a log nor a snapshot on any member, move the directory aside, and start again'
  const replica = '1.db belongs to another replica: expected id 1, found 2'
  for (const [check, message] of [
    [() => checkIdentity('1.db', own, { ...own, replicaId: 2 }, true), replica],
    [() => checkIdentity('1.db', own, other, false), ensemble],
    [() => checkIdentity('1.db', own, other, false, true), ensemble + advice],
  ] as const)
    t.throws(check, { code: 'FOREIGN_REPLICA', message })
  t.notThrows(() => checkIdentity('1.db', own, other, true))
})

test('the damaged database of the only voter is refused with each way out', (t) => {
  const dir = temporaryDirectory(t)
  const options = { identity: { replicaId: 1, voterIds: [1] } }
  opened(sqliteIn(dir, options))
  const bytes = readFileSync(join(dir, '1.db'))
  // All pages after the first one. The header has the size of a page.
  writeFileSync(join(dir, '1.db'), bytes.fill(0xff, bytes.readUInt16BE(16)))
  const storage = sqliteIn(dir, options)
  const { message } = t.throws(() => storage.open(), { code: 'DAMAGED' })
  storage.close()
  t.is(
    message.slice(message.indexOf('It was not changed')),
    'It was not changed. As far as this process can tell, it belongs to the only voter, so no leader can refill it. ' +
      `\`vivarium inspect --dir ${shellQuote(dir)}\` shows all databases here. ` +
      'If the directory is a copy, stop the original, and copy it again into an empty directory. ' +
      'If voters on other machines were added, move the directory aside, and start this member with all voters in `peers`. ' +
      'Otherwise end all members. Then run `vivarium recover` for the intact database of an observer, or move the directory aside and restore a backup',
  )
})

const ABOUT = { kind: 'about', origin: { clusterId: 'c', voterIds: [1], time: 5 } } as const
const END = { kind: 'end', end: { zxid: 7, digest: 8 } } as const

test('a file that is no whole backup of this format is refused with what it is', (t) => {
  const path = join(temporaryDirectory(t), 'backup')
  const written = writeBackupSync(path, [ABOUT, END])
  const whole = readFileSync(path, 'latin1')
  t.deepEqual(written, { zxid: 7, digest: 8, path, bytes: whole.length })
  const format = (number: number) =>
    `has backup format ${number}, expected 2 to 3; read it with the version of vivarium that wrote it`
  const cut = `is cut or changed: it has ${whole.length - 1} bytes, and its end is missing`
  const wrong = 'is damaged: a checksum is wrong in the part that begins at byte 26'
  for (const [text, code, message] of [
    ['x', 'DAMAGED', 'is not a backup of vivarium'],
    [
      'ZKLG',
      'DAMAGED',
      'is not a backup of vivarium: it is a file of ZooKeeper, for vivarium convert',
    ],
    ['vivarium backup, format 1\n', 'OLDER_FORMAT', format(1)],
    ['vivarium backup, format 10\n', 'NEWER_FORMAT', format(10)],
    [whole.slice(0, -1), 'DAMAGED', cut],
    [`${whole}x`, 'DAMAGED', 'is damaged: it has extra bytes after the end of the backup'],
    [`${whole.slice(0, 36)}x${whole.slice(37)}`, 'DAMAGED', wrong],
  ] as const) {
    writeFileSync(path, text, 'latin1')
    t.throws(() => readBackup(path).next(), { code, message: `${path} ${message}` })
  }
  writeFileSync(path, 'x')
  t.throws(() => writeBackupSync(path, []), {
    code: 'STORAGE',
    message: `${path} exists and is not a backup; choose another path for the backup`,
  })
})

test('a backup is not written from a stream that is cut, changed or foreign', async (t) => {
  const path = join(temporaryDirectory(t), 'backup')
  const about = new BackupEncoder().encode(ABOUT)
  for (const [bytes, reason] of [
    [about, 'the replica stopped before the backup was complete'],
    [Buffer.from(about).fill(0, 9), 'the data from the replica has a wrong checksum'],
    [Buffer.alloc(9, 5), 'the replica sent something other than a backup'],
  ] as const) {
    const writer = new BackupWriter(path)
    await t.throwsAsync(
      writer.take(bytes).then(() => writer.finish()),
      { code: 'STORAGE', message: `${path} was not written: ${reason}` },
    )
    writer.discard()
  }
})
