/// <reference types="node" preserve="true" />
/**
 * The entry point of `vivarium/nestjs`: a global module that opens the shared state, and drains it
 * in `app.close()`, and the decorators for queues and schedules.
 */
import { withPeer } from '../adapters/peer.js'
import type { Foreign } from '../adapters/peer.js'
import {
  badArguments,
  checkBoolean,
  checkDuration,
  checkFunction,
  checkOptions,
} from '../app/api/arguments.js'
import { drainTimeoutMs } from '../app/session/lifecycle/drain.js'
import { TIMEOUT_MS_MAX } from '../app/session/lifecycle/session-chain.js'
import { open } from '../open/open.js'
import type { OpenOptions } from '../open/open-options.js'
import type { Shared } from '../open/shared.js'
import { getQueueToken } from './decorators.js'
import { decoratedIn, refuseLateClasses } from './discovery.js'
import type { NestModule } from './discovery.js'
import { Lifecycle } from './lifecycle.js'
import { injectedQueues } from './marks.js'
import { startAll } from './start.js'

export { Cron, InjectQueue, Process, Processor, getQueueToken } from './decorators.js'
export type { CronOptions, DecoratorFor } from './decorators.js'

/**
 * The NestJS injection token for the result of `open`, which {@link VivariumModule} provides:
 * `@Inject(VIVARIUM) shared: Shared`.
 */
export const VIVARIUM: unique symbol = Symbol.for('vivarium.nestjs')

const OPTIONS = Symbol('the options of VivariumModule')

/** The options of {@link VivariumModule.forRoot}: those of `open`, and those of the shutdown. */
export type VivariumModuleOptions = OpenOptions & {
  /**
   * The time in ms that running requests and jobs get to finish in `app.close()`. After it, the
   * signals of remaining jobs are aborted.
   *
   * @default 7000. In a worker, it follows `stopTimeout` (`vivarium start --stop-timeout`).
   */
  readonly shutdownTimeout?: number | undefined
  /**
   * The time in ms for which `app.close()` first keeps accepting requests and jobs, so that a load
   * balancer can notice the shutdown. Meanwhile `zk.draining` is true, and no other module's hook
   * has run. `shutdownTimeout` begins after it. With `gracefulShutdown`, use its `delay` instead.
   *
   * @default 0
   */
  readonly shutdownDelay?: number | undefined
  /**
   * `false` leaves the HTTP server to Nest, which closes it after the `beforeApplicationShutdown`
   * hooks, such as the delay of `@nestjs/terminus`. Requests then have no time limit, and may still
   * run after the `onModuleDestroy` hooks.
   *
   * @default true
   */
  readonly closeServer?: boolean | undefined
}

/**
 * The argument of {@link VivariumModule.forRootAsync}: a factory for the options, and the providers
 * that it needs.
 */
export interface VivariumModuleAsyncOptions {
  /** The modules that export the providers in `inject`, such as `ConfigModule`. */
  readonly imports?: Foreign[] | undefined
  /** The injection tokens of the arguments of `useFactory`, such as `ConfigService`. */
  readonly inject?: Foreign[] | undefined
  /** Gets the providers in `inject`, and returns the module's options or a promise of them. */
  readonly useFactory: (
    ...injected: Foreign[]
  ) => VivariumModuleOptions | Promise<VivariumModuleOptions>
}

/**
 * An entry for the `imports` of a NestJS module. It is compatible with Nest's type `DynamicModule`.
 */
export interface VivariumDynamicModule {
  /** The class of the module. */
  module: typeof VivariumModule
  /** Always `true`, so that every module can inject {@link VIVARIUM}. */
  global: boolean
  /** The `imports` that were passed to `forRootAsync`. */
  imports: Foreign[]
  /** The providers that open the shared state, inject its queues and shut it down. */
  readonly providers: Foreign[]
  /** The token {@link VIVARIUM}, and those of the queues. */
  readonly exports: (string | symbol)[]
}

/**
 * A global module for NestJS 11 and 12 that calls `open`, and provides its result under the token
 * {@link VIVARIUM}. Import it once, in the root module. It also provides the queues for
 * {@link InjectQueue}, and starts the methods that have {@link Process} or {@link Cron}.
 *
 * `app.close()` shuts down gracefully. Before the `onModuleDestroy` hook of any other module runs,
 * the HTTP server stops listening, and running requests and jobs finish. Then WebSockets are
 * disconnected. The shared state is closed at the start of `onApplicationShutdown`, or earlier if a
 * job outlasts `shutdownTimeout`. To handle signals, use either `app.enableShutdownHooks()` or
 * `gracefulShutdown`, but not both.
 *
 * If another provider's constructor or factory throws, Nest runs no hooks and exits. With
 * `abortOnError: false` or in a testing module it does not exit, so the shared state stays open.
 *
 * @example
 * ```ts
 * import { Module } from '@nestjs/common'
 * import { NestFactory } from '@nestjs/core'
 * import type { Shared } from 'vivarium'
 * import { VIVARIUM, VivariumModule } from 'vivarium/nestjs'
 *
 * class App {}
 * Module({ imports: [VivariumModule.forRoot()] })(App) // usually written as a decorator
 *
 * const app = await NestFactory.createApplicationContext(App, { logger: false })
 * console.log(await app.get<Shared>(VIVARIUM).store('hits').add('all')) // prints: 1
 * await app.close()
 * ```
 */
