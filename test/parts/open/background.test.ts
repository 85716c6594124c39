// The background work of `open` neither ends the process nor ends in silence.
import test from 'ava'
import { once } from 'node:events'
import { open } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { scene } from '../recipes/support.js'
import { inBoth, services } from './support.js'

const fail = (): never => {
  throw new Error('broken')
}

inBoth(test, 'work tries an item five times, reports each error, and goes on', async (t, scene) => {
  const { world, one, two, errors } = scene
  const done: unknown[] = []
  one.queue<{ n: number }>('a/b').work((value) => (value.n === 1 ? fail() : done.push(value)))
  for (const n of [1, 2]) t.true(await two.queue('a/b').put({ n }))
  await new Queue(two.zk, one.queue('a/b').path).put('no JSON')
  await world.advance(20_000)
  t.deepEqual(done, [{ n: 2 }])
  t.is(errors.filter((error) => error === 'queue a/b: broken').length, 5)
  t.is(errors.length, 10)
  const letters = await two.queue('a/b').deadLetters()
  t.deepEqual(
    letters.map(({ value, attempts }) => [value, attempts]),
    [
      [{ n: 1 }, 5],
      [undefined, 5],
    ],
  )
  await letters[1]!.delete()
  await letters[0]!.retry()
  await world.advance(100)
  t.deepEqual(await two.queue('a/b').counts(), { waiting: 0, running: 0, delayed: 1, dead: 0 })
})

inBoth(test, 'all background work goes on after an expiry', async (t, scene) => {
  const { world, one, two, expire } = scene
  const seen = new Set<string>()
  one.queue('q').work(() => seen.add('queue'))
  one.schedule('s', '* * * * * *', () => seen.add('schedule'))
  one.singleton('s', () => seen.add('singleton'))
  one.shards('s', 1, () => seen.add('shards'))
  await one
    .topic('t')
    .subscribe(() => seen.add('topic'))
    .ready()
  one.store('s').onChange(() => seen.add('store'))
  ;(await one.settings('s', { initial: 0 })).onChange(() => seen.add('settings'))
  await world.advance(2000)
  seen.clear()
  await expire(one)
  seen.delete('schedule')
  await world.advance(2000)
  await two.queue('q').put(1)
  await two.topic('t').publish(1)
  await two.store('s').set('k', 1)
  await (await two.settings('s', { initial: 0 })).set(1)
  await world.advance(2000)
  t.deepEqual([...seen].sort(), 'queue schedule settings shards singleton store topic'.split(' '))
})

test('a singleton that throws starts again after a growing delay, or in another process', async (t) => {
  const { world, one, two, errors } = await services(t, 'replicas')
  const starts: number[] = []
  one.singleton('poller', () => {
    starts.push(world.now)
    fail()
  })
  await world.advance(8000)
  const pauses = starts.slice(1).map((at, index) => Math.round((at - starts[index]!) / 1000))
  t.deepEqual(pauses, [1, 2, 4])
  t.deepEqual(errors, Array(4).fill('singleton poller: broken'))
  let runs = 0
  const other = two.singleton('poller', () => void (runs += 1))
  await world.advance(60_000)
  // A job that has returned remains the owner.
  t.deepEqual([runs, starts.length], [1, 4])
  await other.stop()
  await world.until(() => starts.length === 5)
})

test('a shard whose job throws starts again, and the other shards are not disturbed', async (t) => {
  const { world, one, errors } = await services(t, 'replicas')
  const starts: number[] = []
  one.shards('orders', 2, (_, { shard }) => starts.push(shard) < 4 && shard === 1 && fail())
  await world.advance(10_000)
  t.deepEqual(
    starts.toSorted((left, right) => left - right),
    [0, 1, 1, 1],
  )
  t.deepEqual(errors, Array(2).fill('shards orders: broken'))
})

test('listeners and scheduled jobs that throw or reject are reported, and go on', async (t) => {
  const { world, one, errors } = await services(t, 'replicas')
  const settings = await one.settings('s', { initial: 0 })
  const all = [
    one.topic('t').subscribe(async () => fail()),
    one.store('s').onChange(fail),
    settings.onChange(async () => fail()),
  ]
  const write = async (n: number): Promise<void> => {
    await one.topic('t').publish(n)
    await one.store('s').set('k', n)
    await settings.set(n)
  }
  await write(1)
  await write(2)
  for (const running of all) await running.stop()
  await write(3)
  const round = ['topic t: broken', 'store s: broken', 'settings s: broken']
  t.deepEqual(errors.splice(0), [...round, ...round])
  one.schedule('s', '* * * * * *', fail)
  await world.until(() => errors.length === 2)
  t.deepEqual(errors, Array(2).fill('schedule s: broken'))
})

test('stop waits for the running job, and reports only an error that is not the abort', async (t) => {
  const { world, one, errors } = await services(t, 'replicas')
  const log: string[] = []
  const worker = one.queue('q').work(async () => {
    log.push('begun')
    await new Promise((resolve) => one.zk.clock.setTimer(8000, () => resolve(log.push('ended'))))
  })
  const polite = one.singleton('polite', (signal) => once(new EventTarget(), 'never', { signal }))
  const rude = one.singleton('rude', (signal) => once(signal, 'abort').then(fail))
  await Promise.all([1, 2].map((n) => one.queue('q').put(n)))
  await world.advance(100)
  await Promise.all([worker, polite, rude].map((running) => running.stop()))
  t.deepEqual(log, ['begun', 'ended'])
  t.deepEqual(errors, ['singleton rude: broken'])
  t.like(await one.queue('q').counts(), { waiting: 1, running: 0 })
})

