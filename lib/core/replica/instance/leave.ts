/**
 * The graceful shutdown of an instance: how long it waits for a successor to take over its vote,
 * and its warning if none came.
 */
import type { InstanceEffect, InstanceOptions } from './events.js'
import type { Roster } from './roster.js'

/** How long to wait for a fresh list of addresses, which may name a successor. */
const LOOK_UP_MS = 500
/**
 * How long to wait for a listed successor to join. This is shorter than the default timeout of
 * `drain`.
 */
const SUCCESSOR_MS = 5000

export class Leave {
  readonly #options: InstanceOptions
  readonly #roster: Roster
  readonly #emit: (effect: InstanceEffect) => void
  #begunAt: number | undefined
  #hasEnded = false

  constructor(options: InstanceOptions, roster: Roster, emit: (effect: InstanceEffect) => void) {
    this.#options = options
    this.#roster = roster
    this.#emit = emit
  }

  get hasBegun(): boolean {
    return this.#begunAt !== undefined
  }

  begin(now: number): void {
    this.#begunAt ??= now
    this.#roster.refresh()
  }

  awaitsSuccessor(now: number): boolean {
    if (this.#begunAt === undefined || this.#hasEnded) return false
    const waitedMs = now - this.#begunAt
    if (this.#roster.listedAt < this.#begunAt && waitedMs < LOOK_UP_MS) return true
    return this.#roster.hasNewcomer && waitedMs < SUCCESSOR_MS
  }

  /**
   * @param isLast True if this instance has data, and knows of no remaining instance that has the
   *   data too.
   */
  end(isLast: boolean): void {
    if (!this.hasBegun || this.#hasEnded) return
    this.#hasEnded = true
    const { hasArchive = false, dir = 'its directory' } = this.#options
    const text = `the last instance ends, and no other has taken over. The only copy of the data may be in ${dir}. Keep the directories of the instances that ended last, and start them together`
    if (isLast && !hasArchive) this.#emit({ kind: 'warn', text })
    this.#emit({ kind: 'left' })
  }
}
