// Which times of a queue's schedule get a job, and what that job inherits.
import test from 'ava'
import { Queue } from '../../../../lib/recipes/index.js'
import { scheduleWrites } from '../../../../lib/recipes/queue/schedules/schedule-format.js'
import { checkDefinition } from '../../../../lib/recipes/queue/schedules/schedule-options.js'
import type { Definition } from '../../../../lib/recipes/queue/schedules/schedule-options.js'
import { dueTimes, firstTime } from '../../../../lib/recipes/queue/schedules/schedule-times.js'
import { warningsLike } from '../../../support.js'
import { namesIn, watchesOf } from '../support.js'
import { fail, oneVoter, permit, work } from './small-state.js'
import { HOUR_MS, UNUSED_MS } from './support.js'

const EVERY = { every: 1000 }

function due(definition: Definition, nextAt: number, now: number, since = 0): unknown[] {
  const rest = { data: Buffer.of(), revision: '1', lastAt: 0, skipped: 0 }
  const times = dueTimes({ ...rest, definition, nextAt }, { now, since })
  return [times.time, times.nextAt]
}

test('a date that is stored with another time gets one job, and not early', (t) => {
  const date = Date.UTC(2028, 5, 20, 9)
  const launch = checkDefinition('a', new Date(date).toUTCString(), { timeZone: 'Asia/Tokyo' })
  t.deepEqual(due(launch, date - HOUR_MS, date - HOUR_MS), [undefined, date])
  t.deepEqual(due(launch, date, date), [date, Infinity])
  t.deepEqual(due(launch, date + HOUR_MS, date + HOUR_MS), [date + HOUR_MS, Infinity])
})

test("a queue's daily job follows its time zone, also into summer time", (t) => {
  const daily = checkDefinition('a', '0 9 * * *', { timeZone: 'Europe/Berlin' })
  const friday = Date.parse('2025-03-28T09:00+01:00')
  const saturday = friday + 24 * HOUR_MS
  t.is(firstTime(daily, friday - 1), friday)
  t.deepEqual(due(daily, friday, friday), [friday, saturday])
  t.deepEqual(due(daily, saturday, saturday), [saturday, saturday + 23 * HOUR_MS])
})

test('a scheduled time is missed if it precedes the worker, or is more than a minute ago', (t) => {
  const often = checkDefinition('a', EVERY, {})
  t.deepEqual(due(often, 100, 60_100), [100, 1100])
  t.deepEqual(due(often, 100, 60_101), [60_100, 61_100])
  t.deepEqual(due(often, 100, 5000, 1099), [100, 1100])
  t.deepEqual(due(often, 100, 5000, 1100), [1100, 2100])
  t.deepEqual(due(often, 100, 2500, 9000), [2100, 3100])
  const rare = checkDefinition('a', { every: 100_000 }, { missed: 'skip' })
  t.deepEqual(due(rare, 100, 60_100), [100, 100_100])
  t.deepEqual(due(rare, 100, 60_101), [undefined, 100_100])
  t.deepEqual(due({ ...rare, missed: 'once' }, 100, 60_101), [100, 100_100])
})

test('a scheduled job has the options of its schedule', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const options = { priority: 7, key: 'k', attempts: 2, retryDelay: 300 }
  await new Queue(zk, '/q').schedule('a', EVERY, 'data', options)
  const { nextAt } = (await queue.schedules())[0]!
  const id = `a@${nextAt.toISOString()}`
  const stop = work(queue, fail)
  await world.advance(1150)
  const job = (await queue.get(id))!
  t.like(job, { priority: 7, key: 'k', error: 'data' })
  t.is(Number(job.dueAt) - Number(job.failedAt), 300)
  await world.advance(400)
  t.like(await queue.get(id), { state: 'dead', attempts: 2 })
  await stop()
  queue.close()
  await world.advance(UNUSED_MS)
  t.like(await queue.schedules(), [{ ...options, lastAt: nextAt }])
  t.is(watchesOf(zk), 0)
})

test("only other times or another zone move a queue's schedule", async (t) => {
  const { zk, queue } = await oneVoter(t)
  const store = async (...args: Parameters<typeof queue.schedule>): Promise<Date> => {
    t.true(await queue.schedule(...args))
    return (await queue.schedules())[0]!.nextAt
  }
  t.is((await store('b', '0 9 * * *', '')).getUTCHours(), 9)
  t.is((await store('b', '0 9 * * *', '', { timeZone: 'Asia/Tokyo' })).getUTCHours(), 0)
  const first = await store('b', EVERY, '')
  t.deepEqual(await store('b', EVERY, 'new'), first)
  t.deepEqual(await store('b', EVERY, 'new', { priority: 1 }), first)
  await zk.delete(`/q/timers/${namesIn(zk, '/q/timers')[0]}`)
  t.deepEqual(await store('b', EVERY, 'new', { priority: 1 }), first)
  for (const id of ['c', 'a']) await queue.schedule(id, EVERY, '')
  t.deepEqual(
    (await queue.schedules()).map(({ id }) => id),
    ['a', 'b', 'c'],
  )
})

