/**
 * Tells for how long a deletion in a directory has made no progress. A running `rm -r` fails if a
 * file reappears in a directory that it has emptied, and on a busy disk it can take seconds. So the
 * time counts from the last entry that has disappeared, and not from the first.
 */

/**
 * A longer time between two checks is a pause of this process or of the whole machine, and so
 * probably of the deletion too.
 */
const STEP_MS_MAX = 200
/**
 * After this time, further deletions no longer count. Otherwise an endless cleanup job would keep
 * the database from being put back.
 */
const PROGRESS_MS_MAX = 5000

export class DeletionProgress {
  #checkedAt: number
  #fewestEntries = Infinity
  #totalMs = 0
  #idleMs = 0

  /** @param now The time of the check that first found a file missing. */
  constructor(now: number) {
    this.#checkedAt = now
  }

  /** The time since the last entry has disappeared. */
  get idleMs(): number {
    return this.#idleMs
  }

  /**
   * @param entries The number of entries in the directory, or -1 if the directory itself is gone.
   */
  onCheck(now: number, entries: number): void {
    const stepMs = Math.min(now - this.#checkedAt, STEP_MS_MAX)
    this.#checkedAt = now
    this.#totalMs += stepMs
    const hasProgressed = entries < this.#fewestEntries && this.#totalMs < PROGRESS_MS_MAX
    this.#idleMs = hasProgressed ? 0 : this.#idleMs + stepMs
    this.#fewestEntries = Math.min(entries, this.#fewestEntries)
  }
}
