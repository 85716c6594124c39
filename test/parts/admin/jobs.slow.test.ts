// `/metrics` counts the jobs of this process, in a bounded number of series.
import test from 'ava'
import { admin } from '../../../lib/admin/index.js'
import { inBoth } from '../open/support.js'
import { ask } from './support.js'

inBoth(test.serial, 'jobs are counted by queue, and paths need the token', async (t, scene) => {
  const { world, one } = scene
  const handler = admin(one, { token: 'secret' })
  t.teardown(() => handler.close())
  const first = one.queue('a"b')
  first.work((value) => value === 1 || Promise.reject(new Error('no')), { attempts: 2 })
  for (const value of [1, 2]) await first.put(value)
  await world.advance(3000)
  const others = Array.from({ length: 102 }, (_, index) => one.queue(`q${index}`))
  for (const queue of others) queue.work(() => undefined)
  await Promise.all(others.map((queue) => queue.put(1)))
  await world.advance(3000)

  const { body } = await ask(handler, '/metrics', { headers: { authorization: 'Bearer secret' } })
  for (const line of [
    'vivarium_jobs_total{queue="/queues/a\\"b",outcome="finished"} 1',
    'vivarium_jobs_total{queue="/queues/a\\"b",outcome="failed"} 2',
    'vivarium_job_seconds_bucket{queue="/queues/a\\"b",le="1800"} 3',
    'vivarium_jobs_total{outcome="finished"} 3',
  ])
    t.true(body.includes(`\n${line}\n`), line)
  t.is(body.match(/^vivarium_job_seconds_count/gm)?.length, 101)
  const { body: forStrangers } = await ask(handler, '/metrics')
  t.notRegex(forStrangers, /queue=/)
  t.regex(forStrangers, /^vivarium_job_seconds_count 105$/m)
})
