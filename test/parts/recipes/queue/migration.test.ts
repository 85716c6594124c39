// The conversion of jobs that have a znode each. test/system/releases/ has the releases' own files.
import test from 'ava'
import { localTableOf, surveyQueue } from '../../../../lib/admin/queue-figures.js'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { EXTENSION } from '../../../../lib/recipes/common/timeouts.js'
import { OpenQueue } from '../../../../lib/recipes/queue/stored/open-queue.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, scene } from '../support.js'
import { oldBacklog, stopAfterOneStep, writeOld } from './old-znodes.js'
import type { OldZnode } from './old-znodes.js'
import { fill, oneVoter, permit } from './small-state.js'
import { HOUR_MS, NONE, PATH, YEAR_MS, inBoth, queueOf, valuesIn, work } from './support.js'

const WILL = '\0vivarium-will:begun'
const LONG = 'k'.repeat(65)

const numbers = (count: number): string[] => Array.from({ length: count }, (_, at) => String(at))

function oldFoldersIn(zk: Session): string[] {
  return namesIn(zk, PATH).filter((name) => name !== 'log' && !name.startsWith('segment-'))
}

/** Returns the znodes of an item whose id is also its value. */
function item(id: string, { start = '', version = 0, metadata = {} } = {}): OldZnode[] {
  return [
    [`temporary/id=${id},`, JSON.stringify(metadata)],
    [`temporary/${nameOf(id, start)}`, id, version],
  ]
}

function nameOf(id: string, start = ''): string {
  return `item-0100-${start}id=${id},1.1`
}

inBoth('converted jobs keep their order, ahead of new ones', async (t, { zk, world, queue }) => {
  await writeOld(zk, PATH, [
    ['items/item-0100-after-1-0000000000', 'was delayed'],
    ['temporary/key=ann,1.1,'],
    ['temporary/key=ann,1.2,'],
    ['temporary/item-0001-key=ann,1.2,1.2', 'ann 2'],
    ['temporary/item-0100-1.10', 'temporary 1'],
    ['temporary/item-0100-1.9', 'temporary 2'],
    ['items/item-0100--2147483648', 'after the overflow'],
    ['items/item-0100-key=ann,1.1,0000000002', 'ann 1'],
    ['items/item-0100-0000000001', ''],
    ['temporary/item-0002-1.3', 'urgent'],
    ...item('a'),
  ])
  await world.advance(10)
  const puts = [queue.put('again', { id: 'a' }), queue.put('ann 3', { key: 'ann', priority: 0 })]
  t.is((await Promise.all([...puts, queue.put('new')]))[0], undefined)
  const { runs } = work(queue)
  await world.until(() => runs.length === 11)
  t.is(
    runs.join(),
    'urgent,,ann 1,ann 2,ann 3,after the overflow,temporary 1,temporary 2,a,was delayed,new',
  )
  t.deepEqual(oldFoldersIn(zk), [])
})

