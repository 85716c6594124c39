// Results, progress, cancellation, backoff and stored schedules at a gateway and at Apache
// ZooKeeper.
import { once } from 'node:events'
import test from 'ava'
import { open } from 'vivarium'
import { codeOf, eventually } from '../../support.js'
import { targets } from './targets.js'

const HOUR_MS = 3_600_000

for (const target of targets(test)) {
  const run = target.missing === undefined ? test.serial : test.serial.skip

  run(`${target.name}: a client follows, cancels and schedules the jobs of another`, async (t) => {
    const { port } = await target.server()
    const options = { connect: `127.0.0.1:${port}`, sessionTimeout: 60_000, timeout: 60_000 }
    await using producer = await open(options)
    await using worker = await open({ ...options, onError: () => undefined })
    const jobs = producer.queue<string>('jobs').withResults<string>()
    const aborts: unknown[] = []
    worker
      .queue<string>('jobs')
      .withResults<string>()
      .work(
        async (value, item) => {
          item.progress('begun')
          if (value === 'failing') throw new Error('no luck')
          if (value === 'endless') {
            await once(item.signal, 'abort')
            aborts.push(item.signal.reason.code)
          }
          return value.toUpperCase()
        },
        { keepCompleted: { count: 1000 }, attempts: 2, retryDelay: () => HOUR_MS },
      )

    await jobs.put('endless', { id: 'a', key: 'k' })
    await jobs.put('next', { id: 'b', key: 'k' })
    const results = Promise.all([codeOf(jobs.result('a')), jobs.result('b')])
    await eventually('progress shows', async () => (await jobs.get('a'))?.progress === 'begun')
    t.true(await jobs.cancel('a', { running: true }))
    t.deepEqual(await results, ['NO_RESULT', 'NEXT'])
    t.deepEqual(aborts, ['JOB_CANCELLED'])
    t.like(await jobs.get('b'), { state: 'completed', result: 'NEXT', progress: 'begun' })

    await jobs.put('failing', { id: 'c' })
    await eventually('a retry waits', async () => (await jobs.get('c'))?.state === 'delayed')
    t.true(Number((await jobs.get('c'))!.dueAt) > Date.now() + HOUR_MS / 2)
    await jobs.runNow('c')
    await t.throwsAsync(jobs.result('c'), { code: 'JOB_FAILED', message: /no luck/ })

    t.true(await jobs.schedule('d', { every: 1000 }, 'tick'))
    t.false(await jobs.schedule('d', { every: 1000 }, 'tick'))
    const lastAt = async (): Promise<Date | undefined> => (await jobs.schedules())[0]!.lastAt
    await eventually('a job is put', async () => (await lastAt()) !== undefined)
    t.is(await jobs.result(`d@${(await lastAt())!.toISOString()}`), 'TICK')
    t.true(await jobs.unschedule('d'))
    t.deepEqual(await jobs.schedules(), [])
  })
}
