/** The shutdown of a worker of `startWorkers`, with and without `gracefulShutdown`. */
import cluster from 'node:cluster'
import type { Worker } from 'node:cluster'
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import { COMMAND } from '../../../lib/cluster/messages.js'
import { eventually, freePorts, pause, rootPath, temporaryDirectory } from '../../support.js'
import { request, writeProgram } from './support.js'

/** A limit only for tests that hang. */
const HANG_MS = 120_000
const CLOSING = { cmd: COMMAND, act: 'closing' }

const PRELUDE = `const { gracefulShutdown, open } = await import('${pathToFileURL(rootPath('dist/module/index.js')).href}')
  const { createServer } = await import('node:http')
  const { setTimeout: delay } = await import('node:timers/promises')
  const shared = await open({ session: zk })
  const draining = async () => { while (!zk.draining) await delay(10) }`

/** The worker has a shared port, and an exclusive one with the same handler. */
async function start(t: ExecutionContext, code: string, stopTimeout = HANG_MS) {
  t.timeout(HANG_MS)
  const [dir, port] = [temporaryDirectory(t), await freePorts(2)]
  const rest = `${PRELUDE}
    const handler = async ({ url }, response) => {
      if (url === '/slow') await (process.send('asked'), draining())
      response.end(zk.state + (zk.draining ? ', draining' : ''))
    }
    const server = createServer(handler)
    ${code}
    await new Promise((resolve) => server.listen(${port}, '127.0.0.1', resolve))
    createServer(handler).listen({ port: ${port + 1}, host: '127.0.0.1', exclusive: true })`
  const exec = writeProgram(dir, rest, true)
  const workers = await startWorkers({ dir: `${dir}/data`, exec, workers: 1, stopTimeout })
  t.teardown(() => workers.close())
  const state = () => request(port + 1).catch(() => 'no answer')
  await eventually('it listens', async () => (await state()) === 'connected')
  const said: string[] = []
  const worker = Object.values(cluster.workers ?? {}).at(-1)!
  worker.on('message', (message) => typeof message === 'string' && said.push(message))
  return { workers, worker, port, said, state }
}

test.serial(
  'a keep-alive client is told to close, and a job can still send messages',
  async (t) => {
    const { workers, worker, port, said } = await start(
      t,
      `void shared.lock('a', () => draining().then(() => delay(600)).then(() => process.send('done')))`,
    )
    const socket = connect(port, '127.0.0.1')
    socket.write('GET /slow HTTP/1.1\r\nHost: a\r\n\r\n')
    await eventually('the request runs', () => said.includes('asked'))
    const [answer] = await Promise.all([text(socket), workers.close()])
    t.regex(answer, /Connection: close[^]*draining$/)
    t.deepEqual(
      [said, worker.exitedAfterDisconnect, worker.process.signalCode],
      [['asked', 'done'], true, 'SIGTERM'],
    )
  },
)

test.serial('the default shutdown waits for an upgraded connection', async (t) => {
  const { workers, port } = await start(
    t,
    `server.on('upgrade', (_, socket) => socket.resume().write('a', () => draining().then(() => delay(600)).then(() => socket.end('b'))))`,
  )
  const socket = connect(port, '127.0.0.1')
  socket.write('GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n')
  await once(socket, 'readable')
  t.is((await Promise.all([text(socket), workers.close()]))[0], 'ab')
})

const SHUTDOWNS = {
  'the default shutdown': () => '',
  gracefulShutdown: (timeout: number) =>
    `gracefulShutdown(zk, { server: () => new Promise((resolve) => server.close(resolve)), timeout: ${timeout} })`,
}

