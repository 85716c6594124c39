/** What a worker reports, and how it carries out orders, in a fake process. */
import { emitterAs, errorWith, FakeProcess, NEVER, replace } from '../../fake-process.js'
import cluster from 'node:cluster'
import type { Worker } from 'node:cluster'
import { randomUUID } from 'node:crypto'
import { channel } from 'node:diagnostics_channel'
import type { EventEmitter } from 'node:events'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { replicasToSave } from '../../../lib/app/session/last-saves.js'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { supervision } from '../../../lib/app/session/lifecycle/supervision.js'
import { SHUTDOWN } from '../../../lib/app/shutdown/installed.js'
import { SERVICE_VARIABLE } from '../../../lib/cluster/messages.js'
import type { Heartbeat, Order } from '../../../lib/cluster/messages.js'
import { ready } from '../../../lib/cluster/ready.js'
import { reportIn, reportOf } from '../../../lib/cluster/report.js'
import { WorkerHeartbeat } from '../../../lib/cluster/worker-heartbeat.js'
import { PROTOCOL_RANGE } from '../../../lib/core/protocol/upgrade.js'
import { fakeServer, request } from '../shutdown/fake-servers.js'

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
  readonly steps: string[] = []
  readonly worker: Worker = emitterAs({
    isConnected: () => !this.steps.includes('disconnect'),
    disconnect: () => this.steps.push('disconnect') && this.worker.emit('disconnect'),
  })

  get report() {
    return this.sent.map(reportIn).findLast(Boolean)
  }

  get heartbeats(): Heartbeat[] {
    return this.sent.flatMap((message) => (message as { heartbeat?: Heartbeat }).heartbeat ?? [])
  }

  order(order: Order, cmd = 'NODE_VIVARIUM'): void {
    this.emit('internalMessage', { cmd, ...order })
  }

  /** Returns a function that takes this long, and then records its name. */
  step(name: string, ms = 0): () => Promise<unknown> {
    return () =>
      new Promise((resolve) => this.setTimer(() => resolve(this.steps.push(name)), ms, false))
  }

  open(kind: 'replica' | 'client', members: object = {}, ofReplica: object = {}) {
    const replica = emitterAs<EventEmitter>({
      status: () => STATUS,
      directory: '/a',
      beginDrain: ignore,
      ...ofReplica,
    })
    const own = {
      replica,
      state: 'connected',
      jobs: new Jobs(),
      sync: this.step('sync'),
      close: this.step('close'),
    }
    const session = emitterAs<EventEmitter & typeof own>({ ...own, ...members })
    channel(`vivarium:${kind}`).publish({ replica, session, data: { place: 'a:2181' } })
    return session
  }

  listen(server = fakeServer(), options = {}) {
    channel(LISTEN).publish({ server, options })
    server.emit('listening')
    return server
  }

  msUntilExit(): Promise<number> {
    return this.msUntil(() => this.exits.includes('SIGTERM'), 9000)
  }
}

/** Loads the preload anew. Its subscriptions end with the test. */
async function preload(t: ExecutionContext, env: object = {}): Promise<FakeWorker> {
  const fake = new FakeWorker(t, { memoryUsage: { rss: () => 50 } })
  const service = { protocol: PROTOCOL_RANGE, sockets: [], data: { places: [], unused: [] } }
  const variables = { VIVARIUM_DRAIN_MS: '1000', [SERVICE_VARIABLE]: JSON.stringify(service) }
  Object.assign(process.env, variables, env)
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
  for (const message of [null, 'vivarium', {}]) t.is(reportIn(message), undefined)
})

test.serial('the preload leaves the workers of a child process’s own cluster alone', async (t) => {
  // The child has inherited the flags of a worker, but was given an environment of its own.
  const fake = await preload(t, { VIVARIUM_DRAIN_MS: undefined, [SERVICE_VARIABLE]: undefined })
  t.deepEqual([supervision(), fake.exits, fake.sent], [undefined, [], []])
})

test.serial('a worker reports each change of its newest open session', async (t) => {
  const fake = await preload(t)
  fake.order({ act: 'ping' }, 'NODE_CLUSTER')
  await fake.advance(1000)
  t.deepEqual([fake.report, fake.heartbeats.length, fake.timers.size], [undefined, 2, 1])
  fake.open('client')
  t.like(fake.report, { replica: 0, role: 'looking', inSync: true, isPinged: false })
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
  t.like(fake.report, { replica: 3, directories: ['/a', '/b'], failure: undefined })
  third.emit('state', (third.state = 'failed'))
  t.like(fake.report, { replica: 2, failure: 'full' })
  second.state = 'closed'
  second.emit('state', 'failed', 'lost')
  t.like(fake.report, { replica: 1, failure: 'lost' })
  fake.open('replica', {}, { status: () => ({ ...STATUS, id: 4 }) }).state = 'closed'
  second.replica.emit('quorum')
  t.like(fake.report, { replica: 1, failure: undefined })
  ready()
  t.true(fake.report?.serves)
  fake.order({ act: 'ping' })
  t.true(fake.report?.isPinged)
  Object.assign(process, { connected: false })
  fake.sent.length = 0
  fake.open('replica', {}, { directory: '/c' })
  await fake.advance(1000)
  t.deepEqual([fake.sent, fake.exits], [[], []])
  t.deepEqual(
    ['SIGINT', 'SIGHUP'].map((name) => process.listenerCount(name)),
    [1, 0],
  )
})

