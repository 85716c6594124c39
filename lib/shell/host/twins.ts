/**
 * Remembers the refusals of *twins*: processes that use the same replica id as a member that is
 * already connected. A refused twin dials at least once a second. A single refusal may only mean
 * that the link of its predecessor has not ended yet.
 */

/**
 * Refusals that go on for this long cause a warning. After a pause of this length they are
 * forgotten.
 */
const WARN_AFTER_MS = 3000

interface Refusals {
  readonly firstAt: number
  lastAt: number
  isWarned: boolean
}

export class Twins {
  /** The key is the transport's description, which names the id. */
  readonly #refusals = new Map<string, Refusals>()
  readonly #warn: (text: string) => void

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  refused(now: number, detail: string): void {
    this.#forget(now)
    const refusals = this.#refusals.get(detail) ?? { firstAt: now, lastAt: now, isWarned: false }
    this.#refusals.set(detail, refusals)
    refusals.lastAt = now
    if (refusals.isWarned || now - refusals.firstAt < WARN_AFTER_MS) return
    refusals.isWarned = true
    this.#warn(`${detail}. Each member needs its own id`)
  }

  /** Describes the present refusals, for the status of a waiting replica; '' if there are none. */
  describe(now: number): string {
    this.#forget(now)
    return Array.from(this.#refusals.keys(), (detail) => `; ${detail}`).join('')
  }

  #forget(now: number): void {
    for (const [detail, { lastAt }] of this.#refusals)
      if (now - lastAt > WARN_AFTER_MS) this.#refusals.delete(detail)
  }
}
