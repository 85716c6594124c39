// Backups of running and stopped ensembles, and new ensembles from them.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join as path } from 'node:path'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { backup, checkBackup, restore } from '../../../lib/admin/index.js'
import { acl, join, op } from '../../../lib/index.js'
import type { JoinOptions, Session } from '../../../lib/index.js'
import { recover } from '../../../lib/app/tools/recover.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { ensemble } from '../../virtual-time.js'
import { znodes } from '../storage/support.js'

function directory(t: ExecutionContext): string {
  const dir = mkdtempSync(path(tmpdir(), 'vivarium-backup-'))
  t.teardown(() => rmSync(dir, { recursive: true, force: true }))
  return dir
}

async function open(t: ExecutionContext, options: JoinOptions): Promise<Session> {
  // Other tests of this file block the thread, on a busy machine for longer than the default
  // timeout.
  const zk = await join({ sessionTimeout: 120_000, ...options })
  t.teardown(() => zk.close({ timeout: 0 }))
  return zk
}

/** Opens a new database for an observer of voter 1. */
function emptyDatabaseIn(dir: string, replicaId: number): SqliteStorage {
  const storage = new SqliteStorage({
    path: path(dir, `${replicaId}.db`),
    lockPath: path(dir, `${replicaId}.lock`),
    identity: { replicaId, voterIds: [1] },
  })
  storage.open()
  return storage
}

/** Returns a small backup, which is made only once. */
async function smallBackup(
  t: ExecutionContext,
): Promise<{ dir: string; file: string; bytes: Buffer }> {
  const dir = directory(t)
  const zk = await join({ dir: path(dir, 'old') })
  await zk.create('/a', 'x')
  const file = path(dir, 'file')
  await backup(zk, file)
  await zk.close()
  return { dir, file, bytes: readFileSync(file) }
}

test('a backup during writes contains the exact state at one zxid, with all writes that were resolved before', async (t) => {
  const dir = directory(t)
  const zk = await open(t, { dir: path(dir, 'old') })
  const names = Array.from({ length: 4000 }, (_, index) => `/n${index}`)
  for (let at = 0; at < names.length; at += 500) {
    await zk.multi(names.slice(at, at + 500).map((name) => op.create(name, 'x'.repeat(400))))
  }
  let isOver = false
  let written = 0
  const writing = (async () => {
    for (; !isOver; written += 1) await zk.setData(names[(written * 7) % names.length]!, 'new')
  })()
  const before = written
  const file = path(dir, 'file')
  const made = await backup(path(dir, 'old'), file)
  isOver = true
  await writing
  t.true(written > before)
  // The digest of the state is compared with that of the txn.
  const checked = await checkBackup(file)
  t.is(checked.digest, made.digest)
  t.is(checked.zxid, made.zxid)

  const quiet = await backup(zk, file)
  const { lastZxid, digest, znodes } = zk.replica.status()
  t.deepEqual([quiet.zxid, quiet.digest], [lastZxid, digest])
  t.is((await checkBackup(file)).znodes, znodes)
})

test('a restored ensemble has every persistent znode unchanged, and no sessions or ephemerals', async (t) => {
  const dir = directory(t)
  const zk = await open(t, { dir: path(dir, 'old') })
  await zk.addAuth('digest', 'ann:secret')
  await zk.create('/a', 'one', { acl: [...acl.creatorAll, ...acl.readOnly] })
  await zk.create('/open', 'two')
  await zk.setData('/open', 'three')
  await zk.create('/open/gone', '', { ephemeral: true })
  await zk.create('/open/n-', '', { sequential: true })
  await zk.create('/container', '', { container: true })
  await zk.create('/short', '', { ttl: 3_600_000 })
  await zk.setQuota('/open', { hardCount: 3 })
  await backup(zk, path(dir, 'file'))
  const paths = ['/a', '/open', '/open/n-0000000001', '/container', '/short']
  const before = paths.map((each) => zk.getDataSync(each))
  const { lastZxid } = zk.replica.status()

  await restore(path(dir, 'file'), path(dir, 'new'), { afterToken: 'none' })
  const copy = await open(t, { dir: path(dir, 'new') })
  for (const [index, each] of paths.entries()) {
    const { data, stat } = copy.getDataSync(each)
    t.deepEqual(data, before[index]!.data)
    const parentOfGone = each === '/open'
    const { cversion, pzxid, numChildren, ...kept } = before[index]!.stat
    t.like(stat, kept)
    if (!parentOfGone) t.like(stat, { cversion, pzxid, numChildren })
  }
  t.is(copy.existsSync('/open/gone'), null)
  t.is(copy.replica.status().sessions, 1)
  t.is(await copy.create('/open/n-', '', { sequential: true }), '/open/n-0000000002')
  // New fencing tokens are greater than all old ones.
  t.true(copy.existsSync('/open/n-0000000002')!.czxid > lastZxid)
  t.like(await copy.getQuota('/open'), { hardCount: 3 })
  await t.throwsAsync(copy.create('/open/more'), { code: 'QUOTA_EXCEEDED' })
  await t.throwsAsync(copy.setData('/a', 'no'), { code: 'NO_AUTH' })
  await copy.addAuth('digest', 'ann:secret')
  await copy.setData('/a', 'yes')
})

