// A cron run that fails, is interrupted or is missed shows in the metrics of other processes.
import test from 'ava'
import { scheduleLines } from '../../../lib/admin/schedule-metrics.js'
import type { Shared } from '../../../lib/index.js'
import { inBoth, services } from '../open/support.js'
import { ask, unlocked } from './support.js'

const EVERY_MINUTE = '* * * * *'

/** About 25 s of virtual time pass meanwhile. */
async function scrape(shared: Shared): Promise<Record<string, number>> {
  const handler = unlocked(shared)
  const { body } = await ask(handler, '/metrics')
  handler.close()
  const series = /^vivarium_schedule_\w+\{schedule="\/schedules\/s"(?:,reason="(\w+)")?\} (.+)$/gm
  return Object.fromEntries(
    [...body.matchAll(series)].map(([, name = 'overdue', value]) => [name, Number(value)]),
  )
}

inBoth(test, 'failed and interrupted runs stay counted after a success', async (t, scene) => {
  const { world, one, two } = scene
  let runs = 0
  one.schedule('s', EVERY_MINUTE, async () => {
    if (++runs === 1) throw new Error('fails')
    await new Promise(() => undefined)
  })
  await world.until(() => runs === 2, { timeout: 190_000 })
  await world.advance(500)
  t.deepEqual(await scrape(two), { failed: 1, interrupted: 0, missed: 0, overdue: 0 })
  await one.close()
  await world.advance(500)
  t.like(await scrape(two), { failed: 1, interrupted: 1 })
  two.schedule('s', EVERY_MINUTE, () => (runs += 1))
  await world.until(() => runs === 4, { timeout: 190_000 })
  t.like(await scrape(two), { failed: 1, interrupted: 1, missed: 0 })
})

for (const [missed, kind] of [
  ['once', 'replicas'],
  ['skip', 'clients'],
] as const) {
  test(`each time during a long drain runs or counts as missed (${missed}, ${kind})`, async (t) => {
    const { world, one, two } = await services(t, kind)
    const times: number[] = []
    let finish = (): void => undefined
    const long = new Promise<void>((resolve) => (finish = resolve))
    const start = (shared: Shared): unknown =>
      shared.schedule('s', '*/3 * * * *', (_, { time }) => (times.push(time.getTime()), long), {
        missed,
      })
    start(one)
    await world.until(() => times.length === 1, { timeout: 190_000 })
    start(two)
    const draining = one.drain({ timeout: 600_000 })
    await world.advance(430_000)
    t.deepEqual(one.zk.jobs.names, ['the schedule "s"'])
    t.true((await scrape(two))['overdue']! >= 250)
    finish()
    t.true(await draining)
    await world.advance(2000)
    t.is(times.length, missed === 'once' ? 2 : 1)
    t.deepEqual(await scrape(two), {
      failed: 0,
      interrupted: 0,
      missed: 3 - times.length,
      overdue: 0,
    })
  })
}

inBoth(
  test,
  'a record without counts has metrics, and an outage counts at most 100 times',
  async (t, scene) => {
    const { world, one, zk } = scene
    const time = new Date(zk.clock.wall() - 86_400_000).toISOString()
    const record = {
      expression: '* * * * *',
      timeZone: 'UTC',
      settled: [[time, time]],
      failures: 0,
    }
    await zk.createPath('/schedules/s', JSON.stringify(record))
    await world.advance(500)
    t.true((await scrape(one))['overdue']! > 86_000)
    one.schedule('s', EVERY_MINUTE, () => undefined)
    await world.advance(2000)
    t.like(await scrape(one), { failed: 0, missed: 100 })
  },
)

test('the series without a label covers the schedules that are not named', (t) => {
  const all = Array.from({ length: 103 }, (_, index) => ({
    path: `/schedules/${index}`,
    lost: { failed: 1 },
    overdueMs: 0,
  }))
  t.true(
    scheduleLines(all, () => true).includes('vivarium_schedule_lost_runs_total{reason="failed"} 3'),
  )
  t.notRegex(scheduleLines(all, () => false).join(), /schedule=/)
})
