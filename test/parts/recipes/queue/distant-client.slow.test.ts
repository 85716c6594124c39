// A client with long round trips, while a replica keeps changing the same job or schedule.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Lock, Queue, Store } from '../../../../lib/recipes/index.js'
import { finished } from '../../../contracts/stage.js'
import { simulated } from '../../client/simulated.js'
import { codeOf } from '../support.js'

async function queues(t: ExecutionContext, distanceMs: number) {
  const { world, machine, client, other } = await simulated(t)
  machine.distanceMs = distanceMs
  return { world, client, near: new Queue(other, '/jobs'), far: new Queue(client, '/jobs') }
}

test('a distant client changes and removes a schedule that is due every second', async (t) => {
  const { world, near, far } = await queues(t, 200)
  void near.consume(() => undefined)
  await near.schedule('a', { every: 1000 }, '')
  const calls = [far.schedule('a', '* * * * * *', ''), far.unschedule('a')]
  t.deepEqual(await finished(world, Promise.all(calls)), [true, true])
})

test('a distant client replaces a job that another process keeps debouncing', async (t) => {
  const { world, near, far } = await queues(t, 100)
  let isDone = false
  for (let round = 0; round < 40; round += 1) {
    await near.put('near', { id: 'a', replace: true, delay: 5000 })
    if (round === 0) void far.put('far', { id: 'a', replace: true }).then(() => (isDone = true))
    await world.advance(600)
  }
  t.true(isDone)
})

test('a distant client gets no earlier result while a retried letter completes', async (t) => {
  const { world, near, far } = await queues(t, 100)
  const results = ['earlier', undefined, 'retried']
  const options = { attempts: 1, keepCompleted: { count: 9 }, onError() {} }
  void near
    .withResults<string>()
    .consume(() => results.shift() ?? Promise.reject(new Error('down')), options)
  await near.put('', { id: 'a' }).then(() => near.result('a'))
  await codeOf(near.put('', { id: 'a' }).then(() => near.result('a')))
  const [letter] = await near.deadLetters()
  const calls = []
  for (let round = 0; round < 32; round += 1) {
    if (round === 28) void letter!.retry()
    calls.push(far.result('a').then(String, ({ code }) => String(code)))
    await world.advance(50)
  }
  t.deepEqual([...new Set(await Promise.all(calls))].sort(), ['JOB_FAILED', 'retried'])
})

test('a distant client finds an id that is put again before its old job is deleted', async (t) => {
  const { world, near, far } = await queues(t, 40)
  void near.consume(() => undefined, { keepCompleted: { count: 9 } })
  await near.put('', { id: 'a' }).then(() => near.result('a'))
  const calls = []
  for (let round = 0; round < 36; round += 1) {
    if (round === 28) void near.put('', { id: 'a', delay: 60_000 })
    if (round === 32) void near.withResults().clear('completed')
    calls.push(far.get('a').then((job) => String(job?.state)))
    await world.advance(20)
  }
  t.deepEqual([...new Set(await Promise.all(calls))].sort(), ['completed', 'delayed'])
})

test('a distant client uses its free capacity although urgent jobs keep arriving', async (t) => {
  const { world, near, far } = await queues(t, 50)
  const runs: string[] = []
  void far.consume((data) => void runs.push(String(data)), { concurrency: 100 })
  for (let round = 0; round < 250; round += 1) {
    await near.put('urgent', { priority: 1 })
    if (round === 50) await near.put('usual')
    await world.advance(20)
  }
  t.true(runs.includes('usual'))
})

/** Replaces one job much more often than a round trip takes, while three others wait behind it. */
async function runsBesideReplacements(t: ExecutionContext, distanceMs: number): Promise<string[]> {
  const { world, near, far } = await queues(t, distanceMs)
  const runs: string[] = []
  await near.put('0', { id: 'busy' })
  for (const data of ['a', 'b', 'c']) await near.put(data)
  void far.consume((data) => void runs.push(String(data)))
  for (let round = 1; round <= 600; round += 1) {
    await near.put(String(round), { id: 'busy', replace: true })
    await world.advance(distanceMs / 2)
  }
  const during = [...runs]
  await finished(world, near.result('busy').catch(String))
  t.is(runs.at(-1), '600')
  t.deepEqual(runs, [...new Set(runs)], 'no value runs twice')
  return during
}

test('a distant client runs a job that keeps being replaced, and the jobs behind it', async (t) => {
  const runs = await runsBesideReplacements(t, 50)
  t.deepEqual(runs.filter(isLetter), ['a', 'b', 'c'])
  t.false(runs.every(isLetter))
})

test('a job whose values are deleted before a client can read them holds up no others', async (t) => {
  const runs = await runsBesideReplacements(t, 300)
  t.deepEqual(runs.filter(isLetter), ['a', 'b', 'c'])
})

function isLetter(data: string): boolean {
  return /^[a-z]$/.test(data)
}

/** Each answer waits for the busy copy, so the client needs seconds to use a new parent. */
async function besideWriter(t: ExecutionContext) {
  const { world, client, near, far } = await queues(t, 600)
  const untilDone = async (isDone: () => boolean): Promise<void> => {
    for (let round = 0; round < 400 && !isDone(); round += 1) {
      await near.put(String(round), { id: 'busy', replace: true, delay: 1_000_000 })
      await world.advance(300)
    }
    t.true(isDone())
  }
  return { client, near, far, untilDone }
}

test('a distant client starts a job although its queue is written all the time', async (t) => {
  const { near, far, untilDone } = await besideWriter(t)
  let hasRun = false
  await near.put('a')
  void far.consume(() => void (hasRun = true))
  await untilDone(() => hasRun)
})

test('a distant client of a busy queue gets a new lock and writes a new store', async (t) => {
  const { client, far, untilDone } = await besideWriter(t)
  let isDone = false
  void far.consume(() => undefined)
  const calls = [
    new Lock(client, '/locks/a/b').acquire(),
    new Store(client, '/stores/a').set('a', 1),
  ]
  void Promise.all(calls).then(() => (isDone = true))
  await untilDone(() => isDone)
})

test('a distant client writes a store that is compacted after every few round trips', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1 })
  machine.distanceMs = 20
  const [near, far] = [new Store(other, '/store'), new Store(client, '/store')]
  const value = 'x'.repeat(100_000)
  let written = 0
  for (let round = 0; round < 600 && written < 3; round += 1) {
    if (round % 10 === 0) void far.set('far', round).then(() => (written += 1))
    await near.set('near', value)
    await world.advance(8)
  }
  t.true(written >= 3)
})

test('a distant client notices an import into a store whose znodes were deleted', async (t) => {
  const { world, machine, client, other } = await simulated(t, { size: 1 })
  machine.distanceMs = 20
  const session = await other.replica.openSession()
  const [near, far] = [new Store(session, '/store'), new Store(client, '/store')]
  let written = 0
  for (let round = 0; round < 600 && written < 3; round += 1) {
    if (round % 10 === 0) void far.set('far', round).then(() => (written += 1))
    await near.set('near', 'x'.repeat(100_000))
    await world.advance(8)
  }
  await world.advance(10_000)
  // Its copy would repair the store.
  await session.close()
  const { children } = await client.getChildren('/store')
  for (const name of children) await client.delete(`/store/${name}`)
  await client.create('/store/store-batch-0000100000', '{"format":1,"seen":0,"commands":[]}')
  await world.advance(1000)
  for (const value of ['first', 'second']) await far.set('far', value)
  // Without a compaction, new batches would be applied before the imported one.
  t.is(await client.exists('/store/store-batch-0000100000'), null)
  t.is(await far.get('far'), 'second')
})
