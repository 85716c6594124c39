// Each decision of a queue has one line in the debug log, and no other line appears.
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { op } from '../../../lib/index.js'
import { bury, fail, oneVoter, permit, work } from '../recipes/queue/small-state.js'
import { useUpReserve } from '../recipes/queue/used-reserve.js'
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
    const actual = lines.map((line) =>
      line
        .replace('vivarium:queue /q: ', '')
        .replaceAll(/\d{4}-[\d-]+T[\d:.]+Z/g, 'TIME')
        .replace(/ends in \d+/, 'ends in N'),
    )
    t.deepEqual(actual.sort(), expected.sort())
  }
  return { ...scene, lines, logs }
}

const READY = "job 'a' is ready, and waits for a free consumer"
const A = { id: 'a' }

test.serial('a producer logs each change of a job or a schedule', async (t) => {
  const { zk, queue, logs } = await start(t)
  await logs(() => queue.put(''), 'job item-0100-0000000000 was put')
  await logs(() => queue.put('', { ...A, delay: 9000 }), "job 'a' was put with a delay of 9000 ms")
  await logs(
    () => queue.put('', { ...A, replace: true }),
    "a put has found job 'a' in the queue already",
    "job 'a' was replaced",
  )
  await logs(() => queue.runNow('a'), "job 'a' was made due by runNow()")
  await logs(() => queue.cancel('a'), "job 'a' was cancelled")
  await logs(() => queue.clear('waiting', { filter: () => false }))
  await logs(() => queue.clear('waiting'), 'removed 1 waiting jobs')
  for (const text of ['was stored', 'is unchanged'])
    await logs(() => queue.schedule('s', { every: 1000 }, ''), `schedule 's' ${text}`)
  await logs(() => queue.unschedule('s'), "schedule 's' was removed")
  await logs(() => queue.unschedule('s'))
  await queue.put('', { delay: 80 })
  await logs(() => permit(zk, '/q/items', 1), 'could not end the delays that are over: NO_AUTH')
  await logs(() => t.throwsAsync(queue.put('')), 'a put has failed: NO_AUTH')
})

test.serial('a queue logs how each locked job ends', async (t) => {
  const { zk, queue, logs } = await start(t)
  await queue.put('', A)
  await logs(() => queue.take(), 'loaded the names of 1 jobs', "job 'a' was removed by take()")
  await logs(() => queue.put('', A), "job 'a' was put", READY)
  await logs(
    async () => (await queue.takeLocked()).requeue(),
    "job 'a' is locked by takeLocked()",
    "job 'a' is unlocked without a result",
    `job 'a' is locked by session ${zk.id} since TIME`,
    READY,
  )
  let item = await queue.takeLocked()
  await logs(
    () => item.requeue({ delay: 50 }),
    "job 'a' goes to the end of the queue, with a delay of 50 ms",
    "job 'a' is delayed until TIME",
    READY,
  )
  item = await queue.takeLocked()
  await queue.put('', { ...A, replace: true })
  await logs(
    () => item.done(),
    "job 'a' was replaced while it ran, and runs again",
    "job 'a' was acknowledged with done()",
    READY,
  )
  item = await queue.takeLocked()
  await logs(() => item.bury(''), "job 'a' becomes a dead letter in attempt 1")
  await logs(() => queue.retryAll(), "job 'a' is back from the dead letters", READY)
  await queue.takeLocked()
  await logs(
    () => queue.cancel('a', { running: true }),
    "job 'a' was cancelled while it ran",
    "job 'a' is told to stop, because it was cancelled",
  )
  await logs(
    () => zk.close(),
    "job 'a' has lost its lock: the session has ended or is cut off",
    'stopped watching the jobs: SESSION_CLOSED',
  )
})

test.serial('a queue logs pauses, parked jobs and repairs', async (t) => {
  const { world, zk, queue, logs } = await start(t)
  await bury(queue, '')
  await logs(() => queue.pause(), 'is paused until resume() is called')
  await logs(() => queue.resume(), 'is no longer paused')
  // Both the caller and the index wait for the end.
  await logs(
    () => queue.pause({ duration: 50 }),
    'is paused for a duration',
    'the pause ends in N ms',
    'the pause ends in N ms',
    'is no longer paused',
  )
  await queue.put('', A)
  const lock = 'locks/item-0100-id=a,0000000001'
  await logs(
    () => zk.multi([op.create(`/q/${lock}`), op.setData(`/q/${lock}`, '')]),
    `job 'a' is set aside by the lock ${lock}`,
  )
  await zk.multi([op.create('/q/temporary/id=b,'), op.delete('/q/temporary/id=a,')])
  await logs(
    () => world.advance(1000),
    'deleting the marker id=b,, whose job is gone',
    "job 'a' waits until its marker id=a, is created again",
  )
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
    'loaded the names of 0 jobs',
  )
  const attempt = (...ends: string[]): string[] =>
    ['was put', 'needs a permit of the rate limit (9 per 10 ms)', 'starts attempt 1', ...ends].map(
      (text) => `job 'a' ${text}`,
    )
  await logs(
    () => queue.put('', A),
    ...attempt('has finished attempt 1', 'is completed without its result'),
  )
  await logs(
    () => queue.put('no', A),
    ...attempt(
      'has failed in attempt 1: Error',
      'has used 1 of 1 attempts',
      'becomes a dead letter in attempt 1',
    ),
  )
  await logs(
    () => world.advance(2000),
    '1 dead letters exceed keepDead',
    'removed 1 dead jobs',
    '1 completed jobs exceed keepCompleted',
  )
  await logs(() => queue.close(), 'a consumer stops (SESSION_CLOSED), with 0 jobs running')
})

test.serial('a worker logs the crashes of its jobs and the errors that stop it', async (t) => {
  const { world, zk, queue, lines } = await start(t)
  for (const [id, data] of [
    ['a', 'alone'],
    ['b', ''],
  ] as const)
    await zk.createPath(`${(await queue.put('', { id }))!.replace('items', 'begun')}@1`, data)
  const suspect = (await queue.put('', { id: 'c' }))!.replace('items', 'begun')
  for (const session of [1, 2]) await zk.createPath(`${suspect}@${session}`, 'ceded')
  const stop = work(queue, (_, { path }) => zk.delete(path), { attempts: 1, deaths: 1 })
  await world.advance(200)
  await stop()
  for (const text of ['first', 'second']) await queue.put(text)
  // Each later deletion would free a part of the reserve.
  await world.advance(10_000)
  await zk.setQuota('/q', { hardCount: 1 })
  await useUpReserve(zk, '/q')
  await t.throwsAsync(queue.consume(fail))
  for (const text of [
    "job 'a' is given up: 1 process has died while processing this item",
    "job 'c' backs off: 2 processes have died while processing this item, so it waits until",
    'the result of a job was not stored: NO_NODE',
    'jobs wait for space for their locks: QUOTA_EXCEEDED',
    'a consumer stops (QUOTA_EXCEEDED)',
  ])
    t.is(lines.filter((line) => line.includes(text)).length, 1, text)
  t.regex(lines.join(), /could not be taken: QUOTA_EXCEEDED/)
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