inBoth(
  test,
  'drain lets a job finish, and reports nothing',
  async (t, { world, one, two, errors }) => {
    const sleep = () => new Promise<void>((resolve) => one.zk.clock.setTimer(3000, resolve))
    one.queue('q').work(sleep)
    one.singleton('s', () => undefined)
    one.shards('s', 2, () => undefined)
    one.schedule('s', '0 3 * * *', fail)
    one.topic('t').subscribe(fail)
    await Promise.all([1, 2].map((n) => one.queue('q').put(n)))
    await world.advance(500)
    t.true(await one.drain())
    await world.advance(5000)
    t.like(await two.queue('q').counts(), { waiting: 1, running: 0 })
    t.deepEqual(errors, [])
  },
)

test('a wrong argument of background work throws at the call', async (t) => {
  const { one } = await services(t, 'replicas')
  const calls = [
    () => one.schedule('s', '61 * * * *', fail),
    () => one.schedule('s', '* * * * *', fail, { timeZone: 'Nowhere' }),
    () => one.singleton('s', undefined as never),
    () => one.shards('s', 0, fail),
    () => one.queue('q').work(fail, { concurrency: 0 }),
    () => one.queue('q').work(fail, { concurency: 2 } as object),
    () => one.topic('t').subscribe(1 as never),
  ]
  for (const call of calls) t.throws(call, { code: 'BAD_ARGUMENTS' })
})

test.serial('an error becomes a warning if there is no onError, or if that throws', async (t) => {
  const { world, sessions } = await scene(t)
  const warnings: string[] = []
  const onWarning = ({ message }: Error) => message.includes('broken') && warnings.push(message)
  process.on('warning', onWarning)
  t.teardown(() => void process.off('warning', onWarning))
  const plain = await open({ session: sessions[0] })
  const throwing = await open({ session: sessions[1], onError: async () => fail() })
  for (const shared of [plain, throwing]) shared.topic('a\nb').subscribe(fail)
  await plain.topic('a\nb').publish(1)
  await world.until(() => warnings.length === 3)
  warnings.sort()
  for (const warning of warnings.slice(0, 2))
    t.regex(warning, /^an error in the topic "a\\nb": broken \(at fail .*background\.test/)
  t.is(warnings[2], "the option 'onError' of open has thrown: broken")
})

test.serial('the report of a failed job names its item and its attempt', async (t) => {
  const { world, sessions } = await scene(t)
  const warnings: string[] = []
  const onWarning = ({ message }: Error) => message.includes('"named"') && warnings.push(message)
  process.on('warning', onWarning)
  t.teardown(() => void process.off('warning', onWarning))
  const contexts: unknown[] = []
  const logging = await open({ session: sessions[0], onError: (_, each) => contexts.push(each) })
  logging.queue('q').work(fail, { attempts: 2 })
  const [id, key] = ['a,b@c/%2C', 'k'.repeat(65)]
  await logging.queue('q').put(1, { id, key })
  await world.until(() => contexts.length === 2)
  t.deepEqual(
    contexts,
    [1, 2].map((attempt) => ({ kind: 'queue', name: 'q', attempt, id, key })),
  )
  const plain = await open({ session: sessions[1] })
  const timeOut = () => Promise.reject(new DOMException('too late', 'TimeoutError'))
  plain.queue('named').work(timeOut, { attempts: 1 })
  await plain.queue('named').put(1, { id: 'a\nb', key: 'ann' })
  await world.until(() => warnings.length === 1)
  const start = 'an error in the queue "named" (attempt 1, id "a\\nb", key "ann"): too late (at '
  t.is(warnings[0]!.slice(0, start.length), start)
})

test('the work of a session that does not resume ends with a report', async (t) => {
  const { world, sessions } = await scene(t)
  const kinds: string[] = []
  const shared = await open({ session: sessions[0], onError: (_, { kind }) => kinds.push(kind) })
  shared.queue('q').work(fail)
  await world.expire(sessions[0])
  await world.advance(5000)
  t.deepEqual(kinds.slice(-2), ['session', 'queue'])
})

inBoth(test, 'a drain waits for the running listeners, and starts no other', async (t, scene) => {
  const { world, one, two, errors } = scene
  const steps: string[] = []
  const slow = (kind: string) => async () => {
    steps.push(`${kind} begins`)
    await new Promise<void>((resolve) => one.zk.clock.setTimer(1000, resolve))
    await one.store('done').set(kind, true)
  }
  await one.topic('t').subscribe(slow('topic')).ready()
  one.store('s').onChange(slow('store'))
  await world.advance(100)
  await Promise.all([1, 2, 3].map((n) => two.topic('t').publish(n)))
  await two.store('s').set('k', 1)
  await world.until(() => steps.length === 2)
  t.true(await one.drain())
  await world.advance(5000)
  t.deepEqual([steps.length, (await two.store('done').keys()).length, errors], [2, 2, []])
})

test('stop of onChange waits for a running listener', async (t) => {
  const { world, one } = await services(t, 'replicas')
  let hasEnded = false
  const running = one.store('s').onChange(async () => {
    await new Promise<void>((resolve) => one.zk.clock.setTimer(1000, resolve))
    hasEnded = true
  })
  await one.store('s').set('k', 1)
  await world.advance(10)
  await running.stop()
  t.true(hasEnded)
})
