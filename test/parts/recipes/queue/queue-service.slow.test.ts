// `Queue` in a service: bursts, an object per request, expiries and the drain.
import test from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import { REQUESTS_PER_SESSION_MAX } from '../../../../lib/core/base/limits.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { ensemble } from '../../../virtual-time.js'
import { simulated } from '../../client/simulated.js'
import { codeOf, namesIn, scene, watchesOf } from '../support.js'
import { UNUSED_MS, fail, never, queueOf, work } from './support.js'

test('more puts than a session has capacity for are accepted, in the order of the calls', async (t) => {
  const world = await ensemble({ seed: 7, size: 1 })
  t.teardown(() => world.close())
  const queue = new Queue(await world.join(1), '/mails')
  const length = REQUESTS_PER_SESSION_MAX + 100
  const paths = await Promise.all(Array.from({ length }, () => queue.put('')))
  t.true(paths.every((path, index) => path === `/mails#${index + 1}`))
})

test('puts keep their order and their bytes while the queue is being created', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const path = '/mails/new'
  const bytes = new Uint8Array(1)
  const puts: Promise<string>[] = []
  for (let index = 0; index < 40; index += 1) {
    bytes[0] = index
    puts.push(new Queue(one, path).put(bytes))
    await world.advance(0.5)
  }
  await Promise.all(puts)
  const taken = await Promise.all(puts.map(() => new Queue(one, path).take()))
  t.deepEqual(Buffer.concat(taken), Buffer.from([...puts.keys()]))
})

test('objects of one queue share a watch, which ends some time after they were dropped', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  for (let request = 0; request < 5; request += 1) {
    const queue = new Queue(one.namespace('/'), '/jobs')
    await queue.put('a')
    await queue.take()
  }
  const closed = new Queue(one, '/jobs')
  const waiting = [closed.take(), new Queue(one, '/jobs').take()] as const
  t.is(watchesOf(one), 1)
  closed.close()
  t.is(await codeOf(waiting[0]), 'SESSION_CLOSED')
  await world.advance(11_000)
  await new Queue(one, '/jobs').put('b')
  t.is(String(await waiting[1]), 'b')
  await new Queue(one, '/jobs').put('c')
  await new Queue(one, '/jobs').take()
  await world.advance(UNUSED_MS)
  t.is(watchesOf(one), 0)
})

test('items that await a retry have no watch, which the end of the session would have to serve', async (t) => {
  const { world, sessions } = await scene(t)
  const [one] = sessions
  const queue = new Queue(one, '/jobs')
  await Promise.all(Array.from({ length: 10 }, () => queue.put('bad')))
  const options = { attempts: 2, retryDelay: 60_000 }
  queue.consume(() => Promise.reject(new Error('no')), options).catch(() => undefined)
  await world.advance(1000)
  t.like(await queue.counts(), { delayed: 10 })
  t.is(watchesOf(one), 2, 'one for the items, and one for the schedules')
})

test('with `resume` every call goes on in the next session, and a locked item stays lost', async (t) => {
  const world = await ensemble({ seed: 7, sessionTimeout: 4000 })
  t.teardown(() => world.close())
  const zk = await world.join(1, { resume: true })
  const at = (path: string): Queue => new Queue(zk, path)
  for (const item of ['dead', 'held']) await at('/old').put(item)
  await (await at('/old').takeLocked()).bury('no')
  const [letter] = await at('/old').deadLetters()
  const held = await at('/old').takeLocked()
  await at('/consumed').put('late', { delay: 8000 })
  const consumed: string[] = []
  at('/consumed')
    .consume((data) => void consumed.push(String(data)), { attempts: 1 })
    .catch(() => undefined)
  const waiting = [at('/taken').take(), at('/locked').takeLocked()] as const
  await world.expire(zk.current)
  await Promise.all(['/taken', '/locked'].map((path) => at(path).put(path)))
  const [taken, locked] = await Promise.all(waiting)
  t.deepEqual([taken, locked.data].map(String), ['/taken', '/locked'])
  t.deepEqual([held.held, held.signal.aborted, held.session.state], [false, true, 'expired'])
  t.is(locked.session, zk.current)
  await letter?.retry()
  t.deepEqual([await at('/old').take(), await at('/old').take()].map(String), ['held', 'dead'])
  await world.until(() => consumed.length === 1)
})

test('with `resume` a consumer may throw because it has lost its item', async (t) => {
  const world = await ensemble({ seed: 7, sessionTimeout: 4000 })
  t.teardown(() => world.close())
  const zk = await world.join(1, { resume: true })
  const queue = new Queue(zk, '/jobs')
  await queue.put('a')
  let runs = 0
  const consuming = queue.consume(async (_, { signal }) => {
    runs += 1
    if (runs === 1) await world.until(() => signal.aborted)
    signal.throwIfAborted()
  })
  await world.until(() => runs === 1)
  const owner = namesIn(zk, '/jobs/log').find((name) => name.startsWith('owner-'))
  await zk.delete(`/jobs/log/${owner}`)
  await Promise.race([consuming, world.until(() => runs === 2)])
  t.is(runs, 2)
})

