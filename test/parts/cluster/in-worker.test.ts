/** What a worker reports, and how it carries out orders, in a fake process. */
import { emitterAs, errorWith, FakeProcess, outcomeOf, replace } from '../../fake-process.js'
import cluster from 'node:cluster'
import type { Worker } from 'node:cluster'
import { randomUUID } from 'node:crypto'
import { channel } from 'node:diagnostics_channel'
import type { EventEmitter } from 'node:events'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { supervision } from '../../../lib/app/session/lifecycle/supervision.js'
import { COMMAND, SERVICE_VARIABLE } from '../../../lib/cluster/messages.js'
import type { Order, ServiceState, WorkerMessage } from '../../../lib/cluster/messages.js'
import { ready } from '../../../lib/cluster/ready.js'
import { reportOf } from '../../../lib/cluster/report.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { performance } from '../../../lib/shell/time/real-time.js'
import { fakeServer } from '../shutdown/fake-servers.js'

const STATUS = {
  id: 1,
  role: 'leading',
  epoch: 4,
  voter: true,
  voters: [1, 2, 3],
  adopted: [2],
  leader: 1,
  established: true,
  peers: [],
}
const LISTEN = 'tracing:net.server.listen:asyncStart'
const ignore = (): void => undefined

class FakeWorker extends FakeProcess {
  readonly worker: Worker = emitterAs({
    isConnected: () => this.isConnected,
    disconnect: () => this.worker.emit('disconnect', (this.isConnected = false)),
  })
  isConnected = true

  get messages(): WorkerMessage[] {
    return this.sent as WorkerMessage[]
  }

  get reports() {
    return this.messages.flatMap((message) => (message.act === 'report' ? message.report : []))
  }

  get report() {
    return this.reports.at(-1)
  }

  order(order: Order, cmd = COMMAND): void {
    this.emit('internalMessage', { cmd, ...order })
  }

  open(kind: 'replica' | 'client', members: object = {}, ofReplica: object = {}) {
    const replica = emitterAs<EventEmitter>({
      status: () => STATUS,
      directory: '/a',
      beginDrain: ignore,
      ...ofReplica,
    })
    const own = { replica, state: 'connected', jobs: new Jobs() }
    const session = emitterAs<EventEmitter & typeof own>({ ...own, ...members })
    channel(`vivarium:${kind}`).publish({ replica, session, data: { place: 'a:2181' } })
    return session
  }

  listen(server = fakeServer(), options = {}) {
    channel(LISTEN).publish({ server, options })
    server.emit('listening')
    return server
  }
}

/** Loads the preload anew. Its subscriptions end with the test. */
async function preload(t: ExecutionContext, env: object = {}): Promise<FakeWorker> {
  const fake = new FakeWorker(t, { memoryUsage: { rss: () => 50 } })
  const service: ServiceState = {
    protocol: PROTOCOL_RANGE,
    sockets: [],
    guard: { former: [], inUse: [] },
    release: undefined,
    restarts: 0,
    timeoutMs: 1000,
  }
  Object.assign(process.env, { [SERVICE_VARIABLE]: JSON.stringify(service) }, env)
  replace(t, cluster, 'worker', fake.worker)
  for (const each of [LISTEN, 'vivarium:replica', 'vivarium:client', 'vivarium:ready'].map(channel))
    replace(t, each, 'subscribe', (listener: unknown) => replace(t, each, 'publish', listener))
  await import(`../../../lib/cluster/worker.js?load=${randomUUID()}`)
  supervision()?.hello(PROTOCOL_RANGE)
  return fake
}

test.serial('a report has the votes of its process, and a leader’s the voters in sync', (t) => {
  const peers = [
    { id: 1, voter: true, state: 'upToDate' },
    { id: 3, voter: true },
    { id: 4, state: 'upToDate' },
  ]
  const of = (more: object) => reportOf({ ...STATUS, peers, ...more } as never)
  t.deepEqual(of({}), {
    replica: 1,
    role: 'leading',
    epoch: 4,
    votes: [1, 2],
    leads: true,
    inSync: true,
    voters: 3,
    votersInSync: [1],
  })
  t.like(of({ voter: false, leader: 2 }), { votes: [2], leads: true, votersInSync: undefined })
  for (const leader of [3, undefined]) t.false(of({ leader }).leads)
})