inBoth('converted jobs keep their history', async (t, { zk, world, queue }) => {
  const [now, error] = [zk.clock.wall(), '{"error":"no luck","stack":"here","attempts":1}']
  const replaced = `${nameOf('replaced', 'f5-')}@3-00000000000`
  await writeOld(zk, PATH, [
    ...item('moved', { start: `after-${YEAR_MS}-f2-`, version: 4 }),
    ...item('failed', { start: 'f1-', version: 2 }),
    [`retries/${nameOf('failed', 'f1-')}`, error],
    [`retries/${nameOf('failed', 'f1-')}@1-5`],
    [`retries/${nameOf('failed', 'f1-')}@2-00000600000`],
    ...item('own', { version: 2, metadata: { retryDelay: 60_000, attempts: 9 } }),
    ...item('replaced', { start: 'f5-', version: 3, metadata: { replaced } }),
    [`retries/${nameOf('replaced', 'f5-')}`, error],
    [`retries/${replaced}`],
    ...item('crashed'),
    [`begun/${nameOf('crashed')}@1`, '{"dueAt":1}'],
    [`retries/${nameOf('crashed')}@0-${now + HOUR_MS}`],
    [`retries/${nameOf('crashed')}`, '{"error":"it waits","isCrash":true}'],
    ...item('parked'),
    [`locks/${nameOf('parked')}`, 'too large', 1],
    ['temporary/id=%hx,', JSON.stringify({ id: LONG, key: `${LONG}2` })],
    ['temporary/key=%hy,1.1,'],
    ['temporary/item-0007-id=%hx,key=%hy,1.1,1.1', 'long'],
    ['temporary/id=%n1.2,', '{"attempts":1}'],
    ['temporary/item-0100-id=%n1.2,1.2', 'no id'],
    [`temporary/item-0100-t${(12_345).toString(36)}-1.3`, 'old'],
  ])
  const dueIn = async (id: string): Promise<number> =>
    Math.round((Number((await queue.get(id))?.dueAt) - now) / 60_000)
  const minutes = await Promise.all(['moved', 'failed', 'own', 'crashed'].map(dueIn))
  t.deepEqual(minutes, [YEAR_MS / 60_000, 10, 2, 60])
  t.like(await queue.get('moved'), { attempts: 2, error: undefined })
  t.like(await queue.get('failed'), { attempts: 3, error: 'no luck', stack: 'here' })
  t.like(await queue.get('replaced'), { state: 'waiting', attempts: 0, error: undefined })
  t.like(await queue.get('crashed'), { attempts: 0, error: 'it waits' })
  t.like(await queue.get('parked'), { state: 'delayed', error: 'too large' })
  t.like(await queue.get(LONG), { key: `${LONG}2`, priority: 7 })
  const waiting = []
  for await (const one of queue.list('waiting')) waiting.push(one)
  t.like(waiting.slice(2), [{ id: undefined }, { createdAt: new Date(12_345) }])
  work(queue, (value) => (value === 'no id' ? Promise.reject(new Error(value)) : undefined))
  await world.advance(500)
  t.deepEqual(await valuesIn(queue, 'dead'), ['no id'], 'it had one attempt')
  t.deepEqual(oldFoldersIn(zk), [])
})

inBoth(
  "a converted backoff is that of the worker's retryDelay",
  async (t, { zk, world, queue }) => {
    await writeOld(zk, PATH, item('failed', { version: 2 }))
    const { runs } = work(queue, undefined, { retryDelay: 5000 })
    await world.advance(9000)
    t.deepEqual(runs, [])
    await world.advance(2000)
    t.deepEqual(runs, ['failed'])
  },
)

inBoth('converted dead letters and results stay, newest last', async (t, { zk, queue }) => {
  const line = (fields: object): string => `${JSON.stringify({ attempts: 2, ...fields })}\nv\n`
  const failure = { error: 'bad', attempts: 3, createdAt: 5, rider: { key: LONG } }
  await writeOld(zk, PATH, [
    ['completed/id=a,1.1', line({ id: 'a', result: 'first' })],
    [`dead/${nameOf('a')}-99`, 'without a child'],
    ['dead/item-0005-id=b,key=%hx,1.1,1.1-77', 'with a child'],
    ['dead/item-0005-id=b,key=%hx,1.1,1.1-77/failure', JSON.stringify(failure)],
    ['completed/id=b,1.2', line({ id: 'b', typedResult: '~[["BigInt","7"]]', progress: 0.5 })],
    ['completed/1800000000000.3', line({ error: 'too large', createdAt: 6, startedAt: 7 })],
  ])
  t.is(await codeOf(queue.result('a')), 'JOB_FAILED')
  t.is(await queue.result('b'), 7n)
  t.like(await queue.get('b'), { attempts: 2, progress: 0.5, data: Buffer.from('v\n') })
  t.like(await queue.deadLetters(), [
    { id: 'a', attempts: 99, error: 'the state was full, so the error was not stored' },
    { key: LONG, attempts: 3, error: 'bad', createdAt: new Date(5) },
  ])
  t.is((await valuesIn(queue, 'completed')).length, 3)
})

inBoth('converted crashes count, also that of a lock with a will', async (t, scene) => {
  const { zk, world, queue } = scene
  await writeOld(zk, PATH, [
    ...['alone', 'will', 'executed', 'revoked'].flatMap((id) => item(id)),
    [`begun/${nameOf('alone')}@1`],
    [`begun/${nameOf('alone')}@2`, 'alone'],
    ...item('moved', { start: 'c2-' }),
    ...['will', 'revoked'].map((id): OldZnode => [`begun/${nameOf(id)}@1`]),
    [`begun/${nameOf('moved', 'c2-')}@1`],
    [`begun/${nameOf('executed')}@${zk.id}`],
    ['locks/item-0100-9.9'],
  ])
  for (const id of ['will', 'executed', 'revoked'])
    await zk.create(`${PATH}/locks/${nameOf(id)}`, WILL, { ephemeral: true })
  await zk.create(`${PATH}/begun/${nameOf('revoked')}@${zk.id}`, '', { ephemeral: true })
  const { runs } = work(queue, undefined, { deaths: 2 })
  await world.advance(2000)
  t.deepEqual(runs, ['executed', 'revoked'])
  t.deepEqual(await valuesIn(queue, 'dead'), ['alone'])
  t.regex((await queue.get('will'))!.error!, /^2 processes/)
  t.regex((await queue.get('moved'))!.error!, /^3 processes/)
  t.deepEqual(oldFoldersIn(zk), [])
})

