// Each decision of a queue has one line in the debug log, and no other line appears.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Queue } from '../../../lib/recipes/index.js'
import { fail, oneVoter, permit, work } from '../recipes/queue/small-state.js'
import { logged } from './support.js'

async function start(t: ExecutionContext) {
  const lines = logged(t, 'vivarium:queue,vivarium:unexpected')
  const scene = await oneVoter(t)
  /** Compares the lines from the step's start until 100 ms after its end, in any order. */
  const logs = async (step: () => unknown, ...expected: string[]): Promise<void> => {
    await scene.world.advance(20)
    lines.length = 0
    await step()
    await scene.world.advance(100)
    // The log of the queue has its own lines, as that of a store has.
    const actual = lines
      .filter((line) => !line.startsWith('vivarium:queue /q/log: '))
      .map((line) =>
        line.replace('vivarium:queue /q: ', '').replaceAll(/\d{4}-[\d-]+T[\d:.]+Z/g, 'TIME'),
      )
    t.deepEqual(actual.sort(), expected.sort())
  }
  return { ...scene, lines, logs }
}

const READY = "job 'a' is ready, and waits for a free consumer"
const A = { id: 'a' }

test.serial('a producer logs each change of a job or a schedule', async (t) => {
  const { zk, queue, logs } = await start(t)
  await logs(() => queue.put(''), 'job #1 was put')
  await logs(() => queue.put('', { ...A, delay: 9000 }), "job 'a' was put with a delay of 9000 ms")
  await logs(
    () => queue.put('', { ...A, replace: true, delay: 9000 }),
    "job 'a' was replaced with a delay of 9000 ms",
  )
  await logs(() => queue.put('', A), "a put has found job 'a' in the queue already")
  await logs(() => queue.runNow('a'), "job 'a' was made due by runNow()")
  await logs(() => queue.cancel('a'), "job 'a' was cancelled")
  await logs(() => queue.clear('waiting', { filter: () => false }))
  await logs(() => queue.clear('waiting'), 'job #1 was removed from the waiting jobs')
  for (const text of ['was stored', 'is unchanged'])
    await logs(() => queue.schedule('s', { every: 1000 }, ''), `schedule 's' ${text}`)
  await logs(() => queue.unschedule('s'), "schedule 's' was removed")
  await logs(() => queue.unschedule('s'))
  await logs(() => queue.pause(), 'is paused until resume() is called')
  await logs(() => queue.resume(), 'is no longer paused')
  await logs(() => queue.pause({ duration: 50 }), 'is paused for 50 ms')
  await permit(zk, '/q/log', 1)
  await logs(() => t.throwsAsync(queue.put('')), "the write 'put' has failed: NO_AUTH")
})

test.serial('a queue logs how each locked job ends', async (t) => {
  const { zk, queue, logs } = await start(t)
  await queue.put('', A)
  await logs(() => queue.take(), "job 'a' is completed")
  await queue.put('', A)
  await logs(
    async () => (await queue.takeLocked()).requeue(),
    "job 'a' is released without a result",
  )
  let item = await queue.takeLocked()
  await logs(
    () => item.requeue({ delay: 50 }),
    "job 'a' goes to the end of the queue, with a delay of 50 ms",
  )
  item = await queue.takeLocked()
  await queue.put('', { ...A, replace: true })
  await logs(() => item.done(), "job 'a' was replaced, cancelled or lost while it ran")
  item = await queue.takeLocked()
  await logs(() => item.bury(''), "job 'a' becomes a dead letter in attempt 1")
  await logs(() => queue.retryAll(), "job 'a' is back from the dead letters")
  await queue.takeLocked()
  await logs(
    () => queue.cancel('a', { running: true }),
    "job 'a' was cancelled",
    "job 'a' is told to stop: JOB_CANCELLED",
  )
  await logs(() => zk.close(), "job 'a' is lost: the session has ended or is cut off")
})

test.serial('a busy worker logs why a job waits, whenever that changes', async (t) => {
  const { queue, logs } = await start(t)
  await queue.put('')
  work(queue, () => new Promise(() => undefined))
  await logs(() => queue.put('', A), "job 'a' was put", READY)
  await logs(
    () => queue.pause(),
    'is paused until resume() is called',
    "job 'a' waits because the queue is paused",
  )
  await logs(() => queue.resume(), 'is no longer paused', READY)
})

test.serial('a worker logs its start, its attempts, its retention and its end', async (t) => {
  const { world, zk, queue, logs } = await start(t)
  const options = {
    concurrency: 2,
    attempts: 1,
    rate: { limit: 9, interval: 10 },
    keepDead: { count: 0 },
    keepCompleted: { age: 0 },
  }
  await logs(
    () => work(queue, (data) => (data.length > 0 ? fail(data) : /a/), options),
    `a consumer starts in session ${zk.id}, with concurrency 2`,
  )
  const attempt = (...ends: string[]): string[] =>
    ['was put', 'needs a permit of the rate limit (9 per 10 ms)', 'starts attempt 1', ...ends].map(
      (text) => `job 'a' ${text}`,
    )
  await logs(
    () => queue.put('', A),
    ...attempt('has finished attempt 1', 'is completed'),
    'the result of /q#1 was not stored',
  )
  await logs(
    () => queue.put('no', A),
    ...attempt('has failed in attempt 1: Error', 'becomes a dead letter in attempt 1'),
  )
  await logs(
    () => world.advance(2000),
    'removed the oldest 1 dead jobs',
    'removed the oldest 1 completed jobs',
  )
  await logs(() => queue.close(), 'a consumer stops (SESSION_CLOSED), with 0 jobs running')
})

test.serial('a worker logs the crashes of its jobs', async (t) => {
  const { world, zk, queue, lines } = await start(t)
  const crash = async (deaths: number): Promise<void> => {
    const session = await zk.replica.openSession()
    work(new Queue(session, '/q'), () => new Promise(() => undefined), { deaths })
    await world.advance(200)
    await world.expire(session)
  }
  await queue.put('', A)
  for (const deaths of [1, 1]) await crash(deaths)
  await queue.put('', { id: 'b' })
  for (const deaths of [3, 3, 3]) await crash(deaths)
  for (const text of [
    /job 'a' has crashed: the session that ran it has ended/,
    /job 'a' is given up: 1 process has died while processing this item/,
    /job 'b' backs off for \d+ ms: 2 processes have died while processing this item/,
    /job 'b' backs off after its crashes, until /,
  ])
    t.is(lines.filter((line) => text.test(line)).length, 1, String(text))
})

test.serial('a worker logs the missed, served and skipped times of a schedule', async (t) => {
  const { world, queue, lines } = await start(t)
  await queue.schedule('s', { every: 1000 }, '', { overlap: false })
  await world.advance(2200)
  let runs = 0
  work(queue, () => runs++ > 0 && new Promise(() => undefined))
  await world.advance(2200)
  const served = 'has put the job of TIME, and is next due at TIME'
  t.deepEqual(
    lines.flatMap((line) => line.split("schedule 's' ")[1]?.replaceAll(/\d\S+Z/g, 'TIME') ?? []),
    [
      'was stored',
      'has missed times since TIME',
      served,
      served,
      'skips a time: its last job is unfinished',
      'has put no job, and is next due at TIME',
    ],
  )
})