test.serial('the preload leaves the workers of a child process’s own cluster alone', async (t) => {
  // The child has inherited the flags of a worker, but was given an environment of its own.
  const fake = await preload(t, { [SERVICE_VARIABLE]: undefined })
  t.deepEqual([supervision(), fake.exits, fake.sent], [undefined, [], []])
})

test.serial('a worker reports each change of its newest open session', async (t) => {
  const fake = await preload(t)
  fake.order({ act: 'ping', ping: 1 }, 'NODE_CLUSTER')
  await fake.advance(1000)
  t.deepEqual([fake.reports.length, fake.report?.ping, fake.timers.size], [2, undefined, 1])
  fake.open('client')
  t.like(fake.report, { replica: 0, role: 'looking', inSync: true })
  fake.open('client')
  const client = fake.open('client', { state: 'suspended' })
  t.false(fake.report?.inSync)
  await fake.advance()
  Object.assign(client, { endReason: 'closed' })
  t.is(await fake.msUntil(() => fake.report?.inSync), 200)
  fake.open('replica')
  const second = fake.open('replica', {}, { directory: '/a', status: () => ({ ...STATUS, id: 2 }) })
  const third = fake.open(
    'replica',
    {},
    { directory: '/b', status: () => ({ ...STATUS, id: 3, error: new Error('full') }) },
  )
  third.emit('state', 'suspended')
  t.like(fake.report, { replica: 3, failure: undefined })
  third.emit('state', (third.state = 'failed'))
  t.like(fake.report, { replica: 2, failure: 'full' })
  second.state = 'closed'
  second.emit('state', 'failed', 'lost')
  t.like(fake.report, { replica: 1, failure: 'lost' })
  fake.open('replica', {}, { status: () => ({ ...STATUS, id: 4 }) }).state = 'closed'
  second.replica.emit('quorum')
  t.like(fake.report, { replica: 1, failure: undefined })
  fake.order({ act: 'ping', ping: 2 })
  t.is(fake.report?.ping, 2)
  Object.assign(process, { connected: false })
  fake.sent.length = 0
  fake.open('replica', {}, { directory: '/c' })
  await fake.advance(1000)
  t.deepEqual([fake.sent, fake.exits], [[], []])
  t.deepEqual(
    ['SIGINT', 'SIGHUP'].map((name) => process.listenerCount(name)),
    [1, 1],
  )
})

test.serial('ready waits for the listen calls before it, and is sent once', async (t) => {
  const fake = await preload(t)
  const announced = () => fake.messages.flatMap((one) => (one.act === 'ready' ? one.offers : []))
  const { jobs } = fake.open('client')
  jobs.begin({ name: 'a consumer', isPermanent: true })
  jobs.begin({ name: 'a lock' })
  const server = fakeServer()
  channel(LISTEN).publish({ server, options: { port: 80, exclusive: true } })
  ready()
  jobs.begin({ name: 'a later consumer', isPermanent: true })
  await fake.advance(1000)
  t.deepEqual(announced(), [])
  server.emit('listening')
  await fake.advance()
  ready()
  const data = [{ place: 'a:2181', isDirectory: false }]
  t.like(announced(), [{ names: ['port 80', 'a consumer'], data }, undefined])
  t.is(announced()[0]?.names.length, 2)
})

test.serial('ready does not wait for a listen that has thrown because of its port', async (t) => {
  for (const [port, isAwaited] of [
    ...[65_536, -1, 1.5, NaN, '', 'http'].map((bad) => [bad, false]),
    ...[65_535, 0, '80', undefined].map((good) => [good, true]),
  ]) {
    const fake = await preload(t)
    channel(LISTEN).publish({ server: fakeServer(), options: { port } })
    ready()
    t.is(
      fake.messages.every(({ act }) => act !== 'ready'),
      isAwaited === true,
      `port ${port}`,
    )
  }
})

test.serial('only on Bun does a worker itself offer its shared addresses', async (t) => {
  for (const [versions, names] of [
    [{ bun: '1' }, ['port 80', 'the socket \0web']],
    [{}, []],
  ] as const) {
    const fake = await preload(t)
    replace(t, process, 'versions', versions)
    fake.listen(fakeServer(), { port: 80 })
    fake.listen(Object.assign(fakeServer(), { address: () => '\0web' }))
    ready()
    t.deepEqual(fake.messages.at(-1), { cmd: COMMAND, act: 'ready', offers: { names, data: [] } })
  }
})

