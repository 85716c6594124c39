// A drain or a `stop` does not wait for the job or listener that awaits it.
import test from 'ava'
import { Deferred } from '../../../lib/app/api/deferred.js'
import type { Running, Shared } from '../../../lib/index.js'
import { Locks } from '../../../lib/recipes/index.js'
import { inBoth } from './support.js'

/** Each starts something that calls `run`, after `cause` at the latest. */
const SOURCES: Record<string, (shared: Shared, run: () => Promise<void>) => Running> = {
  'a job': (shared, run) => shared.queue('q').work(run),
  'a job with a timeout': (shared, run) => shared.queue('q').work(run, { timeout: 60_000 }),
  'a job in a lock': (shared, run) => shared.queue('q').work(() => shared.lock('l', run)),
  'a job in a web lock': (shared, run) =>
    shared.queue('q').work(() => new Locks(shared.zk, '/locks').request('l', run)),
  'a cron run': (shared, run) => shared.schedule('s', '* * * * * *', run),
  'a singleton': (shared, run) => shared.singleton('s', run),
  'a shard': (shared, run) => shared.shards('s', 1, run),
  "a worker's listener": (shared, run) =>
    shared
      .queue('q')
      .work(() => 1)
      .on('completed', run),
  "a store's listener": (shared, run) => shared.store('s').onChange(run),
  "a topic's listener": (shared, run) => shared.topic('t').subscribe(run),
}

async function cause(shared: Shared): Promise<void> {
  await Promise.all([
    shared.queue('q').put(1),
    shared.store('s').set('a', 1),
    shared.topic('t').publish(1),
  ])
}

for (const [name, start] of Object.entries(SOURCES)) {
  for (const method of ['drain', 'stop']) {
    inBoth(
      test,
      `${name} can await ${method}`,
      async (t, { world, one, two, errors }) => {
        const results: unknown[] = []
        const running: Running = start(one, async () => {
          await world.advance(10)
          results.push(await (method === 'drain' ? one.drain() : running.stop().then(() => true)))
        })
        await world.advance(100)
        await cause(two)
        await world.advance(3000)
        const state = method === 'drain' ? 'closed' : 'connected'
        t.deepEqual([results, one.zk.state, errors], [[true], state, []])
      },
      1,
    )
  }
}

inBoth(test, 'a listener can return a drain that other code awaits too', async (t, { one }) => {
  const drained = new Deferred<unknown>()
  const drain = (): Promise<boolean> => {
    const draining = one.drain()
    drained.resolve(draining)
    return draining
  }
  one
    .queue('q')
    .work(() => 1)
    .once('completed', drain)
  await one.queue('q').put(1)
  t.deepEqual([await drained.promise, one.zk.state], [true, 'closed'])
})

inBoth(test, 'jobs that await a drain wait for the others, and are completed', async (t, scene) => {
  const { world, one, two } = scene
  const ended: string[] = []
  for (const name of ['drain', 'slow', 'drain']) await one.queue('q').put(name)
  const job = async (name: string): Promise<void> => {
    await world.advance(name === 'slow' ? 1000 : 100)
    if (name === 'drain') await one.drain()
    ended.push(name)
  }
  one.queue<string>('q').work(job, { concurrency: 3 })
  await world.advance(3000)
  const { waiting, running } = await two.queue('q').counts()
  t.deepEqual([ended, waiting, running], [['slow', 'drain', 'drain'], 0, 0])
})

inBoth(test, 'a drain waits for a job that starts it without awaiting it', async (t, scene) => {
  const { world, one } = scene
  const events: string[] = []
  const shutDown = async (): Promise<void> => void events.push(`drained ${await one.drain()}`)
  one.queue('q').work(async () => {
    void shutDown()
    await world.advance(1000)
    events.push('job')
  })
  await one.queue('q').put(1)
  await world.advance(3000)
  t.deepEqual(events, ['job', 'drained true'])
})

inBoth(test, "a job that stops another worker waits for that worker's job", async (t, scene) => {
  const { world, one } = scene
  const events: string[] = []
  const other = one.queue('slow').work(() => world.advance(1000).then(() => events.push('job')))
  await one.queue('slow').put(1)
  await world.advance(100)
  one.queue('q').work(() => other.stop().then(() => events.push('stopped')))
  await one.queue('q').put(1)
  await world.advance(3000)
  t.deepEqual(events, ['job', 'stopped'])
})

for (const kind of ['shared', 'session']) {
  inBoth(test, `disposal lets a running job finish: ${kind}`, async (t, { world, one, two }) => {
    one.queue('q').work(() => world.advance(1000))
    await one.queue('q').put(1)
    await world.advance(100)
    await (kind === 'shared' ? one : one.zk)[Symbol.asyncDispose]()
    const { waiting, running } = await two.queue('q').counts()
    t.deepEqual([one.zk.state, waiting, running], ['closed', 0, 0])
  })
}

inBoth(
  test.serial,
  'a listener can await a drain in a program that formats its stack traces',
  async (t, { one }) => {
    const original: unknown = Reflect.get(Error, 'prepareStackTrace')
    const format = (error: Error): string => error.message
    t.teardown(() => void Reflect.set(Error, 'prepareStackTrace', original))
    Reflect.set(Error, 'prepareStackTrace', format)
    const drained = new Deferred<boolean>()
    one.store('s').onChange(async () => drained.resolve(await one.drain()))
    await one.store('s').set('a', 1)
    t.true(await drained.promise)
    t.is(Reflect.get(Error, 'prepareStackTrace'), format)
  },
  1,
)

inBoth(
  test,
  'a job that awaits a drain learns that another job was cut off',
  async (t, { world, one }) => {
    const drained = new Deferred<boolean>()
    const shutDown = async (): Promise<void> => {
      await world.advance(100)
      drained.resolve(await one.drain({ timeout: 1000 }))
    }
    await Promise.all([one.queue('q').put(1), one.queue('q').put(2)])
    // The second job waits for the lock until the session is closed.
    one.queue('q').work(() => one.lock('l', shutDown), { concurrency: 2 })
    t.false(await drained.promise)
  },
  1,
)
