/**
 * Remembers the options of each name, so that a call without options still gets them after the
 * name's object was garbage-collected (named-objects.ts). Names can come from user data, so the
 * memory is bounded, and names with equal options share one set.
 */
import type { ValidateOptions } from './validation.js'

/** The maximum number of distinct sets of options. Each can keep a schema or a closure alive. */
const SETS_MAX = 1000
/** The memory budget for further names that share one of those sets. */
const NAMES_BYTES_MAX = 4 * 1024 * 1024
/** The estimated overhead of a name, in addition to its characters. */
const NAME_BYTES = 100

/**
 * The options of a name. `validate` can be replaced, because a program may pass a new function with
 * each call.
 */
export interface Declaration<Options> {
  /**
   * The serialized options, for comparison. It is equal for options that differ only in their
   * `validate` function or schema.
   */
  readonly text: string
  options: (Options & ValidateOptions<unknown>) | undefined
}

export class RememberedOptions<Options> {
  /** True once a name was dropped because a limit was reached. */
  hasForgotten = false
  readonly #byName = new Map<string, Declaration<Options>>()
  /** The sets by their `validate`, and then by their text. */
  readonly #sets = new Map<unknown, Map<string, Declaration<Options>>>()
  #setCount = 0
  #namesBytes = 0

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  /** Returns a copy, because other names share the original. */
  get(name: string): Declaration<Options> | undefined {
    const declaration = this.#byName.get(name)
    return declaration && { ...declaration }
  }

  /**
   * A name that is stored is never evicted; new names are dropped instead. That favours the names
   * that a program declares at startup.
   */
  set(name: string, { text, options }: Declaration<Options>): void {
    const byText = this.#sets.get(options?.validate)
    const shared = byText?.get(text)
    const declaration = shared ?? { text, options }
    if (!this.has(name)) {
      if (shared !== undefined && this.#namesBytes < NAMES_BYTES_MAX)
        this.#namesBytes += NAME_BYTES + 2 * name.length
      else if (shared === undefined && this.#setCount < SETS_MAX) {
        this.#setCount += 1
        this.#sets.set(options?.validate, (byText ?? new Map()).set(text, declaration))
      } else {
        this.hasForgotten = true
        return
      }
    }
    this.#byName.set(name, declaration)
  }
}
