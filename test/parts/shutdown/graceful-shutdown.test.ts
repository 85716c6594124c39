/** The phases of a shutdown and its exit, in a fake process. */
import { emitterAs, errorWith, FakeProcess, NEVER, replace } from '../../fake-process.js'
import type { Worker } from 'node:cluster'
import test from 'ava'
import { PROTOCOL_VERSION } from '../../../lib/core/protocol/member.js'
import { DRAINED } from '../../../lib/app/api/refusal.js'
import type { Coordinator } from '../../../lib/app/session/coordinator.js'
import { replicasToSave } from '../../../lib/app/session/last-saves.js'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { SUPERVISION } from '../../../lib/app/session/lifecycle/supervision.js'
import { addOpenSession } from '../../../lib/app/session/open-sessions.js'
import { gracefulShutdown } from '../../../lib/app/shutdown/graceful-shutdown.js'
import { finishWork, settlesWithin } from '../../../lib/app/shutdown/phases.js'
import type { Servers, Work } from '../../../lib/app/shutdown/phases.js'
import { tolerateUncaughtErrors } from '../../../lib/app/shutdown/process-guards.js'
import { SHUTDOWN } from '../../../lib/app/shutdown/shutdown.js'
import { setTimeout } from '../../../lib/shell/time/real-time.js'
import { accept, fakeServer } from './fake-servers.js'

const after = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms))

function sessionWith(members: object = {}): Coordinator {
  const mark = Symbol.for(`vivarium.Coordinator.${PROTOCOL_VERSION}`)
  return emitterAs({ [mark]: true, jobs: new Jobs(), drain: async () => true, ...members })
}

function jobFor(ms: number, jobs = new Jobs()): Jobs {
  setTimeout(jobs.begin({ name: 'job' }), ms)
  return jobs
}

function requestFor(ms: number): Servers {
  const ended: Promise<void> = after(ms).then(() => void (servers.size = 0))
  const servers = { size: 1, close: () => ended, idle: () => ended, destroy: async () => {} }
  return servers
}

function finish(servers: Servers[], jobs: Jobs[], more: Partial<Work> = {}) {
  const work = { timeoutMs: 1000, drained: NEVER, onError: () => undefined, ...more }
  return finishWork({ servers: () => servers, jobs: () => jobs, ...work })
}

test.serial('requests and jobs get 80 % of the timeout, or the given limit', async (t) => {
  const fake = new FakeProcess(t)
  for (const [requestMs, jobMs, more, ms, isFinished] of [
    [300, 100, {}, 300, true],
    [100, 300, {}, 300, true],
    [100, 900, {}, 800, false],
    [900, 100, { limitMs: 950 }, 900, true],
    [990, 100, { limitMs: 950 }, 950, false],
  ] as const) {
    const finished = finish([requestFor(0), requestFor(requestMs)], [jobFor(jobMs)], more)
    t.is(await fake.msOf(finished), ms)
    const progress = await finished
    t.deepEqual([progress.isFinished, progress.restMs()], [isFinished, 1000 - ms])
    await fake.advance(1000)
    t.is(progress.restMs(), 0)
  }
  t.deepEqual(fake.warnings, ['the shutdown cuts off requests that are still running after 950 ms'])
  t.is(await fake.msOf(finish([{ ...requestFor(0), size: 0, destroy: () => NEVER }], [])), 1000)
  t.true(await settlesWithin(5, Promise.resolve()))
  t.is(fake.timers.size, 0)
})

test.serial('later jobs are awaited, but only earlier work keeps listeners going', async (t) => {
  const fake = new FakeProcess(t)
  for (const isServing of [false, true]) {
    const [first, second] = [jobFor(100), new Jobs()]
    const finished = finish([], [first, second], { isServing: () => isServing })
    setTimeout(() => jobFor(150, second), 50)
    setTimeout(() => jobFor(150, first), 150)
    t.deepEqual([first.needsListeners(799), first.needsListeners(800)], [true, isServing])
    await fake.advance(100)
    t.is(first.needsListeners(), isServing)
    t.is(await fake.msOf(finished), isServing ? 0 : 200)
  }
  const jobs = new Jobs()
  void finish(
    [requestFor(0), { ...requestFor(500), close: async () => {}, idle: () => NEVER }],
    [jobs],
  )
  await fake.advance(100)
  t.true(jobs.needsListeners())
})

