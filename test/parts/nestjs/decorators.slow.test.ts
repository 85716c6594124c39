/** The decorators for queues and schedules, in real applications and testing modules of NestJS. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import { Inject, Injectable, Module, Scope } from '@nestjs/common'
import type { ModuleMetadata, Provider, Type } from '@nestjs/common'
import { LazyModuleLoader, NestFactory, REQUEST } from '@nestjs/core'
import { Test } from '@nestjs/testing'
import type { Foreign } from '../../../lib/adapters/peer.js'
import type { Shared } from '../../../lib/index.js'
import {
  Cron,
  InjectQueue,
  Process,
  Processor,
  VIVARIUM,
  VivariumModule,
  getQueueToken,
} from '../../../lib/nestjs/index.js'
import { eventually, pause, temporaryDirectory } from '../../support.js'

const EACH_SECOND = '* * * * * *'

/** Applies decorators as TypeScript does. The tests are compiled without that syntax. */
function decorate<T extends Type>(
  type: T,
  own: ClassDecorator[],
  methods: Record<string, Foreign[]> = {},
): T {
  for (const [key, decorators] of Object.entries(methods))
    for (const each of decorators)
      each(type.prototype, key, Object.getOwnPropertyDescriptor(type.prototype, key))
  for (const each of own) each(type)
  return type
}

function builderOf(t: ExecutionContext, metadata: ModuleMetadata, dir = temporaryDirectory(t)) {
  const imports = [
    VivariumModule.forRoot({ dir, shutdownTimeout: 60_000 }),
    ...(metadata.imports ?? []),
  ]
  return Test.createTestingModule({ ...metadata, imports })
}

async function compile(t: ExecutionContext, metadata: ModuleMetadata, dir?: string) {
  const module = await builderOf(t, metadata, dir).compile()
  const shared = module.get<Shared>(VIVARIUM)
  t.teardown(() => shared.close())
  return { module, shared }
}

function producer(name: string) {
  class Producer {
    readonly queue: unknown
    declare readonly property: unknown
    constructor(queue: unknown) {
      this.queue = queue
    }
  }
  InjectQueue(name)(Producer, undefined, 0)
  InjectQueue(name)(Producer.prototype, 'property')
  return Producer
}

test.serial('a queue is injected, also into a class that is loaded after forRoot', async (t) => {
  const imports = [VivariumModule.forRoot({ dir: temporaryDirectory(t) })]
  const Producer = producer('late')
  const module = await Test.createTestingModule({ imports, providers: [Producer] }).compile()
  const queue = module.get<Shared>(VIVARIUM).queue('late')
  t.is(module.get(Producer).queue, queue)
  t.is(module.get(Producer).property, queue)
  await module.close()
})

test.serial('a mock replaces a queue, with and without VivariumModule', async (t) => {
  const [Producer, mock, provide] = [producer('mail'), {}, getQueueToken('mail')]
  for (const builder of [
    Test.createTestingModule({ providers: [Producer, { provide, useValue: mock }] }),
    builderOf(t, { providers: [Producer] })
      .overrideProvider(provide)
      .useValue(mock),
  ]) {
    const module = await (await builder.compile()).init()
    t.is(module.get(Producer).queue, mock)
    await module.close()
  }
})

test.serial('nothing starts for a mocked processor or a mocked shared state', async (t) => {
  const Broken = decorate(class Broken {}, [Processor('mail')])
  for (const token of [Broken, VIVARIUM]) {
    const builder = builderOf(t, { providers: [Broken] })
      .overrideProvider(token)
      .useValue({})
    const module = await builder.compile()
    await t.notThrowsAsync(module.init())
    await module.close()
  }
})

test.serial('jobs begin after all hooks of the start, and end before all others', async (t) => {
  const events: string[] = []
  class Mailer {
    async send(to: string): Promise<void> {
      events.push(`sends to ${to}`)
      await eventually('the shutdown begins', () => shared.zk.draining)
      await pause(100)
      events.push('sent')
    }
    async onApplicationBootstrap(): Promise<void> {
      await pause(500)
      events.push('ready')
    }
    onModuleDestroy(): void {
      events.push('destroyed')
    }
  }
  decorate(Mailer, [Processor('mail')], { send: [Process()] })
  const { module, shared } = await compile(t, { providers: [Mailer] })
  await shared.queue('mail').add('ada')
  await module.init()
  await eventually('the job begins', () => events.length > 1)
  await module.close()
  t.deepEqual(events, ['ready', 'sends to ada', 'sent', 'destroyed'])
})