export class VivariumModule {
  /**
   * Returns the entry for the `imports` of the root module. `open` is called with these options
   * when Nest creates the application, so its errors appear then.
   *
   * @param options By default, the environment variables `VIVARIUM_…` decide, and without them the
   *   data is in `./data`.
   * @throws ZooKeeperError `INSTALLATION` if `@nestjs/core` is not installed.
   */
  static forRoot(
    options: VivariumModuleOptions = {},
  ): VivariumDynamicModule | Promise<VivariumDynamicModule> {
    return VivariumModule.forRootAsync({ useFactory: () => options })
  }

  /**
   * Returns the entry for the `imports` of the root module, with options that a factory computes
   * from other providers, such as `ConfigService`.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if `useFactory` is not a function, or if an option is
   *   unknown.
   * @throws ZooKeeperError `INSTALLATION` if `@nestjs/core` is not installed.
   */
  static forRootAsync(
    options: VivariumModuleAsyncOptions,
  ): VivariumDynamicModule | Promise<VivariumDynamicModule> {
    checkOptions(options, { imports: true, inject: true, useFactory: true })
    checkFunction("option 'useFactory'", options?.useFactory)
    const { imports = [], inject = [], useFactory } = options
    return withPeer('@nestjs/core', 'nestjs', (nest) => {
      const providers = [
        { provide: OPTIONS, inject, useFactory },
        { provide: VIVARIUM, inject: [OPTIONS], useFactory: openWith },
        {
          provide: Lifecycle,
          inject: [
            VIVARIUM,
            OPTIONS,
            nest.HttpAdapterHost,
            nest.ModulesContainer,
            nest.LazyModuleLoader,
          ],
          useFactory: lifecycleOf.bind(undefined, nest),
        },
      ]
      // Nest reads the getters when it creates the application. So they also cover the classes
      // that are loaded after this call.
      return {
        module: VivariumModule,
        global: true,
        imports,
        get providers() {
          return [...providers, ...[...injectedQueues()].map(queueProvider)]
        },
        get exports() {
          return [VIVARIUM, ...[...injectedQueues()].map(getQueueToken)]
        },
      }
    })
  }
}

function openWith(given: VivariumModuleOptions | string | undefined): Promise<unknown> {
  if (typeof given !== 'object') return open(given)
  const { shutdownTimeout, shutdownDelay, closeServer, ...options } = given
  if (shutdownTimeout !== undefined)
    checkDuration('shutdownTimeout', shutdownTimeout, 0, TIMEOUT_MS_MAX)
  if (shutdownDelay !== undefined) checkDuration('shutdownDelay', shutdownDelay, 0, TIMEOUT_MS_MAX)
  checkBoolean('closeServer', closeServer)
  return open(options)
}

function queueProvider(name: string): object {
  // A test may have replaced the shared state with a mock that has no queues.
  const useFactory = (shared: Partial<Shared> | undefined): unknown => shared?.queue?.(name)
  return { provide: getQueueToken(name), inject: [VIVARIUM], useFactory }
}

function lifecycleOf(
  nest: Foreign,
  shared: Shared,
  options: VivariumModuleOptions | undefined,
  host: Foreign,
  modules: Map<string, NestModule>,
  loader: Foreign,
): Lifecycle {
  // Nest destroys modules in the order of their distance from the root, and global modules last. It
  // has no option for that order, and jobs must finish before any other module closes what they
  // use. Nest starts modules in the opposite order, so jobs also begin after all other hooks.
  const own = [...modules.values()].filter(({ metatype }) => metatype === VivariumModule)
  for (const each of own) each.distance = -1
  const plan = {
    delayMs: options?.shutdownDelay ?? 0,
    timeoutMs: drainTimeoutMs({ timeout: options?.shutdownTimeout }),
    closesServer: options?.closeServer ?? true,
  }
  return new Lifecycle(shared, host, plan, () => {
    const classes = [...decoratedIn(nest, modules.values())]
    // Each module would start all workers and schedules.
    if (own.length > 1 && classes[0] !== undefined)
      throw badArguments(
        `the decorators of ${classes[0].prototype.constructor.name} need one VivariumModule, but the application has ${own.length}`,
      )
    startAll(shared, classes)
    refuseLateClasses(nest, loader, modules, classes)
  })
}
