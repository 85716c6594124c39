/** Passes the outputs of Views on to the host. Requests wait here, in their order, while the `Throttle` is closed. */
import { REQUEST_BYTES_IN_FLIGHT_MAX, REQUESTS_PER_SESSION_MAX } from '../base/limits.js'
import type { Request } from '../protocol/request.js'
import type { ViewOutput } from '../replica/view-message.js'
import { sizeOfRequest } from '../tree/size.js'
import { mono } from './clock.js'
import type { Starting } from './starting-lock.js'
import { Throttle } from './throttle.js'

// More than this never waits. So an application that does not await its writes gets no `OVERLOADED` from the delay.
export const HELD_REQUESTS_MAX: number = REQUESTS_PER_SESSION_MAX / 4
export const HELD_BYTES_MAX: number = REQUEST_BYTES_IN_FLIGHT_MAX / 4

interface Held {
  readonly view: number
  readonly output: ViewOutput & { readonly kind: 'requests' }
}

export class ViewOutputs {
  #starting: Starting | undefined
  readonly #pass: (view: number, output: ViewOutput) => void
  readonly #throttle = new Throttle(() => this.#starting?.isHeldByAnother() === true)
  #held: Held[] = []
  #heldRequests = 0
  #heldBytes = 0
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
    if (this.#held.length === 0) return
    this.#heldRequests += output.requests.length
    for (const request of output.requests) this.#heldBytes += sizeOfRequest(request)
    const isFull = this.#heldRequests > HELD_REQUESTS_MAX || this.#heldBytes > HELD_BYTES_MAX
    if (isFull || output.requests.some(isUrgent)) this.flush()
  }

  /** Passes on all waiting requests. Must be called before a View is detached. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const held = this.#held
    this.#held = []
    this.#heldRequests = 0
    this.#heldBytes = 0
    for (const { view, output } of held) {
      this.#throttle.sent(mono(), output.requests)
      this.#pass(view, output)
    }
  }

  /** Drops the waiting requests, because the host has stopped. */
  stop(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#held = []
    this.#starting?.release()
    this.#starting = undefined
  }

  readonly #passOrWait = (): void => {
    const now = mono()
    if (!this.#throttle.isClosed(now)) return this.flush()
    this.#timer = setTimeout(this.#passOrWait, this.#throttle.pauseMs(now))
  }
}

/**
 * Opening a session must not wait, because its first lease has already begun. Closing one must not wait, because the
 * replica may stop right after the timeout of `close`.
 */
function isUrgent(request: Request): boolean {
  return request.kind === 'createSession' || request.body.kind === 'closeSession'
}