inBoth('both kinds of pause are converted', async (t, { zk, world, session }) => {
  await writeOld(zk, '/a', [['locks/paused'], ['locks/paused-for', '1']])
  await writeOld(zk, '/b', [['locks/paused-for', '60000']])
  await world.advance(30_000)
  const arePaused = (): Promise<boolean[]> =>
    Promise.all(['/a', '/b'].map((path) => new Queue(session, path).isPaused()))
  t.deepEqual(await arePaused(), [true, true])
  await world.advance(31_000)
  t.deepEqual(await arePaused(), [true, false])
})

inBoth('a job of the greatest size is converted with its error', async (t, { zk, queue }) => {
  const value = Buffer.alloc(2 ** 20, 'x')
  await writeOld(zk, PATH, [
    [`dead/${nameOf('a')}-1`, value],
    [`dead/${nameOf('a')}-1/failure`, '{"error":"bad","attempts":1}'],
  ])
  const [letter] = await queue.deadLetters()
  t.true(letter!.data.equals(value))
  t.is(letter!.error, 'bad')
})

inBoth("a conversion deletes leftovers, and none of a program's znodes", async (t, scene) => {
  const foreign: OldZnode[] = [['items/mine'], ['locks/item'], ['completed/1.2'], ['notes/a']]
  await writeOld(scene.zk, PATH, [
    ...foreign,
    ['temporary/key=gone,1.1,'],
    ['temporary/anchor-1-2'],
    ['locks/item-0100-key=gone,1.1,1.1', 'cancelled'],
    ['retries/delay-1000-1-2'],
    ['progress/item-0100-1.1@5'],
  ])
  await scene.queue.put('new', { key: 'gone' })
  t.is(String(await scene.queue.take()), 'new')
  const left = oldFoldersIn(scene.zk).flatMap((folder) =>
    namesIn(scene.zk, `${PATH}/${folder}`).map((name) => [`${folder}/${name}`]),
  )
  t.deepEqual(left, foreign)
  t.is(oldFoldersIn(scene.zk).length, foreign.length)
})

inBoth('empty folders are deleted only in a queue of the old format', async (t, scene) => {
  for (const name of ['items', 'progress']) await scene.zk.createPath(`${PATH}/${name}`, '')
  await scene.queue.counts()
  t.deepEqual(oldFoldersIn(scene.zk), ['items', 'progress'])
  await writeOld(scene.zk, '/drained', [['items/item-0100-0000000000']])
  await scene.zk.delete('/drained/items/item-0100-0000000000')
  await new Queue(scene.session, '/drained').counts()
  await scene.zk.sync()
  t.is(scene.zk.existsSync('/drained/items'), null)
})

inBoth('two items with one id, as an import can leave them, are converted', async (t, scene) => {
  await writeOld(scene.zk, PATH, [...item('a'), ['temporary/item-0100-id=a,2.1', 'second']])
  let values: string[] | undefined
  void valuesIn(scene.queue, 'waiting').then((found) => (values = found))
  await scene.world.advance(10_000)
  t.deepEqual(values, ['a', 'second'])
})

test('the age of a converted job counts from its put', async (t) => {
  const { world, zk } = await oneVoter(t)
  await writeOld(zk, PATH, item('a'))
  await world.advance(5000)
  const queue = OpenQueue.of(zk, PATH)
  const { figures, availableMs } = await surveyQueue(queue, await localTableOf(queue))
  t.deepEqual(
    [figures.oldestAgeMs!, availableMs].map((ms) => Math.round(ms / 1000)),
    [5, 5],
  )
})

test('no job is lost or doubled if the converting session ends after each step', async (t) => {
  const { sessions } = await scene(t, { size: 1 })
  const [zk] = sessions
  await writeOld(zk, PATH, [['locks/paused'], ...oldBacklog(700), ['temporary/id=gone,']])
  let steps = 0
  for (let outcome: unknown = 'stopped'; outcome === 'stopped'; steps++) {
    const session = await zk.replica.openSession()
    outcome = await Promise.race([stopAfterOneStep(session), queueOf(session).counts()])
    await session.close({ timeout: 0 })
  }
  t.true(steps > 4)
  t.deepEqual(await valuesIn(queueOf(zk), 'waiting'), numbers(700))
  t.true(await queueOf(zk).isPaused())
})

