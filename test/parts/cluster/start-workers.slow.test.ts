/**
 * `startWorkers` starts, restarts, replaces and ends the processes of programs that join an
 * ensemble.
 */
import cluster from 'node:cluster'
import { writeFileSync } from 'node:fs'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { Workers, WorkersOptions, WorkerStatus } from '../../../lib/cluster/index.js'
import { join } from '../../../lib/index.js'
import { Queue } from '../../../lib/recipes/index.js'
import { CAN_LIMIT_FILE_SIZE, limitFileSize } from '../../file-size-limit.js'
import { Child, eventually, freePorts, programPath, temporaryDirectory } from '../../support.js'
import { isRunning, moduleUrl, request, untilReady, writeProgram } from './support.js'

/** A limit only for tests that hang. The machine may be busy with other tests. */
const HANG_MS = 240_000

const IDLE = 'setInterval(() => undefined, 1000)'

async function start(
  t: ExecutionContext,
  rest: string,
  options: Partial<WorkersOptions> = {},
): Promise<Workers> {
  t.timeout(HANG_MS)
  const dir = temporaryDirectory(t)
  const exec = writeProgram(dir, rest)
  const { size = 3 } = options
  const workers = await startWorkers({
    dir: `${dir}/data`,
    size,
    workers: size,
    minUptime: 0,
    exec,
    ...options,
  })
  t.teardown(() => workers.close())
  await untilReady(workers)
  return workers
}

function pidsOf(workers: Workers): number[] {
  return workers.status().flatMap(({ pid }) => pid ?? [])
}

/** Kills a worker, and resolves when all are ready again. */
async function killed(workers: Workers, number: number): Promise<void> {
  const pid = workers.status()[number - 1]?.pid ?? 0
  process.kill(pid, 'SIGKILL')
  const areReady = (): boolean => workers.status().every(({ state }) => state === 'ready')
  await eventually('it is replaced', () => areReady() && !pidsOf(workers).includes(pid), HANG_MS)
}

/** Restarts all workers, and checks that they are replaced one after the other, the leader last. */
async function replacesAll(t: ExecutionContext, workers: Workers): Promise<void> {
  const before = pidsOf(workers)
  const order: { readonly told: WorkerStatus; readonly others: readonly string[] }[] = []
  workers.on('worker', (told) => {
    if (told.state !== 'stopping' || order.some((step) => step.told.pid === told.pid)) return
    const others = workers.status().filter(({ number }) => number !== told.number)
    order.push({ told, others: others.map(({ state }) => state) })
  })
  await workers.restart()
  t.deepEqual(
    order.map(({ others }) => others),
    before.map(() => ['ready', 'ready', 'ready']),
  )
  t.deepEqual(
    order.map(({ told }) => told.leads),
    [false, false, false, true],
  )
  t.false(pidsOf(workers).some((pid) => before.includes(pid)))
}

test.serial(
  'every worker is a replica, a dead worker is replaced, and a restart replaces all',
  async (t) => {
    const workers = await start(t, IDLE, { workers: 4 })
    const roles = new Set(workers.status().map(({ role }) => role))
    for (const role of ['leading', 'following', 'observing'] as const) t.true(roles.has(role), role)
    // The leader must not have the last number. Otherwise the order of the restart would prove
    // nothing.
    const number = workers.status()[3]?.leads === true ? 4 : 1
    const before = pidsOf(workers)
    await killed(workers, number)
    t.deepEqual(
      pidsOf(workers).map((pid) => before.includes(pid)),
      [1, 2, 3, 4].map((each) => each !== number),
    )
    t.deepEqual(workers.status()[number - 1]?.death, { code: null, signal: 'SIGKILL' })
    await replacesAll(t, workers)
    const pids = pidsOf(workers)
    await workers.close()
    t.deepEqual(pids.filter(isRunning), [])
  },
)

test.serial(
  'startWorkers rejects if the program cannot start, and can be aborted while it waits',
  async (t) => {
    const settings = cluster.settings
    const dir = temporaryDirectory(t)
    const broken = `${dir}/broken.js`
    writeFileSync(broken, 'process.exit(7)')
    const failure = await t.throwsAsync(startWorkers({ dir, exec: broken, workers: 1 }), {
      message: /^worker 1 has died 3 times in a row, the last time with exit code 7/,
    })
    t.is(failure && 'code' in failure ? failure.code : undefined, 'WORKER_FAILED')
    // One process of an ensemble of three waits for the others.
    const exec = writeProgram(dir, IDLE)
    const signal = AbortSignal.timeout(1000)
    const waiting = startWorkers({ dir: `${dir}/data`, size: 3, workers: 1, exec, signal })
    t.is(await waiting.catch((error: unknown) => error), signal.reason)
    t.deepEqual(Object.keys(cluster.workers ?? {}), [])
    t.is(cluster.settings.exec, settings.exec ?? process.argv[1])
  },
)

const withFullDisk = CAN_LIMIT_FILE_SIZE ? test.serial : test.serial.skip

