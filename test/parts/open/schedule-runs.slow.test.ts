// A schedule records how its runs end, limits their time, and runs on request.
import test from 'ava'
import { once } from 'node:events'
import { warningsLike } from '../../support.js'
import { services, withVoters } from './support.js'

const inBoth = withVoters(1)

const YEARLY = '0 0 1 1 *'
const hang = (): Promise<never> => new Promise(() => undefined)

inBoth(test, 'a schedule counts its failures in a row until a run succeeds', async (t, scene) => {
  const { world, one, two } = scene
  t.is(await two.scheduleState('a/b'), undefined)
  let runs = 0
  one.schedule('a/b', '*/5 * * * * *', async () => {
    await world.advance(500)
    if (++runs < 3) throw new Error('x'.repeat(5000))
  })
  await world.until(() => runs === 2, { timeout: 20_000 })
  await world.advance(1000)
  const state = await two.scheduleState('a/b')
  const lastRun = { time: state?.lastTime, byHand: false, error: 'x'.repeat(1000) }
  t.like(state, { failures: 2, processes: 1, running: undefined, lastRun })
  t.is(state?.lastRun?.stack?.length, 1000)
  t.is(Math.round(state!.lastRun!.duration! / 100), 5)
  await world.advance(5000)
  t.like(await two.scheduleState('a/b'), { failures: 0, lastRun: { error: undefined } })
})

inBoth(test, 'requests start one run at a time, and move no scheduled time', async (t, scene) => {
  const { world, one, two } = scene
  t.deepEqual(await two.requestRun('s'), { outcome: 'noProcess' })
  const times: number[] = []
  const both = [one, two].map((shared) =>
    shared.schedule('s', YEARLY, (_, { time }) => {
      times.push(time.getTime())
      return world.advance(2000)
    }),
  )
  await world.advance(1000)
  const { nextTime } = (await two.scheduleState('s'))!
  const answers = await Promise.all([one, two, two].map((shared) => shared.requestRun('s')))
  for (const answer of answers) t.like(answer, { time: times[0] })
  t.deepEqual(await two.requestRun('s'), { outcome: 'busy', time: times[0] })
  await world.advance(5000)
  t.is(times.length, 1)
  t.deepEqual(await two.requestRun('s'), { outcome: 'started', time: times[1] })
  await Promise.all(both.map((running) => running.stop()))
  await world.advance(1000)
  t.deepEqual(await two.requestRun('s'), { outcome: 'noProcess' })
  const lastRun = { time: times[1], byHand: true }
  t.like(await two.scheduleState('s'), { nextTime, failures: 0, lastRun })
})

inBoth(
  test,
  'a run whose process ends counts as failed, and with missed: skip blocks no request',
  async (t, scene) => {
    const { world, one, two } = scene
    for (const shared of [one, two]) {
      shared.schedule('s', YEARLY, hang, { missed: 'skip' })
      await world.advance(1000)
    }
    await two.requestRun('s')
    await one.close()
    const lastRun = { error: 'the process has ended or lost its turn during the run' }
    t.like(await two.scheduleState('s'), { running: undefined, failures: 1, lastRun })
    t.like(await two.requestRun('s'), { outcome: 'started' })
  },
)

inBoth(test, 'a run that ends during a drain is recorded', async (t, { world, one, two }) => {
  one.schedule('s', YEARLY, () => world.advance(1000))
  await world.advance(1000)
  await two.requestRun('s')
  t.true(await one.drain())
  t.like(await two.scheduleState('s'), { failures: 0, lastRun: { byHand: true } })
})

inBoth(test, 'a timeout waits for a cleanup, but not for a run that hangs', async (t, scene) => {
  const { world, one, two, errors } = scene
  t.throws(() => one.schedule('s', YEARLY, hang, { timeout: 0 }), { code: 'BAD_ARGUMENTS' })
  const steps: string[] = []
  const job = async (signal: AbortSignal, run: { held: boolean }): Promise<void> => {
    if (steps.push('start') > 1) return hang()
    await once(signal, 'abort')
    await world.advance(1000)
    steps.push(`held: ${run.held}`)
    throw signal.reason
  }
  one.schedule('s', '* * * * * *', job, { timeout: 2000 })
  await world.until(() => steps.length === 4, { timeout: 20_000 })
  t.deepEqual(steps, ['start', 'held: false', 'start', 'start'])
  t.deepEqual(errors, ['schedule s: ETIMEDOUT', 'schedule s: ETIMEDOUT'])
  t.like(await two.scheduleState('s'), { failures: 2 })
})

inBoth(test, 'the timeout of a run outlasts an expiry', async (t, { world, one, expire }) => {
  let runs = 0
  one.schedule('s', '* * * * * *', () => ++runs > 1 || hang(), { timeout: 30_000 })
  await world.until(() => runs === 1)
  await expire(one)
  await t.notThrowsAsync(world.until(() => runs > 1, { timeout: 40_000 }))
})

test.serial('only a run that holds up a later one gets a warning, and only one', async (t) => {
  const warnings = warningsLike(t, /\/schedules\/(often|seldom) .* holds up/)
  const { world, one } = await services(t, 'replicas', { size: 1 })
  one.schedule('often', '* * * * * *', hang)
  one.schedule('seldom', YEARLY, hang)
  await world.advance(1000)
  await one.requestRun('seldom')
  await world.advance(100_000)
  t.deepEqual(
    (await warnings()).map((text) => text.includes('often')),
    [true],
  )
})

test('a schedule goes on if its runs find no free space in its znode', async (t) => {
  const { world, one, zk, errors } = await services(t, 'replicas', { size: 1 })
  await zk.create('/schedules')
  await zk.setQuota('/schedules', { hardBytes: 136 })
  let runs = 0
  one.schedule('s', '* * * * * *', () => (runs += 1))
  await world.until(() => runs === 3)
  await t.throwsAsync(one.requestRun('s'), { code: 'QUOTA_EXCEEDED' })
  t.deepEqual(errors, [])
})
