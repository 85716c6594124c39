/** The shutdown of a worker of `startWorkers`, and what `close` and `restart` make of its exit. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { open } from 'vivarium'
import { connect as connectClient } from 'vivarium/client'
import { serve } from 'vivarium/gateway'
import { eventually, pause, temporaryDirectory, warningsLike } from '../../support.js'
import { entry, HANG_MS, installed, run } from './worker-program.js'

/** The shortest `stopTimeout` that a busy machine still meets. The shutdown gets 70 % of it. */
const STOP_MS = 2000
const EXIT = `process.on('exit', (code) => note('exit ' + code))`
/** Stores an order after the first backup. Later backups await the expression `upload`. */
const archived = (upload: string): string => `
  fs.mkdirSync('bucket')
  let isLast = false
  const shared = await open({ archive: {
    list: async () => fs.readdirSync('bucket'),
    get: async (name) => fs.readFileSync('bucket/' + name),
    delete: async (name) => fs.rmSync('bucket/' + name, { force: true }),
    async create(name, data) {
      if (isLast && name.endsWith('.backup')) await (${upload})
      const bytes = Buffer.from(await data.arrayBuffer())
      return !fs.existsSync('bucket/' + name) && (fs.writeFileSync('bucket/' + name, bytes), true)
    },
  } })
  await until(() => fs.readdirSync('bucket').some((name) => name.endsWith('.backup')))
  isLast = true
  await shared.store('orders').set('17', 'paid')`

function send(t: ExecutionContext, port: number, headers = '') {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined)
  t.teardown(() => socket.destroy())
  socket.write(`GET / HTTP/1.1\r\nHost: a\r\n${headers}\r\n`)
  return socket
}

async function orderIn(t: ExecutionContext, root: string): Promise<unknown> {
  await using restored = await open({ dir: temporaryDirectory(t), archive: join(root, 'bucket') })
  return await restored.store('orders').get('17')
}

/** Returns the variables with which a program's `open` becomes a client. */
async function asClient(t: ExecutionContext): Promise<Record<string, string>> {
  const shared = await open(temporaryDirectory(t))
  t.teardown(() => shared.close())
  const { port } = await serve(shared, { port: 0, host: '127.0.0.1' })
  return { VIVARIUM_CONNECT: `127.0.0.1:${port}` }
}

test.serial('the default shutdown finishes requests and jobs, then ends WebSockets', async (t) => {
  const { workers, port, notes, noted } = await run(
    t,
    `${EXIT}
    const shared = await open()
    const draining = () => until(() => shared.zk.draining)
    const server = createServer((_, response) => (note('asked'), draining().then(() => response.end('ok'))))
    server.on('upgrade', (_, socket) => {
      socket.on('close', async () => note('left ' + await shared.store('s').add('left'))).write('.')
    })
    await new Promise((onHeld) => shared.lock('a', () => (onHeld(), draining().then(() => delay(600)).then(() => note('job')))))
    await listen(server)
    ready()`,
  )
  await once(send(t, port, 'Connection: Upgrade\r\nUpgrade: websocket\r\n'), 'data')
  const answer = text(send(t, port))
  await noted('asked')
  await workers.close()
  t.regex(await answer, /Connection: close[^]*ok$/)
  t.deepEqual(notes(), ['asked', 'job', 'left 1', 'exit 0'])
})

test.serial(
  'the default shutdown closes the sessions of join, which timers may meet',
  async (t) => {
    const { workers, notes } = await run(
      t,
      `${EXIT}
    const zk = await join({ dir: 'data' })
    const { Lock } = await import(${entry('recipes')})
    const held = await new Lock(zk, '/lock').acquire()
    void until(() => zk.draining).then(() => delay(300)).then(() => (note('releases'), held.release()))
    process.on('unhandledRejection', () => process.exit(1)).on('uncaughtException', () => process.exit(1))
    zk.on('state', (state) => state === 'closed' && (note(state), void zk.setData('/', '')))
    setInterval(() => zk.setData('/', ''), 1)
    ready()
    for (;;) await zk.setData('/', '')`,
    )
    await workers.close()
    t.deepEqual(notes(), ['releases', 'closed', 'exit 0'])
  },
)