test.serial('a worker reports its first excess of memory, and a fatal exception', async (t) => {
  const fake = await preload(t, { VIVARIUM_RSS_BYTES_MAX: '50', VIVARIUM_SIGHUP: 'ignore' })
  for (const bytes of [50, 51, 52, undefined]) {
    process.memoryUsage.rss = () => {
      if (bytes === undefined) throw errorWith('EMFILE')
      return bytes
    }
    await fake.advance(1000)
    t.deepEqual(fake.heartbeats.at(-1), { residentBytes: bytes, delayMs: 0 })
  }
  t.deepEqual(fake.warnings, ['this worker cannot check its memory limit: EMFILE'])
  fake.emit('uncaughtExceptionMonitor', {
    text: 'x'.repeat(5000),
    [Symbol.for('nodejs.util.inspect.custom')]: () => '',
  })
  process.on('uncaughtException', ignore)
  fake.emit('uncaughtExceptionMonitor', 'handled')
  process.off('uncaughtException', ignore).hasUncaughtExceptionCaptureCallback = () => true
  fake.emit('uncaughtExceptionMonitor', 'captured')
  t.deepEqual(
    [fake.report?.excessiveBytes, fake.report?.exception?.length, process.listenerCount('SIGHUP')],
    [51, 4000, 1],
  )
})

test.serial(
  'a heartbeat has the longest delay of ten seconds, and a bounded list of work',
  async (t) => {
    const [fake, heartbeat] = [new FakeWorker(t), new WorkerHeartbeat()]
    for (const ms of [0, 6000, 5000, 4999, 1, 799]) {
      await fake.advance(ms)
      heartbeat.tick()
      if (ms === 1) heartbeat.send()
    }
    heartbeat.cutOff({ requests: 9, jobs: ['before the shutdown'] })
    heartbeat.onExit()
    t.deepEqual(
      fake.heartbeats.map(({ delayMs }) => delayMs),
      [0, 5800, 5800, 5800, 4800],
    )
    const jobs = Array.from({ length: 21 }, (_, index) => String(index).padEnd(301))
    const short = jobs.map((name) => `${name.slice(0, 300)}…`)
    heartbeat.beginShutdown(() => ({ requests: 3, jobs }))
    t.deepEqual(fake.heartbeats.at(-1)?.running, {
      requests: 3,
      jobs: short.with(20, '1 more jobs'),
    })
    for (const requests of [2, 1]) heartbeat.cutOff({ requests, jobs: jobs.slice(0, 1) })
    t.deepEqual(fake.heartbeats.at(-1)?.running, { requests: 1, jobs: short.slice(1) })
    t.deepEqual(fake.heartbeats.at(-1)?.cutOff, { requests: 2, jobs: short.slice(0, 1) })
  },
)

test.serial(
  'at SIGTERM a worker finishes jobs, settles writes, saves, and then ends',
  async (t) => {
    const fake = await preload(t)
    const archived = { beginDrain: fake.step('drain') }
    const { jobs } = fake.open('replica', { resumes: true, sync: fake.step('sync', 20) }, archived)
    fake.setTimer(jobs.begin({ name: 'short' }), 900, false)
    const other = fake.open('replica', { state: 'suspended' }).jobs
    other.begin({ name: 'not drained', onClose: () => fake.steps.push('cut off') })
    other.onShutdown(() => fake.steps.push('announce'))
    fake.open('client')
    for (const save of [fake.step('save', 30), fake.step('late save', 40)])
      replicasToSave().add({ saveBeforeExit: save as never })
    for (const event of ['uncaughtException', 'unhandledRejection'])
      process.on(event, () => t.fail())
    fake.emit('SIGTERM')
    fake.emit('SIGTERM')
    t.is(await fake.msUntil(() => fake.report?.haveRequestsEnded), 250)
    t.is(await fake.msUntilExit(), 650 + 20 + 40)
    for (const event of ['uncaughtException', 'unhandledRejection']) fake.emit(event)
    t.deepEqual(fake.steps, [
      'announce',
      'drain',
      'disconnect',
      'cut off',
      'close',
      'sync',
      'save',
      'late save',
    ])
    t.deepEqual([fake.warnings, process.listenerCount('SIGTERM')], [[], 0])
  },
)

