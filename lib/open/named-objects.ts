/**
 * The cache behind `shared.queue(name)` and its siblings, which returns the same object for the
 * same name, with the options of its first use. It holds the objects weakly, so that those of
 * unused names are garbage-collected. Their options outlive them in remembered-options.ts.
 */
import { badArguments, checkDefined, checkOptions, describe } from '../app/api/arguments.js'
import type { OptionSet } from '../core/base/option-set.js'
import { checkText } from '../app/api/short-name.js'
import { copyValue, encodeValue } from '../app/api/value-text.js'
import { RememberedOptions } from './remembered-options.js'
import type { Declaration } from './remembered-options.js'
import { checkValidator, validated } from '../recipes/state/validation.js'
import type { ValidateOptions } from '../recipes/state/validation.js'

type Fields = Readonly<Record<string, unknown>>

interface Entry<Options, Value extends object> {
  readonly declaration: Declaration<Options>
  readonly object: WeakRef<Value>
}

/** Runs the object's `validate`, if it has one, and returns the value to use. */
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

/**
 * These options concern only the reads of one object, so a later call may pass other values, and
 * gets an object of its own.
 */
const READ_OPTIONS: readonly string[] = ['consistency']

export class NamedObjects<Options extends object, Value extends object> {
  readonly #names: OptionSet<Options>
  readonly #make: Make<Options, Value>
  /** The objects that have the options of their name's first use, by name. */
  readonly #entries = new Map<string, Entry<Options, Value>>()
  /** The objects with another validator or other `READ_OPTIONS`, by those and their name. */
  readonly #variants = new Map<string, Entry<Options, Value>>()
  readonly #validatorIds = new WeakMap<object, number>()
  #lastValidatorId = 0
  readonly #remembered = new RememberedOptions<Options>()
  readonly #collected = new FinalizationRegistry<() => void>((forget) => forget())

  /** @param names The names of the options. */
  constructor(names: NoInfer<OptionSet<Options>>, make: Make<Options, Value>) {
    this.#names = names
    this.#make = make
  }

  /**
   * Returns the object of a name. An option that is left out has the value of the name's first use.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if an option contradicts that use.
   */
  get(name: string, options: Options | undefined): Value {
    checkText('a name', name)
    const entry = this.#entries.get(name)
    const known = entry?.object.deref()
    if (known !== undefined && options === undefined) return known
    checkOptions(options, this.#names)
    const given: Fields = { ...options }
    checkValidator(given.validate)
    checkDefined(given, 'ttl')
    const first = (known && entry?.declaration) ?? this.#remembered.get(name)
    if (first === undefined) return this.#declare(name, options)
    const changes = changesOf(name, first, given)
    if (changes === undefined) return known ?? this.#create(this.#entries, name, name, first)
    const variant = this.#declarationOf({ ...first.options, ...changes } as Options)
    const key = `${this.#idOf(variant.options?.validate)} ${variant.text} ${name}`
    return (
      this.#variants.get(key)?.object.deref() ?? this.#create(this.#variants, key, name, variant)
    )
  }

  /** Returns the options of the name's first use; `undefined` if there are none. */
  firstOptionsOf(name: string): Options | undefined {
    return (this.#entries.get(name)?.declaration ?? this.#remembered.get(name))?.options
  }

  #declare(name: string, options: Options | undefined): Value {
    if (options === undefined && this.#remembered.hasForgotten) {
      throw badArguments(
        `${describe(name)} needs its options in each call, or {} if it has none, because too many names have options to remember them all`,
      )
    }
    const isEmpty = Object.values(options ?? {}).every((value) => value === undefined)
    const declaration = this.#declarationOf(isEmpty ? undefined : options)
    const object = this.#create(this.#entries, name, name, declaration)
    this.#remembered.set(name, declaration)
    return object
  }

  #declarationOf(options: Options | undefined): Declaration<Options> {
    const { validate: _, ...others }: Fields = { ...options }
    const texts = Object.keys(this.#names).map((option) => textOf(others[option]))
    return { text: JSON.stringify(texts), options: options && copyOf(options) }
  }

  #idOf(validator: object | undefined): number {
    if (validator === undefined) return 0
    if (!this.#validatorIds.has(validator))
      this.#validatorIds.set(validator, ++this.#lastValidatorId)
    return this.#validatorIds.get(validator)!
  }

  #create(
    entries: Map<string, Entry<Options, Value>>,
    key: string,
    name: string,
    declaration: Declaration<Options>,
  ): Value {
    const { object, close } = this.#make(name, declaration.options, checkOf(declaration))
    const made = { declaration, object: new WeakRef(object) }
    entries.set(key, made)
    this.#collected.register(object, finalizerOf(entries, key, made, close))
    return object
  }
}

/**
 * Returns the finalizer of an object. This is a separate function, because a closure inside
 * `#create` could keep the object alive.
 */
function finalizerOf<Value>(
  entries: Map<string, Value>,
  key: string,
  entry: Value,
  close: (() => void) | undefined,
): () => void {
  return () => {
    if (entries.get(key) === entry) entries.delete(key)
    close?.()
  }
}

/**
 * Returns the options in which a call differs from the name's first use; `undefined` if there are
 * none. Validators cannot be compared, and one that is written in the call is new each time. So
 * another validator is no contradiction, and applies to the object that its call returns.
 */
function changesOf(name: string, first: Declaration<object>, given: Fields): Fields | undefined {
  const earlier: Fields = { ...first.options }
  let changes: Fields | undefined
  for (const [option, value] of Object.entries(given)) {
    const before = earlier[option]
    if (value === undefined || value === before) continue
    const isValidator = option === 'validate'
    if (!isValidator && textOf(value) === textOf(before)) continue
    if (isValidator ? before === undefined : !READ_OPTIONS.includes(option)) {
      const had =
        before === undefined ? `no option '${option}'` : `another value of the option '${option}'`
      throw badArguments(
        `the first use of ${describe(name)} had ${had}, and a name keeps those options. Pass the same options in each call`,
      )
    }
    changes = { ...changes, [option]: value }
  }
  return changes
}

function textOf(value: unknown): string {
  return typeof value === 'object'
    ? encodeValue(value, Infinity)
    : `${typeof value} ${String(value as string)}`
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
