/**
 * Today's recipes share their znodes with those of earlier releases, and work at the gateways of
 * every release.
 */
import type { ExecutionContext } from 'ava'
import type * as Gateway from '../../../lib/gateway/index.js'
import { connect } from '../../../lib/client/index.js'
import type * as Library from '../../../lib/index.js'
import * as recipes from '../../../lib/recipes/index.js'
import { eventually, temporaryDirectory } from '../../support.js'
import { IS_THOROUGH } from '../../thorough.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { HANG_MS } from './member.js'
import {
  BEFORE_0_3_0,
  LAST,
  RELEASED,
  V0_1_0,
  V0_2_0,
  V0_3_0,
  V0_4_0,
  V0_5_0,
  V0_6_0,
  V0_7_0,
  test,
} from './test.js'

const SINCE_0_3_0: readonly Build[] = [V0_3_0, V0_4_0, V0_5_0, V0_6_0, V0_7_0, LAST]
const PAIRS: readonly (readonly [leader: Build, observer: Build])[] = [
  [V0_3_0, TODAY],
  [V0_4_0, TODAY],
  [TODAY, V0_3_0],
  [TODAY, V0_4_0],
  [V0_7_0, TODAY],
  [TODAY, V0_7_0],
  [LAST, TODAY],
  [TODAY, LAST],
]

async function start(
  t: ExecutionContext,
  build: Build,
  base: string,
  id: number,
): Promise<Library.Session> {
  const { join } = (await import(`${build.library}index.js`)) as typeof Library
  const peers = { 1: `unix:${base}/1.sock` }
  const place = { dir: `${base}/${id}`, id, listen: `unix:${base}/${id}.sock`, peers }
  const zk = await join({ ...place, observer: id !== 1, sessionTimeout: 60_000 })
  t.teardown(() => zk.close({ timeout: 0 }))
  return zk
}

for (const builds of [[V0_2_0, TODAY], [TODAY, V0_2_0], ...PAIRS] as const) {
  test(`${builds[1].name} counts together with its leader ${builds[0].name}`, async (t) => {
    const base = temporaryDirectory(t)
    const users = []
    for (const [index, build] of builds.entries()) {
      const kinds = (await import(`${build.library}recipes/index.js`)) as typeof recipes
      users.push({ zk: await start(t, build, base, index + 1), ...kinds })
    }
    const taken: string[] = []
    await Promise.all(
      users.map(async ({ zk, Config, Counter, Queue, Store }, user) => {
        const config = new Config(zk, '/config', { validate: Number, initial: 0 })
        for (let n = 0; n < 10; n++) {
          await new Counter(zk, '/count').add(1)
          await new Store(zk, '/store').update('n', (sum) => Number(sum ?? 0) + 1)
          await config.update((sum) => sum + 1)
          await new Queue(zk, '/jobs').put(`${user}.${n}`)
          taken.push(String(await new Queue(zk, '/jobs').take()))
        }
      }),
    )
    t.is(new Set(taken).size, 20)
    const versions = new Set<unknown>()
    for (const { zk, Config, Counter, Store } of users) {
      const entry = (await new Store(zk, '/store').ready()).entry('n')
      const config = await new Config(zk, '/config', { validate: Number }).ready()
      t.deepEqual([await new Counter(zk, '/count').ready(), entry?.value, config], [20, 20, 20])
      versions.add(entry?.version)
    }
    t.is(versions.size, 1)
  })
}

for (const build of RELEASED) {
  test(`a client recognizes the gateway of ${build.name}, and its recipes work there`, async (t) => {
    const zk = await start(t, build, temporaryDirectory(t), 1)
    const { serve } = (await import(`${build.library}gateway/index.js`)) as typeof Gateway
    const gateway = await serve(zk.replica, { port: 0 })
    t.teardown(() => gateway.close())
    const client = await connect(`127.0.0.1:${gateway.port}`)
    t.teardown(() => client.close())
    t.false(client.origin.isZooKeeper())
    const counter = new recipes.Counter(client, '/count')
    t.deepEqual([await counter.add(1), await counter.add(1)], [1, 2])
  })
}

