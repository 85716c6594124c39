/** Replacements, backoff, scaling and the memory limit. The workers open no data. */
import cluster from 'node:cluster'
import { once } from 'node:events'
import { existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { WorkersOptions } from '../../../lib/cluster/index.js'
import { eventually, freePorts, pause, temporaryDirectory, warningsLike } from '../../support.js'
import { isRunning } from './support.js'

/** A limit only for tests that hang. */
const HANG_MS = 240_000
const HANGS = "process.on('SIGTERM', () => process.exit()); setInterval(() => {}, 1000);"
const READY = `${HANGS} process.send('ready');`
const BLOCKS = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)'
const listens = (port: number): string =>
  `require('node:net').createServer().listen(${port}, '127.0.0.1')`

async function start(t: ExecutionContext, options: Partial<WorkersOptions>, program = READY) {
  t.timeout(HANG_MS)
  const exec = `${temporaryDirectory(t)}/program.cjs`
  const write = (text: string): void => writeFileSync(exec, text)
  write(program)
  const workers = await startWorkers({ exec, workers: 1, minUptime: 0, ...options })
  t.teardown(() => workers.close().catch(() => undefined))
  return { workers, write, exec, pids: () => workers.status().map(({ pid }) => pid ?? NaN) }
}

test('a version that crashes within `minUptime` replaces no worker', async (t) => {
  const { workers, write, pids } = await start(t, { workers: 2, minUptime: HANG_MS })
  const before = pids()
  write(`${READY} setTimeout(() => process.exit(3), 800)`)
  await t.throwsAsync(workers.restart(), { code: 'WORKER_FAILED', message: /exit code 3/ })
  t.deepEqual(pids(), before)
})

test('a successor that lacks one of two ports takes over only with `force`', async (t) => {
  const port = await freePorts(2)
  const { workers, write, pids } = await start(
    t,
    {},
    `${listens(port)}; ${listens(port + 1)}; ${READY}`,
  )
  const before = pids()
  write(`${listens(port)}; ${READY}`)
  await t.throwsAsync(workers.restart(), {
    message: new RegExp(`without port ${port + 1} of 127.0.0.1, which`),
  })
  t.deepEqual(pids(), before)
  await workers.restart({ force: true })
  t.notDeepEqual(pids(), before)
})

test('an old process stays if its successor enters an endless loop', async (t) => {
  const { workers, write, pids } = await start(t, { hangTimeout: 4000 })
  const before = pids()
  write(`${READY} ${BLOCKS}`)
  await t.throwsAsync(workers.restart(), { message: /its event loop has been blocked/ })
  t.deepEqual(pids(), before)
})

test('a restart fails if the new process hangs after the last handover', async (t) => {
  const old = `${READY} process.on('exit', () => {
    fs.writeFileSync(__filename + '.stops', '')
    while (!fs.existsSync(__filename + '.blocked'));
  })`
  const { workers, write } = await start(
    t,
    { hangTimeout: 4000 },
    `const fs = require('node:fs'); ${old}`,
  )
  write(`const fs = require('node:fs'); ${READY} setInterval(() => {
    if (!fs.existsSync(__filename + '.stops')) return
    fs.rmSync(__filename + '.stops')
    fs.writeFileSync(__filename + '.blocked', '')
    ${BLOCKS}
  }, 10)`)
  await t.throwsAsync(workers.restart(), {
    code: 'WORKER_FAILED',
    message: /its event loop has been blocked/,
  })
})

test('an abort, a later restart and `close` each stop a successor that hangs', async (t) => {
  const { workers, write, pids, exec } = await start(t, {})
  const successor = async (): Promise<number> => {
    await eventually('a successor', () => existsSync(`${exec}${pids()[1]}`), HANG_MS)
    return pids()[1]!
  }
  const hangs = `${HANGS} require('node:fs').writeFileSync(__filename + process.pid, '')`
  const [old] = pids()
  write(hangs)
  const controller = new AbortController()
  const aborted = workers.restart({ signal: controller.signal })
  const hung = [await successor()]
  controller.abort(new Error('enough'))
  await t.throwsAsync(aborted, { message: 'enough' })
  t.deepEqual(pids(), [old])

  const first = workers.restart()
  hung.push(await successor())
  write(READY)
  await Promise.all([first, workers.restart()])
  t.is(pids().length, 1)

  write(hangs)
  const closed = t.throwsAsync(workers.restart(), { message: /were closed/ })
  hung.push(await successor())
  await Promise.all([workers.close(), closed])
  t.deepEqual([old!, ...hung].filter(isRunning), [])
})

test.serial('calls of `scale` take effect in order, also during a restart', async (t) => {
  const { workers, pids } = await start(t, { workers: 3 })
  const [before, seen] = [pids(), new Set(pids())]
  workers.on('worker', ({ pid }) => void (pid && seen.add(pid)))
  await Promise.all([workers.restart(), workers.scale(4), workers.scale(1), workers.scale(2)])
  t.deepEqual(
    workers.status().map(({ number, state }) => [number, state]),
    [
      [1, 'ready'],
      [2, 'ready'],
    ],
  )
  t.deepEqual(
    [...seen].filter(isRunning).toSorted((a, b) => a - b),
    pids().toSorted((a, b) => a - b),
  )
  t.false(before.some(isRunning))
})

