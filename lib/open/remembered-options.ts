/** The options of names whose objects may be collected. Names can come from data, so the memory for them is bounded. */
import type { ValidateOptions } from './validation.js'

/** The most different sets of options. Each can keep a schema or a closure alive. */
const SETS_MAX = 1000
/** The room for further names that have one of those sets. */
const NAMES_BYTES_MAX = 4 * 1024 * 1024
/** The bytes of a name besides its characters. */
const NAME_BYTES = 100

/** The options of a name. `validate` can be replaced, because a program may pass a new function with each call. */
export interface Declaration<Options> {
  /** Equal for options that differ only in their function or schema. */
  readonly text: string
  options: (Options & ValidateOptions<unknown>) | undefined
}

export class RememberedOptions<Options> {
  /** True once a name has found no room. */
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

  /** A name that has found room keeps it. So the names that a program declares at its start come first. */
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
