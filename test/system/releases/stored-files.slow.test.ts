// The files that the releases have written (write-stored-files.ts) open whole. The tests hold at
// any date, and change only copies.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { cpSync, readFileSync, readdirSync } from 'node:fs'
import { join as pathOf } from 'node:path'
import { KeyvStore } from '../../../lib/adapters/keyv.js'
import { restore } from '../../../lib/admin/index.js'
import { fetchSchedule } from '../../../lib/admin/schedule-metrics.js'
import { join } from '../../../lib/index.js'
import type { JoinOptions, Session } from '../../../lib/index.js'
import { Queue, Store } from '../../../lib/recipes/index.js'
import { jsonOf, vivarium } from '../../parts/cli/support.js'
import { eventually, rootPath, temporaryDirectory, warningsLike } from '../../support.js'
import { isSince } from './service-forms.js'

const STORED = rootPath('test/system/releases/stored')
const secret = 'the secret of the stored files'
const WRITTEN_BEFORE = Date.parse('2027-01-02T05:00Z')

function pauseEndOf(version: string): number {
  const text = readFileSync(pathOf(STORED, version, 'export.jsonl'), 'utf8')
  const adopted = /"pausedUntil\\":(\d+)/.exec(text)
  if (adopted !== null) return Number(adopted[1])
  return (jsonOf(text) as { path: string; due?: number }[]).find(
    ({ path }) => path === '/jobs/locks/paused-for',
  )!.due!
}

function copyOf(t: ExecutionContext, name: string): string {
  const copy = pathOf(temporaryDirectory(t), name)
  cpSync(pathOf(STORED, name), copy, { recursive: true })
  return copy
}

async function start(t: ExecutionContext, options: JoinOptions): Promise<Session> {
  const zk = await join(options)
  t.teardown(() => zk.close())
  return zk
}

async function restored(t: ExecutionContext, file: string): Promise<Session> {
  const dir = temporaryDirectory(t)
  await restore(pathOf(STORED, file), dir, { afterToken: 'none', voterIds: [1] })
  return start(t, { dir })
}

function namesIn(archive: string, pattern: RegExp): string[] {
  return readdirSync(archive)
    .filter((name) => pattern.test(name))
    .sort()
}

async function checkStore(t: ExecutionContext, zk: Session, path: string): Promise<void> {
  const store = await new Store(zk, path).ready()
  t.deepEqual(store.get('user'), { name: 'Ann', roles: ['admin'] })
  t.deepEqual(store.get('bytes'), Buffer.of(0, 255))
  if (Date.now() > WRITTEN_BEFORE) t.is(store.get('expired'), undefined)
  t.is(await store.add('visits'), 43)
}

async function checkOutcomes(t: ExecutionContext, zk: Session): Promise<void> {
  await using reports = new Queue(zk, '/app/reports')
  t.deepEqual(await reports.result('done'), { pages: 3 })
  t.like(await reports.get('done'), { data: Buffer.from('march'), attempts: 1, progress: 100 })
  t.false(await reports.schedule('nightly', '0 3 * * *', 'night', { timeZone: 'Europe/Berlin' }))
  t.true(await reports.unschedule('nightly'))
  if (Date.now() < Number((await reports.schedules())[0]!.nextAt)) return
  t.is(
    await new Promise(
      (resolve) => void reports.consume((data, { key }) => resolve(`${String(data)} ${key}`)),
    ),
    'tick ann',
  )
}

async function checkSchedules(t: ExecutionContext, zk: Session): Promise<void> {
  const [stored] = await new Queue(zk, '/app/feeds').schedules()
  t.like(stored, { id: 'poll', overlap: false })
  t.true(stored!.skipped! > 0)
  t.true((await fetchSchedule(zk, '/app/schedules/poll'))[0]!.lost!.failed! > 0)
}

