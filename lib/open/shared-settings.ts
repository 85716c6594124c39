/**
 * `SharedSettings`, the value behind `shared.settings`: the recipe `Config`, loaded before the
 * program gets it. Reading never writes the initial value, so a name that was never set has no
 * znode.
 */
import { withoutContext } from '../app/api/caller-context.js'
import { codeOf, isPromise } from '../core/base/kind.js'
import { parentOf } from '../core/protocol/path.js'
import { badArguments, checkBoolean, checkFunction, describe } from '../app/api/arguments.js'
import { INTERRUPTED, ignoring } from '../app/api/ignored-errors.js'
import type { Coordinator } from '../app/session/coordinator.js'
import type { ErrorContext } from '../app/session/service.js'
import { namedPath } from '../recipes/common/named-paths.js'
import { peekStat } from '../recipes/common/reads.js'
import { abortable, toJson } from '../recipes/common/requests.js'
import { checkTimeoutOptions, withTimeout } from '../recipes/common/timeouts.js'
import type { TimeoutOptions } from '../recipes/common/timeouts.js'
import { refuseSurplusArguments } from '../recipes/common/surplus-arguments.js'
import { Config } from '../recipes/state/config.js'
import { allowingChanges, checkWriteBack, mutableCopy } from '../recipes/state/frozen-values.js'
import type { CloneOptions } from '../recipes/state/frozen-values.js'
import { preserving } from '../recipes/state/preserve-fields.js'
import type { PreserveOptions } from '../recipes/state/preserve-fields.js'
import { listening, untilAborted } from './background.js'
import type { Running } from './background.js'
import type { Check, Created } from './named-objects.js'
import type { OpenService } from './open-service.js'
import { checkSecondPass, frozen } from './validation.js'
import type { ValidateOptions, Validator } from './validation.js'

/** The options of {@link Shared.settings}: the initial value, and validation. */
export interface SettingsOptions<T, V = Validator<T>>
  extends ValidateOptions<T, V>, PreserveOptions, CloneOptions {
  /**
   * The JSON value to use while none is stored, and after the znode was deleted. It must pass
   * `validate`, and is not stored itself.
   */
  readonly initial: T
}

/**
 * The value type of the underlying `Config`. It serializes to the input of `validate`, which is
 * therefore what gets stored, while `value` has the result of `validate` for readers.
 */
class Checked<T> {
  readonly value: T
  readonly #json: string

  constructor(input: unknown, check: Check<T>, bytesMax?: number) {
    this.#json = toJson(input, bytesMax)
    this.value = frozen(check(this.toJSON()))
  }

  toJSON(): unknown {
    return JSON.parse(this.#json)
  }
}

interface Parts<T> extends PreserveOptions, CloneOptions {
  readonly service: OpenService
  readonly context: ErrorContext
  readonly config: Config<Checked<T>, Coordinator>
  readonly initial: Checked<T>
  readonly check: Check<T>
  /** `Infinity` with `validate`, whose error comes before that of the size. */
  readonly bytesMax: number | undefined
  /**
   * The values whose znode was deleted. The config keeps showing its last value then, but the
   * settings must show `initial`.
   */
  readonly deleted: WeakSet<Checked<T>>
}

/**
 * One JSON value, such as a configuration or feature flags, that every process keeps in memory and
 * that follows the changes of all processes. Get it from {@link Shared.settings}.
 *
 * If another program stores an invalid value, the last valid one stays in use, and the error goes
 * to the option `onError` of `open`.
 *
 * @typeParam T The value that readers get.
 * @typeParam Input The value that writers pass. It differs from `T` if `validate` converts values.
 */
export class SharedSettings<T = unknown, Input = T> {
  /**
   * The znode of the settings: `/settings/<name>`, with the name encoded by {@link encodeName}. It
   * exists only after a write.
   */
  readonly path: string
  readonly #parts: Parts<T>
  #isLoaded = false

  private constructor(parts: Parts<T>) {
    this.path = parts.config.path
    this.#parts = parts
  }

  /**
   * @internal Called only by `Shared`. Only `validate` and `onError` need the caller's async
   *   context.
   */
  static make<T>(
    service: OpenService,
    name: string,
    options: Partial<SettingsOptions<unknown>>,
    check: Check<T>,
  ): Created<SharedSettings<T>> {
    const make = (): Created<SharedSettings<T>> => this.#make(service, name, options, check)
    return options.validate !== undefined || service.isOnErrorGiven ? make() : withoutContext(make)
  }

