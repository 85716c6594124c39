// A run of a schedule that is cut off counts as missed.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Session } from '../../../../lib/index.js'
import { requestRun, schedule } from '../../../../lib/recipes/index.js'
import type { ScheduleOptions } from '../../../../lib/recipes/index.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { oneVoter } from '../one-voter.js'
import { stepClock } from '../support.js'

const HOUR_MS = 3_600_000
const HOURLY = '0 * * * *'

type Job = (signal: AbortSignal) => unknown

const hang: Job = () => new Promise(() => undefined)
const finish: Job = () => undefined
const throwAtAbort: Job = (signal) =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('stopped'))))

interface Service {
  readonly world: Ensemble
  readonly zk: Session
  /** The time of each run, in hours after the first time. */
  readonly runs: number[]
  /** Starts the schedule in a new session, and lets its first run begin. */
  readonly start: (job: Job, options?: ScheduleOptions, expression?: string) => Promise<Session>
}

/** Leaves a schedule whose time has just come. */
async function dueSchedule(t: ExecutionContext): Promise<Service> {
  const { world, zk } = await oneVoter(t)
  const due = Math.ceil(zk.clock.wall() / HOUR_MS) * HOUR_MS
  const runs: number[] = []
  const start: Service['start'] = async (job, options, expression = HOURLY) => {
    const session = await zk.replica.openSession()
    const recording = (signal: AbortSignal, { time }: { readonly time: Date }): unknown => {
      runs.push((time.getTime() - due) / HOUR_MS)
      return job(signal)
    }
    schedule(session, 'a', expression, recording, { onError() {}, ...options }).catch(
      () => undefined,
    )
    await world.advance(200)
    return session
  }
  await (await start(finish)).close()
  stepClock(zk, due - zk.clock.wall())
  return { world, zk, runs, start }
}

for (const [missed, expected] of [
  ['once', [0, 0]],
  ['skip', [0]],
] as const) {
  test(`a run that a drain cuts off follows the option missed: ${missed}`, async (t) => {
    const { runs, start } = await dueSchedule(t)
    await (await start(throwAtAbort, { missed })).drain({ timeout: 100 })
    await (await start(finish, { missed })).close()
    await start(finish, { missed })
    t.deepEqual(runs, [...expected])
  })

  test(`a run that its signal stops follows the option missed: ${missed}`, async (t) => {
    const { runs, start } = await dueSchedule(t)
    const stop = new AbortController()
    await start(throwAtAbort, { missed, signal: stop.signal })
    stop.abort()
    await start(finish, { missed })
    t.deepEqual(runs, [...expected])
  })
}

test('a time whose runs never end gets five, and the next time gets five again', async (t) => {
  const { zk, runs, start } = await dueSchedule(t)
  for (let hour = 0; hour < 2; hour += 1) {
    for (let count = 0; count < 7; count += 1) await (await start(hang)).close()
    stepClock(zk, HOUR_MS)
  }
  t.deepEqual(runs, [0, 0, 0, 0, 0, 1, 1, 1, 1, 1])
})

test('the run of a later time makes up for one that was cut off', async (t) => {
  const { zk, runs, start } = await dueSchedule(t)
  await (await start(hang)).close()
  stepClock(zk, HOUR_MS)
  await start(finish)
  t.deepEqual(runs, [0, 1])
})

test('a time that was cut off is repeated only if the new expression has it', async (t) => {
  const { runs, start } = await dueSchedule(t)
  await (await start(hang)).close()
  await (await start(hang, {}, '0,30 * * * *')).close()
  await start(finish, {}, '30 * * * *')
  t.deepEqual(runs, [0, 0])
})

test('a run that has timed out is not repeated', async (t) => {
  const { runs, start } = await dueSchedule(t)
  await (await start(throwAtAbort, { timeout: 50 })).close()
  await start(finish)
  t.deepEqual(runs, [0])
})

test('a manual run that is cut off is repeated with its time, until it has finished', async (t) => {
  const { zk, runs, start } = await dueSchedule(t)
  await (await start(finish)).close()
  const session = await start(hang)
  await requestRun(zk, '/schedules/a')
  await session.close()
  for (const job of [hang, finish, finish]) await (await start(job)).close()
  const [, manual] = runs
  t.deepEqual(runs, [0, manual, manual, manual])
})
