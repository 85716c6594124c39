/** The rule of starts with real files: what it refuses, and whether its advice helps. */
import { execFile } from 'node:child_process'
import {
  copyFileSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join as path } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { backup, restore } from '../../../lib/admin/index.js'
import { Founder } from '../../../lib/app/archive/founder.js'
import { Listing, nameOf } from '../../../lib/app/archive/listing.js'
import { join } from '../../../lib/index.js'
import type { JoinOptions, Session } from '../../../lib/index.js'
import { summaryOf } from '../../../lib/shell/storage/database-summary.js'
import { connect } from '../../../lib/shell/storage/sqlite.js'
import { checkStart } from '../../../lib/shell/thread/check-start.js'
import { vivarium } from '../../parts/cli/support.js'
import { subsetsOf } from '../../subsets.js'
import { eventually, pause, rootPath, temporaryDirectory, warningsLike } from '../../support.js'
import { onUnix } from '../../systems.js'
import { Remote } from '../remote.js'

process.removeAllListeners('warning')

const newDirectory = (t: ExecutionContext): string => path(temporaryDirectory(t), 'data')

async function order(options: JoinOptions): Promise<void> {
  await using zk = await join(options)
  await zk.create('/order')
}

async function hasOrder(options: JoinOptions): Promise<boolean> {
  await using zk = await join(options)
  return zk.existsSync('/order') !== null
}

/**
 * Kills a voter and an observer after an order. `walBytes` is the voter's WAL before that write.
 */
async function crashed(t: ExecutionContext): Promise<{ dir: string; walBytes: number }> {
  const dir = newDirectory(t)
  const [voter, observer] = [await Remote.join(t, { dir }), await Remote.join(t, { dir })]
  const walBytes = statSync(path(dir, '1.db-wal')).size
  await voter.call('create', '/order', 'paid')
  const { lastZxid } = await voter.call('status')
  await eventually(
    'the observer has stored it',
    () => (summaryOf(path(dir, '2.db'))?.last ?? 0) >= lastZxid,
  )
  voter.stop()
  await observer.kill()
  await voter.kill()
  return { dir, walBytes }
}

function copyOf(t: ExecutionContext, from: string, names: readonly string[]): string {
  const dir = temporaryDirectory(t)
  for (const name of names) copyFileSync(path(from, name), path(dir, name))
  return dir
}

