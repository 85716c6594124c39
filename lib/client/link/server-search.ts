/**
 * Looks for a better server while the client's gateway is silent or does not renew the lease.
 *
 * The client cannot tell whether its gateway or the leader has failed. In the second case it must
 * stay: a reconnect gains nothing, and could lead it to the failed machine. So it first opens a
 * second session at the other servers, the *probe*. That takes a txn, and so proves that the server
 * reaches a leader with a quorum. The client moves there only if its own gateway has still not
 * recovered.
 */
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import type { GatewayWatch } from './gateway-watch.js'
import type { Target } from './network.js'

const CHECK_MS = 50

/** A second session, at any server but the present one. */
interface Probe {
  readonly target: Target | undefined
  close(timeoutMs: number): Promise<unknown>
}

export interface SearchOptions {
  readonly clock: Clock
  readonly present: Target
  readonly watch: GatewayWatch
  readonly openProbe: (
    times: Readonly<Record<'openingMs' | 'pauseMsMax' | 'sessionTimeoutMs', number>>,
    onConnected: () => void,
  ) => Probe
  /** Called when a server has opened the probe, or the present one has recovered. */
  readonly onRecovery: () => void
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
  readonly #probe: Probe
  readonly #startedMono: number
  #foundMono = Infinity
  #timer: TimerHandle

  constructor(options: SearchOptions) {
    const { clock, watch } = options
    this.#options = options
    this.#startedMono = clock.mono()
    const { failoverMs, recoveryMs, sessionTimeoutMs } = watch.budget
    // A server whose leader has just failed opens the session when there is a new one. A probe that
    // is stopped meanwhile stays until it expires, so it must not have the client's long timeout.
    const times = { openingMs: failoverMs, pauseMsMax: recoveryMs / 10, sessionTimeoutMs }
    this.#probe = options.openProbe(times, () => this.#onFound())
    this.#checkLater()
  }

  stop(): void {
    this.isOver = true
    this.#options.clock.clearTimer(this.#timer)
    void this.#probe.close(0)
  }

  #onFound(): void {
    const { clock, watch, onRecovery } = this.#options
    this.found = this.#probe.target
    this.#foundMono = clock.mono()
    void this.#probe.close(watch.budget.recoveryMs)
    onRecovery()
  }

  #checkLater(): void {
    const { clock, watch } = this.#options
    const dueMono = clock.mono() + CHECK_MS
    this.#timer = clock.setTimer(CHECK_MS, () =>
      watch.isLateFor(dueMono) ? this.#checkLater() : this.#check(),
    )
  }

  #check(): void {
    const { clock, present, watch, mayMove, move, onRecovery } = this.#options
    const { health } = watch
    if (health === 'healthy') {
      this.stop()
      return onRecovery()
    }
    // After an election, a gateway that still answers needs a moment to renew the lease.
    const since = health === 'silent' ? this.#startedMono : this.#foundMono
    const hasWaited = clock.mono() - since >= watch.budget.recoveryMs / 4
    // The same address may be a load balancer's, or lead back to a server that is only overloaded.
    const isSame = this.found?.address === present.address && this.found.port === present.port
    const isBetter = this.found !== undefined && (!isSame || health === 'silent')
    if (isBetter && hasWaited && mayMove()) move()
    else this.#checkLater()
  }
}
