/**
 * Limits how many rate limiters of a session write at the same time. Thousands of writes at once would delay each
 * other's answers beyond the hold of their permits, and all of them would have to be repeated.
 */
import { Fifo } from '../../core/base/fifo.js'
import type { Coordinator } from '../../app/session/coordinator.js'

const WRITES_MAX = 128

const turns = new WeakMap<object, WriteTurns>()

export class WriteTurns {
  #free = WRITES_MAX
  readonly #waiting = new Fifo<() => void>()

  static of({ scope: { target } }: Coordinator): WriteTurns {
    const known = turns.get(target) ?? new WriteTurns()
    turns.set(target, known)
    return known
  }

  /** Takes a turn. Returns a promise only if the caller must wait for it. */
  begin(): Promise<void> | undefined {
    if (this.#free === 0) return new Promise((resolve) => this.#waiting.push(resolve))
    this.#free -= 1
    return undefined
  }

  end(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#free += 1
    else next()
  }
}