test.serial('named methods get their jobs, each with its own concurrency', async (t) => {
  const running: string[] = []
  let isOver = false
  const hold = (value: string) => (running.push(value), eventually('the end', () => isOver))
  class Gatherer {
    history(value: string) {
      return hold(`history ${value}`)
    }
    profile(value: string) {
      return hold(`profile ${value}`)
    }
  }
  decorate(Gatherer, [Processor('data', { concurrency: 1 })], {
    history: [Process('history')],
    profile: [Process('profile', { concurrency: 2 })],
  })
  const { module, shared } = await compile(t, { providers: [Gatherer] })
  for (const name of ['unknown', 'history', 'profile'])
    for (const value of ['a', 'b', 'c']) await shared.queue('data').add(value, { name })
  await module.init()
  await eventually('three jobs run', () => running.length >= 3)
  await pause(200)
  t.deepEqual(running.toSorted(), ['history a', 'profile a', 'profile b'])
  isOver = true
  await eventually('all known jobs run', () => running.length === 6)
  await module.close()
})

for (const scope of ['its own', 'that of a dependency']) {
  test.serial(`each job gets a new instance with its job, if the scope is ${scope}`, async (t) => {
    const seen = new Map<object, boolean>()
    class Scoped {
      declare readonly job: unknown
      run(_: unknown, job: unknown): void {
        seen.set(this, this.job === job)
      }
    }
    const isOwn = scope === 'its own'
    Inject(isOwn ? REQUEST : 'job')(Scoped.prototype, 'job')
    const injectable = Injectable(isOwn ? { scope: Scope.REQUEST } : {})
    decorate(Scoped, [Processor('jobs', { concurrency: 3 }), injectable], { run: [Process()] })
    const job = { provide: 'job', inject: [REQUEST], useFactory: (request: unknown) => request }
    const feature = { module: class Feature {}, providers: [Scoped, job] }
    const { module, shared } = await compile(t, { imports: [feature] })
    await module.init()
    await Promise.all([1, 2, 3].map((value) => shared.queue('jobs').add(value)))
    await eventually('three instances have run', () => seen.size === 3)
    t.deepEqual([...seen.values()], [true, true, true])
    await module.close()
  })
}

test.serial('an inherited method that is wrapped later runs, also with aliases', async (t) => {
  const events: string[] = []
  class Base {
    run(value: string): void {
      events.push(`${this.constructor.name} ${value}`)
    }
  }
  decorate(Base, [], { run: [Process()] })
  const original: Foreign = Reflect.get(Base.prototype, 'run')
  Base.prototype.run = function (value) {
    original.call(this, `wrapped ${value}`)
  }
  const Derived = decorate(class Derived extends Base {}, [Processor('jobs')])
  const providers = [
    Derived,
    { provide: 'alias', useExisting: Derived },
    { provide: 'same', inject: [Derived], useFactory: (same: unknown) => same },
  ]
  const { module, shared } = await compile(t, { providers })
  await module.init()
  await shared.queue('jobs').add('a')
  await eventually('the job runs', () => events.length > 0)
  t.deepEqual(events, ['Derived wrapped a'])
  await module.close()
})

test.serial('two applications run each time once, under the name of the schedule', async (t) => {
  const times: number[] = []
  class Reports {
    send(_: AbortSignal, { time }: { time: Date }): void {
      times.push(time.getTime())
    }
  }
  decorate(Reports, [Injectable({ scope: Scope.REQUEST })], {
    send: [Cron(EACH_SECOND, { name: 'report' })],
  })
  const dir = temporaryDirectory(t)
  const first = await compile(t, { providers: [Reports] }, dir)
  const second = await compile(t, { providers: [Reports] }, dir)
  await Promise.all([first.module.init(), second.module.init()])
  await eventually('three runs', () => times.length >= 3)
  t.deepEqual(times, [...new Set(times)])
  t.truthy(await second.shared.scheduleState('report'))
  await Promise.all([first.module.close(), second.module.close()])
})

/** Returns a class that has the same name in each service, as copies of a template have. */
function tasksOf(service: string, runs: Set<string>, decorator: unknown): Type {
  class Tasks {
    handleCron(): void {
      runs.add(service)
    }
  }
  return decorate(Tasks, [], { handleCron: [decorator] })
}

test.serial('two services in one directory both run a method that has the same name', async (t) => {
  const [dir, runs] = [temporaryDirectory(t), new Set<string>()]
  const modules = []
  for (const name of ['billing', 'shop']) {
    const providers = [tasksOf(name, runs, Cron(EACH_SECOND, { name }))]
    modules.push(await (await compile(t, { providers }, dir)).module.init())
  }
  await eventually('both run', () => runs.size === 2)
  await t.notThrowsAsync(Promise.all(modules.map((module) => module.close())))
})

test('a schedule without a name, which two services would share unnoticed, is refused', (t) => {
  const refusal = { code: 'BAD_ARGUMENTS', message: /^Tasks.handleCron: @Cron needs .* 'name'/ }
  // @ts-expect-error -- the options are required
  t.throws(() => tasksOf('shop', new Set(), Cron(EACH_SECOND)), refusal)
  // @ts-expect-error -- the name is required
  t.throws(() => tasksOf('shop', new Set(), Cron(EACH_SECOND, { timeZone: 'UTC' })), refusal)
})