test('with `resume` an aborted take rejects with its reason, also if its session has expired', async (t) => {
  const world = await ensemble({ seed: 7, sessionTimeout: 4000 })
  t.teardown(() => world.close())
  const queue = new Queue(await world.join(1, { resume: true }), '/jobs')
  await queue.put('a')
  await world.partition([1])
  await world.advance(10_000)
  const abort = new AbortController()
  const taking = codeOf(queue.take({ signal: abort.signal }))
  await world.advance(100)
  abort.abort('enough')
  await world.heal()
  t.is(await taking, 'enough')
  t.is(String(await queue.take()), 'a')
})

test('a drain finishes the items in work and the puts, and takes no further item', async (t) => {
  const { world, sessions } = await scene(t)
  const [one, two] = sessions
  const paths = ['/consumed', '/locked']
  for (const path of paths) for (const item of ['a', 'b']) await new Queue(one, path).put(item)
  const finished: string[] = []
  const work = async (name: string, ms: number): Promise<void> => {
    await world.advance(ms)
    await one.sync()
    finished.push(name)
  }
  void new Queue(one, '/consumed').consume(() => work('consumed', 1000), { attempts: 1 })
  const end = codeOf(new Queue(one, '/empty').take())
  const item = await new Queue(one, '/locked').takeLocked()
  void work('locked', 3000).then(() => item.bury('no'))
  await world.advance(100)
  void new Queue(one, '/new').put('last')
  t.true(await one.drain())
  t.deepEqual(finished, ['consumed', 'locked'])
  t.is(await end, 'SESSION_CLOSED')
  await two.sync()
  for (const path of [...paths, '/new'])
    t.like(await new Queue(two, path).counts(), { waiting: 1, running: 0 })
})

test('with `resume` a consumer that outlasts its session occupies only its own place', async (t) => {
  const world = await ensemble({ seed: 7, sessionTimeout: 4000 })
  t.teardown(() => world.close())
  const zk = await world.join(1, { resume: true })
  const queue = new Queue(zk, '/jobs')
  await queue.put('slow')
  const abort = new AbortController()
  const begun: string[] = []
  let finish = (): void => undefined
  const finishing = new Promise<void>((resolve) => (finish = resolve))
  const consumer = (data: Buffer): Promise<void> => {
    begun.push(String(data))
    return begun.length === 2 ? Promise.resolve() : finishing
  }
  let hasEnded = false
  const end = codeOf(queue.consume(consumer, { concurrency: 2, signal: abort.signal }))
  void end.then(() => (hasEnded = true))
  await world.until(() => begun.length === 1)
  await world.expire(zk.current)
  for (const item of ['a', 'b']) await queue.put(item)
  await world.advance(5000)
  t.deepEqual(begun, ['slow', 'slow', 'a'])
  abort.abort('enough')
  await world.advance(100)
  t.false(hasEnded)
  finish()
  t.is(await end, 'enough')
})

test('close ends the waiting calls, and counts as no crash', async (t) => {
  const { world, client, other } = await simulated(t, { size: 1 })
  await queueOf(other).put('a', { id: 'a' })
  const first = work(queueOf(client), never)
  await world.until(() => first.runs.length === 1)
  const waits = [queueOf(client).result('a'), queueOf(client).take()].map(codeOf)
  await client.close()
  t.deepEqual(await Promise.all(waits), ['SESSION_CLOSED', 'SESSION_CLOSED'])
  work(queueOf(other), () => 7, { deaths: 1, keepCompleted: { count: 1 } })
  t.is(await queueOf(other).result('a'), 7)
})

test('a shutdown can name each call of a queue that it waits for', async (t) => {
  const { world, other: zk } = await simulated(t, { size: 1 })
  const queue = new Queue<Coordinator>(zk, '/q')
  const putting = queue.put('')
  t.true(zk.jobs.names.includes('a write to /q/log'))
  const path = await putting
  const item = await queue.takeLocked()
  await world.advance(50)
  t.deepEqual(zk.jobs.names, [`the item ${path}`])
  await item[Symbol.asyncDispose]()
  const taking = queue.take()
  t.true(zk.jobs.names.includes('a take from /q'))
  await taking
  const { stop } = work(queue, fail)
  await world.advance(50)
  t.deepEqual(zk.jobs.names, ['the consumer of /q'])
  await stop()
  t.deepEqual(zk.jobs.names, [])
})
