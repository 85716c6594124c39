/**
 * Looks for a better server while the client's gateway is silent or does not renew the lease.
 *
 * The client cannot tell whether its gateway or the leader has failed. In the second case it must
 * stay: a reconnect gains nothing, and could lead it to the failed machine. So it first opens a
 * second session at the other servers, the *probe*. That takes a txn, and so proves that the server
 * reaches a leader with a quorum. The client moves there only if its own gateway has still not
 * recovered.
 */
import type { TimerHandle } from '../../app/session/lifecycle/port.js'
import type { GatewayWatch } from './gateway-watch.js'
import type { Link, LinkListener, LinkOptions } from './link.js'
import type { Target } from './network.js'

const CHECK_MS = 50

export interface SearchOptions {
  readonly link: LinkOptions
  readonly present: Target
  readonly watch: GatewayWatch
  readonly openLink: (options: LinkOptions, listener: LinkListener) => Link
  /** Called when a server has opened the probe. */
  readonly onFound: () => void
  /** False while a reconnect would do more harm than waiting. */
  readonly mayMove: () => boolean
  /** Ends the present connection. */
  readonly move: () => void
}

export class ServerSearch {
  /** The server that has opened the probe. */
  found: Target | undefined
  isOver = false
  readonly #options: SearchOptions
  readonly #probe: Link
  readonly #startedMono: number
  #foundMono = Infinity
  #timer: TimerHandle

  constructor(options: SearchOptions) {
    const { link, watch } = options
    this.#options = options
    this.#startedMono = link.clock.mono()
    this.#probe = options.openLink(
      {
        ...link,
        avoided: options.present,
        // A server whose leader has just failed opens the session when there is a new one.
        openingMs: watch.budget.failoverMs,
        pauseMsMax: watch.budget.recoveryMs / 10,
      },
      {
        onConnected: () => this.#onFound(),
        onDisconnected: () => undefined,
        onEnd: () => undefined,
        onEvent: () => undefined,
      },
    )
    this.#checkLater()
  }

  stop(): void {
    this.isOver = true
    this.#options.link.clock.clearTimer(this.#timer)
    void this.#probe.close(0)
  }

  #onFound(): void {
    const { link, watch, onFound } = this.#options
    this.found = this.#probe.target
    this.#foundMono = link.clock.mono()
    void this.#probe.close(watch.budget.recoveryMs)
    onFound()
  }

  #checkLater(): void {
    this.#timer = this.#options.link.clock.setTimer(CHECK_MS, () => this.#check())
  }

  #check(): void {
    const { link, watch, mayMove, move } = this.#options
    const { health } = watch
    if (health === 'healthy') return this.stop()
    // After an election, a gateway that still answers needs a moment to renew the lease.
    const since = health === 'silent' ? this.#startedMono : this.#foundMono
    const hasWaited = link.clock.mono() - since >= watch.budget.recoveryMs / 4
    if (this.found !== undefined && hasWaited && mayMove()) move()
    else this.#checkLater()
  }
}