  /** The config's watch does not refer to the object, so that it can be collected. */
  static #make<T>(
    service: OpenService,
    name: string,
    {
      initial: initialValue,
      preserve,
      clone,
      validate: validator,
    }: Partial<SettingsOptions<unknown>>,
    check: Check<T>,
  ): Created<SharedSettings<T>> {
    if (initialValue === undefined)
      throw badArguments(`the settings ${describe(name)} need the option 'initial'`)
    checkBoolean('preserve', preserve)
    checkBoolean('clone', clone)
    const { session } = service
    const context = { kind: 'settings', name } as const
    const path = namedPath('settings', name)
    // The initial value is not stored, so it may have any size.
    const initial = new Checked(initialValue, check, Infinity)
    const validate = (value: unknown): Checked<T> => {
      if (value instanceof Checked) return value as Checked<T>
      const isEmpty = value === null && session.local.existsSync(path)?.dataLength === 0
      return isEmpty ? initial : new Checked(value, check)
    }
    const config = new Config<Checked<T>, Coordinator>(session, path, { initial, validate })
    const deleted = new WeakSet<Checked<T>>()
    config.on('invalid', (error) => {
      if (!isDeleted(error)) service.report(error, context)
      else if (config.fault !== undefined) deleted.add(config.value)
    })
    const object = new SharedSettings<T>({
      service,
      context,
      config,
      initial,
      check,
      bytesMax: validator === undefined ? undefined : Infinity,
      deleted,
      preserve,
      clone,
    })
    return { object, close: () => config.close() }
  }