test('`scale` refuses a bad number, and removes new workers that cannot start', async (t) => {
  const { workers, write, pids } = await start(t, {})
  const before = pids()
  for (const count of [0, 1.5, 1025, '2'])
    await t.throwsAsync(workers.scale(count as number), { code: 'BAD_ARGUMENTS' })
  write("throw 'broken'")
  await t.throwsAsync(workers.scale(2), { code: 'WORKER_FAILED', message: /\n'broken'$/ })
  t.deepEqual(pids(), before)
  await workers.close()
  await t.throwsAsync(workers.scale(2), { code: 'WORKER_FAILED' })
})

test.serial('a worker that keeps crashing is restarted without a long backoff', async (t) => {
  const { workers, write, pids } = await start(t, {})
  write('process.exit(1)')
  process.kill(pids()[0]!, 'SIGKILL')
  // Without the limit of `maxRestartDelay`, this would take more than three minutes.
  await eventually('many crashes', () => workers.status()[0]!.failures >= 14, 180_000)
  t.like(workers.status()[0], { death: { code: 1 } })
})

test('only a worker above `maxMemory` is replaced, and it stays while its successor fails', async (t) => {
  const warnings = warningsLike(t, /memory limit|the replacement of/)
  const leaks = `${READY} if (process.env.NODE_APP_INSTANCE === '1') globalThis.leak = Buffer.alloc(2e8, 1)`
  const { workers, write, pids } = await start(t, { workers: 2, maxMemory: 1.8e8 }, leaks)
  const before = pids()
  write('process.exit(4)')
  await eventually('a failed attempt', async () => (await warnings()).length >= 2, HANG_MS)
  t.regex(
    (await warnings()).join('\n'),
    /^process \d+ of worker 2 is replaced.*\n.*has failed.*exit code 4/,
  )
  t.deepEqual(pids(), before)
  write(READY)
  await eventually('the replacement', () => pids().length === 2 && pids()[1] !== before[1], HANG_MS)
  t.like(workers.status(), [{ pid: before[0] }, { state: 'ready', death: undefined }])
})

test.serial(
  'a restart follows the link of its directory, or refuses to run the old release',
  async (t) => {
    const [dir, cwd, { PWD }] = [temporaryDirectory(t), process.cwd(), process.env]
    for (const name of ['a', 'b']) {
      mkdirSync(`${dir}/${name}`)
      writeFileSync(
        `${dir}/${name}/program.cjs`,
        `require('node:fs').writeFileSync('ran', ''); ${READY}`,
      )
    }
    symlinkSync('a', `${dir}/current`)
    process.chdir((process.env.PWD = `${dir}/current`))
    t.teardown(() => process.chdir((process.env.PWD = PWD ?? cwd)))
    const relative = await start(t, { exec: 'program.cjs' })
    const real = await start(t, { exec: `${dir}/a/program.cjs` })
    await real.workers.restart()
    rmSync(`${dir}/current`)
    symlinkSync('b', `${dir}/current`)
    await t.throwsAsync(real.workers.restart({ force: true }), {
      code: 'WORKER_FAILED',
      message: /would run \S+a\/program.cjs, and not \S+b\/program.cjs/,
    })
    await relative.workers.restart()
    t.true(existsSync(`${dir}/b/ran`))
  },
)

/** The first worker blocks on SIGUSR2 while a connection is sent to it, and then runs `then`. */
async function inTransit(t: ExecutionContext, then: string) {
  const port = await freePorts(1)
  const program = `const fs = require('node:fs')
    const server = ${listens(port)}.on('listening', () => { ${READY} }).on('connection', (socket) => socket.end('ok'))
    process.on('SIGUSR2', () => {
      fs.writeFileSync(__filename + '.blocked', '')
      while (fs.existsSync(__filename + '.blocked'));
      ${then}
    })`
  const { workers, exec, pids } = await start(t, {}, program)
  process.kill(pids()[0]!, 'SIGUSR2')
  await eventually('it blocks', () => existsSync(`${exec}.blocked`), HANG_MS)
  const socket = connect(port, '127.0.0.1').on('error', () => undefined)
  t.teardown(() => void socket.destroy())
  await once(socket.resume(), 'connect')
  // In these ticks of the event loop the primary accepts the connection and sends it to the worker.
  await pause(50)
  async function unblock(): Promise<number> {
    rmSync(`${exec}.blocked`)
    await eventually('the connection is closed', () => socket.closed, 20_000)
    return socket.bytesRead
  }
  return { workers, port, unblock }
}

test.serial('a connection that the last worker returns is closed', async (t) => {
  const { unblock } = await inTransit(t, 'server.close()')
  t.is(await unblock(), 0)
})

test.serial(
  'a connection goes to another worker if the first closes its server and exits',
  async (t) => {
    const { workers, unblock } = await inTransit(t, 'server.close(); process.exit()')
    await workers.scale(2)
    t.is(await unblock(), 'ok'.length)
  },
)

test.serial(
  'the port does not stay open for a worker that died with a connection in transit',
  async (t) => {
    const { workers, port, unblock } = await inTransit(t, 'process.exit()')
    await unblock()
    await workers.close()
    await eventually(
      'node:cluster forgets it',
      () => Object.keys(cluster.workers ?? {}).length === 0,
      20_000,
    )
    await t.throwsAsync(once(connect(port, '127.0.0.1'), 'connect'), { code: 'ECONNREFUSED' })
  },
)
