/**
 * The writes that recipes hold back, so that the calls of many turns can share one. They are submitted before the next
 * request of their session, or its end. They have no order among them.
 */
export class HeldWrites {
  #submits = new Set<() => void>()

  add(submit: () => void): void {
    this.#submits.add(submit)
  }

  delete(submit: () => void): void {
    this.#submits.delete(submit)
  }

  submitAll(): void {
    if (this.#submits.size === 0) return
    const submits = this.#submits
    this.#submits = new Set()
    for (const submit of submits) submit()
  }

  /** The requests that `send` makes at once may overtake the held writes. */
  overtake<T>(send: () => T): T {
    const submits = this.#submits
    this.#submits = new Set()
    try {
      return send()
    } finally {
      for (const submit of this.#submits) submits.add(submit)
      this.#submits = submits
    }
  }
}