for (const build of BEFORE_0_3_0) {
  test(`${build.name} serves ids and keys as a leader, and its consumers pass over such items`, async (t) => {
    const base = temporaryDirectory(t)
    const { Queue } = (await import(`${build.library}recipes/index.js`)) as typeof recipes
    const leader = await start(t, build, base, 1)
    const zk = await start(t, TODAY, base, 2)
    const [old, queue] = [new Queue(leader, '/jobs'), new recipes.Queue(zk, '/jobs')]
    const temporary = new recipes.Queue(zk, '/jobs', { temporary: true })
    await queue.put('id', { id: 'a' })
    t.is(await temporary.put('again', { id: 'a' }), undefined)
    await temporary.put('first', { key: 'k', delay: 1 })
    await queue.put('second', { key: 'k', priority: 0 })
    await queue.put('cancelled', { id: 'b', key: 'k' })
    await queue.put('plain')
    await old.put('old')

    const seen: string[] = []
    const ending = new AbortController()
    const consuming = old.consume((data) => void seen.push(String(data)), { signal: ending.signal })
    await eventually('the plain items are done', () => seen.length >= 2, HANG_MS)
    t.deepEqual([await queue.cancel('b'), await queue.cancel('b')], [true, false])
    const item = await queue.takeLocked()
    t.deepEqual([String(item.data), await queue.cancel('a')], ['id', false])
    await item.done()
    t.deepEqual([String(await queue.take()), String(await queue.take())], ['first', 'second'])
    ending.abort()
    await t.throwsAsync(consuming, { any: true })
    t.deepEqual(seen, ['plain', 'old'])
    t.deepEqual(await queue.counts(), { waiting: 0, running: 0, delayed: 0, dead: 0 })
    const { children } = await zk.getChildren('/jobs/temporary').catch(() => ({ children: [] }))
    t.false(children.some((name) => name.includes('=')))
  })
}

/**
 * Returns the queue as a leader on that build and as today's build see it. It has a dead letter
 * with an id and a key.
 */
async function withDeadLetter(
  t: ExecutionContext,
  build: Build,
): Promise<readonly [old: recipes.Queue, today: recipes.Queue]> {
  const base = temporaryDirectory(t)
  const { Queue } = (await import(`${build.library}recipes/index.js`)) as typeof recipes
  const old = new Queue(await start(t, build, base, 1), '/jobs')
  const queue = new recipes.Queue(await start(t, TODAY, base, 2), '/jobs')
  await queue.put('tagged', { id: 'a', key: 'k' })
  await (await queue.takeLocked()).bury('broken')
  return [old, queue]
}

test('0.2.0 lists and deletes a dead letter with an id and a key, but cannot put it back', async (t) => {
  const [old, queue] = await withDeadLetter(t, V0_2_0)
  const [letter] = await old.deadLetters()
  t.deepEqual([String(letter!.data), letter!.error], ['tagged', 'broken'])
  await t.throwsAsync(letter!.retry(), { name: 'InvariantError' })
  t.deepEqual(await queue.counts(), { waiting: 0, running: 0, delayed: 0, dead: 1 })
  await letter!.delete()
  t.deepEqual(await queue.deadLetters(), [])
})

for (const build of SINCE_0_3_0) {
  test(`${build.name} puts a dead letter back with its id, and takes it`, async (t) => {
    const [old, queue] = await withDeadLetter(t, build)
    await (await old.deadLetters())[0]!.retry()
    t.is(await queue.put('again', { id: 'a' }), undefined)
    t.is(String(await old.take()), 'tagged')
  })
}

test('0.1.0 puts a dead letter back without its id and its key', async (t) => {
  const [old, queue] = await withDeadLetter(t, V0_1_0)
  await (await old.deadLetters())[0]!.retry()
  t.not(await queue.put('next', { id: 'a', key: 'k' }), undefined)
  t.is(String(await old.take()), 'tagged')
  t.deepEqual(await queue.counts(), { waiting: 1, running: 0, delayed: 0, dead: 0 })
})