test.serial(
  'the default shutdown awaits plain connections, and calls a replaced close',
  async (t) => {
    const { workers, port } = await run(
      t,
      `const { zk } = await open()
    const end = (socket) => until(() => zk.draining).then(() => delay(600)).then(() => socket.end('b'))
    await listen(net.createServer((socket) => (socket.resume().write('a'), end(socket))))
    const server = createServer().on('upgrade', (_, socket) => {
      const { close } = server
      server.close = () => (socket.end('d'), close.call(server))
      socket.resume().write('c')
    })
    await listen(server, port + 1)
    const late = (socket) => until(() => zk.draining).then(() => delay(1200)).then(() => socket.end('f'))
    net.createServer((socket) => (socket.resume().write('e'), late(socket))).listen({ port: port + 2, host, exclusive: true })
    ready()`,
    )
    const upgrade = 'Connection: Upgrade\r\nUpgrade: a\r\n'
    const sockets = [send(t, port), send(t, port + 1, upgrade), send(t, port + 2)]
    await Promise.all(sockets.map((socket) => once(socket, 'readable')))
    const [answers] = await Promise.all([Promise.all(sockets.map(text)), workers.close()])
    t.deepEqual(answers, ['ab', 'cd', 'ef'])
  },
)

for (const [name, shutdown] of [
  ['the default shutdown', ''],
  ['gracefulShutdown', 'gracefulShutdown(await open(), { server })'],
])
  test.serial(`in ${name}, a plain connection that never ends is no cut-off request`, async (t) => {
    const { workers, port } = await run(
      t,
      `const server = await listen(net.createServer((socket) => socket.write('a')))
      ${shutdown}
      ready()`,
      { stopTimeout: STOP_MS },
    )
    await once(send(t, port), 'data')
    await t.notThrowsAsync(workers.close())
  })

test.serial('a worker that has had its SIGTERM gets no second one', async (t) => {
  const { workers, notes, noted } = await run(
    t,
    `setInterval(() => {}, 1000)
    process.once('SIGTERM', () => note('signalled'))
    process.on('internalMessage', ({ act }) => act === 'stop' && delay(300).then(() => (note('done'), process.exit())))
    ready()`,
  )
  process.kill(workers.status()[0]!.pid!, 'SIGTERM')
  await noted('signalled')
  await workers.close()
  t.deepEqual(notes(), ['signalled', 'done'])
})

test.serial('gateways do not hold up the shutdown, and an unshared one serves jobs', async (t) => {
  const { workers, port, notes } = await run(
    t,
    `const [{ serve }, { connect }] = [await import(${entry('gateway')}), await import(${entry('client')})]
    const shared = await open()
    await serve(shared, { port, host })
    const own = await serve(shared, { port: 0, host, sharePort: false })
    await connect(host + ':' + own.port)
    void shared.lock('a', async () => {
      ready()
      await until(() => shared.zk.draining).then(() => delay(600))
      const client = await connect(host + ':' + own.port)
      note((await client.getData('/greeting')).data)
    })`,
  )
  const client = await connectClient(`127.0.0.1:${port}`)
  t.teardown(() => client.close({ timeout: 0 }))
  await client.create('/greeting', 'hello')
  await workers.close()
  t.deepEqual(notes(), ['hello'])
})

test.serial('the first Ctrl-C does not cut off the job of a stopping worker', async (t) => {
  const { workers, notes, noted } = await run(
    t,
    `const shared = await open()
    const interrupted = new Promise((resolve) => process.once('SIGINT', resolve))
    void until(() => shared.zk.draining).then(() => note('drains'))
    void shared.lock('a', () => (ready(), interrupted.then(() => note('done'))).then(() => delay(100)))`,
  )
  const { pid } = workers.status()[0]!
  const closed = workers.close()
  await noted('drains')
  // A signal counts as repeated only after a second.
  await pause(1100)
  process.kill(pid!, 'SIGINT')
  await closed
  t.deepEqual(notes(), ['drains', 'done'])
})

const STREAM = `await listen(createServer((_, response) => response.write('endless')))`

