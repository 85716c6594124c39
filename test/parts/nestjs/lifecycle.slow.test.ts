// The providers of `VivariumModule` without an application: how long each hook waits, in virtual
// time, and when it closes the server and the session.
import { FakeProcess, outcomeOf } from '../../fake-process.js'
import { once } from 'node:events'
import { createServer, get } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import ava from 'ava'
import { Jobs } from '../../../lib/app/session/lifecycle/jobs.js'
import { SERVICE } from '../../../lib/app/session/service.js'
import { VivariumModule } from '../../../lib/nestjs/index.js'
import type { VivariumModuleOptions } from '../../../lib/nestjs/index.js'
import type { Lifecycle } from '../../../lib/nestjs/lifecycle.js'

/** Serial, because most tests have their own process and timers. */
const test = ava.serial

process.removeAllListeners('warning')

const { providers, ...definition } = await VivariumModule.forRoot()

function scene(options: VivariumModuleOptions | undefined, state = 'connected', server?: unknown) {
  const [jobs, drains] = [new Jobs(), [] as number[]]
  const session = { state, jobs, drain: ({ timeout }: { timeout: number }) => drains.push(timeout) }
  const host = { httpAdapter: server && { getHttpServer: () => server } }
  const lifecycle: Lifecycle = providers
    .at(-1)
    .useFactory({ [SERVICE]: { session } }, options, host, new Map())
  lifecycle.onModuleInit()
  return { lifecycle, jobs, drains }
}

test('the module is global, exports its token, and refuses a wrong definition at once', (t) => {
  const exports = [Symbol.for('vivarium.nestjs')]
  t.deepEqual(definition, { module: VivariumModule, global: true, imports: [], exports })
  for (const [options, message] of [
    [undefined, /option 'useFactory' must be a function/],
    [{ useFactory: Object, useClass: Object }, /useClass/],
  ] as const)
    t.throws(() => VivariumModule.forRootAsync(options as never), {
      code: 'BAD_ARGUMENTS',
      message,
    })
})

test('the first hook waits for jobs, and closes the session only for one that outlasts its time', async (t) => {
  const fake = new FakeProcess(t)
  const brief = { shutdownTimeout: 1000, shutdownDelay: 300 }
  const rows: [
    VivariumModuleOptions | undefined,
    state: string,
    jobMs: number,
    waitMs: number,
    drains: number[],
  ][] = [
    [undefined, 'connected', 100, 100, []],
    [undefined, 'connected', 9000, 5600, [1400]],
    [brief, 'connected', 100, 300, []],
    [brief, 'suspended', 9000, 1100, [200]],
    [{ ...brief, closeServer: false }, 'connected', 9000, 1300, [0]],
    [brief, 'closed', 9000, 0, []],
  ]
  for (const [options, state, jobMs, ...expected] of rows) {
    const { lifecycle, jobs, drains } = scene(options, state)
    fake.setTimer(jobs.begin({ name: 'a job' }), jobMs, false)
    t.deepEqual([await fake.msOf(lifecycle.onModuleDestroy()), drains], expected)
  }
})

test('until the last hook, listeners work only for a server that is left to Nest, and consumers do not reject', async (t) => {
  const fake = new FakeProcess(t)
  for (const closeServer of [true, false]) {
    const { lifecycle, jobs, drains } = scene(
      { closeServer, shutdownTimeout: 1000 },
      'connected',
      {},
    )
    await fake.msOf(lifecycle.onModuleDestroy())
    const drained = outcomeOf(jobs.drained!)
    await fake.advance()
    t.deepEqual([jobs.needsListeners(), drained(), drains], [!closeServer, 'pending', []])
    await fake.msOf(lifecycle.onApplicationShutdown())
    t.deepEqual([jobs.needsListeners(), drained(), drains], [false, 'resolved', [1000]])
  }
})

test('a request that outlasts the timeout is cut off, and the session stays open for other hooks', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const { lifecycle, drains } = scene({ shutdownTimeout: 0 }, 'connected', server)
  const { port } = server.address() as AddressInfo
  const failed = once(get({ host: '127.0.0.1', port, agent: false }), 'error')
  await once(server, 'request')
  await lifecycle.onModuleDestroy()
  t.deepEqual([server.listening, drains], [false, []])
  server.closeAllConnections()
  await failed
})

test('the first hook disconnects WebSockets while the session is open', async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { lifecycle, drains } = scene(undefined, 'connected', server)
  const { port } = server.address() as AddressInfo
  const headers = { connection: 'upgrade', upgrade: 'websocket' }
  get({ host: '127.0.0.1', port, agent: false, headers }).on('error', () => undefined)
  const [, socket] = (await once(server, 'upgrade')) as [unknown, Socket]
  t.teardown(() => void socket.destroy())
  let isClosed = false
  socket.on('close', () => (isClosed = true))
  await lifecycle.onModuleDestroy()
  t.deepEqual([isClosed, drains], [true, []])
})