function jobs(own: ClassDecorator[], methods?: Record<string, Foreign[]>): Type {
  class Jobs {
    a(): void {}
    b(): void {}
  }
  return decorate(Jobs, own, methods)
}

const MISTAKES: Record<string, [providers: Provider[], message: RegExp]> = {
  'two methods for one name': [
    [jobs([Processor('q')], { a: [Process('x')], b: [Process('x')] })],
    /^Jobs.a and Jobs.b both take the jobs named "x" of the queue "q"$/,
  ],
  'a method for all jobs beside one of another class': [
    [jobs([Processor('q')], { a: [Process()] }), jobs([Processor('q')], { b: [Process('x')] })],
    /^Jobs.a and Jobs.b both take .* because @Process\(\) takes all jobs$/,
  ],
  '@Process without @Processor': [[jobs([], { a: [Process()] })], /^Jobs.a has @Process, but/],
  '@Processor without a method': [[jobs([Processor('q')])], /^Jobs has @Processor, but/],
  'an invalid option of a worker': [
    [jobs([Processor('q', { concurrency: 0 })], { a: [Process()] })],
    /^Jobs.a: option 'concurrency'/,
  ],
  'an invalid cron expression': [
    [jobs([], { a: [Cron('hourly', { name: 'x' })] })],
    /^Jobs.a: .*hourly/,
  ],
  'two schedules with one name': [
    [jobs([], { a: [Cron(EACH_SECOND, { name: 'x' })], b: [Cron(EACH_SECOND, { name: 'x' })] })],
    /^Jobs.a and Jobs.b both have a schedule named "x"$/,
  ],
}

for (const [name, [providers, message]] of Object.entries(MISTAKES)) {
  test.serial(`${name} fails the start, which runs no job and leaves nothing open`, async (t) => {
    class Valid {
      run(): void {
        t.fail('a job has run')
      }
    }
    decorate(Valid, [Processor('valid')], { run: [Process()] })
    const { module, shared } = await compile(t, { providers: [Valid, ...providers] })
    await shared.queue('valid').add(1)
    await t.throwsAsync(module.init(), { code: 'BAD_ARGUMENTS', message })
    t.is(shared.zk.state, 'closed')
  })
}

test.serial('a second VivariumModule, which would start all work twice, is refused', async (t) => {
  const dir = temporaryDirectory(t)
  const feature = { module: class Feature {}, imports: [VivariumModule.forRoot({ dir })] }
  const providers = [jobs([], { a: [Cron(EACH_SECOND, { name: 'x' })] })]
  const { module } = await compile(t, { imports: [feature], providers }, dir)
  for (const each of module.get<Shared>(VIVARIUM, { each: true })) t.teardown(() => each.close())
  const message = /^the decorators of Jobs need one VivariumModule, but the application has 2$/
  await t.throwsAsync(module.init(), { code: 'BAD_ARGUMENTS', message })
})

test("the arguments of Bull's decorators and a static method are refused", (t) => {
  const [bull, code]: [Foreign, string] = [{ name: 'x' }, 'BAD_ARGUMENTS']
  t.throws(() => jobs([Processor(bull)]), { code, message: /^Jobs: the queue's name/ })
  t.throws(() => jobs([], { a: [Process(bull)] }), { code, message: /^Jobs.a: the job's name/ })
  t.throws(() => Cron(EACH_SECOND, { name: 'x' })(jobs([]), 'a', {}), {
    code,
    message: /^Jobs.a: .* static/,
  })
})

test.serial(
  'a lazily loaded module is refused if its decorated methods would not run',
  async (t) => {
    const moduleOf = (metadata: ModuleMetadata) => decorate(class {}, [Module(metadata)])
    const job = (name: string) => ({ run: [Cron(EACH_SECOND, { name })] })
    class Early {
      run(): void {}
    }
    class Late {
      run(): void {}
    }
    const early = moduleOf({ providers: [decorate(Early, [], job('early'))] })
    const late = moduleOf({ imports: [moduleOf({ providers: [decorate(Late, [], job('late'))] })] })
    const root = moduleOf({
      imports: [VivariumModule.forRoot({ dir: temporaryDirectory(t) }), early],
    })
    const app = await NestFactory.createApplicationContext(root, {
      logger: false,
      abortOnError: false,
    })
    t.teardown(() => app.close())
    const load = (type: Type) => app.get(LazyModuleLoader).load(() => type, { logger: false })
    const refusal = { code: 'BAD_ARGUMENTS', message: /^Late .*lazily/ }
    await t.throwsAsync(load(late), refusal)
    await t.throwsAsync(load(late), refusal)
    t.truthy(await load(moduleOf({ imports: [early] })))
  },
)
