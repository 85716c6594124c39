/** Gives the same object for the same name. It holds them weakly, so a name that the program no longer uses costs nothing. */
import { checkOptions, describe } from '../app/api/arguments.js'
import { checkText } from '../app/api/short-name.js'
import { warn } from '../app/api/warning.js'
import { toJson } from '../recipes/common/requests.js'
import { checkValidator, validated } from './validation.js'
import type { ValidateOptions } from './validation.js'

/** The options of this many names outlast their objects. The names that a program declares at its start come first. */
const REMEMBERED_MAX = 1000

/** The options of a name. `validate` can be replaced, because a program may pass a new function with each call. */
interface Declaration<Options> {
  /** Equal for options that differ only in their function or schema. */
  readonly text: string
  options: Options | undefined
}

interface Entry<Options, Value extends object> {
  readonly declaration: Declaration<Options>
  readonly object: WeakRef<Value>
}

/** Calls the `validate` of the name, if it has one. */
export type Check<T> = (value: unknown) => T

export interface Made<Value> {
  readonly object: Value
  /** Called after the object was collected. It must not refer to the object. */
  readonly close?: () => void
}

type Make<Options, Value> = (
  name: string,
  options: Options | undefined,
  check: Check<unknown>,
) => Made<Value>

export class NamedObjects<Options extends object, Value extends object> {
  readonly #names: readonly string[]
  readonly #make: Make<Options, Value>
  readonly #entries = new Map<string, Entry<Options, Value>>()
  readonly #remembered = new Map<string, Declaration<Options>>()
  readonly #collected = new FinalizationRegistry<() => void>((forget) => forget())
  #hasWarned = false

  /** @param names The names of the options. */
  constructor(names: readonly string[], make: Make<Options, Value>) {
    this.#names = names
    this.#make = make
  }

  /** Without `options`, the name keeps those that it has. Other options give a new object. */
  get(name: string, options: Options | undefined): Value {
    checkText('a name', name)
    const entry = this.#entries.get(name)
    const known = entry?.object.deref()
    const earlier = (known && entry?.declaration) ?? this.#remembered.get(name)
    const declaration = this.#declare(earlier, options)
    if (options === undefined && earlier?.options !== undefined) this.#checkRemembered(name)
    if (known !== undefined && declaration === earlier) return known
    const { object, close } = this.#make(name, declaration.options, checkOf(declaration))
    const made = { declaration, object: new WeakRef(object) }
    this.#entries.set(name, made)
    this.#collected.register(object, this.#forgetting(name, made, close))
    const hasRoom = this.#remembered.size < REMEMBERED_MAX || this.#remembered.has(name)
    if (declaration.options !== undefined && hasRoom) this.#remembered.set(name, declaration)
    return object
  }

  #declare(
    earlier: Declaration<Options> | undefined,
    options: Options | undefined,
  ): Declaration<Options> {
    checkOptions(options, this.#names)
    const isEmpty = options === undefined || Object.keys(options).length === 0
    if (isEmpty && earlier !== undefined) return earlier
    const { validate, ...others }: Record<string, unknown> = { ...options }
    checkValidator(validate)
    const texts = this.#names.map((option) => {
      const value = others[option]
      return typeof value === 'object'
        ? toJson(value)
        : `${typeof value} ${String(value as string)}`
    })
    const text = toJson([validate !== undefined, ...texts])
    const declaration = earlier?.text === text ? earlier : { text, options }
    declaration.options = options && { ...options }
    return declaration
  }

  #checkRemembered(name: string): void {
    if (this.#hasWarned || this.#remembered.has(name)) return
    this.#hasWarned = true
    warn(
      `the options of ${describe(name)} last only as long as its object, because ${REMEMBERED_MAX} other names have options. Pass them in each call`,
    )
  }

  /** A closure of `get` could keep the object alive. */
  #forgetting(name: string, entry: Entry<Options, Value>, close: Made<Value>['close']): () => void {
    return () => {
      if (this.#entries.get(name) === entry) this.#entries.delete(name)
      close?.()
    }
  }
}

function checkOf(declaration: Declaration<ValidateOptions<unknown>>): Check<unknown> {
  return (value) => validated(declaration.options?.validate, value)
}