async function checkContents(t: ExecutionContext, zk: Session, version: string): Promise<void> {
  if (version !== '0.5.0') await checkOutcomes(t, zk)
  const isSince070 = !['0.5.0', '0.6.0'].includes(version)
  if (isSince070) await checkSchedules(t, zk)
  if (!['0.5.0', '0.6.0', '0.7.0', '0.8.0'].includes(version)) {
    t.like(await zk.getQuota('/app/store'), { hardCount: 10_000 })
    t.regex(String(zk.getDataSync('/app/feeds/schedules/poll').data), /"settled":\[\[\d+/)
  }
  await checkStore(t, zk, '/app/store')
  t.is(await new KeyvStore(zk, '/app/cache').get('k'.repeat(2000)), 'under a long key')

  const jobs = new Queue(zk, '/app/jobs')
  t.is(await jobs.isPaused(), Date.now() < pauseEndOf(version))
  await jobs.resume()
  t.like(await jobs.get('dead'), { state: 'dead', error: 'no such address' })
  t.is(String((await jobs.get('requeued'))?.data), 'requeued')
  // A replacement ends the delay only if the job's metadata says that `requeue` has caused it.
  await jobs.put('replaced', { id: 'requeued', replace: true })
  t.deepEqual(await jobs.counts(), { waiting: 3, running: 0, delayed: 0, dead: 1 })
  const taken = [await jobs.take(), await jobs.take(), await jobs.take()].map(String)
  t.deepEqual(
    taken.filter((data) => data !== 'replaced'),
    ['first', 'second'],
  )
}

for (const version of readdirSync(STORED).filter((each) => isSince(each, '0.5.0'))) {
  test.serial(`${version}: a data directory opens, and still owns its archive`, async (t) => {
    const [dir, archive] = [copyOf(t, `${version}/directory`), copyOf(t, `${version}/archive`)]
    const kept = namesIn(archive, /\.kept\./)
    const generationOf = (): number =>
      parseInt(
        namesIn(archive, /\.claim$/)
          .toSorted()
          .at(-1)!,
      )
    // A claim of an older format makes its owner begin a new generation.
    const generation = generationOf() + Number(!isSince(version, '0.10.0'))
    const zk = await start(t, { dir, archive, secret })
    await checkContents(t, zk, version)
    await zk.close()
    t.deepEqual([namesIn(archive, /\.kept\./), generationOf()], [kept, generation])
    t.notDeepEqual(
      namesIn(archive, /\.ended-/),
      namesIn(pathOf(STORED, version, 'archive'), /\.ended-/),
    )
  })

  test.serial(
    `${version}: a directory from the newest backup takes the archive over without a copy`,
    async (t) => {
      const [dir, archive] = [
        copyOf(t, `${version}/restored-by-hand`),
        copyOf(t, `${version}/archive`),
      ]
      const [kept, claims] = [namesIn(archive, /\.kept\./), namesIn(archive, /\.claim$/)]
      const zk = await start(t, { dir, archive, secret })
      await checkContents(t, zk, version)
      await zk.close()
      t.deepEqual(namesIn(archive, /\.kept\./), kept)
      t.notDeepEqual(namesIn(archive, /\.claim$/), claims)
    },
  )

  test.serial(`${version}: a backup is restored`, async (t) => {
    await checkContents(t, await restored(t, `${version}/state.backup`), version)
  })

  test.serial(`${version}: an export is imported`, async (t) => {
    const dir = temporaryDirectory(t)
    const zk = await start(t, { dir })
    const { code, stderr } = await vivarium([
      'import',
      '--plain',
      '--dir',
      dir,
      '/app',
      pathOf(STORED, version, 'export.jsonl'),
    ])
    t.is(code, 0, stderr)
    await zk.sync()
    await checkContents(t, zk, version)
  })

  for (const [given, isOther] of [
    [secret, false],
    ['the secret of another environment', true],
  ] as const) {
    test.serial(`${version}: an archive is restored with ${given}`, async (t) => {
      const warnings = warningsLike(t, /another secret/)
      const [dir, archive] = [temporaryDirectory(t), copyOf(t, `${version}/archive`)]
      const zk = await start(t, { dir, archive, secret: given })
      await checkContents(t, zk, version)
      t.truthy(zk.existsSync('/after-takeover'))
      t.is(zk.existsSync('/only-in-other'), null)
      t.is((await warnings()).length, isOther ? 1 : 0)
    })
  }

  for (const [kind, path] of [
    ['.kept.', '/only-in-kept'],
    ['.other-', '/only-in-other'],
  ] as const) {
    test.serial(
      `${version}: an archive's backup with ${kind} in its name is restored by hand`,
      async (t) => {
        const name = readdirSync(pathOf(STORED, version, 'archive')).find((each) =>
          each.includes(kind),
        )
        const zk = await restored(t, `${version}/archive/${name}`)
        t.truthy(zk.existsSync(path))
        t.is(zk.existsSync('/after-takeover'), null)
      },
    )
  }

  test.serial(
    `${version}: an unnumbered store and a parked job from Apache ZooKeeper are usable`,
    async (t) => {
      const zk = await restored(t, `${version}/zookeeper.backup`)
      const names = zk.getChildrenSync('/store').children.join(' ')
      t.regex(names, /store-batch-\d{21}/)
      t.regex(names, /store-keys-\d{15}/)
      await checkStore(t, zk, '/store')
      if (!isSince(version, '0.10.0')) {
        const jobs = new Queue(zk, '/jobs')
        t.like(await jobs.counts(), { waiting: 0, delayed: 1 })
        t.true(await jobs.runNow('large'))
        t.regex(String(await jobs.take()), /^x{15000,}$/)
      }
    },
  )
}

for (const version of ['0.8.0', '0.9.0'])
  test.serial(`${version}: the wills in a backup count the jobs that were running`, async (t) => {
    const zk = await restored(t, `${version}/running-jobs.backup`)
    t.is(zk.getChildrenSync('/jobs/begun').children.length, 2)
    t.like(await new Queue(zk, '/jobs').counts(), { waiting: 2, running: 0 })
  })

test.serial(
  '0.9.0: the crash of an attempt that has ceded counts, and makes no dead letter',
  async (t) => {
    const zk = await restored(t, '0.9.0/final-attempt.backup')
    const records = zk.getChildrenSync('/jobs/begun').children
    t.true(records.some((name) => String(zk.getDataSync(`/jobs/begun/${name}`).data) === 'ceded'))
    const jobs = new Queue(zk, '/jobs')
    const ran: string[] = []
    void jobs.consume((data) => void ran.push(String(data)), { deaths: 2, onError() {} })
    await eventually('the other job has run', () => ran.length > 0)
    t.deepEqual(ran, ['later'])
    t.like((await jobs.list('delayed').next()).value, {
      data: Buffer.from('suspect'),
      error: '2 processes have died while processing this item',
    })
    jobs.close()
  },
)
