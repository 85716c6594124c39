/**
 * `VivariumModule` and the storage for `@nestjs/throttler`, in real applications and testing
 * modules of NestJS.
 */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Controller, Get } from '@nestjs/common'
import type { DynamicModule, Provider } from '@nestjs/common'
import { APP_GUARD } from '@nestjs/core'
import { Test } from '@nestjs/testing'
import { ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler'
import { ThrottlerStore } from '../../../lib/adapters/nestjs-throttler.js'
import { notReadyReason } from '../../../lib/admin/readiness.js'
import type { Session, Shared } from '../../../lib/index.js'
import { VIVARIUM, VivariumModule } from '../../../lib/nestjs/index.js'
import { eventually, pause, temporaryDirectory, warningsLike } from '../../support.js'

function moduleOf(provider: Provider & { provide: string }, global = false): DynamicModule {
  return { module: class Own {}, global, providers: [provider], exports: [provider.provide] }
}

async function compile(t: ExecutionContext, options = {}) {
  const imports = [VivariumModule.forRoot({ dir: temporaryDirectory(t), ...options })]
  const module = await Test.createTestingModule({ imports }).compile()
  return { module, shared: module.get<Shared>(VIVARIUM) }
}

test.serial('jobs finish before the hooks of all modules, which can use the state', async (t) => {
  const events: string[] = []
  const poolOf = (provide: string) => ({
    provide,
    inject: [VIVARIUM],
    useFactory: (shared: Shared) => ({
      onModuleDestroy: async () => events.push(`pool ${await shared.store('pools').add('ended')}`),
    }),
  })
  const module = await Test.createTestingModule({
    imports: [
      moduleOf(poolOf('global before'), true),
      VivariumModule.forRootAsync({
        imports: [moduleOf({ provide: 'dir', useValue: temporaryDirectory(t) })],
        inject: ['dir'],
        useFactory: async (dir: string) => ({ dir, shutdownTimeout: 60_000 }),
      }),
      moduleOf(poolOf('feature')),
      moduleOf(poolOf('global after'), true),
    ],
    providers: [poolOf('root')],
  }).compile()
  await module.init()
  const shared = module.get<Shared>(VIVARIUM)
  shared.queue('jobs').work(async () => {
    events.push('job begins')
    await eventually('the shutdown begins', () => shared.zk.draining)
    await pause(100)
    events.push('job ends')
  })
  await shared.queue('jobs').put(1)
  await eventually('the job begins', () => events.length > 0)
  await module.close()
  t.deepEqual(events, ['job begins', 'job ends', 'pool 1', 'pool 2', 'pool 3', 'pool 4'])
  t.is(shared.zk.state, 'closed')
})

test.serial('a hook can stop its own work, and a module can be closed twice', async (t) => {
  const provider = {
    provide: 'worker',
    inject: [VIVARIUM],
    useFactory(shared: Shared) {
      const all = [
        shared.queue('jobs').work(() => undefined),
        shared.singleton('a', () => undefined),
      ]
      return { onModuleDestroy: () => Promise.all(all.map((running) => running.stop())) }
    },
  }
  const imports = [VivariumModule.forRoot({ dir: temporaryDirectory(t) })]
  const module = await Test.createTestingModule({ imports, providers: [provider] }).compile()
  await module.close()
  await module.close()
  t.is(module.get<Shared>(VIVARIUM).zk.state, 'closed')
})

test.serial('a job that outlasts shutdownTimeout is aborted', async (t) => {
  const warnings = warningsLike(t, /still run/)
  const { module, shared } = await compile(t, { shutdownTimeout: 50 })
  await shared.queue('jobs').put(1)
  const signal = await new Promise<AbortSignal>((resolve) => {
    shared.queue('jobs').work((_, item) => new Promise(() => resolve(item.signal)))
  })
  await module.close()
  t.deepEqual([signal.aborted, (await warnings()).length], [true, 1])
})

test.serial('a job that an earlier drain has cut off does not delay the close', async (t) => {
  const warnings = warningsLike(t, /still run/)
  const { module, shared } = await compile(t, { shutdownTimeout: 600_000 })
  await shared.queue('jobs').put(1)
  await new Promise<void>((resolve) => {
    shared.queue('jobs').work(() => new Promise(() => resolve()))
  })
  t.false(await shared.drain({ timeout: 0 }))
  let isClosed = false
  void module.close().then(() => (isClosed = true))
  await eventually('the module is closed', () => isClosed)
  t.is((await warnings()).length, 1)
})

test.serial('a test can replace the shared state with a mock', async (t) => {
  const mock = { store: () => new Map() }
  const builder = Test.createTestingModule({ imports: [VivariumModule.forRoot()] })
  const module = await builder.overrideProvider(VIVARIUM).useValue(mock).compile()
  await module.init()
  t.is(module.get(VIVARIUM), mock)
  await module.close()
})

test.serial('a wrong option fails the start', async (t) => {
  const message = /shutdownTimeout/
  await t.throwsAsync(compile(t, { shutdownTimeout: '5s' }), { code: 'BAD_ARGUMENTS', message })
  await t.throwsAsync(compile(t, { shutdownDelay: -1 }), { message: /shutdownDelay/ })
  await t.throwsAsync(compile(t, { closeServer: 'no' }), { message: /closeServer/ })
})

test.serial('during shutdownDelay an application is not ready, but still listens', async (t) => {
  const { module, shared } = await compile(t, { shutdownDelay: 500 })
  const app = module.createNestApplication()
  const server = (await app.listen(0, '127.0.0.1')) as { listening: boolean }
  const closing = app.close()
  await pause(0)
  t.is(notReadyReason((shared.zk as Session).replica), 'this process is shutting down')
  t.true(server.listening)
  await closing
})

test.serial('with `closeServer: false`, port and listeners work until Nest closes', async (t) => {
  const seen: unknown[] = []
  const beforeApplicationShutdown = async (): Promise<void> => {
    const store = module.get<Shared>(VIVARIUM).store('s')
    store.onChange(({ value }) => seen.push(value))
    await store.set('status', (await fetch(await app.getUrl(), { method: 'HEAD' })).status)
    await eventually('the listener is called', () => seen.length > 0)
  }
  const module = await Test.createTestingModule({
    imports: [VivariumModule.forRoot({ dir: temporaryDirectory(t), closeServer: false })],
    providers: [{ provide: 'delay', useValue: { beforeApplicationShutdown } }],
  }).compile()
  const app = module.createNestApplication()
  await app.listen(0, '127.0.0.1')
  await app.close()
  t.deepEqual([seen, module.get<Shared>(VIVARIUM).zk.state], [[404], 'closed'])
})

test.serial('two applications share one limit, and one closes without the other', async (t) => {
  class Page {
    show(): string {
      return 'ok'
    }
  }
  Get()(Page.prototype, 'show', Object.getOwnPropertyDescriptor(Page.prototype, 'show')!)
  Controller()(Page)
  const dir = temporaryDirectory(t)
  const start = async () => {
    const throttler = ThrottlerModule.forRootAsync({
      imports: [],
      inject: [VIVARIUM],
      useFactory: (shared: Shared) => ({
        storage: new ThrottlerStore(shared, 'requests'),
        throttlers: [{ limit: 2, ttl: 600_000, blockDuration: 3_600_000 }],
      }),
    })
    const module = await Test.createTestingModule({
      imports: [VivariumModule.forRoot({ dir }), throttler],
      controllers: [Page],
      providers: [{ provide: APP_GUARD, useClass: ThrottlerGuard }],
    }).compile()
    const app = module.createNestApplication()
    t.teardown(() => app.close())
    await app.listen(0, '127.0.0.1')
    return app
  }
  const [first, second] = [await start(), await start()]
  const ask = async (app: typeof first) => {
    const { status, headers } = await fetch(await app.getUrl())
    return [status, headers.get('x-ratelimit-remaining'), headers.get('retry-after')]
  }
  t.deepEqual(await ask(first), [200, '1', null])
  t.deepEqual(await ask(second), [200, '0', null])
  await first.close()
  t.deepEqual(await ask(second), [429, null, '3600'])
})
