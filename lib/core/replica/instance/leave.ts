/** The orderly end of an instance: how long it waits for a successor, and its warning if none has come. */
import type { InstanceEffect, InstanceOptions } from './events.js'
import type { Roster } from './roster.js'

/** The wait for a new list, which may name a successor. */
const LOOK_UP_MS = 500
/** The wait for a listed successor. It ends before the default timeout of `drain`. */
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

  /** @param isLast  True if it has data, and knows of no instance that stays with it. */
  end(isLast: boolean): void {
    if (!this.hasBegun || this.#hasEnded) return
    this.#hasEnded = true
    const { hasArchive = false, dir = 'its directory' } = this.#options
    const text = `the last instance ends, and no other has taken over. The only copy of the data may be in ${dir}. Keep the directories of the instances that ended last, and start them together`
    if (isLast && !hasArchive) this.#emit({ kind: 'warn', text })
    this.#emit({ kind: 'left' })
  }
}
