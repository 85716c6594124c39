/** Passes the outputs of Views on to the host. Requests wait here, in their order, while the `Throttle` is closed. */
import type { ViewOutput } from '../replica/view-message.js'
import { mono } from './clock.js'
import type { Starting } from './starting-lock.js'
import { Throttle } from './throttle.js'

interface Held {
  readonly view: number
  readonly output: ViewOutput & { readonly kind: 'requests' }
}

export class ViewOutputs {
  readonly #starting: Starting | undefined
  readonly #pass: (view: number, output: ViewOutput) => void
  readonly #throttle = new Throttle(() => this.#starting?.isHeldByAnother() === true)
  #held: Held[] = []
  #timer: NodeJS.Timeout | undefined

  constructor(starting: Starting | undefined, pass: (view: number, output: ViewOutput) => void) {
    this.#starting = starting
    this.#pass = pass
  }

  add(view: number, output: ViewOutput): void {
    // The first heartbeat shows that a View has caught up and has a session. So this process has started.
    if (output.kind === 'heartbeat') this.#starting?.release()
    if (output.kind !== 'requests') return this.#pass(view, output)
    this.#held.push({ view, output })
    if (this.#timer === undefined) this.#passOrWait()
  }

  /** Passes on all waiting requests. Must be called before a View is detached, and before the host stops. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const held = this.#held
    this.#held = []
    for (const { view, output } of held) {
      this.#throttle.sent(mono(), output.requests)
      this.#pass(view, output)
    }
  }

  readonly #passOrWait = (): void => {
    const now = mono()
    if (!this.#throttle.isClosed(now)) return this.flush()
    this.#timer = setTimeout(this.#passOrWait, this.#throttle.pauseMs(now))
  }
}