test('members of the old ensemble refuse a restored one', async (t) => {
  const dir = directory(t)
  const listens = [1, 2, 3].map((id) => `unix:${path(dir, `${id}.sock`)}`)
  const peers = Object.fromEntries(listens.map((listen, index) => [index + 1, listen]))
  const optionsOf = (id: number, files: string): JoinOptions => {
    return { dir: path(dir, files), id, listen: listens[id - 1]!, peers }
  }
  const zks = await Promise.all([1, 2, 3].map((id) => open(t, optionsOf(id, String(id)))))
  await backup(zks[0]!, path(dir, 'file'))
  const made = await restore(path(dir, 'file'), path(dir, 'new'), { afterToken: 'none' })
  t.deepEqual(made.voterIds, [1, 2, 3])
  // An operator copies the database of each member to its machine.
  for (const id of [1, 2, 3]) {
    mkdirSync(path(dir, `new${id}`))
    renameSync(path(dir, 'new', `${id}.db`), path(dir, `new${id}`, `${id}.db`))
  }
  await zks[2]!.close()
  await t.throwsAsync(join(optionsOf(3, 'new3')), { code: 'FOREIGN_CLUSTER' })
  await zks[0]!.create('/goes-on')
  for (const zk of zks) await zk.close()

  // The three members form an ensemble.
  const [zk] = await Promise.all([1, 2, 3].map((id) => open(t, optionsOf(id, `new${id}`))))
  t.is(zk!.replica.status().clusterId, made.clusterId)
  await zk!.create('/works')
})

test('a backup with a changed or missing byte is refused with its file name', async (t) => {
  const { dir, bytes } = await smallBackup(t)
  const file = path(dir, 'bad')
  const refused = async (bad: Uint8Array): Promise<void> => {
    writeFileSync(file, bad)
    const error = await t.throwsAsync(restore(file, path(dir, 'new'), { afterToken: 'none' }))
    t.regex(String((error as { code?: string }).code), /^(DAMAGED|NEWER_FORMAT|OLDER_FORMAT)$/)
    t.true(error?.message.includes(file))
  }
  for (let at = 0; at < bytes.length; at += 1) {
    const bad = Buffer.from(bytes)
    bad[at]! ^= 0x10
    await refused(bad)
  }
  for (let length = 0; length < bytes.length; length += 50) await refused(bytes.subarray(0, length))
  await refused(Buffer.concat([bytes, bytes]))
  await refused(Buffer.from('{"path":"/a"}\n'))
  t.deepEqual(readdirSync(dir).sort(), ['bad', 'file', 'old'])
})

test('a restore into a directory with an ensemble is refused', async (t) => {
  const { dir, file } = await smallBackup(t)
  const before = readdirSync(path(dir, 'old'))
  const error = await t.throwsAsync(restore(file, path(dir, 'old'), { afterToken: 'none' }), {
    code: 'NOT_EMPTY',
  })
  t.regex(error?.message ?? '', /old contains an ensemble already: 1\.db exists/)
  t.deepEqual(readdirSync(path(dir, 'old')), before)
})

test('a restored ensemble may have another size than a former ensemble in the same directory', async (t) => {
  const { dir, file } = await smallBackup(t)
  const place = path(dir, 'old')
  for (const name of readdirSync(place)) if (name.startsWith('1.')) rmSync(path(place, name))
  await restore(file, place, { afterToken: 'none', voterIds: [1, 2, 3] })
  const copy = await open(t, { dir: place, size: 3 })
  t.is(copy.getDataSync('/a', { encoding: 'utf8' }).data, 'x')
})