for (const [name, code, message] of [
  ['the default shutdown', '', /has cut off 1 request; .* exit code 1/],
  ['a listener that exits with 0', `process.on('SIGTERM', () => process.exit(0))`, /1 request$/],
] as const)
  test.serial(`close fails if a request is cut off by ${name}`, async (t) => {
    const { workers, port } = await run(t, `${STREAM}; ${code}; ready()`, { stopTimeout: STOP_MS })
    await once(send(t, port), 'data')
    await t.throwsAsync(workers.close(), { code: 'WORKER_FAILED', message })
  })

test.serial('a request that its client gives up is not cut off', async (t) => {
  const { workers, port, noted } = await run(
    t,
    `const server = ${STREAM}
    process.on('SIGTERM', () => (server.close(() => process.exit(0)), note('closes')))
    ready()`,
  )
  const socket = send(t, port)
  await once(socket, 'data')
  const closed = workers.close()
  await noted('closes')
  socket.destroy()
  await t.notThrowsAsync(closed)
})

test.serial('close fails if a write is cut off', async (t) => {
  const { workers, root, notes, noted } = await run(
    t,
    `${EXIT}
    const peers = { 1: 'tcp://127.0.0.1:' + port, 2: 'tcp://127.0.0.1:' + (port + 1) }
    const member = (id) => join({ dir: 'data' + id, id, listen: peers[id], peers, secret: 'a secret of the test', resume: true })
    const [zk, other] = await Promise.all([member(1), member(2)])
    const store = (await open({ session: zk })).store('s')
    await store.set('k', 1)
    gracefulShutdown(zk, { timeout: 100 })
    ready()
    await until(() => fs.existsSync('go'))
    await other.close()
    await until(() => !zk.replica.status().established)
    store.set('k', 2).catch(() => {})
    note('writes')`,
  )
  writeFileSync(join(root, 'go'), '')
  await noted('writes')
  await t.throwsAsync(workers.close(), { code: 'WORKER_FAILED', message: /exit code 1/ })
  t.deepEqual(notes(), ['writes', 'exit 1'])
})

/** Its job never ends, and becomes a dead letter at its first crash. */
const ENDLESS_JOB = `
  const shared = await open({ onError() {} })
  const queue = shared.queue('reports')
  gracefulShutdown(shared, { timeout: 100 })
  if (!fs.existsSync('put')) await queue.put(1).then(() => fs.writeFileSync('put', ''))
  queue.work(() => (note('job'), never), { deaths: 1 })
  setInterval(() => queue.counts().then(({ dead }) => dead > 0 && note('dead')), 100)`

test.serial('a job and a cron run that a reload cuts off are named, and run again', async (t) => {
  const warnings = warningsLike(t, /has cut off/)
  const { workers, notes, noted } = await run(
    t,
    `${EXIT}; ${ENDLESS_JOB}
    // The next process has no other time than that of the first run.
    const first = fs.existsSync('time') && new Date(Number(fs.readFileSync('time')))
    const times = first ? [first.getUTCSeconds(), first.getUTCMinutes(), first.getUTCHours()].join(' ') : '* * *'
    const bill = (_, { time }) => (fs.writeFileSync('time', String(+time)), note('run'), never)
    shared.schedule('billing', times + ' * * *', bill, { timeZone: 'UTC' })
    ready()`,
  )
  await Promise.all([noted('job'), noted('run')])
  await workers.restart({ drainTimeout: 0 })
  await noted('run', 2)
  await eventually('the next attempt', () => /job[^]*(job|dead)/.test(notes().join()), HANG_MS)
  t.false(notes().includes('dead'))
  t.true(notes().includes('exit 0'))
  const named = (await warnings()).join()
  for (const name of [/reports/, /billing/]) t.regex(named, name)
})

// These two mostly wait, because no process is replaced for its memory in its first ten seconds.
for (const kind of ['replica', 'client'])
  test(`a job that the memory limit cuts off counts a crash: ${kind}`, async (t) => {
    const env = kind === 'client' ? await asClient(t) : {}
    const { notes } = await run(t, `${ENDLESS_JOB}; ready()`, { env, maxMemory: 2 ** 24 })
    await eventually('the next attempt', () => notes().length > 1, HANG_MS)
    t.deepEqual(notes().slice(0, 2), ['job', 'dead'])
  })

