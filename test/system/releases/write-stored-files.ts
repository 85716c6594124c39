/**
 * Writes the files that stored-files.slow.test.ts opens into `stored/<version>/`. Run it once for a
 * release, and commit the result:
 * `npm run build && node dist/test/system/releases/write-stored-files.js`. It needs Apache
 * ZooKeeper.
 *
 * It leaves out what has a meaning only while processes run: locks, sockets, `N.pid`, `N.zxid`,
 * `N.db.rescued` and a topic's messages.
 */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, lstatSync, mkdirSync, mkdtempSync } from 'node:fs'
import { readFileSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as pathOf } from 'node:path'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { backup, restore } from '../../../lib/admin/index.js'
import { Listing } from '../../../lib/app/archive/listing.js'
import { connect } from '../../../lib/client/index.js'
import { codeOf } from '../../../lib/core/base/kind.js'
import { ZOOKEEPER_SEQUENCE_LAST } from '../../../lib/core/protocol/sequence.js'
import { SNAPSHOT_NUMBER_MAX } from '../../../lib/core/protocol/snapshot-number.js'
import { join } from '../../../lib/index.js'
import type { Coordinator, Session } from '../../../lib/index.js'
import { Queue, Store, fetchScheduleState, schedule } from '../../../lib/recipes/index.js'
import { SqliteStorage } from '../../../lib/shell/storage/sqlite-storage.js'
import { snapshotOf } from '../../parts/convert/files.js'
import { AGED_ZXID, agedTree } from '../../parts/recipes/old-age.js'
import { eventually, rootPath } from '../../support.js'
import { startZooKeeper } from '../interop/apache-zookeeper.js'

const YEAR_MS = 365 * 86_400_000
const secret = 'the secret of the stored files'

const { version } = JSON.parse(readFileSync(rootPath('package.json'), 'utf8'))
const output = rootPath(`test/system/releases/stored/${version}`)
if (existsSync(pathOf(output, 'directory')))
  throw new Error(`${output} is written, and a release's files must not change`)
const work = mkdtempSync(pathOf(realpathSync(tmpdir()), 'vivarium-stored-'))
const archive = pathOf(work, 'archive')

function vivarium(...args: string[]): Buffer {
  return execFileSync(process.execPath, [rootPath('dist/module/cli.js'), ...args])
}

/** Leaves the store with a checkpoint, and with later batches. */
async function fillStore(session: Coordinator, path: string): Promise<void> {
  const store = new Store(session, path)
  await store.set('user', { name: 'Ann', roles: ['admin'] })
  await store.set('bytes', Buffer.of(0, 255))
  for (let count = 0; count < 40; count++) await store.add('visits')
  await eventually('the store has a checkpoint', async () =>
    (await session.getChildren(path)).children.some((name) => name.startsWith('store-keys-')),
  )
  await store.add('visits', 2)
  await store.set('expired', 'soon', { ttl: 1 })
}

async function fill(zk: Session): Promise<void> {
  await zk.create('/app')
  await fillStore(zk, '/app/store')
  await zk.setQuota('/app/store', { hardCount: 10_000 })
  await new KeyvStore(zk, '/app/cache').set('k'.repeat(2000), 'under a long key')

  const jobs = new Queue(zk, '/app/jobs')
  await jobs.put('dead', { id: 'dead' })
  // A real stack would name the paths of this machine.
  const error = Object.assign(new Error('no such address'), { stack: 'at send (mail.js:1:1)' })
  await (await jobs.takeLocked()).bury(error)
  await jobs.put('requeued', { id: 'requeued' })
  await (await jobs.takeLocked()).requeue({ delay: 9 * YEAR_MS })
  await jobs.put('first', { key: 'ann' })
  await jobs.put('second', { key: 'ann', priority: 1 })
  await jobs.pause({ duration: 9 * YEAR_MS })

  const reports = new Queue(zk, '/app/reports').withResults()
  void reports.consume((_, item) => (item.progress(100), { pages: 3 }), {
    keepCompleted: { count: 1 },
  })
  await reports.put('march', { id: 'done' })
  await reports.result('done')
  reports.close()
  await reports.schedule('often', { every: 1000 }, 'tick', { key: 'ann' })
  await reports.schedule('nightly', '0 3 * * *', 'night', { timeZone: 'Europe/Berlin' })
}

/** Leaves a stored schedule that has skipped a time, and a cron job with a failed run. */
async function fillSchedules(zk: Session): Promise<void> {
  const ending = new AbortController()
  const options = { signal: ending.signal, onError() {} }
  const fail = (): never => {
    throw Object.assign(new Error('no answer'), { stack: 'at poll (feed.js:1:1)' })
  }
  const feeds = new Queue(zk, '/app/feeds')
  await feeds.schedule('poll', { every: 1000 }, '', { overlap: false, retryDelay: 60_000 })
  const ended = Promise.allSettled([
    feeds.consume(fail, { ...options, attempts: 2 }),
    schedule(zk.namespace('/app'), 'poll', '* * * * * *', fail, options),
  ])
  await eventually('a time is skipped, and a run has failed', async () => {
    const state = await fetchScheduleState(zk, '/app/schedules/poll')
    return Boolean(state?.lastRun && (await feeds.schedules())[0]!.skipped)
  })
  ending.abort()
  await ended
}