test('replicas and a client that convert at once run each job once, in order', async (t) => {
  const { world, client, other } = await simulated(t)
  await writeOld(other, PATH, oldBacklog(600))
  const runs: string[] = []
  const sessions: Coordinator[] = [client, other, await world.join(2)]
  for (const session of sessions) work(queueOf(session), (value) => void runs.push(value))
  await world.until(() => runs.length >= 600)
  await world.advance(100)
  for (const key of [0, 1, 2]) {
    const hasKey = (value: string): boolean => Number(value) % 3 === key
    t.deepEqual(runs.filter(hasKey), numbers(600).filter(hasKey))
  }
  t.deepEqual(await queueOf(other).counts(), NONE)
})

for (const [what, makeFull] of Object.entries({
  state: fill,
  'quota of znodes': (zk: Session) => zk.setQuota(PATH, { hardCount: 1 }),
  'quota of bytes': (zk: Session) => zk.setQuota(PATH, { hardBytes: 1 }),
}))
  test(`jobs are converted with their values in a full ${what}`, async (t) => {
    const { zk } = await oneVoter(t)
    // A quota does not count the bytes of names, so each id takes more of it in the log.
    const items = numbers(1200).map((n): OldZnode => [`temporary/${nameOf(n.padEnd(64, 'x'))}`, n])
    await writeOld(zk, PATH, [['locks/paused'], ...items])
    await makeFull(zk)
    t.deepEqual(await valuesIn(queueOf(zk), 'waiting'), numbers(1200))
  })

inBoth('a session that cannot convert the jobs gets an error', async (t, { zk, session }) => {
  for (const [path, denied, perms] of [
    ['/read-only', 'temporary', 17],
    ['/hidden', 'temporary', 16],
    ['/hidden-job', `temporary/${nameOf('a')}`, 16],
  ] as const) {
    const queue = new Queue(session, path)
    await writeOld(zk, path, item('a'))
    await permit(zk, `${path}/${denied}`, perms)
    await t.throwsAsync(queue.counts(), { code: 'NO_AUTH', message: /of an earlier release/ })
    t.like(await work(queue).ended, { code: 'NO_AUTH' })
    await permit(zk, `${path}/${denied}`, 31)
    t.deepEqual(await valuesIn(queue, 'waiting'), ['a'])
  }
})

test('a replica converts the jobs that appear in an open queue', async (t) => {
  const { world, zk } = await oneVoter(t)
  const queue = queueOf(zk)
  await queue.counts()
  await writeOld(zk, PATH, item('read'))
  t.is((await queue.counts()).waiting, 1)
  const { runs } = work(queue)
  await world.advance(100)
  await writeOld(zk, PATH, item('run'))
  await world.advance(2000)
  t.deepEqual(runs, ['read', 'run'])
})

test('the default timeout does not end a call while a conversion makes progress', async (t) => {
  const { client, machine, other } = await simulated(t, { size: 1 })
  await writeOld(other, PATH, oldBacklog(1500))
  machine.delayMs = { up: 100, down: 100 }
  const startedAt = other.clock.mono()
  const limits = { timeout: 2000, [EXTENSION]: () => 0 }
  const [counts] = await Promise.all([
    queueOf(client).counts(limits),
    queueOf(client).put('', limits),
  ])
  t.true(counts.waiting >= 1500 && other.clock.mono() - startedAt > limits.timeout)
})

inBoth('close waits for a put that a conversion holds back', async (t, scene) => {
  await writeOld(scene.zk, PATH, item('a'))
  const session = scene.session === scene.zk ? await scene.zk.replica.openSession() : scene.session
  void queueOf(session).put('b')
  await session.close()
  t.deepEqual(await valuesIn(queueOf(scene.zk), 'waiting'), ['a', 'b'])
})

test('the jobs of a queue beyond its share of the state are converted', async (t) => {
  const { zk } = await oneVoter(t)
  const values = numbers(9).map((n) => n.repeat(100_000))
  await writeOld(
    zk,
    PATH,
    values.map((value, at) => [`temporary/item-0100-1.${at}`, value]),
  )
  t.true((await valuesIn(queueOf(zk), 'waiting')).join() === values.join())
})