test.serial('a supervisor extends the time of jobs, and learns what is cut off', async (t) => {
  const fake = new FakeProcess(t)
  for (const [requestMs, jobMs, ms, requests] of [
    [0, 3000, 3000, 0],
    [0, 9000, 5800, 0],
    [9000, 0, 1600, 2],
  ] as const) {
    const lost: unknown[] = []
    const supervision = { extension: after(5000), cutOff: lost.push.bind(lost), allow() {} }
    replace(t, globalThis, SUPERVISION, supervision)
    t.is(await fake.msOf(finish([requestMs, requestMs].map(requestFor), [jobFor(jobMs)])), ms)
    t.deepEqual(lost, [{ requests, jobs: [] }])
  }
})

for (const kind of ['unused', 'half-sent', 'earlier'])
  test.serial(`${kind} connections get 2 s, and take no time from the cleanup`, async (t) => {
    const [fake, server] = [new FakeProcess(t), fakeServer()]
    if (kind === 'earlier') accept(server)
    const shutDown = gracefulShutdown(sessionWith(), { server, cleanup: () => after(6700) })
    if (kind !== 'earlier') {
      const socket = accept(server, { bytesRead: kind === 'unused' ? 0 : 1 })
      // Node closes every connection that was not upgraded.
      Object.assign(server, { closeAllConnections: () => socket.destroy() })
    }
    shutDown()
    t.is(await fake.msUntil(() => fake.exits.length), 8700)
    t.deepEqual(fake.warnings, [])
  })

test.serial(
  'a silent connection takes no time from close listeners or from the drain',
  async (t) => {
    for (const [listenerMs, pending, timeout] of [
      [0, 0, 2500],
      [0, 1, 750],
      [2700, 1, 2500],
    ] as const) {
      const [fake, server] = [new FakeProcess(t), fakeServer()]
      const drains: unknown[] = []
      const session = sessionWith({
        state: 'connected',
        scope: { core: { pending } },
        drain: async (options: unknown) => drains.push(options) > 0,
      })
      const shutDown = gracefulShutdown(session, { server, timeout: 3000 })
      accept(server)
      const upgraded = accept(server, { bytesRead: 1, bytesWritten: 1 })
      upgraded.once('close', () => jobFor(listenerMs, session.jobs))
      shutDown()
      // A request on the other connection might still send to this one.
      t.is(await fake.msUntil(() => upgraded.destroyed), 2000)
      await fake.msUntil(() => fake.exits.length)
      t.like(drains, [{ timeout }])
    }
  },
)

test.serial('invalid arguments of gracefulShutdown are refused by name', (t) => {
  new FakeProcess(t)
  const code = 'BAD_ARGUMENTS'
  for (const name of ['server', 'cleanup', 'timeout', 'delay', 'unknown'])
    t.throws(() => gracefulShutdown(sessionWith(), { [name]: -1 }), {
      code,
      message: new RegExp(`'${name}'`),
    })
  t.throws(() => gracefulShutdown(null as never), {
    code,
    message: /^the first argument .* not null$/,
  })
  t.is(Reflect.get(globalThis, SHUTDOWN), undefined)
  t.is(Symbol.keyFor(SHUTDOWN), 'vivarium.shutdown')
})

