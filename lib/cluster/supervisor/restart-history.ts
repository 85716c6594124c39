/** The unplanned restarts of one worker. A reload is none, and hands the history on. */

/** A worker with this many restarts within `FREQUENT_MS` is sick. */
export const FREQUENT_RESTARTS = 3
export const FREQUENT_MS = 300_000

export class RestartHistory {
  count = 0
  last: { readonly at: number; readonly cause: string } | undefined
  /** True if a restart has opened other data, so that the workers may disagree until a reload. */
  hasMoved = false
  /** The times of the latest restarts since the last reload. */
  #recent: readonly number[] = []

  add(at: number, cause: string): void {
    this.count += 1
    this.last = { at, cause }
    this.#recent = [...this.#recent, at].slice(-FREQUENT_RESTARTS)
  }

  isFrequent(now: number): boolean {
    return this.#recent.filter((at) => now - at < FREQUENT_MS).length === FREQUENT_RESTARTS
  }

  /** A new release is not blamed for the crashes of the old one. */
  onReloaded(): void {
    this.#recent = []
    this.hasMoved = false
  }
}
