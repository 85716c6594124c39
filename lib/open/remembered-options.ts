/**
 * Remembers the options of each name, so that a call without options still gets them after the
 * name's object was garbage-collected (named-objects.ts). Names can come from user data, so the
 * memory is bounded, and names with equal options share one set.
 */
import type { ValidateOptions } from '../recipes/state/validation.js'

/** The maximum number of distinct sets of options. Each can keep a schema or a closure alive. */
const SETS_MAX = 1000
/** The memory budget for further names that share one of those sets. */
const NAMES_BYTES_MAX = 4 * 1024 * 1024
/** The estimated overhead of a name, in addition to its characters. */
const NAME_BYTES = 100
/** The number of names without options that are remembered. To forget one loses no option. */
const PLAIN_NAMES_MAX = 1000

/** The options of a name's first use. */
export interface Declaration<Options> {
  /** The serialized options without `validate`, for comparison. */
  readonly text: string
  readonly options: (Options & ValidateOptions<unknown>) | undefined
}

export class RememberedOptions<Options> {
  /** True once a name with options was dropped because a limit was reached. */
  hasForgotten = false
  readonly #byName = new Map<string, Declaration<Options>>()
  /** The sets by their `validate`, and then by their text. */
  readonly #sets = new Map<unknown, Map<string, Declaration<Options>>>()
  #setCount = 0
  #plainCount = 0
  #namesBytes = 0

  get(name: string): Declaration<Options> | undefined {
    return this.#byName.get(name)
  }

  /**
   * Adds a name that is not stored. A stored name is never evicted; new names are dropped instead.
   * That favours the names that a program declares at startup.
   */
  set(name: string, declaration: Declaration<Options>): void {
    const { text, options } = declaration
    if (options === undefined) {
      if (this.#plainCount++ < PLAIN_NAMES_MAX) this.#byName.set(name, declaration)
      return
    }
    const byText = this.#sets.get(options.validate)
    const shared = byText?.get(text)
    if (shared !== undefined && this.#namesBytes < NAMES_BYTES_MAX)
      this.#namesBytes += NAME_BYTES + 2 * name.length
    else if (shared === undefined && this.#setCount < SETS_MAX) {
      this.#setCount += 1
      this.#sets.set(options.validate, (byText ?? new Map()).set(text, declaration))
    } else {
      this.hasForgotten = true
      return
    }
    this.#byName.set(name, shared ?? declaration)
  }
}
