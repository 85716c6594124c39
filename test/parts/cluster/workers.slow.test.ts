/**
 * How the primary process reacts to reports. The workers are not replicas here. Each first reports
 * that it is in sync without a vote, and then sends the reports that the test chooses.
 */
import cluster from 'node:cluster'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { Workers, WorkersOptions, WorkerState } from '../../../lib/cluster/index.js'
import type { Report } from '../../../lib/cluster/report.js'
import { codeOf, eventually, freePorts, pause, temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

/** A limit only for tests that hang. The machine may be busy with other tests. */
const HANG_MS = 240_000

const IN_SYNC: Report = {
  replica: 9,
  role: 'observing',
  epoch: 1,
  votes: [],
  leads: false,
  inSync: true,
  voters: 3,
  votersInSync: undefined,
}
const OUT_OF_SYNC: Report = { ...IN_SYNC, role: 'looking', inSync: false }

const IDLE = 'setInterval(() => undefined, 1000)'
const SAYS_IN_SYNC = `process.send(${JSON.stringify({ vivarium: IN_SYNC })}); ${IDLE}`

interface Scene {
  readonly workers: Workers
  /** Changes the program that every new process runs. */
  readonly write: (program: string) => void
}

async function start(
  t: ExecutionContext,
  count: number,
  program = SAYS_IN_SYNC,
  options: Partial<WorkersOptions> = {},
): Promise<Scene> {
  t.timeout(HANG_MS)
  const dir = temporaryDirectory(t)
  const exec = `${dir}/program.js`
  const write = (text: string): void => writeFileSync(exec, text)
  write(program)
  const workers = await startWorkers({ dir, exec, workers: count, execArgv: [], ...options })
  t.teardown(() => workers.close())
  return { workers, write }
}

function pidOf(workers: Workers, number: number): number | undefined {
  return workers.status()[number - 1]?.pid
}

/** Emits an event of that worker, as if its process had caused it. */
function emit(workers: Workers, number: number, event: string, message?: unknown): void {
  const pid = pidOf(workers, number)
  const all = Object.values(cluster.workers ?? {})
  all.find((worker) => worker?.process.pid === pid)?.emit(event, message)
}

function say(workers: Workers, number: number, report: Partial<Report>): void {
  emit(workers, number, 'message', { vivarium: { ...IN_SYNC, ...report } })
}

async function hasState(workers: Workers, number: number, ...states: WorkerState[]): Promise<void> {
  const isThere = (): boolean =>
    states.some((state) => workers.status()[number - 1]?.state === state)
  await eventually(`worker ${number} is ${states.join(' or ')}`, isThere, HANG_MS)
}

/** Records the numbers of the workers that are told to end, in order. */
function endings(workers: Workers): number[] {
  const numbers: number[] = []
  workers.on('worker', ({ number, state }) => {
    if (state === 'stopping' && numbers.at(-1) !== number) numbers.push(number)
  })
  return numbers
}

onUnix.serial('a worker that cannot be started for a while is tried again', async (t) => {
  const { workers } = await start(t, 1)
  const kill = (): boolean => process.kill(pidOf(workers, 1) ?? 0, 'SIGKILL')

  // This variable is too long for any process, so `fork` throws.
  process.env.TOO_LONG = 'x'.repeat(2 ** 21)
  t.teardown(() => delete process.env.TOO_LONG)
  kill()
  await eventually('it was tried', () => (workers.status()[0]?.failures ?? 0) >= 2, HANG_MS)
  t.regex(String(workers.status()[0]?.death?.error), /E2BIG/)
  delete process.env.TOO_LONG
  await hasState(workers, 1, 'ready')

  // Without its working directory, the process emits an error and no exit event.
  const { cwd } = cluster.settings
  cluster.setupPrimary({ cwd: '/none' })
  t.teardown(() => cluster.setupPrimary({ cwd }))
  const { failures = 0 } = workers.status()[0] ?? {}
  kill()
  await eventually(
    'it was tried',
    () => (workers.status()[0]?.failures ?? 0) >= failures + 2,
    HANG_MS,
  )
  t.regex(String(workers.status()[0]?.death?.error), /ENOENT/)
  await workers.close()
  const isForgotten = (): boolean => Object.keys(cluster.workers ?? {}).length === 0
  await eventually('node:cluster has forgotten them', isForgotten, HANG_MS)
})

test.serial(
  'a restart does not replace a worker that is needed for an in-sync quorum',
  async (t) => {
    const { workers } = await start(t, 3)
    const ended = endings(workers)
    // The third worker is stopped. Its last report says that it is in sync.
    say(workers, 1, { votes: [1], leads: true, votersInSync: [1, 2] })
    say(workers, 2, { votes: [2] })
    say(workers, 3, { votes: [3] })
    const restarted = workers.restart()
    await eventually('one is replaced', () => ended.length > 0, HANG_MS)
    await hasState(workers, 3, 'ready')
    say(workers, 3, { votes: [3] })
    say(workers, 1, { votes: [1], leads: true, votersInSync: [1, 2, 3] })
    await restarted
    t.deepEqual(ended, [3, 2, 1])
  },
)

test('a new process that does not serve ends the restart, and the next restart replaces it', async (t) => {
  const { workers, write } = await start(t, 2, SAYS_IN_SYNC, { readyTimeout: 15_000 })
  for (const number of [1, 2]) emit(workers, number, 'listening')
  const before = workers.status().map(({ pid }) => pid)
  await t.throwsAsync(workers.restart(), {
    code: 'WORKER_FAILED',
    message: /^worker 1 was not ready within 15000 ms: /,
  })
  t.is(pidOf(workers, 2), before[1])
  t.deepEqual(
    workers.status().map(({ state }) => state),
    ['starting', 'ready'],
  )
  write(`process.send(${JSON.stringify({ vivarium: { ...IN_SYNC, serves: true } })}); ${IDLE}`)
  const ended = endings(workers)
  await workers.restart()
  t.deepEqual(ended, [1, 2])
})

test('a restart waits until as many workers serve as before, no matter which ones', async (t) => {
  const { workers } = await start(t, 2)
  emit(workers, 1, 'listening')
  const ended = endings(workers)
  const restarted = workers.restart()
  await eventually('one is replaced', () => ended.length === 1, HANG_MS)
  // Another worker has taken over the port.
  emit(workers, 2, 'listening')
  await hasState(workers, 1, 'ready')
  await eventually('the other is replaced', () => ended.length === 2, HANG_MS)
  emit(workers, 1, 'listening')
  await restarted
  t.deepEqual(ended, [1, 2])
})

test('workers that are out of sync for long are replaced at once, but one at a time', async (t) => {
  const { workers } = await start(t, 2)
  say(workers, 1, OUT_OF_SYNC)
  say(workers, 2, OUT_OF_SYNC)
  let most = 0
  workers.on('worker', () => {
    const gone = workers.status().filter(({ state }) => state === 'stopping')
    most = Math.max(most, gone.length)
  })
  await new Promise((resolve) => setTimeout(resolve, 11_000))
  await workers.restart()
  t.is(most, 1)
})

test.serial(
  'a restart with a broken program affects one process, and one with the repaired program replaces it',
  async (t) => {
    const { workers, write } = await start(t, 3)
    const before = workers.status().map(({ pid }) => pid)
    write('process.exit(7)')
    t.is(await codeOf(workers.restart()), 'WORKER_FAILED')
    const [first, ...others] = workers.status()
    t.deepEqual(first?.death, { code: 7, signal: null })
    t.deepEqual(
      others.map(({ pid }) => pid),
      before.slice(1),
    )
    write(SAYS_IN_SYNC)
    await workers.restart()
    t.deepEqual(
      workers.status().map(({ state, failures }) => [state, failures]),
      [0, 1, 2].map(() => ['ready', 0]),
    )
    t.false(workers.status().some(({ pid }) => before.includes(pid)))
  },
)

test('a restart that waits for a broken program does not hold up the next', async (t) => {
  const { workers, write } = await start(t, 2)
  const runs = new Promise<void>((resolve) => {
    cluster.on('message', (_, message) => {
      if (message === 'broken') resolve()
    })
  })
  write(`process.send('broken'); ${IDLE}`)
  const first = workers.restart()
  await runs
  const signal = AbortSignal.timeout(100)
  t.is(await workers.restart({ signal }).catch((error: unknown) => error), signal.reason)
  write(SAYS_IN_SYNC)
  const ended = endings(workers)
  await Promise.all([first, workers.restart()])
  t.deepEqual(ended, [1, 2])
})

test('a worker whose replica has failed gets one SIGTERM, and `close` does not restart it', async (t) => {
  // The program has no listener for a second SIGTERM, which would kill it.
  const leaves = `process.once('SIGTERM', () => {
    process.send('leaving')
    setTimeout(() => process.exit(5), 500)
  })`
  const { workers } = await start(t, 1, `${leaves}; ${SAYS_IN_SYNC}`)
  const before = pidOf(workers, 1)
  say(workers, 1, { ...OUT_OF_SYNC, failure: 'the disk is full' })
  t.is(workers.status()[0]?.state, 'stopping')
  await hasState(workers, 1, 'ready')
  t.not(pidOf(workers, 1), before)
  t.deepEqual(workers.status()[0]?.death, {
    code: 5,
    signal: null,
    error: new Error('the disk is full'),
  })
  const pid = pidOf(workers, 1)
  const worker = Object.values(cluster.workers ?? {}).find((each) => each?.process.pid === pid)
  const leaving = new Promise((resolve) => {
    worker?.on('message', (message) => message === 'leaving' && resolve(undefined))
  })
  say(workers, 1, { ...OUT_OF_SYNC, failure: 'the disk is full' })
  await leaving
  await workers.close()
  t.is(worker?.process.exitCode, 5)
  t.like(workers.status()[0], { state: 'stopped', failures: 1 })
})

test('close restarts no worker', async (t) => {
  const { workers } = await start(t, 2, `process.on('SIGTERM', () => undefined); ${SAYS_IN_SYNC}`)
  say(workers, 2, { votes: [1] })
  const first = pidOf(workers, 1) ?? 0
  const closed = workers.close()
  process.kill(pidOf(workers, 2) ?? 0, 'SIGKILL')
  await hasState(workers, 2, 'waiting', 'stopped')
  t.is(workers.status()[1]?.state, 'stopped')
  process.kill(first, 'SIGKILL')
  await closed
})

onUnix.serial('a connection that a killed worker has not taken yet is closed', async (t) => {
  const port = await freePorts(1)
  const listen = `require('node:net').createServer().listen(${port}, '127.0.0.1', () => { ${SAYS_IN_SYNC} })`
  const { workers } = await start(t, 1, listen, { stallTimeout: Infinity })
  const pid = workers.status()[0]?.pid ?? NaN
  process.kill(pid, 'SIGSTOP')
  const socket = connect(port, '127.0.0.1').on('error', () => undefined)
  t.teardown(() => void socket.destroy())
  await once(socket.resume(), 'connect')
  // In these ticks of the event loop the primary accepts the connection and sends it to the worker.
  await pause(50)
  process.kill(pid, 'SIGKILL')
  await eventually('the connection is closed', () => socket.closed, 20_000)
  t.is(socket.bytesRead, 0)
})