for (const [name, codeOf] of Object.entries(SHUTDOWNS)) {
  test.serial(`${name} stops taking work early, and its timeout begins at SIGTERM`, async (t) => {
    const { worker, port, state } = await start(t, codeOf(200), 1500)
    worker.send(CLOSING)
    await eventually('it drains', async () => (await state()) !== 'connected')
    await pause(1500)
    await t.throwsAsync(request(port))
    t.is(await state(), 'connected, draining')
  })

  test.serial(`in ${name}, the leader takes jobs until the others have no requests`, async (t) => {
    t.timeout(HANG_MS)
    const [dir, port] = [temporaryDirectory(t), await freePorts(1)]
    // The other worker holds a lock, and so cannot exit, until the leader has stopped taking work.
    const rest = `${PRELUDE}
      const [queue, done] = [shared.queue('q'), shared.store('done')]
      const until = async (key) => { while (!(await done.has(key))) await delay(10) }
      const server = createServer((_, response) => shared.lock('a', async () => {
        process.send('asked')
        await draining().then(() => delay(300)).then(() => queue.put('job')).then(() => until('job'))
        response.end('done')
        await until('leader')
      }))
      ${codeOf(HANG_MS)}
      queue.work((key) => done.set(key, true))
      if (zk.replica.status().voter) void draining().then(() => done.set('leader', true))
      else server.listen(${port}, '127.0.0.1')`
    const exec = writeProgram(dir, rest, true)
    const listening = once(cluster, 'listening')
    const options = { dir: `${dir}/data`, exec, workers: 2, size: 1, stopTimeout: HANG_MS }
    const workers = await startWorkers(options)
    t.teardown(() => workers.close())
    const [other] = (await listening) as [Worker]
    other.on('message', (message) => message === 'asked' && void workers.close())
    t.is(await request(port), 'done')
    await eventually('the other worker has exited', () => other.isDead())
  })

  test.serial(`in ${name}, the leader answers the requests of the others’ jobs`, async (t) => {
    t.timeout(HANG_MS)
    const [dir, port] = [temporaryDirectory(t), await freePorts(1)]
    const rest = `${PRELUDE}
      const done = shared.store('done')
      const until = async (key) => { while (!(await done.has(key))) await delay(10) }
      const server = createServer((_, response) => response.end('the page'))
      ${codeOf(HANG_MS)}
      if (zk.replica.status().voter) {
        server.listen(${port}, '127.0.0.1', () => done.set('listens', true))
        void draining().then(() => delay(300)).then(() => done.set('leader', true))
      } else void shared.lock('a', async () => {
        await until('listens')
        process.send('runs')
        await until('leader')
        process.send(await fetch('http://127.0.0.1:${port}').then((answer) => answer.text(), String))
      })`
    const said: unknown[] = []
    const hear = (_: Worker, message: unknown) => typeof message === 'string' && said.push(message)
    cluster.on('message', hear)
    t.teardown(() => void cluster.off('message', hear))
    const options = { dir: `${dir}/data`, workers: 2, size: 1, stopTimeout: HANG_MS }
    const exec = writeProgram(dir, rest, true)
    await using workers = await startWorkers({ ...options, exec, keepPortsOpen: true })
    await eventually('the job runs', () => said.length > 0, HANG_MS)
    await workers.close()
    t.deepEqual(said, ['runs', 'the page'])
  })
}

test.serial('a first SIGINT during `workers.close()` does not cut off a job', async (t) => {
  const { worker, said, state } = await start(
    t,
    `${SHUTDOWNS.gracefulShutdown(HANG_MS)}
     const interrupted = new Promise((resolve) => process.once('SIGINT', resolve))
     await new Promise((onStart) => shared.queue('q').put('job').then(() =>
       shared.queue('q').work(async () => {
         onStart()
         await interrupted.then(() => delay(300))
         process.send('done')
       })))`,
  )
  // The worker stops taking work, but gets no SIGTERM while those before it are still running.
  worker.send(CLOSING)
  await eventually('it drains', async () => (await state()) === 'connected, draining')
  // A SIGINT counts as repeated only after a second.
  await pause(1100)
  worker.process.kill('SIGINT')
  await eventually('it has exited', () => worker.isDead() && !worker.isConnected())
  t.deepEqual([worker.process.exitCode, said], [0, ['done']])
})

test.serial('a program with its own listener keeps working until SIGTERM', async (t) => {
  const { worker, port } = await start(t, `gracefulShutdown(zk); process.on('SIGTERM', () => {})`)
  worker.send(CLOSING)
  t.is(await request(port), 'connected')
})

test.serial(
  'a program may end its jobs on `disconnect`, or in its server’s own `close`',
  async (t) => {
    const { workers, worker } = await start(
      t,
      `const { close } = server
     void shared.lock('a', () => new Promise((resolve) => process.once('disconnect', resolve)))
     const closed = new Promise((resolve) => (server.close = () => resolve(close.call(server))))
     void shared.lock('b', () => closed)
     while (process.listenerCount('disconnect') < 2) await delay(10)`,
      10 * HANG_MS,
    )
    await workers.close()
    t.is(worker.process.signalCode, 'SIGTERM')
  },
)