async function recoverAsTold(t: ExecutionContext, dir: string, message: RegExp): Promise<void> {
  const error = await t.throwsAsync(hasOrder({ dir }), { code: 'DAMAGED', message })
  t.regex(error.message, /vivarium recover --dir \S+ --id 2 --lost 1 --after-token N`/)
  const recovering = ['recover', '--dir', dir, '--id', '2', '--lost', '1', '--after-token=none']
  t.regex((await vivarium(recovering)).stderr, /this would make a new ensemble .* add --yes/)
  t.like(await vivarium([...recovering, '--yes']), { code: 0 })
  t.true(await hasOrder({ dir }))
}

onUnix(
  'no subset of the files of a crashed service starts empty, and the check changes none',
  async (t) => {
    const { dir: original } = await crashed(t)
    const names = readdirSync(original).filter((name) => /\.db|^ensemble|^1\.lock/.test(name))
    t.is(names.length, 8)
    for (const left of subsetsOf(names)) {
      // The other tests of this file need the event loop too.
      await pause(0)
      const dir = copyOf(t, original, left)
      const check = (): unknown =>
        checkStart({ dir, ensemble: { kind: 'shared', size: 1, observer: false } })
      const databaseFiles = left.filter((name) => name.includes('.db'))
      if (left.includes('1.db') || databaseFiles.length === 0) t.is(check(), undefined)
      else t.throws(check, { message: /has lost data|files are missing/ }, left.join())
      t.deepEqual(readdirSync(dir), left)
      for (const name of left)
        t.true(readFileSync(path(dir, name)).equals(readFileSync(path(original, name))))
      // From here on, only the voter's own files matter.
      if (!left.includes('1.db') || !left.every((name) => name.startsWith('1.db'))) continue
      if (left.includes('1.db-wal')) t.true(await hasOrder({ dir }))
      else await t.throwsAsync(hasOrder({ dir }), { code: 'DAMAGED' })
    }
  },
)

onUnix('a lost database is recovered by the command in the refusal', async (t) => {
  const { dir } = await crashed(t)
  rmSync(path(dir, '1.db'))
  await recoverAsTold(t, dir, /has left 1\.db-wal, 1\.db\.witness, 2\.db/)
})

onUnix(
  'a voter that lacks only its last write is refused by all processes that start together',
  async (t) => {
    const { dir, walBytes } = await crashed(t)
    truncateSync(path(dir, '1.db-wal'), walBytes)
    await Promise.all(
      [false, false, true].map((observer) =>
        t.throwsAsync(Remote.join(t, { dir, observer }), { code: 'DAMAGED' }),
      ),
    )
    await recoverAsTold(t, dir, /newer ones are in 2\.db/)
  },
)

test('an only listed member without its database starts from a backup, or empty on purpose', async (t) => {
  const dir = newDirectory(t)
  const listen = `unix:${dir}.sock`
  const options = { dir, id: 1, listen, peers: { 1: listen } }
  await order(options)
  await backup(dir, `${dir}.backup`)
  rmSync(path(dir, '1.db'))
  await t.throwsAsync(hasOrder(options), {
    code: 'DAMAGED',
    message: /were added.*vivarium restore/,
  })
  renameSync(dir, `${dir}.lost`)
  t.false(await hasOrder(options))
  renameSync(dir, `${dir}.empty`)
  await restore(`${dir}.backup`, dir, { afterToken: 'none' })
  t.true(await hasOrder(options))
})

/** The options of three listed members with new directories. */
function threeMembers(t: ExecutionContext, archive?: string): JoinOptions[] {
  const root = temporaryDirectory(t)
  const peers = Object.fromEntries([1, 2, 3].map((id) => [id, `unix:${root}/${id}.sock`]))
  return [1, 2, 3].map((id) => ({
    dir: path(root, `${id}`),
    id,
    listen: peers[id],
    peers,
    archive,
  }))
}

/** Runs all members together, and tells which of them have the order. */
async function runAll(members: readonly JoinOptions[], orders: boolean): Promise<boolean[]> {
  const all = await Promise.all(members.map((each) => join(each)))
  if (orders) await all[0]!.create('/order')
  await Promise.all(all.map((zk) => zk.sync()))
  const found = all.map((zk) => zk.existsSync('/order') !== null)
  await Promise.all(all.map((zk) => zk.close()))
  return found
}

/** Starts all members, and tells whether they found an ensemble or report their lost quorum. */
async function founds(t: ExecutionContext, members: readonly JoinOptions[]): Promise<boolean> {
  const all = await Promise.all(members.map((each) => join({ ...each, readWithoutLeader: true })))
  t.teardown(() => Promise.all(all.map((zk) => zk.close({ timeout: 0 }))))
  const status = () => all[0]!.replica.status()
  await eventually(
    'they have decided',
    () => status().established || /3 of 3 voters have lost/.test(`${status().waitingFor}`),
    60_000,
  )
  const { established } = status()
  await Promise.all(all.map((zk) => zk.close({ timeout: 0 })))
  return established
}

onUnix('members with traces of lost data join, but found nothing at any start', async (t) => {
  const members = threeMembers(t)
  await runAll(members, true)
  rmSync(path(members[2]!.dir, '3.db'))
  t.deepEqual(await runAll(members, false), [true, true, true])
  for (const { dir, id } of members) rmSync(path(dir, `${id}.db`))
  t.deepEqual([await founds(t, members), await founds(t, members)], [false, false])
})

onUnix(
  'empty listed members join, but found nothing beside the data of their archive',
  async (t) => {
    const archive = temporaryDirectory(t)
    const members = threeMembers(t, archive)
    await runAll(members, true)
    rmSync(members[2]!.dir, { recursive: true })
    t.deepEqual(await runAll(members, false), [true, true, true])
    t.false(await founds(t, threeMembers(t, archive)))
    const [dir, listen] = [newDirectory(t), members[0]!.listen!]
    await t.throwsAsync(hasOrder({ dir, archive, id: 1, listen, peers: { 1: listen } }), {
      code: 'DAMAGED',
      message: /its archive has \S+\.backup.*vivarium restore/,
    })
  },
)

test('a relative directory is not created below a project that has it', async (t) => {
  const project = temporaryDirectory(t)
  const scripts = path(project, 'tools', 'scripts')
  mkdirSync(scripts, { recursive: true })
  const program = `import { open } from '${pathToFileURL(rootPath('dist/module/index.js')).href}'
    await (await open()).close()`
  const run = (cwd: string, env: object = {}) =>
    promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
      cwd,
      env: { ...process.env, ...env },
    })
  await order({ dir: path(project, 'data') })
  writeFileSync(path(project, 'package.json'), '{}')
  await t.throwsAsync(run(scripts), { message: /would be new, but the project in .* has its data/ })
  t.deepEqual(readdirSync(scripts), [])
  await run(scripts, { VIVARIUM_DIR: path(scripts, 'data') })
  await t.notThrowsAsync(run(scripts), 'stored data opens')
})

test('an unfinished first start may be moved aside, but a directory with data is not told so', async (t) => {
  const dir = newDirectory(t)
  await (await Remote.join(t, { dir, size: 3, readWithoutLeader: true })).kill()
  await t.throwsAsync(hasOrder({ dir }), { code: 'FOREIGN_REPLICA', message: /has no data.*aside/ })
  renameSync(dir, `${dir}.aside`)
  await order({ dir })
  await t.throwsAsync(hasOrder({ dir, size: 3 }), { message: /while its processes run$/ })
})

test('an observer that was killed before any voter ran does not prevent the first start', async (t) => {
  const dir = newDirectory(t)
  const observer = Remote.start(t)
  await observer.join({ dir, readWithoutLeader: true }, { isVisitor: true })
  await observer.kill()
  await t.notThrowsAsync(order({ dir }))
})

test('a rescued backup prevents an empty start, but not one with data', async (t) => {
  const [dir, emptied] = [newDirectory(t), temporaryDirectory(t)]
  await order({ dir })
  for (const each of [dir, emptied]) await backup(dir, path(each, 'rescued-2026-2.backup'))
  await t.throwsAsync(hasOrder({ dir: emptied }), { code: 'DAMAGED', message: /rescued-2026/ })
  const archive = temporaryDirectory(t)
  await backup(dir, path(archive, 'first.backup'))
  await t.throwsAsync(hasOrder({ dir: emptied, archive }), { code: 'DAMAGED' })
  t.true(await hasOrder({ dir }))
})

test('a listed member does not start empty beside the data of a shared directory', async (t) => {
  const dir = newDirectory(t)
  await order({ dir })
  const listen = `unix:${dir}.sock`
  await t.throwsAsync(hasOrder({ dir, id: 2, listen, peers: { 2: listen } }), {
    code: 'DAMAGED',
    message: /belongs to the voters 1, so check/,
  })
  t.true(await hasOrder({ dir, id: 1, listen, peers: { 1: listen } }))
})

test.serial(
  'a process gets the voter’s slot although another one is probing its lock',
  async (t) => {
    const dir = newDirectory(t)
    await order({ dir })
    const remote = Remote.start(t)
    const probe = connect(path(dir, '1.lock'), { readonly: true })
    probe.exec('BEGIN; SELECT count(*) FROM sqlite_schema')
    await Promise.all([remote.join({ dir }), pause(1200).then(() => probe.close())])
    t.is(remote.id, 1)
  },
)

function restoresOrder(t: ExecutionContext, archive: string): Promise<boolean> {
  return hasOrder({ dir: newDirectory(t), archive })
}

test('an archive that has lost its backups starts nothing empty, in any subset of its files', async (t) => {
  const archive = temporaryDirectory(t)
  await order({ dir: newDirectory(t), archive })
  t.true(await restoresOrder(t, archive))
  for (const left of subsetsOf(readdirSync(archive))) {
    let now = 0
    const files = {
      list: async () => left,
      read: async (name: string) => readFileSync(path(archive, name), 'utf8'),
      create: async () => true,
      delete: async () => undefined,
      copy: async () => undefined,
    }
    const clock = { mono: () => now, wall: () => now }
    const env = {
      files,
      service: '',
      fingerprints: ['none'] as const,
      clock,
      warn: () => undefined,
    }
    const founder = new Founder(env, () => t.fail())
    await founder.answer(false)
    now += 60_000
    const { kind } = await founder.answer(false)
    const text = left.join()
    if (/backup|ended|2\.claim/.test(text)) t.not(kind, 'empty', text)
    else if (!text.includes('alive')) t.is(kind, 'empty', text)
    if (text.includes('2.claim')) t.is(kind, text.includes('backup') ? 'wait' : 'fail', text)
  }
})

test('a copy that has outlived its original stops a restore, until the operator chooses', async (t) => {
  const [archive, empty, dir] = [temporaryDirectory(t), temporaryDirectory(t), newDirectory(t)]
  await hasOrder({ dir: newDirectory(t), archive })
  const last = new Listing(readdirSync(archive)).newestBackup!
  await restore(path(archive, last.name), dir, { afterToken: 'none' })
  await order({ dir })
  const { zxid } = await backup(dir, `${dir}.backup`)
  const laterOf = (name: string): unknown =>
    new Listing([...readdirSync(archive), name]).laterBackup
  t.is(laterOf(nameOf(0, zxid, last.time, 'other-drill.backup')), undefined)
  t.is(laterOf(nameOf(0, last.zxid, Date.now(), 'other-deposed.backup')), undefined)
  const other = path(archive, nameOf(0, zxid, Date.now(), 'other-moved.backup'))
  renameSync(`${dir}.backup`, other)
  await t.throwsAsync(restoresOrder(t, archive), { code: 'FOREIGN_CLUSTER', message: /outlived/ })
  renameSync(other, path(empty, 'first.backup'))
  t.true(await restoresOrder(t, empty))
  t.false(await restoresOrder(t, archive))
})

onUnix('listed members with mixed files say so, and get their data back', async (t) => {
  const root = temporaryDirectory(t)
  const peers = { 1: `unix:${root}/1.sock`, 2: `unix:${root}/2.sock` }
  const ids = [1, 2] as const
  const file = (id: number, suffix = ''): string => path(root, `${id}`, `${id}.db${suffix}`)
  const run = async (use: (zk: Session) => Promise<unknown>, signal?: AbortSignal) => {
    const all = ids.map((id) =>
      join({ dir: path(root, `${id}`), id, peers, listen: peers[id], signal }),
    )
    await Promise.allSettled(all)
    await use(await all[0]!)
    await Promise.all(all.map(async (zk) => (await zk).close()))
  }
  await run((zk) => zk.create('/first'))
  for (const id of ids) copyFileSync(file(id, '.witness'), path(root, `old-${id}`))
  await run((zk) => zk.create('/second'))
  for (const id of ids) copyFileSync(path(root, `old-${id}`), file(id, '.witness'))

  const [warnings, giveUp] = [warningsLike(t, /had mixed files/), new AbortController()]
  const refused = t.throwsAsync(run((zk) => zk.sync(), giveUp.signal))
  while ((await warnings()).length < ids.length) await pause(50)
  giveUp.abort(new Error('no leader'))
  await refused
  for (const id of ids) {
    for (const suffix of ['-wal', '.witness']) rmSync(file(id, suffix), { force: true })
    renameSync(file(id, '.damaged'), file(id))
  }
  await run(async (zk) => t.truthy(await zk.exists('/second')))
})
