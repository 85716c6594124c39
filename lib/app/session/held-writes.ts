/**
 * The writes that recipes hold back, so that several calls can share one. They keep their place in the order of their
 * session, because it submits them before its next request or its end.
 */
import { microtask } from '../api/microtask.js'

export class HeldWrites {
  /** The write that collects the calls of this microtask. Its calls came after those of all writes in `#held`. */
  #collecting: (() => void) | undefined
  /** The writes that may wait for longer. They have no order among them. */
  #held = new Set<() => void>()

  get isCollecting(): boolean {
    return this.#collecting !== undefined
  }

  /** Calls `submit` once: in a microtask, or before the session's next request, waiting read or end. */
  collect(submit: () => void): void {
    this.submitAll()
    this.#collecting = submit
    microtask(() => this.#collecting === submit && this.submitCollected())
  }

  /** Calls `submit` before the session's next request or its end, unless `release` comes first. */
  hold(submit: () => void): void {
    this.submitCollected()
    this.#held.add(submit)
  }

  release(submit: () => void): void {
    this.#held.delete(submit)
  }

  submitCollected(): void {
    const submit = this.#collecting
    this.#collecting = undefined
    submit?.()
  }

  submitAll(): void {
    this.submitCollected()
    if (this.#held.size === 0) return
    const submits = this.#held
    this.#held = new Set()
    for (const submit of submits) submit()
  }

  /** The requests that `send` makes at once may overtake the writes of `hold`. */
  overtake<T>(send: () => T): T {
    const submits = this.#held
    this.#held = new Set()
    try {
      return send()
    } finally {
      for (const submit of this.#held) submits.add(submit)
      this.#held = submits
    }
  }
}