for (const order of [
  [100, 300],
  [300, 100],
])
  test.serial(`calls share the longest of the times ${order.join(' and ')}`, async (t) => {
    const fake = new FakeProcess(t, { exitCode: 7 })
    const steps: unknown[] = []
    const drain = async (options: unknown) => steps.push(options) > 0
    const session = sessionWith({ drain })
    const other = sessionWith({ drain })
    for (const each of [session, other]) addOpenSession(each)
    gracefulShutdown(sessionWith({ state: 'closed' }), { delay: 900, cleanup: t.fail })
    gracefulShutdown(NEVER)
    for (const ms of order) {
      const server = () => steps.push('server')
      gracefulShutdown(session, {
        server,
        delay: ms,
        timeout: 100 * ms,
        cleanup: () => steps.push(ms),
      })
    }
    fake.emit('SIGTERM')
    fake.emit('SIGTERM')
    t.true(other.jobs.needsListeners())
    t.is(other.jobs.drained, undefined)
    t.is(await fake.msUntil(() => fake.exits.length), 300)
    const drained = { timeout: 30_000 }
    t.deepEqual(steps, ['server', 'server', drained, drained, ...order.toReversed()])
    t.deepEqual([fake.exits, fake.warnings], [[7], []])
  })

const broken = () => Promise.reject({ message: 'a  \n  b\nc', password: 'secret' })
const late = (ms: number) => [`the cleanup of gracefulShutdown has not finished within ${ms} ms`]
const failed = ['an error during the shutdown: a b c']
const cutOff = ['the shutdown cuts off requests that are still running after 5600 ms']
for (const [what, session, options, ms, warnings] of [
  ['a failed drain', { drain: broken }, {}, 0, failed],
  ['a failed cleanup', {}, { cleanup: broken }, 0, failed],
  ['a request that is cut off', {}, { server: () => NEVER }, 5600, cutOff],
  ['a server that fails to close', {}, { server: broken }, 0, failed],
  ['a cleanup beyond the timeout', {}, { cleanup: () => NEVER }, 7000, late(7000)],
  ['a cleanup beyond its minimum time', {}, { cleanup: () => NEVER, timeout: 5 }, 2000, late(2000)],
] as const)
  test.serial(`${what} causes exit code 1`, async (t) => {
    const fake = new FakeProcess(t)
    gracefulShutdown(Promise.resolve(sessionWith(session)), options)()
    t.is(await fake.msUntil(() => fake.exits.length), ms)
    t.deepEqual([fake.exits, fake.warnings], [[1], warnings])
  })

test.serial('only a Ctrl-C a second after the first signal exits at once', async (t) => {
  const fake = new FakeProcess(t)
  gracefulShutdown(sessionWith(), { delay: 5000 })
  for (const ms of [999, 1]) {
    fake.emit('SIGINT')
    await fake.advance(ms)
  }
  t.deepEqual(fake.exits, [])
  fake.emit('SIGINT')
  t.deepEqual(fake.exits, [130])
})

test.serial('a session or server that comes late joins the current phase', async (t) => {
  const fake = new FakeProcess(t)
  const register = async (): Promise<string> => {
    const [session, steps] = [sessionWith(), [] as string[]]
    session.jobs.onShutdown(() => steps.push('announced'))
    session.jobs.begin({ name: 'job', onDrain: () => steps.push('drained') })
    gracefulShutdown(session, { delay: 100, server: () => steps.push('closed') })
    await fake.advance()
    return steps.join()
  }
  t.is(await register(), '')
  fake.emit('SIGTERM')
  t.is(await register(), 'announced')
  await fake.advance(100)
  t.is(await register(), 'announced,drained,closed')
})

test.serial('a shutdown reports broken output, and at most 100 errors', (t) => {
  const fake = new FakeProcess(t)
  gracefulShutdown(sessionWith(), { delay: 1 })()
  for (const name of ['stdout', 'stderr'] as const) {
    process[name].emit('error', new Error('EPIPE'))
    t.is(fake.warnings.pop(), `the shutdown cannot write to ${name}: EPIPE`)
  }
  for (let count = 1; count <= 101; count++) fake.emit('uncaughtException', count)
  t.deepEqual(fake.warnings.slice(98), [
    'an error during the shutdown: 99',
    'an error during the shutdown: 100 (further errors are not reported)',
  ])
})