test('a worker removes stray timers, and restores the one that a record names', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  for (const id of ['a', 'b']) await queue.schedule(id, { every: HOUR_MS }, '')
  const timers = namesIn(zk, '/q/timers')
  for (const name of ['a@1,1', 'b@1,1', 'gone@1,1', 'other']) await zk.create(`/q/timers/${name}`)
  await zk.delete(`/q/timers/${timers[0]}`)
  const stop = work(queue, fail)
  await world.advance(500)
  await stop()
  t.deepEqual(namesIn(zk, '/q/timers').sort(), [...timers, 'other'])
})

test('more schedules than one batch all get their jobs on time, beside a later one', async (t) => {
  const { world, queue } = await oneVoter(t)
  await queue.schedule('late', { every: HOUR_MS }, '')
  await Promise.all(Array.from({ length: 66 }, (_, at) => queue.schedule(`${at}`, EVERY, '')))
  work(queue, () => new Promise(() => undefined))
  await world.advance(1300)
  t.like(await queue.counts(), { running: 1, waiting: 65 })
})

test('the warnings of schedules name the queue and the step that fails', async (t) => {
  const { world, zk } = await oneVoter(t)
  const warnings = warningsLike(t, /\/unwell-/)
  const obstacles = [
    (path: string) => zk.setData(`${path}/schedules/a`, '{'),
    (path: string) =>
      zk.setData(
        `${path}/schedules/a`,
        '{"id":"b","when":"* * * * *","revision":"1","nextAt":0}\n',
      ),
    (path: string) => permit(zk, `${path}/schedules`, 1),
    (path: string) => permit(zk, `${path}/timers`, 16),
  ]
  for (const [at, obstruct] of obstacles.entries()) {
    const queue = new Queue(zk, `/unwell-${at}`)
    await queue.schedule('a', EVERY, '')
    await obstruct(queue.path)
    const stop = work(queue, fail)
    await world.advance(1200)
    await stop()
  }
  t.deepEqual(await new Queue(zk, '/unwell-0').schedules(), [])
  await t.throwsAsync(new Queue(zk, '/unwell-2').unschedule('a'), { code: 'NO_AUTH' })
  const texts = await warnings()
  t.deepEqual(
    texts.map((text) => text.split(', and keeps trying: ')[0]),
    [
      "a worker of /unwell-0 cannot put the job of schedule 'a'",
      "a worker of /unwell-1 cannot put the job of schedule 'a'",
      'a worker of /unwell-2 cannot read the time for the schedules',
      'a worker of /unwell-3 cannot watch the schedules',
      '/unwell-0/schedules/a is not a valid schedule: store it again, or remove it',
    ],
  )
  t.regex(texts[0]!, /\/schedules\/a is not a valid schedule.*BAD_DATA/)
})

test('a date that croner refuses is stored in ISO 8601', async (t) => {
  const { queue } = await oneVoter(t)
  await queue.schedule('a', '3 June 2099 9:00pm +0200 CEST', '')
  t.like(await queue.schedules(), [{ when: '2099-06-03T21:00:00+02:00' }])
})

test('a date that was stored too late keeps its job, although its time has passed', async (t) => {
  const { world, zk, queue } = await oneVoter(t)
  const date = new Date(zk.clock.wall() + HOUR_MS).toISOString()
  const nextAt = zk.clock.wall() + 1000
  const when = date.slice(0, 19)
  const options = { missed: 'skip', timeZone: 'Asia/Tokyo' } as const
  const definition = checkDefinition('a', when, options)
  const rest = { data: Buffer.of(), revision: '1', lastAt: 0, skipped: 0 }
  for (const folder of ['schedules', 'timers']) await zk.createPath(`/q/${folder}`, '')
  await zk.multi(scheduleWrites('/q', { ...rest, definition, nextAt }, 'create'))
  await queue.schedule('a', when, '', options)
  let jobs = 0
  work(queue, () => (jobs += 1))
  await world.advance(3000)
  t.is(jobs, 1)
})