test('a restore is refused while a process still uses the directory, even if its database was removed', async (t) => {
  const { dir, file } = await smallBackup(t)
  const place = path(dir, 'old')
  const library = new URL('../../../module/index.js', import.meta.url).href
  const program = `const { join } = await import('${library}')
    await join({ dir: process.argv[1] })
    console.log('joined')`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program, place], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.teardown(() => child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  const remove = (): void => {
    for (const name of readdirSync(place)) if (name.startsWith('1.db')) rmSync(path(place, name))
  }
  remove()
  await t.throwsAsync(restore(file, place, { afterToken: 'none' }), { code: 'SLOT_TAKEN' })
  t.false(readdirSync(place).some((name) => name.startsWith('1.db')))
  child.kill('SIGKILL')
  await once(child, 'exit')
  remove()
  await restore(file, place, { afterToken: 'none' })
})

test('the files of a stopped replica can be backed up, and give the same state', async (t) => {
  const { dir } = await smallBackup(t)
  const made = await backup(path(dir, 'old'), path(dir, 'second'))
  t.true(made.isStopped)
  await restore(path(dir, 'second'), path(dir, 'new'), { afterToken: 'none', voterIds: [1] })
  const copy = await open(t, { dir: path(dir, 'new') })
  t.is(copy.getDataSync('/a', { encoding: 'utf8' }).data, 'x')
})

test('the empty database of a stopped replica does not replace an older backup', async (t) => {
  const { dir, file, bytes } = await smallBackup(t)
  await (
    await join({ dir: path(dir, 'empty'), size: 3, readWithoutLeader: true })
  ).close({ timeout: 0 })
  await t.throwsAsync(backup(path(dir, 'empty'), file), { code: 'STORAGE', message: /is empty/ })
  t.deepEqual(readFileSync(file), bytes)
})

test('an empty database does not hide the damage of the one with the data', async (t) => {
  const { dir, file, bytes } = await smallBackup(t)
  const old = path(dir, 'old')
  emptyDatabaseIn(old, 255).close()
  t.like(await backup(old, path(dir, 'second')), { id: 1 })
  const database = connect(path(old, '1.db'))
  database.exec('UPDATE log SET crc = crc + 1')
  database.close()
  const message = /1\.db cannot be read: the log entry \S+ has a wrong checksum/
  await t.throwsAsync(backup(old, file), { code: 'DAMAGED', message })
  t.deepEqual(readFileSync(file), bytes)
})

test('a database with only an unfinished snapshot is no survivor for a recovery', async (t) => {
  const dir = directory(t)
  const storage = emptyDatabaseIn(dir, 2)
  storage.write([{ kind: 'snapshotNodes', snapshot: 1, nodes: znodes(0, 5) }])
  storage.close()
  await t.throwsAsync(recover(dir, 2, [1]), { message: /is empty, so it cannot be the survivor/ })
})

test('an interrupted backup leaves only the older file', async (t) => {
  const { dir, file, bytes } = await smallBackup(t)
  const zk = await open(t, { dir: path(dir, 'old') })
  const aborting = new AbortController()
  // The first call may already report all bytes.
  const onProgress = (): void => aborting.abort(new Error('enough'))
  const { signal } = aborting
  await t.throwsAsync(backup(zk, file, { signal, onProgress }), { message: 'enough' })
  const reason = await t.throwsAsync(backup(zk, file, { signal }))
  t.is(reason?.message, 'enough')
  t.deepEqual(readFileSync(file), bytes)
  t.deepEqual(readdirSync(dir).sort(), ['file', 'old'])
  await t.throwsAsync(backup(zk, path(dir, 'none', 'file')), { code: 'STORAGE', message: /none/ })
})

test('a backup does not replace a file of another kind', async (t) => {
  const { dir, file, bytes } = await smallBackup(t)
  const database = path(dir, 'old', '1.db')
  const before = readFileSync(database)
  const running = await open(t, { dir: path(dir, 'running') })
  for (const from of [path(dir, 'old'), running]) {
    for (const place of [database, dir]) {
      const error = await t.throwsAsync(backup(from, place), { code: 'STORAGE' })
      t.true(error?.message.startsWith(`${place} exists and is not a backup`))
    }
  }
  await backup(path(dir, 'old'), file)
  t.true(readFileSync(database).equals(before))
  t.notDeepEqual(readFileSync(file), bytes)
})

test('a backup of a replica in memory is refused, and a wrong argument is named', async (t) => {
  const world = await ensemble({ size: 1 })
  t.teardown(() => world.close())
  const zk = await world.join(1)
  await t.throwsAsync(backup(zk, '/nowhere'), { code: 'UNIMPLEMENTED' })
  await t.throwsAsync(backup(7 as never, '/nowhere'), { code: 'BAD_ARGUMENTS' })
  await t.throwsAsync(restore('a', 'b', { afterToken: 'none', voterIds: [2, 1] }), {
    code: 'BAD_ARGUMENTS',
  })
})
