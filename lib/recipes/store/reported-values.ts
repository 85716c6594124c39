/**
 * Remembers the versions of the invalid values that a store has reported, so that the event `invalid` fires once for each value. The rows
 * of the store's table cannot record that, because an unused table is dropped and later reloaded.
 */
import type { Row } from './key-table.js'

/** A table that is dropped while a `Store` still refers to it has fewer keys than this, so no more need to be remembered. */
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
