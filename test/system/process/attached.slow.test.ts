/** Worker threads of the application with Views of their own at the replica of their process. */
import { MessageChannel } from 'node:worker_threads'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { join } from '../../../lib/index.js'
import type { JoinOptions, Session } from '../../../lib/index.js'
import { RawClient } from '../../parts/gateway/raw-client.js'
import { Attached, Blockade } from './attached.js'
import { Remote } from '../remote.js'
import { codeOf, eventually, temporaryDirectory } from '../../support.js'

/** A session timeout so long that no test can pass by waiting for an expiry. */
const LONG = 3_600_000

async function joined(t: ExecutionContext): Promise<Session> {
  const zk = await join({ dir: temporaryDirectory(t), sessionTimeout: LONG })
  t.teardown(() => zk.close())
  return zk
}

/** Waits until only the main thread has a View and a session. */
async function alone({ replica }: Session): Promise<void> {
  await eventually('only the main thread is left', () => {
    return replica.metrics()['views'] === 1 && replica.status().sessions === 1
  })
}

test.serial(
  'a worker reads its own writes from its memory, and watches fire before the new state can be read',
  async (t) => {
    const zk = await joined(t)
    await zk.create('/a', '0')
    await zk.create('/b', '0')
    const [writer, listener] = await Promise.all([Attached.start(t, zk), Attached.start(t, zk)])
    await listener.call('watch', '/a')
    const expected = Array.from({ length: 200 }, (_, index) => String(index + 1))
    const [seen] = await Promise.all([
      writer.call('writeAndRead', '/a', 200),
      listener.call('writeAndRead', '/b', 50),
    ])
    t.deepEqual(seen, expected)
    await eventually('the last event', async () => (await listener.call('events')).length >= 200)
    t.deepEqual(await listener.call('events'), expected)
    t.deepEqual(await listener.call('status'), { ownSessions: 1, watches: 1, id: 1 })
    t.is(zk.replica.status().ownSessions, 1)
    t.is(zk.replica.status().watches, 0)
  },
)

for (const how of ['is terminated', 'dies of an error', 'closes its session'] as const) {
  test.serial(
    `the ephemerals, View and session of a worker are removed when it ${how}`,
    async (t) => {
      const zk = await joined(t)
      const worker = await Attached.start(t, zk, { sessionTimeout: LONG })
      await worker.call('create', '/e', '', true)
      await zk.sync()
      t.not(zk.existsSync('/e'), null)
      if (how === 'is terminated') await worker.worker.terminate()
      if (how === 'dies of an error') await worker.call('throw')
      if (how === 'closes its session') await worker.call('close')
      await eventually('the ephemeral is gone', () => zk.existsSync('/e') === null)
      t.is(await worker.ended, how === 'closes its session' ? 0 : 1, 'and it ends by itself')
      t.is(worker.errors.length, how === 'dies of an error' ? 1 : 0)
      await alone(zk)
      t.is(zk.state, 'connected')
    },
  )
}

test.serial('fifty threads that join and end leave no View and no session', async (t) => {
  const zk = await joined(t)
  for (let round = 0; round < 50; round += 1) {
    // A thread may attach to its own replica too; that costs a test less than a worker.
    const other = await join({ port: zk.replica.attach(), sessionTimeout: LONG })
    await other.create('/e', '', { ephemeral: true })
    if (round % 25 === 0) {
      const worker = await Attached.start(t, other, { sessionTimeout: LONG })
      await worker.worker.terminate()
    }
    await other.close()
  }
  await alone(zk)
  t.is(zk.existsSync('/e'), null)
  t.is(zk.replica.metrics()['requestsPending'], 0)
})

test.serial('a blocked main thread does not keep a worker from writing', async (t) => {
  const zk = await joined(t)
  await zk.create('/a')
  const worker = await Attached.start(t, zk)
  const counter = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)
  const written = new Int32Array(counter)
  const writing = worker.call('writeUntil', '/a', counter, 100)
  // Blocks this thread until the worker has made progress.
  for (let count = 0; count <= 100; count = Atomics.load(written, 0)) {
    if (Atomics.wait(written, 0, count, 30_000) === 'timed-out') return t.fail('it does not write')
  }
  await writing
  await zk.sync()
  t.is(zk.getDataSync('/a').stat.version, 100)
})

test.serial(
  'a worker that is blocked for too long loses its session, knows it at once, and disturbs nobody',
  async (t) => {
    const zk = await joined(t)
    const worker = await Attached.start(t, zk, { sessionTimeout: 5000 })
    await worker.call('create', '/e', '', true)
    const blockade = await Blockade.begin(t, worker)
    await eventually('the ephemeral is gone', () => zk.existsSync('/e') === null)
    await zk.create('/meanwhile')
    t.deepEqual(await blockade.end(), [true, false])
    await eventually('it is told', async () => (await worker.call('states')).includes('expired'))
    t.is(zk.state, 'connected')
  },
)

