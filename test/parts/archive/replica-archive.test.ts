/** The files that archiving keeps in a member's directory, the restore, and the last save. */
import { emitterAs, errorWith, FakeProcess, NEVER, replace } from '../../fake-process.js'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import promises from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import threads from 'node:worker_threads'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Deferred } from '../../../lib/app/api/deferred.js'
import {
  archiveReportOf,
  bindArchiveReport,
  readArchiveReport,
  writeArchiveReport,
} from '../../../lib/app/archive/archive-report.js'
import type { Archive } from '../../../lib/app/archive/archive.js'
import { restoreIfEmpty } from '../../../lib/app/archive/auto-restore.js'
import { writeLastBackup } from '../../../lib/app/archive/last-backup.js'
import type { LastBackupTask } from '../../../lib/app/archive/last-backup.js'
import { readJson } from '../../../lib/app/archive/own-directory.js'
import { ReplicaArchive } from '../../../lib/app/archive/replica-archive.js'
import { ReportPublication } from '../../../lib/app/archive/report-publication.js'
import type { Status } from '../../../lib/app/session/handle.js'
import { bindView } from '../../../lib/app/view/gateway-sessions.js'
import { isLocked, SlotLock } from '../../../lib/shell/storage/slot-lock.js'
import { eventually, rootPath, temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'
import { file, MemoryArchive, OWN, START } from './memory-archive.js'

const STORED = rootPath('test/system/releases/stored/0.6.0')
const INSTANCE = { ensemble: { kind: 'instance', service: 'shop' } }
const statusWith = (more: object = {}) =>
  ({
    id: 1,
    clusterId: OWN,
    epoch: 1,
    leader: 2,
    adopted: [],
    established: true,
    lastZxid: 5,
    voters: [1, 2, 3],
    peers: [],
    ...more,
  }) as unknown as Status

/** A member whose directory has empty files in place of these databases. */
function memberWith(t: ExecutionContext, ids: readonly number[], options: object = {}) {
  const [dir, fake, stored] = [
    join(temporaryDirectory(t), 'data'),
    new FakeProcess(t),
    new Map<string, Buffer>(),
  ]
  mkdirSync(dir)
  for (const id of ids) writeFileSync(join(dir, `${id}.db`), '')
  const bucket: Archive = {
    list: async () => [...stored.keys()],
    get: async (name) => stored.get(name)!,
    create: async (name, data) => stored.set(name, Buffer.from(await data.arrayBuffer())).has(name),
    delete: async (name) => stored.delete(name),
  }
  const archive = new ReplicaArchive(bucket, {
    dir,
    ensemble: { kind: 'shared' },
    ...options,
  } as never)
  const end = (more?: object): Promise<void> => {
    archive.stop(statusWith(more))
    return archive.saveLast()
  }
  return { dir, fake, stored, bucket, archive, end }
}

/** Replaces the thread of the last backup, and returns the ids that it is asked for. */
function fakeThread(t: ExecutionContext, event: string, answer: object): unknown[] {
  const ids: unknown[] = []
  t.teardown(syncBuiltinESMExports)
  replace(t, threads, 'Worker', function (_: URL, { workerData }: { workerData: LastBackupTask }) {
    const worker = emitterAs<threads.Worker>()
    ids.push(workerData.id)
    if ('zxid' in answer) writeFileSync(workerData.file, 'backup')
    queueMicrotask(() => {
      t.is(process.listenerCount('exit'), 1)
      worker.emit(event, answer)
      worker.emit('message', { 'watch:import': [] })
      worker.emit('exit', 0)
    })
    return worker
  })
  syncBuiltinESMExports()
  return ids
}
const WRITTEN = { id: 1, zxid: 9, decided: 3, clusterId: OWN, voterIds: [1, 2, 3] }

test.serial('a last save records each local voter, the others at a committed zxid', async (t) => {
  for (const [ids, status, written, asked, ends] of [
    [[1], {}, {}, [1], ['9 1-of-3']],
    [[1, 2, 3], {}, { voterIds: [1, 2] }, [undefined], ['5 2-of-2', '9 1-of-2']],
    [[1, 2], {}, { decided: 7 }, [undefined], ['7 2-of-3', '9 1-of-3']],
    [[1], {}, { voterIds: [2] }, [1], []],
    [[4], {}, {}, [], []],
    [[1], { clusterId: '' }, {}, [], []],
    [[1], { lastZxid: 0 }, {}, [], []],
  ] as const) {
    const { fake, stored, end } = memberWith(t, ids)
    const askedIds = fakeThread(t, 'message', { ...WRITTEN, ...written })
    await end(status)
    const found = [...stored.keys()].flatMap(
      (name) => /(\d)-\d+\.ended-(.*)/.exec(name)?.slice(1).join(' ') ?? [],
    )
    t.deepEqual(
      [askedIds, found, fake.warnings, fake.timers.size, process.listenerCount('exit')],
      [asked, ends, [], 0, 0],
    )
    if (ends.length > 0) t.regex(String(stored.get('00000001.claim')), /"service":""/)
  }
})

test.serial('a last save is left to a process that has announced it, or runs', async (t) => {
  for (const name of ['archiving-12.lock', 'archiving-2.lock2', 'x-archiving-2.lock']) {
    const { dir, fake, end } = memberWith(t, [1])
    const [lock, asked] = [
      new SlotLock(join(dir, name)),
      fakeThread(t, 'message', { code: 'SLOT_TAKEN', reason: 'runs' }),
    ]
    lock.tryAcquire()
    await end()
    lock.release()
    t.deepEqual([asked, fake.warnings], [name === 'archiving-12.lock' ? [] : [1, 1], []])
  }
})

test.serial(
  'a last save is retried for 20 s, takes at most two minutes, and then rejects',
  async (t) => {
    for (const [options, fault, ms, reason] of [
      [{}, 'down', 20_000, 'list: EIO'],
      [INSTANCE, 'down', 20_000, 'list: EIO'],
      [INSTANCE, 'foreign', 0, 'it has the data'],
      [{}, 'slow', 110_000, 'it took more than 120 s'],
    ] as const) {
      const { fake, bucket, stored, end } = memberWith(t, [1], options)
      fakeThread(t, 'message', WRITTEN)
      const times: number[] = []
      const list = bucket.list.bind(bucket)
      const get = bucket.get.bind(bucket)
      if (fault === 'foreign')
        for (const name of ['00000001.claim', file(1, 1)])
          stored.set(name, Buffer.from('{"service":"","clusterId":"x","epoch":1}'))
      bucket.list = (signal) =>
        times.push(fake.now) && fault === 'down' ? Promise.reject(errorWith('EIO')) : list(signal)
      let isUploading = false
      bucket.get = (name, signal) => {
        isUploading ||= name.endsWith('.backup')
        return name.endsWith('.backup') ? NEVER : get(name, signal)
      }
      const ended = t.throwsAsync(end(), {
        code: fault === 'foreign' ? 'FOREIGN_CLUSTER' : 'STORAGE',
        message: new RegExp(`^this voter ends without a last save .*${reason}`),
      })
      await eventually('the save is under way', () =>
        fault === 'slow' ? isUploading : times.length > 0,
      )
      if (fault === 'slow') {
        await fake.advance(10_000)
        await eventually('a heartbeat', () => /05-\d+\.alive/.test([...stored.keys()].join()))
      }
      await fake.advance(ms)
      await ended
      if (fault !== 'slow') t.is(times.at(-1)! - times[0]!, ms)
    }
  },
)

test.serial('if its thread fails, the last backup is made in this one', async (t) => {
  const { dir, fake } = memberWith(t, [])
  const write = () => writeLastBackup(dir, join(dir, '../backup'), 1)
  fakeThread(t, 'nothing', {})
  const { cause } = await t.throwsAsync(write, {
    message: /^the thread gave no answer. A second attempt has failed too: ./,
  })
  fakeThread(t, 'error', cause as Error)
  await t.throwsAsync(write, { message: (cause as Error).message })
  cpSync(join(STORED, 'directory'), dir, { recursive: true })
  fakeThread(t, 'error', errorWith('ENOSPC'))
  t.like(await write(), { id: 1, voterIds: [1] })
  t.deepEqual(fake.warnings, [
    'the last backup has blocked the event loop, because its thread has failed: ENOSPC',
  ])
})

test.serial('only the process of an established leader with data saves', async (t) => {
  for (const [more, saves] of [
    [{ leader: 1 }, true],
    [{ adopted: [2] }, true],
    [{}, false],
    [{ leader: 1, established: false }, false],
    [{ leader: 1, lastZxid: 0 }, false],
  ] as const) {
    const { dir, archive, bucket, end } = memberWith(t, [1])
    bucket.list = () => NEVER
    archive.follow(() => statusWith(more))
    t.deepEqual(
      [archive.ownReport()?.kept, 'archiveLagMs' in archive.metrics()],
      [saves ? [] : undefined, saves],
    )
    t.is(existsSync(join(dir, 'archiving-1.lock')), !('established' in more))
    await end({ voters: [] })
    t.is(existsSync(join(dir, 'archiving-report.json')), saves)
  }
})

onUnix.serial(
  'a deleted lock returns at the second poll with a database, until the replica fails',
  async (t) => {
    const { dir, fake, archive, end } = memberWith(t, [1])
    const lock = join(dir, 'archiving-1.lock')
    let status = statusWith()
    t.deepEqual(await archive.fetchReport(), { kept: [] })
    archive.follow(() => status)
    for (const _ of [1, 2]) {
      rmSync(lock)
      t.is(await fake.msUntil(() => existsSync(lock)), 2000)
    }
    for (const path of [lock, join(dir, '1.db')]) rmSync(path)
    t.is(await fake.msUntil(() => existsSync(lock), 5000), Infinity)
    writeFileSync(join(dir, '1.db'), '')
    await fake.advance(2000)
    t.true(isLocked(lock))
    status = statusWith({ error: new Error('full') })
    await fake.advance(1000)
    t.deepEqual([isLocked(lock), fake.timers.size], [false, 0])
    await end({ voters: [] })
  },
)

test.serial(
  'a directory with all voters records where the log of its leader has begun',
  async (t) => {
    const [own, others] = [
      { id: 2, adopter: 1 },
      [
        { id: 2, adopter: 3 },
        { id: 3, adopter: 1 },
      ],
    ]
    for (const [more, base] of [
      [{ peers: others }, 7],
      [{ peers: [...others, own] }, 3],
      [{ peers: [own], voters: [2] }, 7],
      [{ voters: [1, 4] }],
      [{ leader: undefined }],
      [{ base: undefined }],
    ] as const) {
      const { dir, fake, archive } = memberWith(t, [1, 2, 3])
      for (const each of [{}, { base: 7, epochEnds: [1, 2, 3], ...more }])
        archive.onStatus(statusWith(each) as never)
      await archive.recorded()
      t.deepEqual(
        [await readJson(join(dir, 'archiving-state.json')), fake.timers.size],
        [base && { clusterId: OWN, unchecked: { leader: 2, base } }, 0],
      )
    }
  },
)

test.serial('a restore checks its download, and leaves a record but no download', async (t) => {
  const backup = readFileSync(join(STORED, 'state.backup'))
  const { dir, fake, stored, archive } = memberWith(t, [])
  stored.set('first.backup', backup.subarray(0, -9))
  await t.throwsAsync(archive.restoreIfEmpty(2, undefined), {
    code: 'DAMAGED',
    message: /archive: first.backup/,
  })
  t.deepEqual(
    readdirSync(dir).filter((name) => !name.includes('.lock')),
    [],
  )
  stored.set('first.backup', backup)
  await archive.ask(true)
  await archive.restoreIfEmpty(2, undefined)
  t.deepEqual(
    readdirSync(dir).filter((name) => /\.db$|restore$/.test(name)),
    ['1.db', '2.db'],
  )
  t.regex(fake.warnings.join(), /^this ensemble begins with the data of first.backup/)
  const member = memberWith(t, [], INSTANCE)
  member.stored.set('first.backup', backup)
  await member.archive.ask(true)
  t.is((await member.archive.ask(true)).kind, 'restore')
  t.true(existsSync(join(member.dir, 'restored.json')))
})

test.serial('an empty listed member does not start while its archive is down', async (t) => {
  const { fake, bucket, archive } = memberWith(t, [])
  bucket.list = () => Promise.reject(errorWith('EIO'))
  const refused = t.throwsAsync(archive.findLoss(false, undefined), { code: 'STORAGE' })
  t.is(await fake.msOf(refused), 10_000)
})

test.serial(
  'a restore waits with one warning, until the directory has data or it is aborted',
  async (t) => {
    for (const name of ['12.db-wal', 'rescued-1.backup', 'abort']) {
      const { dir, fake } = memberWith(t, [])
      const [lock, stop] = [
        new SlotLock(join(dir, 'archiving-restore.lock')),
        new AbortController(),
      ]
      const restore = (answer: object) =>
        restoreIfEmpty(
          { answer: async () => answer } as never,
          { dir, download: '', size: 1 },
          stop.signal,
        )
      t.is(await fake.msOf(restore({ kind: 'empty' })), 0)
      for (const other of ['a1.db', 'a-rescued-1.backup', 'rescued-1.backup~'])
        writeFileSync(join(dir, other), '')
      for (const left of ['.new', '.damaged', '-wal.stale'])
        writeFileSync(join(dir, `1.db${left}`), '')
      if (name === 'abort') t.true(lock.tryAcquire())
      const restored = restore({ kind: 'wait', waitingFor: 'silence' })
      t.is(await fake.msUntil(() => fake.warnings.length), 3000)
      await fake.advance(4000)
      t.deepEqual(fake.warnings, [
        `the replica in ${dir} waits for ${name === 'abort' ? 'another process to restore' : 'silence'}`,
      ])
      writeFileSync(join(dir, name), '')
      stop.abort(new Error('enough'))
      t.is(
        await fake.msOf(restored).catch((error: Error) => error.message),
        name === 'abort' ? 'enough' : 500,
      )
      lock.release()
    }
  },
)

test.serial(
  'a report file is renewed each minute, recreated late, and valid only for its leader',
  async (t) => {
    const [path, env, status] = [temporaryDirectory(t), new MemoryArchive(), statusWith()]
    const [publication, stored] = [
      new ReportPublication({ path }, env),
      join(path, 'archiving-report.json'),
    ]
    const publish = async (...failures: string[]) => {
      for (const failure of failures) publication.publish(status, { kept: [], failure })
      await publication.written
      return (await readArchiveReport(path, status))?.failure
    }
    t.deepEqual([await publish('a long text', 'skipped'), await publish('a')], ['a long text', 'a'])
    t.is(await publish('a much longer text'), 'a much longer text')
    await publish('a')
    rmSync(stored)
    for (const [ms, expected] of [[1], [1], [60_000], [0, 'a']] as const) {
      env.now += ms
      t.is(await publish('a'), expected)
    }
    const valid = { ...(await readJson(stored)), at: Date.now() - 61_000 }
    for (const change of [
      undefined,
      { clusterId: 'x' },
      { leader: 1 },
      { at: Date.now() - 120_000 },
      { report: {} },
      { report: undefined },
    ]) {
      writeFileSync(stored, JSON.stringify({ ...valid, ...change }))
      t.is((await readArchiveReport(path, status)) !== undefined, change === undefined)
    }
  },
)

test.serial(
  'a report is the own one, else the file’s, else the archive’s, within a second',
  async (t) => {
    const { dir, fake } = memberWith(t, [])
    const [replica, part] = [{ status: statusWith } as never, {}]
    t.is(await archiveReportOf(replica), undefined)
    bindView(replica, { context: { of: () => part } } as never)
    t.is(await archiveReportOf(replica), undefined)
    bindArchiveReport(replica, dir, undefined)
    t.is(await archiveReportOf(replica), undefined)
    let own: { kept: string[] } | undefined = undefined
    bindArchiveReport(replica, dir, { ownReport: () => own, fetchReport: () => NEVER })
    const slow = archiveReportOf(replica)
    t.deepEqual([await fake.msOf(slow), await slow], [1000, { kept: [] }])
    bindArchiveReport(replica, dir, {
      ownReport: () => own,
      fetchReport: async () => ({ kept: ['listed'] }),
    })
    t.deepEqual(await archiveReportOf(replica), { kept: ['listed'] })
    await writeArchiveReport(dir, statusWith(), { kept: ['file'] }, true)
    t.deepEqual(await archiveReportOf(replica), { kept: ['file'] })
    // After a fault of the host, the last report is given, and the next request reads again.
    const { readFile } = promises
    let faults = 1
    t.teardown(syncBuiltinESMExports)
    replace(t, promises, 'readFile', (path: string) =>
      faults-- > 0 ? Promise.reject(errorWith('EMFILE')) : readFile(path, 'utf8'),
    )
    syncBuiltinESMExports()
    await writeArchiveReport(dir, statusWith(), { kept: ['newer'] }, true)
    t.deepEqual(await archiveReportOf(replica), { kept: ['file'] })
    t.deepEqual(await archiveReportOf(replica), { kept: ['newer'] })
    own = { kept: ['own'] }
    t.deepEqual([await archiveReportOf(replica), fake.timers.size], [own, 0])
  },
)

/** Follows the leader 2. Its report file is `world.reportFile`, so nothing waits for a disk. */
function followerWith(t: ExecutionContext, ids: readonly number[], more: object = {}) {
  const member = memberWith(t, ids)
  const world = { status: statusWith(more), reportFile: '' }
  t.teardown(syncBuiltinESMExports)
  replace(t, promises, 'readFile', async () => world.reportFile)
  syncBuiltinESMExports()
  member.archive.follow(() => world.status)
  const failuresAfter = async (seconds: number): Promise<unknown> => {
    await member.fake.advance(1000 * seconds)
    return member.archive.metrics()['archiveFailures']
  }
  return { ...member, world, failuresAfter }
}

test.serial('voters, and observers in its directory, report a silent leader', async (t) => {
  for (const [ids, more, checks] of [
    [[1], {}, true],
    [[2, 4], { id: 4 }, true],
    [[4], { id: 4, adopted: [3] }, true],
    [[4], { id: 4 }, false],
    [[1], { established: false }, false],
  ] as const) {
    const { fake, end, failuresAfter } = followerWith(t, ids, more)
    t.deepEqual(
      [await failuresAfter(599), await failuresAfter(1), await failuresAfter(300)],
      checks ? [0, 1, 2] : [0, 0, 0],
    )
    t.is(fake.warnings.length, checks ? 1 : 0)
    if (checks)
      t.regex(fake.warnings[0]!, /cannot save .* member 2, has written nothing.*`archive`/)
    await end({ voters: [] })
  }
})

test.serial('a leader with heartbeats is not reported, whatever the clocks say', async (t) => {
  const { stored, end, failuresAfter } = followerWith(t, [1])
  for (const time of [1, 2, 3]) {
    stored.set(file(1, 5, 'alive', START + time), Buffer.of())
    t.is(await failuresAfter(300), 0)
  }
  t.is(await failuresAfter(300), 1)
  await end({ voters: [] })
})

test.serial('a leader is not reported if it reports itself, or is new', async (t) => {
  const { world, end, failuresAfter } = followerWith(t, [1])
  const report = { clusterId: OWN, leader: 2, at: Date.now(), report: { kept: [] } }
  world.reportFile = JSON.stringify(report)
  t.is(await failuresAfter(800), 0)
  world.status = statusWith({ leader: 3 })
  t.deepEqual([await failuresAfter(599), await failuresAfter(2)], [0, 1])
  await end({ voters: [] })
})

test.serial('a listing that fails, or outlasts the leadership, reports no leader', async (t) => {
  const { bucket, world, end, failuresAfter } = followerWith(t, [1])
  t.is(await failuresAfter(300), 0)
  bucket.list = () => Promise.reject(new Error('503'))
  t.is(await failuresAfter(600), 0)
  const listing = new Deferred<string[]>()
  bucket.list = () => listing.promise
  await failuresAfter(300)
  world.status = statusWith({ leader: 3 })
  await failuresAfter(1)
  listing.resolve([])
  t.is(await failuresAfter(1), 0)
  await end({ voters: [] })
})
