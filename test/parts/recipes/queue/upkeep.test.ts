// What a queue's sessions watch, register, measure and clean up besides running jobs.
import test from 'ava'
import { op } from '../../../../lib/index.js'
import { JobThrottle } from '../../../../lib/recipes/queue/working/job-throttle.js'
import { fetchOldestAgeMs } from '../../../../lib/recipes/old-queue/index/item-scan.js'
import { estimateSkewMs } from '../../../../lib/recipes/old-queue/index/leader-clock.js'
import { fetchNamesOf } from '../../../../lib/recipes/old-queue/index/name-lookups.js'
import { knownIndex } from '../../../../lib/recipes/old-queue/index/queue-index.js'
import { EndedJobs } from '../../../../lib/recipes/old-queue/outcomes/ended-jobs.js'
import { namesIn, stepClock, watchesOf } from '../support.js'
import {
  clientOf,
  fail,
  listenersOf,
  oneVoter,
  permit,
  pretendZooKeeper,
  work,
} from './small-state.js'
import { PersistentQueue } from './item-kinds.js'

test('a session registers its greatest retry delay exactly while a job has failed', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const names = (): string[] => namesIn(zk, '/q/retries').filter((name) => name.startsWith('delay'))
  const delaysAfter = async (ms: number): Promise<string> => {
    await world.advance(ms)
    return names()
      .map((name) => name.split('-')[1])
      .join()
  }
  const start = (retryDelay: number) => work(queue, fail, { attempts: 2, retryDelay })
  start(50_000)
  t.is(await delaysAfter(100), '')
  await queue.put('', { id: 'a' })
  t.is(await delaysAfter(100), '50000')
  const first = names()
  start(40_000)
  await world.advance(5100)
  t.deepEqual(names(), first)
  const stop = start(60_000)
  t.is(await delaysAfter(100), '60000')
  await stop()
  t.is(await delaysAfter(100), '50000')
  await zk.delete(`/q/retries/${names()[0]}`)
  t.is(await delaysAfter(5100), '50000')
  await queue.cancel('a')
  t.is(await delaysAfter(5100), '')
})

test('a worker deletes the records of items that are gone, and nothing else', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await queue.pause()
  const path = await queue.put('')
  const recordsOf = (name: string): string[] => [
    `begun/${name}@1`,
    `begun/${name}@2`,
    `retries/${name}`,
    `retries/${name}@1-0`,
  ]
  const [own, foreign] = [recordsOf('item-0100-0000000000'), recordsOf('item-of-a-later-release')]
  const orphans = [0, 2, 3].map((at) => recordsOf(`item-0100-1.${at}`)[at]!)
  const all = [...own, ...foreign, ...orphans]
  for (const name of all) await zk.createPath(`/q/${name}`)
  const left = (): string[] => all.filter((name) => zk.existsSync(`/q/${name}`))
  work(queue, fail)
  await world.advance(100)
  t.deepEqual(left(), [...own, ...foreign])
  await zk.delete(path)
  await world.advance(100)
  t.deepEqual(left(), foreign)
})

test('a queue at the root takes only the items that are in their own folders', async (t) => {
  const { world, zk, queue } = await oneVoter(t, '/')
  for (const [at, session] of [zk, await clientOf(world)].entries()) {
    await queue.pause()
    const taking = new PersistentQueue<typeof session>(session, '/').take()
    await world.advance(100)
    for (const stem of [
      'items/item-1-1.',
      'temporary/item-1-000000000',
      'other/item-1-1.',
      'items/x/item-1-000000000',
    ])
      await zk.createPath(`/${stem}${at}`)
    await queue.put('mine')
    await world.advance(100)
    t.is(knownIndex(session.current, '/')?.size, 1)
    await queue.resume()
    t.is(String(await taking), 'mine')
  }
})

test('an index counts the states of its items as a listing does', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  for (const delay of [0, 0, 0, 0, 0, 9000]) await queue.put('', { delay })
  let runs = 0
  work(queue, (data) => (runs++ === 0 ? fail(data) : new Promise(() => undefined)), { attempts: 2 })
  await world.advance(100)
  await queue.pause()
  const counts = { waiting: 0, running: 0, delayed: 0 }
  t.deepEqual(await knownIndex(zk.current, '/q')?.tally(counts), ['item-0100-0000000001'])
  t.deepEqual(counts, { waiting: 3, running: 0, delayed: 2 })
  t.like(await queue.counts(), { ...counts, running: 1 })
})

