/**
 * Lets recipes delay writes in order to batch them, without changing the order of the session's
 * requests. A recipe registers a `submit` callback that sends its batch. The session calls that
 * callback before it submits its next request, and before it ends. `collect` and `hold`
 * differ in which other events also flush the batch.
 *
 * Unlike `serialized` in recipes/common/serialize.ts, this never makes a later call wait: that call
 * flushes the held writes early instead.
 */
import { microtask } from '../../api/microtask.js'

export class HeldWrites {
  /**
   * The batch that collects calls until the next microtask. Its calls came after those of all
   * writes in `#held`.
   */
  #collecting: (() => void) | undefined
  /**
   * The batches of `hold`, which may wait for longer. Their order among each other does not matter.
   */
  #held = new Set<() => void>()

  /** True if a write must be submitted before the next read. */
  get isCollecting(): boolean {
    return this.#collecting !== undefined
  }

  /**
   * Calls `submit` once: in a microtask, or before the session's next request, waiting read or end.
   */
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

  /** Unregisters a callback of `hold` without calling it. */
  release(submit: () => void): void {
    this.#held.delete(submit)
  }

  /** Flushes the batch that a read must see: that of `collect`. */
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

  /**
   * Calls `send` without flushing the batches of `hold`. So the requests that `send` makes
   * synchronously are sent before them.
   */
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
