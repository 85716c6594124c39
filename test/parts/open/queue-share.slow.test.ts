// No queue takes the space of other data or of other queues, whatever it holds.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { open } from '../../../lib/index.js'
import type { SharedQueue } from '../../../lib/index.js'
import { LIMIT_BYTES, clientOf, fill, oneVoter } from '../recipes/queue/small-state.js'

const FULL = { code: 'QUOTA_EXCEEDED', message: /the queue is full: .*share/ }
const text = (length: number): string => 'x'.repeat(length)

async function start(t: ExecutionContext, kind = 'replica') {
  const { world, zk } = await oneVoter(t)
  const session = kind === 'client' ? await clientOf(world) : zk
  const shared = await open({ session, onError: () => undefined })
  const checkOtherWrites = async (): Promise<void> => {
    for (let key = 0; key < 10; key++) await shared.store('logins').set(`${key}`, text(2000))
    await shared.lock('lock', () => undefined)
    await shared.limit('limit', { limit: 1, interval: 1000 }).consume('key')
    await shared.queue('other').put(text(100))
  }
  return { world, zk, shared, checkOtherWrites, fullness: () => zk.scope.state.bytes / LIMIT_BYTES }
}

/** Puts more than the state can hold, in one burst. Resolves with the number of accepted jobs. */
async function flood(
  t: ExecutionContext,
  queue: SharedQueue,
  put = (_id: string): Promise<unknown> => queue.put(text(8000)),
): Promise<number> {
  const calls = await Promise.allSettled(Array.from({ length: 140 }, (_, id) => put(`${id}`)))
  const refused = calls.filter((call) => call.status === 'rejected')
  await t.throwsAsync(Promise.reject(refused[0]?.reason), FULL)
  return calls.length - refused.length
}

for (const kind of ['replica', 'client'])
  test(`a burst of jobs from a ${kind} gets two thirds of the state, and again after they ran`, async (t) => {
    const { world, shared, checkOtherWrites, fullness } = await start(t, kind)
    const queue = shared.queue('mails')
    const count = await flood(t, queue)
    t.true(fullness() > 0.63 && fullness() < 0.67, `${fullness()}`)
    await checkOtherWrites()
    let done = 0
    await using _ = queue.work(() => void (done += 1), { concurrency: 10 })
    await world.until(() => done === count)
    await t.notThrowsAsync(queue.put(text(500_000)))
  })

test('delayed jobs count, and become due in a queue that is full', async (t) => {
  const { world, shared, checkOtherWrites } = await start(t)
  const queue = shared.queue('mails')
  const count = await flood(t, queue, (id) => queue.put(text(8000), { id, delay: 5000 }))
  await checkOtherWrites()
  t.true(await queue.runNow('0'))
  await world.advance(6000)
  t.like(await queue.counts(), { waiting: count, delayed: 0 })
})

test('jobs that grow by a replacement count', async (t) => {
  const { shared, checkOtherWrites } = await start(t)
  const queue = shared.queue('mails')
  for (let id = 0; id < 140; id++) await queue.put(0, { id: `${id}` })
  await flood(t, queue, (id) => queue.put(text(8000), { id, replace: true }))
  await checkOtherWrites()
})

for (const [state, attempts, kind] of [
  ['dead', 1, 'replica'],
  ['delayed', 2, 'client'],
] as const)
  test(`a full queue whose jobs all fail and are ${state} leaves space for other data`, async (t) => {
    const { world, shared, checkOtherWrites } = await start(t, kind)
    const queue = shared.queue('mails')
    await Promise.allSettled(Array.from({ length: 1300 }, () => queue.put(text(500))))
    const { waiting } = await queue.counts()
    const options = { attempts, concurrency: 20, retryDelay: () => 1e7 }
    const worker = queue.work(() => Promise.reject(new Error(text(1000))), options)
    let failures = 0
    worker.on('failed', () => void (failures += 1))
    await world.until(() => failures === waiting)
    await t.throwsAsync(queue.put(0), FULL)
    await checkOtherWrites()
    await worker.stop()
    if (state === 'dead') {
      t.is((await queue.deadLetters())[0]?.error.slice(0, 100), text(100))
      t.is(await queue.retryAll(), waiting)
    }
  })

test('several full queues leave space for other data, and for another queue', async (t) => {
  const { shared, checkOtherWrites, fullness } = await start(t)
  for (const name of 'abcde') await flood(t, shared.queue(name))
  t.true(fullness() < 0.9)
  await checkOtherWrites()
})

test('kept results make way for the jobs of another queue', async (t) => {
  const { world, shared, checkOtherWrites } = await start(t)
  for (const name of 'abcdefghij') {
    const queue = shared.queue(name)
    await using _ = queue.work(() => text(100_000), { keepCompleted: { count: 1 } })
    await queue.put(0)
    await world.advance(2000)
  }
  const count = await flood(t, shared.queue('mails'))
  t.true(count > 70 && count < 88, `${count}`)
  await checkOtherWrites()
})

test('a queue drains in a state that other data has filled', async (t) => {
  const { world, zk, shared } = await start(t)
  const queue = shared.queue('mails')
  const count = await flood(t, queue)
  await fill(zk)
  let done = 0
  queue.work(() => void (done += 1))
  await world.until(() => done === count)
  await t.notThrowsAsync(queue.put(0))
})