test('the age of a queue is that of the item which has been due longest', async (t) => {
  const { world, zk } = await oneVoter(t)
  const rows: [older: string, newer: string, seconds: number | undefined][] = [
    ['9-0000000001', '1-0000000002', 2],
    ['9-15.9', '1-15.10', 2],
    ['1-15.9', '1-25.1', 2],
    ['1-15.9', '1-0000000001', 2],
    ['1-after-9000-0000000001', '1-0000000002', 1],
    ['1-after-1000-15.1', '1-after-9000-15.2', 1],
    ['1-after-9000-15.1', '1-after-9000-15.2', undefined],
  ]
  for (const column of [0, 1] as const) {
    for (const [at, { [column]: name }] of rows.entries())
      await zk.createPath(`/${at}/${name.includes('.') ? 'temporary' : 'items'}/item-${name}`)
    await world.advance(1000)
  }
  for (const [at, [, , seconds]] of rows.entries()) {
    const ageMs = await fetchOldestAgeMs(zk, `/${at}`)
    t.is(ageMs && Math.round(ageMs / 1000), seconds)
  }
  stepClock(zk, -5000)
  t.is(await fetchOldestAgeMs(zk, '/0'), 0)
})

test("a producer compares its clock with the leader's once a second, and after a step", async (t) => {
  const { world, zk } = await oneVoter(t)
  const client = await clientOf(world)
  await zk.create('/q')
  const seconds = async (): Promise<number> =>
    Math.round((await estimateSkewMs(client, '/q')) / 1000)
  stepClock(client, zk.clock.wall() - client.clock.wall())
  t.is(await estimateSkewMs(client, '/q'), 0)
  stepClock(client, 5000)
  t.is(await seconds(), -5)
  stepClock(client, -8000)
  t.is(await seconds(), 3)
  await permit(zk, '/q', 1)
  t.is(await seconds(), 3)
  await world.advance(1000)
  t.is(await seconds(), 0)
})

test('a folder of more than 100 names is watched until its lookups have ceased', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  await zk.createPath('/q/begun')
  await zk.multi(Array.from({ length: 100 }, (_, at) => op.create(`/q/begun/${at}@a`)))
  const look = async (): Promise<unknown[]> => [
    (await fetchNamesOf(zk, '/q', 'begun', ['7'])).join(),
    watchesOf(zk),
  ]
  t.deepEqual(await look(), ['7@a', 0])
  for (const name of ['7@b', '7@c', 'x', 'y']) await zk.create(`/q/begun/${name}`)
  for (const names of ['7@a,7@b,7@c', '7@b,7@c', '7@c']) {
    t.deepEqual(await look(), [names, 1])
    await zk.delete(`/q/begun/${names.slice(0, 3)}`)
  }
  await world.advance(5100)
  t.deepEqual([watchesOf(zk), await look()], [0, ['', 1]])
  await queue[Symbol.asyncDispose]()
  await t.throwsAsync(queue.take(), { code: 'SESSION_CLOSED', message: /the queue is closed/ })
  t.is(watchesOf(zk), 0)
})

test('ended jobs are read once, and stay sorted if an older one shows up late', async (t) => {
  const { zk } = await oneVoter(t)
  const jobs = new EndedJobs(zk, '/q', 'dead', async (_, __, names) => {
    const read = Array.from(names, Number).map((czxid) => ({
      path: `/q/dead/${czxid}`,
      order: 0,
      czxid,
      bytes: czxid,
    }))
    if (read[0]?.czxid === 9) await zk.delete('/q/dead/9')
    return read
  })
  for (const czxid of [2, 8, 1, 9, 4]) {
    await zk.createPath(`/q/dead/${czxid}`)
    await jobs.update()
  }
  await zk.delete('/q/dead/2')
  t.deepEqual(
    [Array.from(jobs.all.values(), ({ czxid }) => czxid), jobs.bytes, jobs.newest?.czxid],
    [[1, 4, 8], 13, 8],
  )
  await zk.close()
  await t.throwsAsync(jobs.update(), { code: 'SESSION_CLOSED' })
})

