/**
 * Long queues and large jobs, if only the client or only the gateway has the extension for large
 * messages.
 */
import type { ExecutionContext } from 'ava'
import type * as Clients from '../../../lib/client/index.js'
import type * as Gateway from '../../../lib/gateway/index.js'
import type * as Library from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { temporaryDirectory, warningsLike } from '../../support.js'
import { checkLargeJobs, checkLongQueue } from '../interop/large-queues.js'
import { TODAY } from './builds.js'
import type { Build } from './builds.js'
import { V0_4_0, test } from './test.js'

async function start(t: ExecutionContext, ofGateway: Build, ofClient: Build) {
  const { join } = (await import(`${ofGateway.library}index.js`)) as typeof Library
  const { serve } = (await import(`${ofGateway.library}gateway/index.js`)) as typeof Gateway
  const { connect } = (await import(`${ofClient.library}client/index.js`)) as typeof Clients
  const zk = await join({ dir: temporaryDirectory(t), size: 1, sessionTimeout: 60_000 })
  t.teardown(() => zk.close({ timeout: 0 }))
  const gateway = await serve(zk.replica, { port: 0, host: '127.0.0.1' })
  t.teardown(() => gateway.close())
  const client = await connect(`127.0.0.1:${gateway.port}`, { sessionTimeout: 40_000 })
  t.teardown(() => client.close())
  return { zk, client }
}

test('a queue with over 16 MiB of names can be counted and cleared at a gateway of 0.4.0', async (t) => {
  await checkLongQueue(t, (await start(t, V0_4_0, TODAY)).client, 9 * 2 ** 20)
})

test('a job that is too large to be moved at a gateway of 0.4.0 holds up no other', async (t) => {
  await checkLargeJobs(t, (await start(t, V0_4_0, TODAY)).client)
})

test('a replica of 0.4.0 finishes the large jobs that a client could not move', async (t) => {
  const warnings = warningsLike(t, /too large to be moved/)
  const { zk, client } = await start(t, V0_4_0, TODAY)
  const recipes = (await import(`${V0_4_0.library}recipes/index.js`)) as { Queue: typeof Queue }
  const [old, queue] = [new recipes.Queue(zk, '/jobs'), new Queue(client, '/jobs')]
  for (const id of ['dead', 'aside']) await old.put(Buffer.alloc(2 ** 20), { id })
  await old.put('', { id: 'small' })
  await (await old.takeLocked()).bury('no')
  await t.throwsAsync((await queue.takeLocked()).requeue({ atEnd: true }), {
    code: 'DATA_TOO_LARGE',
    message: /is set aside/,
  })
  await (await queue.takeLocked()).bury('no')
  t.is(await queue.retryAll(), 1)
  t.is((await warnings()).length, 2)
  t.deepEqual(await old.counts(), { waiting: 1, running: 0, delayed: 1, dead: 1 })
  t.true(await queue.cancel('small'))
  t.true(await queue.runNow('aside'))
  for (const release of [
    () => queue.runNow('aside'),
    () => queue.put('small', { id: 'aside', replace: true }),
  ]) {
    await t.throwsAsync((await queue.takeLocked()).requeue({ atEnd: true }), {
      code: 'DATA_TOO_LARGE',
    })
    t.truthy(await release())
  }
  t.is((await old.takeLocked()).id, 'aside')
  t.is(await old.retryAll(), 1)
})

test('a client of 0.4.0 gets a long listing in one answer', async (t) => {
  const { zk, client } = await start(t, TODAY, V0_4_0)
  const names = Array.from({ length: 50 }, (_, at) => `${at}`.padEnd(4000, 'x'))
  await zk.create('/a')
  await Promise.all(names.map((name) => zk.create(`/a/${name}`)))
  await client.sync()
  t.deepEqual((await client.getChildren('/a')).children, names)
})
