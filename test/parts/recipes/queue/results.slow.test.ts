// The results and the progress of jobs.
import test from 'ava'
import { acl } from '../../../../lib/index.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, reasonOf, scene, watchesOf } from '../support.js'
import { NONE, PATH, fail, holdUp, ignore, inBoth, queueOf, work } from './support.js'

const keepCompleted = { count: 100 }

inBoth('result gives what a job has returned, or why there is nothing', async (t, { queue }) => {
  for (const id of ['good', 'bad', 'gone']) await queue.put(id, { id })
  const outcomes = [queue.result('good'), codeOf(queue.result('bad')), codeOf(queue.result('gone'))]
  await queue.cancel('gone')
  work(queue, (value) => (value === 'bad' ? fail() : { sum: 3 }), { attempts: 2, keepCompleted })
  t.deepEqual(await Promise.all(outcomes), [{ sum: 3 }, 'JOB_FAILED', 'NO_RESULT'])
  t.is(await codeOf(queue.result('unknown')), 'NO_RESULT')
})

inBoth('the largest value and a large result are stored', async (t, { queue }) => {
  await queue.put(Buffer.alloc(1_000_000, 'a'), { id: 'a' })
  work(queue, (value) => value, { keepCompleted })
  t.is(((await queue.result('a')) as string).length, 1_000_000)
})

inBoth('get shows the newest progress of the present attempt', async (t, { world, queue }) => {
  await queue.put('a', { id: 'a' })
  const item = await queue.takeLocked()
  for (const share of [0.1, 0.2, 0.3]) item.progress(share)
  await world.advance(500)
  t.is((await queue.get('a'))?.progress, 0.3)
  await item.requeue()
  t.is((await queue.get('a'))?.progress, undefined)
})

test('result stays with a job that is put while replicas compact an empty queue', async (t) => {
  const outcomes = []
  for (const [one, two] of ['01', '02', '10', '12', '20', '21']) {
    const { world, sessions } = await scene(t)
    const [compactor, session] = [queueOf(sessions[Number(one)]!), sessions[Number(two)]!]
    await compactor.put('earlier', { id: 'earlier' })
    await compactor.cancel('earlier')
    await world.until(() => namesIn(session, `${PATH}/log`).includes('queue-compacting'))
    const queue = queueOf(session)
    void queue.put('a', { id: 'a' })
    const outcome = queue.result('a').catch((error: { code: string }) => error.code)
    await world.advance(1000)
    work(queue, () => 7, { keepCompleted })
    outcomes.push(await outcome)
  }
  t.deepEqual(outcomes, [7, 7, 7, 7, 7, 7])
})

inBoth('an aborted result keeps no watch', async (t, { world, queue, other }) => {
  const watches = watchesOf(other)
  await queue.put('a', { id: 'a' })
  await world.advance(100)
  const aborting = new AbortController()
  const calls = [reasonOf(queue.result('a', { signal: aborting.signal })), queue.counts()]
  void other.exists('/')
  await Promise.resolve().then(ignore).then(ignore)
  aborting.abort()
  await Promise.all(calls)
  await world.advance(120_000)
  t.is(watchesOf(other), watches)
})

inBoth("a worker's own session shows its progress at once", async (t, { queue }) => {
  await queue.put('a', { id: 'a' })
  const item = await queue.takeLocked()
  for (const share of [0.1, 0.2]) item.progress(share)
  t.is((await queue.get('a'))?.progress, 0.2)
})

inBoth(
  'a waiting call gets the result of the value that has replaced a running one',
  async (t, scene) => {
    const { queue, worker } = scene
    await queue.put('old', { id: 'a' })
    const waiting = queue.result('a')
    const job = async (value: string): Promise<string> => {
      if (value === 'old') await worker.put('new', { id: 'a', replace: true })
      return value
    }
    work(worker, job, { keepCompleted })
    t.is(await waiting, 'new')
  },
)

test('a client that has missed the end of its job does not get the result of a later one', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1, resume: true })
  const queue = queueOf(other)
  for (const id of ['kept', 'gone']) await queue.put(id, { id })
  const waits = [queueOf(client).result('kept'), codeOf(queueOf(client).result('gone'))]
  await world.advance(100)
  machine.isolate()
  await queue.cancel('gone')
  await queue.put('later', { id: 'gone' })
  work(queue, (value) => value, { keepCompleted })
  await world.advance(30_000)
  machine.heal()
  t.deepEqual(await Promise.all(waits), ['kept', 'NO_RESULT'])
})

test('the timeout of result also ends the download of the result', async (t) => {
  const simulation = await simulated(t, { size: 1 })
  const queue = queueOf(simulation.other)
  await queue.put('a', { id: 'a' })
  work(queue, (value) => value.repeat(1000), { keepCompleted })
  await queue.result('a')
  const outcome = reasonOf(queueOf(simulation.client).result('a', { timeout: 1000 }))
  await holdUp(simulation, 'segment-', 3000)
  t.like(await outcome, { name: 'TimeoutError' })
})

inBoth('a job ends once although an ACL refuses its result or its error', async (t, scene) => {
  const { world, queue, zk } = scene
  for (const id of ['good', 'bad']) await queue.put(id, { id })
  await zk.setACL(PATH, acl.readOnly)
  const job = (value: string): string => (value === 'bad' ? fail() : value.repeat(1000))
  const { runs, errors } = work(queue, job, { attempts: 1, keepCompleted })
  await world.advance(500)
  t.deepEqual([runs, await queue.counts()], [['good', 'bad'], { ...NONE, dead: 1 }])
  t.regex(String(errors), /its result was not stored: the write was refused with NO_AUTH/)
})