test.serial('a worker reports the longest delay of the last ten seconds', async (t) => {
  const fake = await preload(t)
  const delays = []
  let lateMs = 0
  replace(t, performance, 'now', () => fake.now + lateMs)
  for (const [blockedMs, thenMs] of [
    [3000, 2000],
    [500, 7000],
    [0, 2000],
    [0, 3000],
  ] as const) {
    await fake.advance(200)
    lateMs += blockedMs
    await fake.advance(thenMs)
    delays.push(fake.report?.delayMs)
  }
  t.deepEqual(delays, [3000, 3000, 500, 0])
})

test.serial('a worker reports its memory, and a fatal exception', async (t) => {
  const fake = await preload(t)
  for (const bytes of [51, undefined]) {
    process.memoryUsage.rss = () => {
      if (bytes === undefined) throw errorWith('EMFILE')
      return bytes
    }
    await fake.advance(1000)
    t.like(fake.report, { residentBytes: bytes, delayMs: 0 })
  }
  fake.emit('uncaughtExceptionMonitor', {
    text: 'x'.repeat(5000),
    [Symbol.for('nodejs.util.inspect.custom')]: () => '',
  })
  process.on('uncaughtException', ignore)
  fake.emit('uncaughtExceptionMonitor', 'handled')
  process.off('uncaughtException', ignore).hasUncaughtExceptionCaptureCallback = () => true
  fake.emit('uncaughtExceptionMonitor', 'captured')
  t.is(fake.report?.exception?.length, 4000)
})

test.serial('a shutdown reports a bounded list of what runs and what is cut off', async (t) => {
  const fake = await preload(t)
  const { jobs } = fake.open('client')
  const names = Array.from({ length: 21 }, (_, index) => String(index).padEnd(301))
  const short = names.map((name) => `${name.slice(0, 300)}…`)
  for (const name of names) jobs.begin({ name })
  supervision()?.cutOff({ requests: 9, jobs: ['before the shutdown'] })
  process.on('SIGTERM', ignore)
  fake.emit('SIGTERM')
  t.deepEqual(fake.report?.shutdown?.running.jobs, short.with(20, '1 more jobs'))
  for (const requests of [2, 1]) supervision()?.cutOff({ requests, jobs: names.slice(0, 1) })
  t.deepEqual(fake.report?.shutdown?.running, { requests: 0, jobs: short.slice(1) })
  t.deepEqual(fake.report?.shutdown?.cutOff, { requests: 2, jobs: short.slice(0, 1) })
})

for (const [end, ms] of [
  ['its time', 3000],
  ['a second order', 0],
  ['the death of the primary', 1000],
] as const)
  test.serial(`the extra time for the jobs of a worker ends with ${end}`, async (t) => {
    const fake = await preload(t)
    process.on('SIGTERM', ignore)
    fake.order({ act: 'stop', drainMs: 3000, blamesJobs: false })
    const outcome = outcomeOf(supervision()!.extension!)
    if (end === 'a second order') fake.order({ act: 'stop', drainMs: 0, blamesJobs: false })
    if (end === 'the death of the primary') Object.assign(process, { ppid: 2 })
    t.is(await fake.msUntil(() => outcome() === 'resolved'), ms)
  })

test.serial('only a program with its own listener for SIGTERM ends its process', async (t) => {
  const loadSignalExit = () =>
    Object.assign(process, { __signal_exit_emitter__: { count: 1 } }).on('SIGTERM', ignore)
  for (const [name, program, exits] of [
    ['no listener', ignore, 1],
    ['a listener', () => process.on('SIGTERM', ignore), 0],
    ['a listener for one signal', () => process.once('SIGTERM', ignore), 0],
    ['signal-exit 3', loadSignalExit, 1],
    ['both', () => loadSignalExit().on('SIGTERM', ignore), 0],
  ] as const) {
    const fake = await preload(t)
    program()
    fake.order({ act: 'stop', drainMs: 0, blamesJobs: false })
    await fake.advance(1000)
    t.is(fake.exits.length, exits, name)
  }
})

test.serial('a worker disconnects only to close servers that its runtime hides', async (t) => {
  for (const [versions, exclusive, isConnected] of [
    [{ bun: '1' }, true, false],
    [{ bun: '1' }, false, true],
    [{}, true, true],
  ] as const) {
    const fake = await preload(t)
    replace(t, process, 'versions', versions)
    Object.assign(fake.worker, { state: 'listening' })
    fake.listen(fakeServer('tcp'), { exclusive })
    fake.emit('SIGTERM')
    await fake.msUntil(() => fake.exits.length)
    t.is(fake.isConnected, isConnected)
  }
})
