// A queue's stored schedules after the leader's clock was set back.
import test from 'ava'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import { warningsLike } from '../../../support.js'
import { simulated } from '../../client/simulated.js'
import { stepClock } from '../support.js'
import { oneVoter, permit } from './small-state.js'
import { HOUR_MS, YEAR_MS, stepServers, withVoters } from './support.js'

const inBoth = withVoters(1)
const DAY_MS = 24 * HOUR_MS
const SECONDLY = { interval: { every: 1000 }, cron: '* * * * * *' }

/** Starts a worker, and returns the growing list of its jobs' ids. */
function work(queue: Queue<Coordinator>): string[] {
  const ids: string[] = []
  void queue.consume((_, { id }) => void ids.push(id!))
  return ids
}

/** Removes the optional field `settled` from the record. */
async function dropRanges(zk: Session, path: string): Promise<void> {
  const [line, data] = String((await zk.getData(path)).data).split('\n')
  const { settled: _, ...rest } = JSON.parse(line!) as Record<string, unknown>
  await zk.setData(path, `${JSON.stringify(rest)}\n${data}`)
}

async function nextTimes(queue: Queue<Coordinator>): Promise<number[]> {
  return (await queue.schedules()).map(({ nextAt }) => Number(nextAt))
}

inBoth('running schedules go on after a clock that was ahead', async (t, scene) => {
  const { world, queue, worker } = scene
  const ids = work(worker)
  for (const [id, when] of Object.entries(SECONDLY)) await queue.schedule(id, when, '')
  for (const aheadMs of [YEAR_MS, 120_000]) {
    await world.advance(2500)
    stepServers(world, aheadMs)
    await world.advance(2500)
    stepServers(world, -aheadMs)
    await world.advance(2500)
    const before = ids.length
    await world.advance(2000)
    t.is(ids.length - before, 4)
  }
  t.is(new Set(ids).size, ids.length)
  for (const id of Object.keys(SECONDLY)) await queue.unschedule(id)
})

for (const lacksRanges of [false, true]) {
  const stored = lacksRanges ? 'were stored without periods' : 'were stored'
  inBoth(`a new worker corrects schedules that ${stored} a year ahead`, async (t, scene) => {
    const { world, zk, queue, worker } = scene
    stepServers(world, YEAR_MS)
    for (const [id, when] of Object.entries(SECONDLY)) {
      await queue.schedule(id, when, '')
      if (lacksRanges) await dropRanges(zk, `/jobs/schedules/${id}`)
    }
    stepServers(world, -YEAR_MS)
    const ids = work(worker)
    await world.until(() => ids.length >= 6)
    for (const id of ids) t.true(Date.parse(id.split('@')[1]!) <= zk.clock.wall())
    for (const id of Object.keys(SECONDLY)) await queue.unschedule(id)
  })
}

test('a rare schedule follows a corrected clock before its next time, and warns', async (t) => {
  const { world, zk } = await oneVoter(t)
  const warnings = warningsLike(t, /\/set-back/)
  const queue = new Queue<Coordinator>(zk, '/set-back')
  const ids = work(queue)
  await queue.schedule('a', { every: DAY_MS }, '')
  const first = await nextTimes(queue)
  stepClock(zk, YEAR_MS)
  await world.until(() => ids.length === 1)
  stepClock(zk, -YEAR_MS)
  await world.advance(31_000)
  t.deepEqual([await nextTimes(queue), ids.length], [first, 1])
  t.regex((await warnings()).join(), /^the leader's clock was set back.* "a" .*continues with/)
})

for (const lacksRanges of [false, true]) {
  const record = lacksRanges ? 'a record without periods' : 'a whole record'
  test(`a schedule waits rather than repeat its times, with ${record}`, async (t) => {
    const { world, zk } = await oneVoter(t)
    const queue = new Queue<Coordinator>(zk, `/waits-${lacksRanges}`)
    const warnings = warningsLike(t, new RegExp(queue.path))
    await queue.schedule('a', { every: 20_000 }, '')
    const ids = work(queue)
    await world.advance(130_000)
    if (lacksRanges) await dropRanges(zk, `${queue.path}/schedules/a`)
    const before = await nextTimes(queue)
    stepClock(zk, -5000)
    await world.advance(1000)
    stepClock(zk, -110_000)
    await world.advance(100_000)
    t.deepEqual([await nextTimes(queue), ids.length], [before, 6])
    await queue.unschedule('a')
    t.regex((await warnings()).join(), /^the schedule "a" .* puts no job until/)
  })
}

test('a waiting schedule notices that only the leader has set its clock forward', async (t) => {
  const { world, client } = await simulated(t, { size: 1 })
  const queue = new Queue<Coordinator>(client, '/jobs')
  await queue.schedule('a', { every: 100_000 }, '')
  stepServers(world, 100_000)
  const ids = work(queue)
  await world.until(() => ids.length === 1)
  stepServers(world, -100_000)
  stepClock(client, -100_000)
  await world.advance(31_000)
  stepServers(world, 200_000)
  await world.advance(31_000)
  t.is(ids.length, 2)
  await queue.unschedule('a')
})

test('times that had their jobs early get none when the clock reaches them again', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const ids = work(queue)
  await queue.schedule('a', { every: 10_000 }, '')
  stepClock(zk, 200_000)
  await world.advance(35_000)
  stepClock(zk, -200_000)
  await world.advance(220_000)
  const times = ids.map((id) => Date.parse(id.slice(2))).sort((a, b) => a - b)
  // Of the four times that were passed over, only the last is made up for.
  t.deepEqual(
    times.map((time) => time - times[0]!),
    Array.from({ length: 22 }, (_, at) => at * 10_000),
  )
})

test('a corrected clock leaves far times alone, and a change counts from now', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const year = new Date(zk.clock.wall()).getUTCFullYear() + 5
  stepClock(zk, YEAR_MS)
  await queue.schedule('changed', { every: 1000 }, '')
  await queue.schedule('date', `${year}-01-01T00:00:00Z`, '')
  await queue.schedule('year', `0 0 0 1 1 * ${year}`, '')
  stepClock(zk, -YEAR_MS)
  await queue.schedule('changed', { every: HOUR_MS }, '')
  const before = await nextTimes(queue)
  t.true(before[0]! <= zk.clock.wall() + HOUR_MS)
  const ids = work(queue)
  await world.advance(1000)
  t.deepEqual([await nextTimes(queue), ids], [before, []])
})

test('a schedule that cannot be moved back delays no other, and moves later', async (t) => {
  const { world, zk } = await oneVoter(t)
  const warnings = warningsLike(t, /a worker of \/held-ahead/)
  const queue = new Queue<Coordinator>(zk, '/held-ahead')
  stepClock(zk, YEAR_MS)
  for (const id of ['a', 'b']) await queue.schedule(id, { every: 1000 }, '')
  stepClock(zk, -YEAR_MS)
  await permit(zk, '/held-ahead/schedules/a', 17)
  const ids = work(queue)
  await world.advance(3500)
  t.deepEqual(new Set(ids.map((id) => id[0])), new Set('b'))
  t.true(ids.length >= 3)
  await permit(zk, '/held-ahead/schedules/a', 31)
  await world.until(() => ids.some((id) => id.startsWith('a')))
  for (const id of ['a', 'b']) await queue.unschedule(id)
  t.regex((await warnings()).join(), /cannot check the next time of schedule 'a'/)
})