test.serial('closing the replica closes the sessions of its workers cleanly', async (t) => {
  const dir = temporaryDirectory(t)
  const zk = await join({ dir, sessionTimeout: LONG })
  const worker = await Attached.start(t, zk, { sessionTimeout: LONG })
  await worker.call('create', '/e', '', true)
  await zk.close()
  await eventually('it is told', async () => (await worker.call('states')).includes('closed'))
  t.deepEqual(await worker.call('states'), ['closed'])
  t.is(await codeOf(worker.call('create', '/late', '', false)), 'SESSION_CLOSED')
  t.throws(() => zk.replica.attach(), { code: 'SESSION_CLOSED' })
  const next = await join({ dir })
  t.teardown(() => next.close())
  t.is(next.existsSync('/e'), null)
})

test.serial('closing a replica waits for a blocked worker up to the timeout', async (t) => {
  const zk = await joined(t)
  const worker = await Attached.start(t, zk)
  const blockade = await Blockade.begin(t, worker)
  await zk.close({ timeout: 200 })
  t.deepEqual(
    await blockade.end(),
    [true, false],
    'it knows before another process can take the slot',
  )
  await eventually('it is told', async () => (await worker.call('states')).length > 0)
  t.is(await codeOf(worker.call('create', '/late', '', false)), 'SESSION_CLOSED')
})

test.serial('the ephemerals of a blocked worker are removed when the replica closes', async (t) => {
  const dir = temporaryDirectory(t)
  const other = await Remote.join(t, { dir })
  const zk = await join({ dir, sessionTimeout: LONG })
  const worker = await Attached.start(t, zk, { sessionTimeout: LONG })
  await worker.call('create', '/e', '', true)
  await eventually('the other process sees it', () => other.call('exists', '/e'))
  const blockade = await Blockade.begin(t, worker)
  await zk.close({ timeout: 200 })
  await eventually('it is gone', async () => !(await other.call('exists', '/e')))
  t.deepEqual(await blockade.end(), [true, false])
})

test.serial('an invalid port, and a port of a closed replica, are refused at once', async (t) => {
  const zk = await joined(t)
  const port = zk.replica.attach()
  const first = await join({ port })
  t.is(await codeOf(join({ port })), 'BAD_ARGUMENTS', 'used already')
  await first.close()
  const other = new MessageChannel()
  t.is(await codeOf(join({ port: other.port1 })), 'BAD_ARGUMENTS', 'no port of ours')
  other.port2.close()
  const wrong: readonly object[] = [
    { port: 7 },
    { port: null },
    { port: zk.replica.attach(), dir: './data' },
    { port: zk.replica.attach(), size: 3 },
    { port: zk.replica.attach(), anything: 3 },
    { port: zk.replica.attach(), sessionTimeout: 'long' },
  ]
  for (const options of wrong) t.is(await codeOf(join(options as JoinOptions)), 'BAD_ARGUMENTS')

  const babbling = zk.replica.attach()
  babbling.postMessage({ anything: true })
  t.is(await codeOf(join({ port: babbling })), 'REPLICA_FAILED')
  t.is(zk.state, 'connected', 'after any message into its port')

  const aborted = AbortSignal.abort(new Error('enough'))
  const unused = zk.replica.attach()
  await t.throwsAsync(join({ port: unused, signal: aborted }), { message: 'enough' })
  await (await join({ port: unused })).close()

  const late = zk.replica.attach()
  const begun = performance.now()
  await zk.close({ timeout: 60_000 })
  t.true(performance.now() - begun < 30_000, 'nobody waits for a port that was never used')
  t.is(await codeOf(join({ port: late })), 'REPLICA_FAILED')
})

test.serial(
  'a gateway in a worker serves clients, whose sessions outlive the worker',
  async (t) => {
    const zk = await joined(t)
    const [first, second] = await Promise.all([Attached.start(t, zk), Attached.start(t, zk)])
    const [port, next] = await Promise.all([first.call('serve'), second.call('serve')])
    const client = await RawClient.connected(port)
    t.teardown(() => client.destroy())
    const acl = [{ perms: 31, scheme: 'world', id: 'anyone' }]
    await client.ask({ kind: 'create', path: '/e', data: undefined, acl, flags: 1 })
    const { sessionId = 0, password = new Uint8Array() } = client.session ?? {}
    await first.worker.terminate()
    await client.closed
    const moved = await RawClient.connected(next, { sessionId, password })
    t.teardown(() => moved.destroy())
    t.is(moved.session?.sessionId, sessionId)
    const { body } = await moved.ask({ kind: 'getEphemerals', prefix: '' })
    t.deepEqual(body?.kind === 'getEphemerals' ? body.paths : [], ['/e'])
  },
)