withFullDisk(
  'a worker whose replica has stopped permanently is replaced like one that died',
  async (t) => {
    const workers = await start(
      t,
      `setInterval(() => zk.setData('/', 'x').catch(() => undefined), 50)`,
      { size: 1 },
    )
    const [pid = 0] = pidsOf(workers)
    const states: string[] = []
    workers.on('worker', ({ state }) => states.push(state))
    limitFileSize(pid, 0)
    await eventually('it is replaced', () => !pidsOf(workers).includes(pid), HANG_MS)
    await eventually('it is ready', () => workers.status()[0]?.state === 'ready', HANG_MS)
    t.deepEqual([...new Set(states)], ['starting', 'stopping', 'waiting', 'ready'])
    const [worker] = workers.status()
    t.is(worker?.failures, 1)
    t.regex(String(worker?.death?.error), /1\.db cannot be used/)
  },
)

test.serial('a program may close its session without being restarted', async (t) => {
  const workers = await start(t, `process.once('message', () => void zk.close()); ${IDLE}`, {
    size: 1,
  })
  const before = pidsOf(workers)
  cluster.workers?.[Object.keys(cluster.workers)[0] ?? '']?.send('close')
  await eventually('it is closed', () => workers.status()[0]?.state === 'starting', HANG_MS)
  t.deepEqual(pidsOf(workers), before)
})

test.serial(
  'a program without a SIGTERM listener answers its open requests before it ends',
  async (t) => {
    const port = await freePorts(1)
    const workers = await start(
      t,
      `const { createServer } = await import('node:http')
     const path = await zk.create('/asked-', '', { sequential: true })
     createServer(async (_, response) => {
       process.send('asked')
       await new Promise((resolve) => setTimeout(resolve, 500))
       response.end(String((await zk.setData(path, '')).version))
     }).listen(${port})`,
    )
    await eventually('it listens', () => request(port).then(Boolean, () => false), HANG_MS)
    const asked = new Promise<void>((resolve) => {
      cluster.on('message', (_, message) => {
        if (message === 'asked') resolve()
      })
    })
    const answer = request(port)
    await asked
    await workers.close()
    t.regex(await answer, /^\d+$/)
  },
)

test.serial('workers end when their primary ends for any reason', async (t) => {
  t.timeout(HANG_MS)
  const dir = temporaryDirectory(t)
  const exec = writeProgram(dir, IDLE)
  const primary = Child.start(t, programPath('parts/cluster/primary-program.js'), [dir, exec])
  await eventually('the workers are ready', () => primary.lines.length > 0, HANG_MS)
  const pids = JSON.parse(primary.lines[0] ?? '') as number[]
  t.is(pids.length, 3)
  t.true(pids.every(isRunning))
  await primary.kill('SIGKILL')
  await eventually('none is left', () => !pids.some(isRunning), HANG_MS)
})

test('wrong options are refused by name', async (t) => {
  const dir = './never'
  const wrong: readonly (readonly [object, RegExp])[] = [
    [{ dir: '', exec: 'a.js' }, /'dir'/],
    [{ dir }, /'exec'/],
    [{ dir, exec: 'a.js', workers: 0 }, /'workers'/],
    [{ dir, exec: 'a.js', size: 1.5 }, /'size'/],
    [{ dir, exec: 'a.js', args: 'x' }, /'args'/],
    [{ dir, exec: 'a.js', env: { A: 1 } }, /'env'/],
    [{ dir, exec: 'a.js', stopTimeout: -1 }, /'stopTimeout'/],
    [{ dir, exec: 'a.js', worker: 3 }, /'worker'/],
  ]
  for (const [options, message] of wrong) {
    const started = startWorkers(options as WorkersOptions)
    await t.throwsAsync(started, { instanceOf: TypeError, message })
  }
})

for (const [how, ending] of Object.entries({
  'without a SIGTERM listener': '',
  'that drains on SIGTERM': `process.once('SIGTERM', () => zk.drain().then(() => process.exit()))`,
})) {
  test.serial(`a program ${how} finishes its item, although it awaits its schedule`, async (t) => {
    t.timeout(HANG_MS)
    const dir = temporaryDirectory(t)
    const rest = `const { Queue, schedule } = await import('${moduleUrl('recipes')}')
      ${ending}
      process.on('exit', (code) => code === 0 || process.send('crashed'))
      const queue = new Queue(zk, '/jobs')
      await queue.put('job')
      queue.consume(async () => {
        process.send('begun')
        while (!zk.draining) await new Promise((resolve) => setTimeout(resolve, 200))
        await zk.create('/finished')
      })
      process.send('ready')
      await schedule(zk, 'report', '0 3 * * *', () => undefined)`
    const said: unknown[] = []
    const note = (_: unknown, message: unknown): void => void said.push(message)
    cluster.on('message', note)
    t.teardown(() => void cluster.off('message', note))
    const exec = writeProgram(dir, rest, true)
    const workers = await startWorkers({
      dir: `${dir}/data`,
      workers: 1,
      exec,
      stopTimeout: 60_000,
    })
    t.teardown(() => workers.close())
    await eventually('the job runs', () => said.includes('begun'), HANG_MS)
    await workers.close()
    await using zk = await join({ dir: `${dir}/data` })
    t.not(zk.existsSync('/finished'), null)
    t.like(await new Queue(zk, '/jobs').counts(), { waiting: 0, running: 0 })
    t.false(said.includes('crashed'))
  })
}
