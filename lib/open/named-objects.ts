/**
 * The cache behind `shared.queue(name)` and its siblings, which returns the same object for the
 * same name and options. It holds the objects weakly, so that those of unused names are
 * garbage-collected. Their options outlive them in remembered-options.ts.
 */
import { checkOptions, describe } from '../app/api/arguments.js'
import type { OptionSet } from '../core/base/option-set.js'
import { checkText } from '../app/api/short-name.js'
import { copyValue, encodeValue } from '../app/api/value-text.js'
import { warn } from '../app/api/warning.js'
import { toJson } from '../recipes/common/requests.js'
import { RememberedOptions } from './remembered-options.js'
import type { Declaration } from './remembered-options.js'
import { checkValidator, validated } from './validation.js'
import type { ValidateOptions } from './validation.js'

interface Entry<Options, Value extends object> {
  readonly declaration: Declaration<Options>
  readonly object: WeakRef<Value>
}

/** Runs the name's current `validate`, if it has one, and returns the value to use. */
export type Check<T> = (value: unknown) => T

export interface Created<Value> {
  readonly object: Value
  /** Called after the object was collected. It must not refer to the object. */
  readonly close?: () => void
}

type Make<Options, Value> = (
  name: string,
  options: Options | undefined,
  check: Check<unknown>,
) => Created<Value>

export class NamedObjects<Options extends object, Value extends object> {
  readonly #names: OptionSet<Options>
  readonly #nameList: readonly string[]
  readonly #make: Make<Options, Value>
  readonly #entries = new Map<string, Entry<Options, Value>>()
  readonly #remembered = new RememberedOptions<Options>()
  readonly #collected = new FinalizationRegistry<() => void>((forget) => forget())
  #hasWarned = false

  /** @param names The names of the options. */
  constructor(names: NoInfer<OptionSet<Options>>, make: Make<Options, Value>) {
    this.#names = names
    this.#nameList = Object.keys(names)
    this.#make = make
  }

  /**
   * Returns the object of a name. Without `options`, the name keeps its last ones. Different
   * options create a new object.
   */
  get(name: string, options: Options | undefined): Value {
    checkText('a name', name)
    const entry = this.#entries.get(name)
    const known = entry?.object.deref()
    const earlier = (known && entry?.declaration) ?? this.#remembered.get(name)
    checkOptions(options, this.#names)
    const isGiven = options !== undefined && Object.keys(options).length > 0
    const declaration = isGiven || earlier === undefined ? this.#declare(earlier, options) : earlier
    if (!isGiven && (earlier === undefined || earlier.options !== undefined))
      this.#checkRemembered(name)
    const object = (declaration === earlier ? known : undefined) ?? this.#create(name, declaration)
    if (isGiven) this.#remembered.set(name, declaration)
    return object
  }

  #create(name: string, declaration: Declaration<Options>): Value {
    const { object, close } = this.#make(name, declaration.options, checkOf(declaration))
    const made = { declaration, object: new WeakRef(object) }
    this.#entries.set(name, made)
    this.#collected.register(object, this.#finalizerOf(name, made, close))
    return object
  }

  /**
   * Returns `earlier` if the options differ at most in `validate`, which then replaces the earlier
   * one. Otherwise a new declaration.
   */
  #declare(
    earlier: Declaration<Options> | undefined,
    options: Options | undefined,
  ): Declaration<Options> {
    const { validate, ...others }: Record<string, unknown> = { ...options }
    checkValidator(validate)
    const texts = this.#nameList.map((option) => {
      const value = others[option]
      return typeof value === 'object'
        ? encodeValue(value, Infinity)
        : `${typeof value} ${String(value as string)}`
    })
    const text = toJson([validate !== undefined, ...texts], Infinity)
    if (earlier?.text === text) {
      if (validate !== undefined) earlier.options = { ...earlier.options, validate } as Options
      return earlier
    }
    return { text, options: options && copyOf(options) }
  }

  /**
   * Warns once if the name's options may have been dropped. After any name was dropped, that holds
   * for every unknown name.
   */
  #checkRemembered(name: string): void {
    if (this.#hasWarned || !this.#remembered.hasForgotten || this.#remembered.has(name)) return
    this.#hasWarned = true
    warn(
      `${describe(name)} is used without options. If it had any, they last only as long as its object, because too many other names have options. Pass them in each call`,
    )
  }

  /**
   * Returns the finalizer of an object. This is a separate method, because a closure inside
   * `#create` could keep the object alive.
   */
  #finalizerOf(
    name: string,
    entry: Entry<Options, Value>,
    close: Created<Value>['close'],
  ): () => void {
    return () => {
      if (this.#entries.get(name) === entry) this.#entries.delete(name)
      close?.()
    }
  }
}

/**
 * Also copies `initial` deeply, because a program may modify that object afterwards and pass it for
 * the next name.
 */
function copyOf<Options extends object>(options: Options): Options {
  if (!('initial' in options) || typeof options.initial !== 'object') return { ...options }
  return { ...options, initial: copyValue(options.initial, Infinity) }
}

function checkOf(declaration: Declaration<ValidateOptions<unknown>>): Check<unknown> {
  return (value) => validated(declaration.options?.validate, value)
}