/**
 * Lets three histories write to the archive: an ensemble, an older copy that takes over, and the
 * former owner beside that copy.
 */
async function fillArchive(): Promise<void> {
  const [original, copy] = [pathOf(work, 'original'), pathOf(work, 'copy')]
  const write = async (dir: string, path: string): Promise<void> => {
    await using zk = await join({ dir, archive, secret })
    await zk.create(path)
  }
  mkdirSync(archive)
  await write(original, '/common')
  cpSync(original, copy, { recursive: true, filter: (file) => !lstatSync(file).isSocket() })
  await write(original, '/only-in-kept')
  await write(copy, '/after-takeover')
  await using owner = await join({ dir: copy, archive, secret })
  const before = readdirSync(archive)
  await owner.create('/running')
  await eventually('the owner has a heartbeat', () =>
    readdirSync(archive).some((name) => name.endsWith('.alive') && !before.includes(name)),
  )
  // Its `close` reports that the archive has another owner.
  await write(original, '/only-in-other').catch((error: unknown) => {
    if (codeOf(error) !== 'FOREIGN_CLUSTER') throw error
  })
}

/**
 * Restores a directory from the archive, into a snapshot with the last number before the numbers
 * restart.
 */
async function restoreAndFill(dir: string): Promise<void> {
  const { open } = Object.getOwnPropertyDescriptors(SqliteStorage.prototype)
  SqliteStorage.prototype.open = function () {
    return { ...open.value!.call(this), nextSnapshot: SNAPSHOT_NUMBER_MAX }
  }
  await using zk = await join({ dir, archive, secret })
  Object.defineProperty(SqliteStorage.prototype, 'open', open)
  await fill(zk)
  await fillSchedules(zk)
  await backup(zk, pathOf(output, 'state.backup'))
}

/** Writes the database's snapshot again, as the first one after the restart of the numbers. */
function restartSnapshotNumbers(dir: string): void {
  const [path, lockPath] = [pathOf(dir, '1.db'), pathOf(dir, '1.lock')]
  const storage = new SqliteStorage({ path, lockPath, identity: { replicaId: 1, voterIds: [1] } })
  const { snapshot: last, nextSnapshot: snapshot } = storage.open()
  if (last === undefined || snapshot !== 1) throw new Error(`the next snapshot is ${snapshot}`)
  storage.write([{ kind: 'snapshotNodes', snapshot, nodes: [...last.nodes].flat() }])
  storage.write([{ kind: 'snapshotComplete', snapshot, tail: last.tail }])
  storage.close()
}

/**
 * Writes an unnumbered store, which only Apache ZooKeeper causes, and converts the server's files.
 */
async function writeAtZooKeeper(): Promise<void> {
  const dataDir = pathOf(work, 'zookeeper')
  const { znodes } = agedTree({ '/store': { created: ZOOKEEPER_SEQUENCE_LAST } })
  mkdirSync(pathOf(dataDir, 'version-2'), { recursive: true })
  const file = pathOf(dataDir, 'version-2', `snapshot.${AGED_ZXID.toString(16)}`)
  writeFileSync(file, snapshotOf(znodes, undefined, []))
  const server = await startZooKeeper([`dataDir=${dataDir}`])
  try {
    await using client = await connect(`127.0.0.1:${server.port}`)
    await fillStore(client, '/store')
  } finally {
    await server.stop()
  }
  vivarium('convert', dataDir, pathOf(output, 'zookeeper.backup'))
}

/**
 * Copies a directory's persistent files. The only edit replaces the temporary path that
 * `ensemble.json` records.
 */
function storeDirectory(dir: string, name: string): void {
  const filter = (file: string): boolean => file === dir || /\.(db|witness|json)$/.test(file)
  cpSync(dir, pathOf(output, name), { recursive: true, filter })
  const file = pathOf(output, name, 'ensemble.json')
  if (existsSync(file))
    writeFileSync(file, readFileSync(file, 'utf8').replace(work, '/nonexistent'))
}

try {
  mkdirSync(output, { recursive: true })
  const dir = pathOf(work, 'directory')
  await fillArchive()
  await restoreAndFill(dir)
  writeFileSync(pathOf(output, 'export.jsonl'), vivarium('export', '--dir', dir, '/app'))
  restartSnapshotNumbers(dir)
  storeDirectory(dir, 'directory')
  const [byHand, newest] = [
    pathOf(work, 'by-hand'),
    new Listing(readdirSync(archive)).newestBackup!,
  ]
  await restore(pathOf(archive, newest.name), byHand, { afterToken: 'none' })
  storeDirectory(byHand, 'restored-by-hand')
  cpSync(archive, pathOf(output, 'archive'), { recursive: true })
  await writeAtZooKeeper()
} finally {
  rmSync(work, { recursive: true, force: true })
}