test('a job waits up to a second for a permit, and otherwise suspends its worker', async (t) => {
  const { world, zk } = await oneVoter(t)
  const { signal } = new AbortController()
  const throttleOf = (limit: number, interval: number): JobThrottle =>
    new JobThrottle(zk, `/${interval}`, { limit, interval }, () => undefined)
  t.is(throttleOf(21, 1000).capacity, 5)
  const near = throttleOf(1, 900)
  t.false(await near.permit(signal, () => false))
  const start = world.now
  t.false(await near.permit(signal, () => false))
  t.false(await near.permit(AbortSignal.abort(), () => true))
  t.true(world.now - start < 300, 'an unwanted job does not wait for its permit')
  const waiting = near.permit(signal, () => true)
  t.deepEqual([near.capacity, await waiting, near.capacity], [0, true, 1])
  const far = throttleOf(1, 2000)
  t.deepEqual(
    [await far.permit(signal, () => true), await far.permit(signal, () => true)],
    [true, false],
  )
  await world.advance(1700)
  t.is(far.capacity, 0)
  await world.advance(200)
  t.is(far.capacity, 1)
})

test('a shutdown can name each call of a queue that it waits for', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const putting = queue.put('')
  t.true(zk.jobs.names.includes('a put into /q/items'))
  const path = await putting
  const item = await queue.takeLocked()
  t.deepEqual(zk.jobs.names, [`the item ${path}`])
  await item[Symbol.asyncDispose]()
  const taking = queue.take()
  t.true(zk.jobs.names.includes('a take from /q'))
  await taking
  const stop = work(queue, fail)
  await world.advance(50)
  t.deepEqual(zk.jobs.names, ['the consumer of /q'])
  await stop()
  t.deepEqual(zk.jobs.names, [])
})

test('a steady producer keeps one keep-alive node, and an idle one leaves nothing', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const listeners = listenersOf(zk)
  const anchors = (): string[] =>
    namesIn(zk, '/q/temporary').filter((name) => name.startsWith('anchor'))
  await queue.put('')
  t.deepEqual([anchors(), listeners.size], [[], 0])
  await queue.put('', { id: 'a', delay: 100 })
  const [first] = anchors()
  await world.advance(900)
  await queue.put('', { key: 'k' })
  await queue.pause({ duration: 100 })
  t.deepEqual(anchors(), [first!])
  await world.advance(1100)
  t.deepEqual([anchors(), listeners.size], [[], 0])
})

test('an index catches up with changes that a repaired replica has sent no event for', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const follow = zk.follow.bind(zk)
  let onRepair: (() => void) | undefined
  zk.follow = (path, extent, { onState }) => {
    onRepair = onState
    return follow(path, extent, { onEvent: () => undefined, onState })
  }
  const item = 'item-0100-id=a,0000000000'
  const names = [
    'locks/paused',
    `begun/${item}@1`,
    `retries/${item}`,
    `retries/${item}@1-0`,
    'retries/delay-1-1-1',
    'temporary/id=a,',
    `items/${item}`,
    'temporary/item-0100-1.1',
  ]
  for (const name of names) await zk.createPath(`/q/${name}`)
  const taking = queue.take()
  await world.advance(50)
  const index = knownIndex(zk.current, '/q')!
  const { deliveries, errorRecords, overrides } = index.records
  const parts = [
    index,
    deliveries,
    errorRecords,
    overrides,
    index.retries.registrations,
    index.markers.byName,
  ]
  t.deepEqual(
    parts.map(({ size }) => size),
    [2, 1, 1, 1, 1, 1],
  )
  await zk.multi([
    op.create('/q/items/item-0200-0000000001', 'new'),
    ...names.map((name) => op.delete(`/q/${name}`)),
  ])
  Object.assign(zk.scope.state, { generation: zk.scope.state.generation + 1 })
  onRepair?.()
  await world.advance(50)
  // The index gets no event for the taken item either.
  t.deepEqual(
    parts.map(({ size }) => size),
    [1, 0, 0, 0, 0, 0],
  )
  t.is(String(await taking), 'new')
})

test('a repeated sequence number makes puts temporary, but only at Apache ZooKeeper', async (t) => {
  const { zk, queue } = await oneVoter(t)
  await zk.createPath('/q/items/item-0100-0000000001')
  await t.throwsAsync(queue.put(''), { code: 'NODE_EXISTS' })
  pretendZooKeeper(zk)
  for (const text of 'ab') t.regex(await queue.put(text), /^\/q\/temporary\//)
  const other = new PersistentQueue(zk, '/other')
  for (const text of 'ab') t.regex(await other.put(text), /^\/other\/items\//)
})
