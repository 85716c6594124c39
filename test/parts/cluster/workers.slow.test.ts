/** How the primary process deals with processes that fail. The workers are not replicas here. */
import cluster from 'node:cluster'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { Workers, WorkersOptions, WorkerState } from '../../../lib/cluster/index.js'
import { COMMAND } from '../../../lib/cluster/messages.js'
import { NO_REPLICA } from '../../../lib/cluster/report.js'
import { codeOf, eventually, freePorts, pause, temporaryDirectory } from '../../support.js'
import { onUnix } from '../../systems.js'

/** A limit only for tests that hang. The machine may be busy with other tests. */
const HANG_MS = 240_000

const IDLE = 'setInterval(() => undefined, 1000)'
const READY = `process.send('ready'); ${IDLE}`

interface Scene {
  readonly workers: Workers
  /** Changes the program that every new process runs. */
  readonly write: (program: string) => void
}

async function start(
  t: ExecutionContext,
  count: number,
  program = READY,
  options: Partial<WorkersOptions> = {},
): Promise<Scene> {
  t.timeout(HANG_MS)
  const dir = temporaryDirectory(t)
  const exec = `${dir}/program.js`
  const write = (text: string): void => writeFileSync(exec, text)
  write(program)
  const workers = await startWorkers({
    dir,
    exec,
    workers: count,
    execArgv: [],
    minUptime: 0,
    ...options,
  })
  t.teardown(() => workers.close().catch(() => undefined))
  return { workers, write }
}

function pidOf(workers: Workers, number: number): number | undefined {
  return workers.status()[number - 1]?.pid
}

/** Reports a failed replica, as if the process of the first worker had sent that. */
function failReplica(workers: Workers): void {
  const all = Object.values(cluster.workers ?? {})
  const report = { ...NO_REPLICA, failure: 'the disk is full' }
  const worker = all.find((each) => each?.process.pid === pidOf(workers, 1))
  worker?.process.emit('internalMessage', { cmd: COMMAND, act: 'report', report })
}

async function hasState(workers: Workers, number: number, ...states: WorkerState[]): Promise<void> {
  const isThere = (): boolean =>
    states.some((state) => workers.status()[number - 1]?.state === state)
  await eventually(`worker ${number} is ${states.join(' or ')}`, isThere, HANG_MS)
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
  'a restart with a broken program affects no worker, and one with the repaired program replaces all',
  async (t) => {
    const { workers, write } = await start(t, 3)
    const before = workers.status().map(({ pid }) => pid)
    write('process.exit(7)')
    t.is(await codeOf(workers.restart()), 'WORKER_FAILED')
    t.deepEqual(
      workers.status().map(({ pid }) => pid),
      before,
    )
    write(READY)
    await workers.restart()
    t.deepEqual(
      workers.status().map(({ state, failures }) => [state, failures]),
      [0, 1, 2].map(() => ['ready', 0]),
    )
    t.false(workers.status().some(({ pid }) => before.includes(pid)))
  },
)

test('a worker whose replica has failed gets one SIGTERM, and `close` does not restart it', async (t) => {
  // The program has no listener for a second SIGTERM, which would kill it.
  const leaves = `process.once('SIGTERM', () => {
    process.send('leaving')
    setTimeout(() => process.exit(5), 500)
  })`
  const { workers } = await start(t, 1, `${leaves}; ${READY}`)
  const before = pidOf(workers, 1)
  failReplica(workers)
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
  failReplica(workers)
  await leaving
  await t.throwsAsync(workers.close(), { message: /has ended with the disk is full/ })
  t.is(worker?.process.exitCode, 5)
  t.like(workers.status()[0], { state: 'stopped', failures: 1 })
})

test('close restarts no worker', async (t) => {
  const { workers } = await start(t, 2, `process.on('SIGTERM', () => undefined); ${READY}`)
  const first = pidOf(workers, 1) ?? 0
  const closed = t.throwsAsync(workers.close(), { message: /worker 1 has ended with SIGKILL/ })
  process.kill(pidOf(workers, 2) ?? 0, 'SIGKILL')
  await hasState(workers, 2, 'waiting', 'stopped')
  t.is(workers.status()[1]?.state, 'stopped')
  process.kill(first, 'SIGKILL')
  await closed
})

onUnix.serial('a connection that a killed worker has not taken yet is closed', async (t) => {
  const port = await freePorts(1)
  const listen = `require('node:net').createServer().listen(${port}, '127.0.0.1', () => { ${READY} })`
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