for (const builds of PAIRS) {
  const startBoth = async (t: ExecutionContext) => {
    const base = temporaryDirectory(t)
    const users = []
    for (const [index, build] of builds.entries()) {
      const { Queue } = (await import(`${build.library}recipes/index.js`)) as typeof recipes
      const zk = await start(t, build, base, index + 1)
      users.push({ zk, queue: new Queue(zk, '/jobs', { temporary: index === 0 }) })
    }
    return users
  }

  test(`${builds[0].name} runs the items that ${builds[1].name} has left in every state`, async (t) => {
    const [next, first] = await startBoth(t)
    const ids = ['dead', 'failed', 'running', 'waiting', 'delayed']
    for (const id of ids)
      await first!.queue.put(id, { id, key: id, delay: id === 'delayed' ? 1000 : 0 })
    await new Promise((resolve) => {
      const job: recipes.Consumer = (data, item) => {
        if (String(data) === 'dead') return item.bury('broken')
        if (String(data) === 'failed') throw new Error('not yet')
        return new Promise(resolve)
      }
      void first!.queue.consume(job, { attempts: 2, retryDelay: 3_600_000 })
    })
    await first!.zk.close()
    await (await next!.queue.deadLetters())[0]!.retry()
    const runs: string[] = []
    const options = { attempts: 2, retryDelay: 1 }
    void next!.queue.consume(
      (data, { attempt }) => void runs.push(`${String(data)} ${attempt}`),
      options,
    )
    await eventually('all have run', () => runs.length >= ids.length, HANG_MS)
    t.deepEqual(runs.toSorted(), ['dead 1', 'delayed 1', 'failed 2', 'running 1', 'waiting 1'])
  })

  test(`a consumer of ${builds[1].name} shares failing items with its leader ${builds[0].name}`, async (t) => {
    const users = await startBoth(t)
    const numbers = [...Array(IS_THOROUGH ? 300 : 60).keys()]
    for (const n of numbers) await users[n % 2]!.queue.put(`${n}`, { id: `${n}`, key: `${n % 30}` })
    const [done, running, workers] = [[] as number[], new Set<number>(), new Set<unknown>()]
    for (const { queue } of users) {
      const job: recipes.Consumer = async (data, { attempt }) => {
        const key = Number(data) % 30
        t.false(running.has(key))
        running.add(key)
        workers.add(queue)
        await new Promise((resolve) => setTimeout(resolve, 2))
        running.delete(key)
        if (attempt < 3) throw new Error('not yet')
        done.push(Number(data))
      }
      void queue.consume(job, { attempts: 3, retryDelay: 5, concurrency: 8 })
    }
    await eventually('all are done', () => done.length >= numbers.length, HANG_MS)
    const byKey = (left: number, right: number): number => (left % 30) - (right % 30)
    t.deepEqual([done.toSorted(byKey), workers.size], [numbers.toSorted(byKey), 2])
  })
}

for (const build of SINCE_0_3_0) {
  test(`a schedule moves to ${build.name} and back, and no time has two runs`, async (t) => {
    const base = temporaryDirectory(t)
    const old = (await import(`${build.library}recipes/index.js`)) as typeof recipes
    const [oldZk, zk] = [await start(t, build, base, 1), await start(t, TODAY, base, 2)]
    const path = '/schedules/job'
    const times: number[] = []
    const job: recipes.ScheduledJob = (_, { time }) => {
      // The failure adds the field `lost` to the record, which 0.6.0 does not know.
      if (times.push(time.getTime()) === 1) throw new Error('the first run fails')
    }
    for (const isOld of [false, true, false]) {
      const stopping = new AbortController()
      const { signal } = stopping
      const { schedule } = isOld ? old : recipes
      const running = schedule(isOld ? oldZk : zk, 'job', '* * * * * *', job, {
        signal,
        onError: () => undefined,
      })
      const count = times.length + 2
      await eventually('it runs twice', () => times.length >= count)
      const isRecorded = !isOld || build !== V0_3_0
      t.regex(
        (await recipes.requestRun(zk, path)).outcome,
        isRecorded ? /started|busy/ : /unsupported/,
      )
      t.is((await recipes.fetchScheduleState(zk, path))?.lastRun !== undefined, isRecorded)
      stopping.abort()
      await running.catch(() => undefined)
    }
    t.is(new Set(times).size, times.length)
  })
}

for (const build of SINCE_0_3_0) {
  test(`a consumer of ${build.name} runs items with their own options, and the replacement of its running one`, async (t) => {
    const [old, queue] = await withDeadLetter(t, build)
    await queue.put('own options', { attempts: 9 })
    await queue.put('first', { id: 'x' })
    const runs: string[] = []
    const job = async (data: Buffer): Promise<void> => {
      if (runs.push(String(data)) === 2) await queue.put('second', { id: 'x', replace: true })
    }
    void old.consume(job, { attempts: 5, retryDelay: 1 })
    await eventually('all have run', () => runs.length === 3, HANG_MS)
    t.deepEqual(runs, ['own options', 'first', 'second'])
  })
}
