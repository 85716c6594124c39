/** A `Config` that is loaded before the program gets it. Reading it writes nothing, so an unused name has no znode. */
import { badArguments, checkFunction, describe } from '../app/api/arguments.js'
import type { Coordinator } from '../app/session/coordinator.js'
import type { ErrorContext } from '../app/session/service.js'
import { namedPath } from '../recipes/common/named-paths.js'
import { abortable } from '../recipes/common/requests.js'
import type { TimeoutOptions } from '../recipes/common/timeouts.js'
import { Config } from '../recipes/state/config.js'
import { stoppable } from './background.js'
import type { Running } from './background.js'
import type { Check, Made } from './named-objects.js'
import type { OpenService } from './open-service.js'
import type { ValidateOptions } from './validation.js'

export interface SettingsOptions<T> extends ValidateOptions<T> {
  /** The value until one is stored. */
  readonly initial: T
}

export class SharedSettings<T = unknown> {
  readonly path: string
  readonly #service: OpenService
  readonly #context: ErrorContext
  readonly #config: Config<T, Coordinator>
  #isLoaded = false

  private constructor(service: OpenService, context: ErrorContext, config: Config<T, Coordinator>) {
    this.path = config.path
    this.#service = service
    this.#context = context
    this.#config = config
  }

  /** Called only by `Shared`. The config's watch does not refer to the object, so that it can be collected. */
  static make<T>(
    service: OpenService,
    name: string,
    initial: T | undefined,
    validate: Check<T>,
  ): Made<SharedSettings<T>> {
    if (initial === undefined)
      throw badArguments(`the settings ${describe(name)} need the option 'initial'`)
    const context = { kind: 'settings', name } as const
    const path = namedPath('settings', name)
    const config = new Config<T, Coordinator>(service.session, path, { initial, validate })
    config.on('invalid', (error) => service.report(error, context))
    return { object: new SharedSettings(service, context, config), close: () => config.close() }
  }

  /** Called only by `Shared`. */
  static load<T>(settings: SharedSettings<T>): Promise<SharedSettings<T>> {
    if (settings.#isLoaded) return Promise.resolve(settings)
    const [service, config] = [settings.#service, settings.#config]
    return service.callWithSignal(config.path, undefined, async (signal) => {
      await service.session.patient.sync(config.path, { signal })
      // This rejects with the reason why the stored value is invalid.
      if (config.fault !== undefined) await config.ready({ signal })
      settings.#isLoaded = true
      return settings
    })
  }

  /** The newest valid value that this process knows. It comes from memory, also during an outage. */
  get value(): T {
    return this.#config.value
  }

  set(value: T, options?: TimeoutOptions): Promise<void> {
    return this.#service.callWithSignal(this.path, options, async (signal) => {
      await this.#config.set(value, { signal })
    })
  }

  /** Replaces the value by the result of `change`, which may run more than once. Resolves with the new value. */
  update(change: (value: T) => T | Promise<T>, options?: TimeoutOptions): Promise<T> {
    return this.#service.callWithSignal(this.path, options, (signal) => {
      checkFunction('the first argument of update', change)
      const limited = (value: T): T | Promise<T> => {
        const next = change(value)
        return isPromise(next) ? abortable(next, signal) : next
      }
      return this.#config.update(limited, { signal })
    })
  }

  /** Calls `listener` with each new valid value. */
  onChange(listener: (value: T) => unknown): Running {
    checkFunction('a listener', listener)
    const guarded = (value: T): void =>
      void this.#service.guard(this.#context, () => listener(value))
    this.#config.on('change', guarded)
    return stoppable(() => this.#config.off('change', guarded))
  }
}

function isPromise<T>(value: T | Promise<T>): value is Promise<T> {
  return typeof (value as Partial<Promise<T>> | null | undefined)?.then === 'function'
}