test('a last backup may outlast stopTimeout', async (t) => {
  const { workers, root } = await run(
    t,
    `${archived(`delay(${STOP_MS + 5000})`)}
    ready()`,
    { stopTimeout: STOP_MS },
  )
  await workers.close()
  t.is(await orderIn(t, root), 'paid')
})

const REFUSED = `Promise.reject(new Error('the bucket is full'))`

for (const [name, upload, listener] of [
  ['fails', REFUSED, ''],
  ['fails, and the program exits with 0', REFUSED, `shared.close().catch(() => {}).then(exit)`],
  ['is skipped by the program', '0', 'exit()'],
] as const)
  test(`close fails if the last backup ${name}`, async (t) => {
    const { workers } = await run(
      t,
      `${archived(upload)}
      const exit = () => process.exit(0)
      ${listener && `process.on('SIGTERM', () => ${listener})`}
      ready()`,
    )
    const message = /without its last backup/
    await t.throwsAsync(workers.close(), { code: 'WORKER_FAILED', message })
  })

test.serial('a hook of signal-exit runs, and the last backup is still saved', async (t) => {
  const { workers, root, notes } = await run(
    t,
    `const { onExit } = await import(${installed('signal-exit')})
    onExit((code) => note('hook ' + code))
    ${archived('0')}
    ready()`,
  )
  await workers.close()
  t.deepEqual([notes(), await orderIn(t, root)], [['hook 0'], 'paid'])
})

const OPEN = 'const shared = await open()'
const nest = (options: string): string => `
  const { Module } = await import(${installed('@nestjs/common')})
  const { NestFactory } = await import(${installed('@nestjs/core')})
  const { VIVARIUM, VivariumModule } = await import(${entry('nestjs')})
  class App {}
  Module({ imports: [VivariumModule.forRoot(${options})] })(App)
  const app = await NestFactory.createApplicationContext(App, { logger: false })
  const shared = app.enableShutdownHooks().get(VIVARIUM)`
const drains = (options: string): string =>
  `${OPEN}; process.on('SIGTERM', () => shared.zk.drain(${options}).then(() => process.exit(0)))`
/** Holds a lock for this long after the shutdown has begun, and notes the state of its session. */
const holds = (ms: number): string =>
  `void shared.lock('a', () => (ready(), until(() => shared.zk.draining).then(() => delay(${ms})).then(() => note(shared.zk.state))))`

// A job of 8 s outlasts the timeout of a process that is no worker, and the kill after `STOP_MS`.
for (const [name, code, stopTimeout] of [
  ['a long stopTimeout reaches the default shutdown', OPEN, HANG_MS],
  ['a long stopTimeout reaches gracefulShutdown', `${OPEN}; gracefulShutdown(shared)`, HANG_MS],
  ['a long stopTimeout reaches drain', drains(''), HANG_MS],
  ['a long stopTimeout reaches the NestJS module', nest(''), HANG_MS],
  [
    'the timeout of gracefulShutdown extends stopTimeout',
    `${OPEN}; gracefulShutdown(shared, { timeout: ${HANG_MS} })`,
    STOP_MS,
  ],
  [
    'the delay of gracefulShutdown extends stopTimeout',
    `${OPEN}; gracefulShutdown(shared, { delay: 9000 })`,
    STOP_MS,
  ],
  ['the timeout of drain extends stopTimeout', drains(`{ timeout: ${HANG_MS} }`), STOP_MS],
] as const)
  test(name, async (t) => {
    const { workers, notes } = await run(t, `${code}\n${holds(8000)}`, { stopTimeout })
    await workers.close()
    t.deepEqual(notes(), ['connected'])
  })

test('a drain that has ended no longer extends stopTimeout', async (t) => {
  const { workers } = await run(
    t,
    `${OPEN}
    process.on('SIGTERM', () => shared.zk.drain({ timeout: ${10 * HANG_MS} }))
    setInterval(() => {}, 1000)
    ready()`,
    { stopTimeout: STOP_MS },
  )
  await t.throwsAsync(workers.close(), { message: /has not ended within stopTimeout/ })
})