for (const [end, ms] of [
  ['its time', 3000],
  ['an order', 0],
  ['the primary', 1000],
] as const)
  test.serial(`the timeout of a worker begins when its drain ends with ${end}`, async (t) => {
    const fake = await preload(t, { VIVARIUM_DRAIN_MS: '400' })
    fake.open('client', { resumes: true, close: () => NEVER }).jobs.begin({ name: 'long' })
    fake.order({ act: 'endDrain' })
    fake.order({ act: 'drain', drainMs: 3000 })
    await fake.advance()
    if (end === 'an order') fake.order({ act: 'endDrain' })
    if (end === 'the primary') Object.assign(process, { ppid: 2 })
    t.is(await fake.msUntilExit(), ms + 400 + 2000)
    t.regex(fake.warnings.join(), /^this worker ends with unfinished jobs, 400 ms after SIGTERM/)
    t.deepEqual(
      [fake.heartbeats.at(-1)?.cutOff?.jobs, process.listenerCount('uncaughtException')],
      [['long'], 0],
    )
  })

test.serial(
  'a program that listens for SIGTERM ends its process, even if it was late',
  async (t) => {
    const fake = await preload(t)
    Object.assign(process, { channel: { unref: fake.step('unref') } })
    fake.open('client').jobs.begin({ name: 'job' })
    fake.order({ act: 'closing', keepsPorts: false })
    process.on('SIGTERM', ignore)
    fake.emit('SIGTERM')
    t.is(await fake.msUntilExit(), Infinity)
    t.deepEqual([process.listeners('SIGTERM'), fake.steps], [[ignore], ['unref']])
    supervision()?.cutOff({ requests: 2, jobs: [] })
    fake.emit('exit')
    t.deepEqual(fake.heartbeats.at(-1)?.cutOff, { requests: 2, jobs: ['job'] })
  },
)

test.serial(
  'a worker stops early only if its program has no listener that must run first',
  async (t) => {
    const loadSignalExit = () =>
      Object.assign(process, { __signal_exit_emitter__: { count: 1 } }).on('SIGTERM', ignore)
    const programs: [(worker: Worker) => unknown, string][] = [
      [ignore, 'close'],
      [() => process.on('SIGTERM', ignore), 'early false'],
      [() => process.on('SIGTERM', ignore).on('disconnect', ignore), 'early false'],
      [() => process.on('SIGTERM', ignore).on('SIGTERM', ignore), ''],
      [() => process.removeAllListeners('SIGTERM').on('SIGTERM', ignore), ''],
      [() => process.on('disconnect', ignore), ''],
      [() => loadSignalExit(), 'close'],
      [() => loadSignalExit().on('SIGTERM', ignore), 'early false'],
      [(worker) => worker.on('disconnect', ignore), ''],
    ]
    for (const [program, expected] of programs) {
      const fake = await preload(t)
      const { calls } = fake.listen(fakeServer('tcp'))
      const startEarly = (_: unknown, keepsPorts: boolean) => calls.push(`early ${keepsPorts}`)
      replace(t, globalThis, SHUTDOWN, { startEarly, requestsEnded: Promise.resolve() })
      program(fake.worker)
      fake.order({ act: 'closing', keepsPorts: false })
      await fake.advance()
      t.deepEqual([calls.join(), fake.report?.haveRequestsEnded, fake.exits], [expected, true, []])
    }
  },
)

test.serial('shared ports stay open on demand, and close when the primary is gone', async (t) => {
  const fake = await preload(t)
  const [plain, custom] = [fake.listen(), fake.listen()]
  Object.assign(process, {
    getBuiltinModule: (name: string) => ({
      Server: { prototype: name === 'node:http' ? plain : {} },
    }),
  })
  const others = [{ exclusive: true }, { reusePort: true }, {}].map((options) =>
    fake.listen(fakeServer(), options),
  )
  others[2]?.emit('close')
  others.push(fake.listen(Object.assign(fakeServer(), { listening: false })))
  const response = request(plain)
  fake.order({ act: 'closing', keepsPorts: true })
  t.is(fake.heartbeats.at(-1)?.running?.requests, 1)
  fake.setTimer(() => response.emit('close'), 70, false)
  t.is(await fake.msUntil(() => fake.report?.haveRequestsEnded), 70)
  t.deepEqual(plain.calls, [])
  plain.count = custom.count = 1
  fake.worker.disconnect()
  fake.setTimer(() => plain.emit('close'), 100, false)
  fake.setTimer(() => custom.emit('close'), 600, false)
  t.is(await fake.msUntil(() => plain.calls.includes('idle')), 100)
  t.is(await fake.msUntilExit(), 500)
  t.deepEqual(
    [plain, custom, ...others].flatMap(({ calls }) => calls),
    ['close', 'idle', 'close', 'idle'],
  )
  t.deepEqual(fake.steps, ['disconnect'])
})

test.serial(
  'a worker disconnects before its jobs end only for hidden servers or a listener',
  async (t) => {
    for (const situation of ['hidden', 'listener', 'plain']) {
      const fake = await preload(t)
      Object.assign(fake.worker, { state: 'listening' })
      if (situation !== 'hidden') fake.listen()
      if (situation === 'listener') process.on('disconnect', ignore)
      fake.open('client', { resumes: true }).jobs.begin({ name: 'long' })
      fake.emit('SIGTERM')
      await fake.advance(500)
      t.deepEqual(
        [fake.worker.isConnected(), !fake.report?.haveRequestsEnded],
        [situation === 'plain', situation === 'hidden'],
      )
    }
  },
)
