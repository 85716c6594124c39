/** The invalid values that a store has reported. Its rows cannot tell that, because an unused copy of the keys is dropped. */
import type { Row } from './key-table.js'

/** A set whose copy is dropped while a store refers to it has fewer keys than this. */
const KEYS_MAX = 2048

export class ReportedValues {
  readonly #versions = new Map<string, string>()

  /** @returns false if this value was reported before. */
  add({ key, version }: Row): boolean {
    // A row without a version stands for a value that was replaced during an iteration.
    if (version === '') return true
    if (this.#versions.get(key) === version) return false
    this.#versions.set(key, version)
    if (this.#versions.size > KEYS_MAX) this.#versions.delete(this.#versions.keys().next().value!)
    return true
  }
}
