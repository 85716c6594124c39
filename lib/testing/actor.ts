/** A simulated thread, which can be paused or killed. */

/**
 * The order in which a resumed thread handles the timers that came due while it was paused: in
 * arrival order among the other inputs (`asDue`), before them (`timersFirst`), or after them
 * (`timersLast`).
 */
export type TimerOrder = 'asDue' | 'timersFirst' | 'timersLast'

interface Waiting {
  readonly input: () => void
  readonly isTimer: boolean
}

/** Handles one input at a time. While it is paused, inputs wait in their order. */
export class Actor {
  #isPaused = false
  #isDead = false
  #backlog: Waiting[] = []

  get isPaused(): boolean {
    return this.#isPaused
  }

  get isDead(): boolean {
    return this.#isDead
  }

  deliver(input: () => void, isTimer = false): void {
    if (this.#isDead) return
    if (this.#isPaused) this.#backlog.push({ input, isTimer })
    else input()
  }

  pause(): void {
    this.#isPaused = true
  }

  /** Handles all waiting inputs at once. */
  resume(): void {
    this.#isPaused = false
    const backlog = this.#backlog
    this.#backlog = []
    for (const { input } of backlog) if (!this.#isDead) input()
  }

  sort(order: TimerOrder): void {
    this.#backlog = ordered(this.#backlog, order)
  }

  /** Handles the oldest waiting input and stays paused. False if there is none. */
  handleOldest(): boolean {
    const oldest = this.#backlog.shift()
    oldest?.input()
    return oldest !== undefined
  }

  kill(): void {
    this.#isDead = true
    this.#backlog = []
  }
}

function ordered(backlog: readonly Waiting[], order: TimerOrder): Waiting[] {
  if (order === 'asDue') return [...backlog]
  const timers = backlog.filter(({ isTimer }) => isTimer)
  const others = backlog.filter(({ isTimer }) => !isTimer)
  return order === 'timersFirst' ? [...timers, ...others] : [...others, ...timers]
}