test.serial('the exit waits for last saves, and only their own errors count', async (t) => {
  const fake = new FakeProcess(t)
  replicasToSave()
    .add({ saveBeforeExit: () => after(9000) })
    .add({ saveBeforeExit: broken })
  gracefulShutdown(sessionWith())()
  setTimeout(() => fake.emit('uncaughtException', 1), 1)
  t.is(await fake.msUntil(() => fake.exits.length), 9000)
  t.deepEqual([fake.exits, fake.warnings], [[1], failed])
})

test.serial('the exit waits up to half a second for queued output', async (t) => {
  for (const [writable, writableLength, writeMs, ms] of [
    [true, 1, 90, 90],
    [true, 1, 900, 500],
    [true, 0, 90, 0],
    [false, 1, 90, 0],
  ] as const) {
    const write = (text: string, done: () => void) => text === '' && setTimeout(done, writeMs)
    const fake = new FakeProcess(t, { stderr: emitterAs({ writable, writableLength, write }) })
    gracefulShutdown(sessionWith())()
    t.is(await fake.msUntil(() => fake.exits.length), ms)
  }
})

test.serial(
  'a worker shuts down when it loses its primary, unless it meant to leave',
  async (t) => {
    for (const situation of ['orphan', 'signalled', 'intended', 'no child']) {
      const worker = emitterAs<Worker>({ exitedAfterDisconnect: situation === 'intended' })
      const getBuiltinModule = (name: string) => name === 'node:cluster' && { worker }
      const fake = new FakeProcess(t, {
        getBuiltinModule,
        ...(situation === 'no child' && { send: undefined }),
      })
      const start = gracefulShutdown(sessionWith(), { delay: 500 })
      worker.emit('disconnect')
      t.is(worker.exitedAfterDisconnect, situation !== 'no child')
      if (situation === 'signalled') start()
      t.is(
        await fake.msUntil(() => fake.exits.length, 1000),
        ['orphan', 'signalled'].includes(situation) ? 500 : Infinity,
      )
      if (situation !== 'signalled') continue
      t.true(worker.exitedAfterDisconnect)
      worker.emit('error', errorWith('EPIPE'))
      t.throws(() => worker.emit('error', errorWith('EIO')))
      worker.on('error', () => undefined).emit('error', errorWith('EIO'))
    }
  },
)

test.serial('only the use of a closed session is no failure', (t) => {
  const [fake, failures] = [new FakeProcess(t), [] as unknown[]]
  tolerateUncaughtErrors((error) => failures.push(error))
  const other = errorWith('OTHER', DRAINED.message)
  for (const error of [errorWith(DRAINED.code), errorWith('SESSION_CLOSED'), other])
    fake.emit('uncaughtException', error)
  t.deepEqual(failures, [other])
})

test.serial('no listener hears of a closed session, even if a library replaces emit', async (t) => {
  const [fake, heard] = [new FakeProcess(t), [] as unknown[]]
  const original: unknown = Reflect.get(process, 'emit')
  process.on('uncaughtException', ({ message }) => heard.push(message))
  gracefulShutdown(sessionWith({ drain: () => NEVER }))()
  await fake.advance()
  const found = process.emit.bind(process)
  const wrapper = (...args: Parameters<typeof found>) => (heard.push('wrapper'), found(...args))
  for (const emit of [wrapper, original]) {
    Reflect.set(process, 'emit', emit)
    for (const code of ['SESSION_CLOSED', 'OTHER'])
      process.emit('uncaughtException', errorWith(code))
  }
  t.deepEqual(heard, ['wrapper', 'OTHER', 'OTHER'])
})

test.serial('a rejection is a failure only where Bun would exit because of it', (t) => {
  for (const [versions, flag, expected] of [
    [{ bun: '1' }, '-b', [1]],
    [{ bun: '1' }, '--unhandled-rejections=warn', []],
    [{}, '-b', []],
  ] as const) {
    const [fake, failures] = [
      new FakeProcess(t, { versions, execArgv: ['-a', flag] }),
      [] as unknown[],
    ]
    process.once('unhandledRejection', () => undefined)
    tolerateUncaughtErrors((error) => failures.push(error))
    for (const error of [0, 1]) fake.emit('unhandledRejection', error)
    t.deepEqual(failures, [...expected])
  }
})
