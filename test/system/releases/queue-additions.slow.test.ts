/** The znodes that a queue has gained since 0.4.0, beside a process of that release. */
import type { ExecutionContext } from 'ava'
import { connect } from '../../../lib/client/index.js'
import type * as Gateway from '../../../lib/gateway/index.js'
import type * as Library from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { temporaryDirectory } from '../../support.js'
import { V0_4_0, test } from './test.js'

const HOUR_MS = 3_600_000

/** Returns one queue at a replica of 0.4.0, and at a client of today. */
async function queues(t: ExecutionContext) {
  const { join } = (await import(`${V0_4_0.library}index.js`)) as typeof Library
  const { serve } = (await import(`${V0_4_0.library}gateway/index.js`)) as typeof Gateway
  const recipes = (await import(`${V0_4_0.library}recipes/index.js`)) as { Queue: typeof Queue }
  const zk = await join({ dir: temporaryDirectory(t), size: 1, sessionTimeout: 60_000 })
  t.teardown(() => zk.close({ timeout: 0 }))
  const gateway = await serve(zk.replica, { port: 0, host: '127.0.0.1' })
  t.teardown(() => gateway.close())
  const client = await connect(`127.0.0.1:${gateway.port}`, { sessionTimeout: 40_000 })
  t.teardown(() => client.close())
  return { old: new recipes.Queue(zk, '/jobs'), today: new Queue(client, '/jobs') }
}

test('0.4.0 takes items during a timed pause, and its own pause outlasts that', async (t) => {
  const { old, today } = await queues(t)
  await today.put('a')
  await today.pause({ duration: HOUR_MS })
  t.like(await old.counts(), { waiting: 1, running: 0 })
  t.is(String(await old.take()), 'a')
  await today.resume()
  await Promise.all([today.pause({ duration: 0 }), old.pause()])
  t.deepEqual([await old.isPaused(), await today.isPaused()], [true, true])
})

test('each release runs and replaces the items that the other has deferred', async (t) => {
  const { old, today } = await queues(t)
  for (const [one, other] of [
    [old, today],
    [today, old],
  ] as const) {
    await one.put('first', { id: 'a', attempts: 3 })
    await (await one.takeLocked()).requeue({ delay: HOUR_MS })
    t.like(await other.get('a'), { id: 'a', state: 'delayed', attempts: 0 })
    await other.put('second', { id: 'a', replace: true, delay: 0 })
    const item = await other.takeLocked()
    t.is(String(item.data), 'second')
    await item.done()
  }
})