  /** @internal Called only by `Shared`. */
  static load(settings: SharedSettings): Promise<SharedSettings> {
    if (settings.#isLoaded) return Promise.resolve(settings)
    const { service, config } = settings.#parts
    const { patient } = service.session
    return service.callWithSignal(config.path, undefined, async (signal) => {
      await patient.sync(config.path, { signal })
      // A config treats a znode that it may not read as missing. This read rejects with `NO_AUTH`
      // instead.
      await patient.getData(config.path, { signal }).catch((error: unknown) => {
        if (!isDeleted(error)) throw error
      })
      // This rejects with the reason why the stored value is invalid.
      if (config.fault !== undefined && !isDeleted(config.fault)) await config.ready({ signal })
      settings.#isLoaded = true
      return settings
    })
  }

  /**
   * The newest valid value that this process knows, or `initial` while none is stored. It comes
   * from memory, also during an outage, so a change by another process shows a moment later. It is
   * read-only (deeply frozen): use `update` to change it. With the option `clone`, each access
   * returns a new mutable copy.
   */
  get value(): T {
    const { config, initial, deleted } = this.#parts
    const { fault, value } = config
    return this.#valueOf(isDeleted(fault) || deleted.has(value) ? initial : value)
  }

  /**
   * Replaces the whole value for all processes, and resolves when the write is durable. The last
   * write wins, so use {@link SharedSettings.update} to change one field without undoing a
   * concurrent change.
   *
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value is not JSON, or has more
   *   than 1 MiB.
   * @throws ZooKeeperError `BAD_DATA`, or the error that `validate` throws, if `validate` refuses
   *   the value.
   * @throws A `TimeoutError` if nothing was written within the timeout, or ZooKeeperError
   *   `OUTCOME_UNKNOWN` if the write may still take effect.
   * @example
   * ```ts
   * import { open } from 'vivarium'
   *
   * const shared = await open()
   * const flags = await shared.settings('flags', { initial: { newCheckout: false } })
   * await flags.set({ newCheckout: true })
   * console.log(flags.value.newCheckout) // prints: true
   * await shared.close()
   * ```
   */
  set(value: Input, options?: TimeoutOptions): Promise<void> {
    const { service, config, check, initial } = this.#parts
    const input: unknown = value
    if (input === Config.shownValue(config)?.value || input === initial.value)
      checkWriteBack(this.path, value, SharedSettings.prototype, 'set')
    const writing = service.callWithSignal(this.path, options, async (signal) => {
      const checked = new Checked(value, check, this.#parts.bytesMax)
      const [{ session }, parent] = [service, parentOf(this.path)]
      // Without the parent, the write would be repeated behind later requests of the session.
      if (peekStat(session, this.path) === null && !peekStat(session, parent))
        session.patient
          .create(parent, '', { signal })
          .catch(ignoring('create the parent of settings', 'NODE_EXISTS', INTERRUPTED, signal))
      await config.set(checked, { signal })
    })
    return service.reportIfDropped(this.#parts.context, options, writing)
  }

  /**
   * Atomically reads, modifies and writes the value: replaces it by the result of `change`, and
   * resolves with the new value. `change` runs again if another write comes in between (optimistic
   * concurrency), so it should have no side effects.
   *
   * Without the option `clone`, the value is frozen, and `change` runs again with a copy if
   * modifying the value throws. Outside strict mode, JavaScript ignores such an assignment, so it
   * can be lost, and a `change` that returns an equal value can run up to three times. So use
   * `clone` in CommonJS.
   *
   * @param change Gets the value, and returns the new one, which may be its modified argument. It
   *   may be asynchronous, and its time counts towards the timeout. If it throws, the call rejects
   *   with that error.
   * @throws TypeError (`BAD_ARGUMENTS`) if `validate` would convert its own result again, or refuse
   *   it. Use `set` with such a schema.
   * @throws The errors of {@link SharedSettings.set}. It also rejects if the stored value is
   *   invalid, which `set` can repair.
   * @example
   * ```ts
   * import { open } from 'vivarium'
   *
   * const shared = await open()
   * const prices = await shared.settings('prices', { initial: { tea: 3, milk: 1 } })
   * const next = await prices.update((old) => ({ ...old, tea: old.tea + 1 }))
   * console.log(next) // prints: { tea: 4, milk: 1 }
   * await shared.close()
   * ```
   */
  update(change: (value: T) => Input | Promise<Input>, options?: TimeoutOptions): Promise<T> {
    const { service, config, initial, check, preserve, clone } = this.#parts
    const target = { session: service.session, path: this.path, validate: check, preserve }
    const changeValue =
      clone === true
        ? change
        : allowingChanges(change, SharedSettings.prototype, 'update', options?.signal)
    return service.write(this.#parts.context, this.path, options, async (effective) => {
      checkTimeoutOptions(effective)
      checkFunction('the first argument of update', change)
      const [timed, limits] = service.limitChange(changeValue, effective)
      let awaited: string | undefined = 'earlier writes of this session or for a response'
      const limited = (old: Checked<T>, signal?: AbortSignal): Checked<T> | Promise<Checked<T>> => {
        const value = this.#valueOf(old)
        checkSecondPass(check, value)
        const complete = preserving(target, old === initial ? undefined : old.toJSON(), value)
        const toChecked = (next: Input): Checked<T> => {
          awaited = undefined
          const checked = new Checked(complete(next), check, this.#parts.bytesMax)
          checkSecondPass(check, checked.value)
          return checked
        }
        awaited = 'the function of the update'
        const next = timed(value)
        return isPromise(next) ? abortable(next, signal).then(toChecked) : toChecked(next)
      }
      const updated = await withTimeout({ ...target, awaited: () => awaited }, limits, (signal) =>
        config.update((old) => limited(old, signal), { signal }),
      )
      return this.#valueOf(updated)
    })
  }

  /**
   * Watches the settings: calls `listener` with each new valid value, whichever process has written
   * it, and with `initial` if the znode is deleted. It is not called with the current value, so
   * read `value` for that.
   *
   * If the listener returns a promise, the next call waits for it. A listener that has fallen far
   * behind skips to the newest value. Its errors go to the option `onError` of `open`.
   *
   * @returns The handle that removes the listener.
   * @throws TypeError (`BAD_ARGUMENTS`) if `listener` is not a function.
   */
  onChange(listener: (value: T) => unknown): Running {
    const { service, context, config } = this.#parts
    const listen = (emit: (value: T) => void, signal: AbortSignal): Promise<unknown> => {
      // The listeners refer to this object, so that it is not collected.
      const onChange = (checked: Checked<T>): void => emit(this.#valueOf(checked))
      const onInvalid = (error: unknown): void => {
        if (isDeleted(error)) onChange(this.#parts.initial)
      }
      config.on('change', onChange).on('invalid', onInvalid)
      return untilAborted(signal, () => config.off('change', onChange).off('invalid', onInvalid))
    }
    return listening(service, context, listener, listen, (values) => values.slice(-1))
  }

  #valueOf(checked: Checked<T>): T {
    const { check, clone } = this.#parts
    if (clone !== true) return checked.value
    try {
      // Only `validate` can make new instances of classes, such as a `Date`.
      return mutableCopy(check(checked.toJSON()))
      // oxlint-disable-next-line errors/named-catch -- a program's `validate` can throw anything
    } catch {
      // A value that was valid stays in use, even if `validate` refuses it by now.
      return mutableCopy(checked.value)
    }
  }
}

function isDeleted(fault: unknown): boolean {
  return codeOf(fault) === 'NO_NODE'
}

refuseSurplusArguments(SharedSettings.prototype, {
  rejecting: ['set(value, options)', 'update(change, options)'],
  throwing: ['onChange(listener)'],
})
