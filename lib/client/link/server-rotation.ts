/**
 * Chooses the address for each attempt to connect, round-robin. After each round over all servers
 * it waits, with exponential backoff.
 */
import type { Random } from '../../core/base/random.js'
import { assert } from '../../core/base/assert.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import { Log } from '../../app/api/log.js'
import { connectionLoss } from './client-error.js'
import type { ClientError } from './client-error.js'
import type { Server } from './connect-string.js'
import type { Network, Target } from './network.js'

const log = new Log('client')

export interface RotationOptions {
  readonly servers: readonly Server[]
  readonly network: Network
  readonly clock: Clock
  /**
   * Shuffles the servers and adds jitter to the backoff. Without it, the servers are tried in their
   * order.
   */
  readonly random?: Pick<Random, 'next'> | undefined
  /**
   * The longest pause between two rounds. Default: a tenth of the session timeout, and at most 1 s.
   */
  readonly pauseMsMax?: number | undefined
  /** This address is left out, unless it is the only one: that may be a load balancer's. */
  readonly avoided?: Target | undefined
}

export interface RotationListener {
  onTarget(target: Target): void
  /** The name of the server has no address. */
  onUnresolved(server: Server, error: ClientError): void
}

const PAUSE_MS_MIN = 50
const PAUSE_MS_MAX = 1000
const DOUBLINGS_MAX = 10

export class ServerRotation {
  readonly #options: RotationOptions
  readonly #listener: RotationListener
  readonly #servers: readonly Server[]
  #index: number = -1
  /** The addresses of the present server that were not tried yet. */
  #targets: Target[] = []
  /** The number of servers that were tried since the last `reset`. */
  #tried: number = 0
  #timer: TimerHandle
  /** Identifies the lookup whose result is awaited. */
  #lookup: object | undefined
  /**
   * The latest DNS lookup of each server. A lookup stays queued after its timeout, so that other
   * slow names cannot starve it.
   */
  readonly #latest = new Map<Server, object>()

  constructor(options: RotationOptions, listener: RotationListener) {
    assert(options.servers.length > 0, 'a client needs at least one server')
    this.#options = options
    this.#listener = listener
    this.#servers = this.#shuffled(options.servers)
  }

  /** True if the present server has a further address. */
  get hasMoreAddresses(): boolean {
    return this.#targets.length > 0
  }

  /** A connection has worked. The next round begins with the next server, and without a pause. */
  reset(): void {
    this.#tried = 0
    this.#targets = []
  }

  /** The next attempt goes to this address. */
  prefer(target: Target): void {
    this.#targets.unshift(target)
  }

  /** Calls the listener once, and never during this call. A name is resolved anew in each round. */
  next(sessionTimeoutMs: number, lookupMs: number): void {
    const pauseMs = this.#pauseMs(sessionTimeoutMs)
    if (pauseMs > 0) log.debug('all servers have failed: the next attempt is in %d ms', pauseMs)
    this.#timer = this.#options.clock.setTimer(pauseMs, () => {
      const target = this.#targets.shift()
      if (target === undefined) this.#resolveNext(lookupMs)
      else this.#listener.onTarget(target)
    })
  }

  stop(): void {
    this.#latest.clear()
    this.#endWait()
  }

  #endWait(): void {
    this.#lookup = undefined
    if (this.#timer !== undefined) this.#options.clock.clearTimer(this.#timer)
  }

  #pauseMs(sessionTimeoutMs: number): number {
    const rounds = this.#tried / this.#servers.length
    if (this.hasMoreAddresses || rounds === 0 || !Number.isInteger(rounds)) return 0
    const { random, pauseMsMax = Math.min(sessionTimeoutMs / 10, PAUSE_MS_MAX) } = this.#options
    const fullMs = Math.min(PAUSE_MS_MIN * 2 ** Math.min(rounds - 1, DOUBLINGS_MAX), pauseMsMax)
    return Math.ceil(fullMs * (1 - (random?.next() ?? 0) / 2))
  }

  #resolveNext(lookupMs: number): void {
    const { clock, network, avoided } = this.#options
    this.#index = (this.#index + 1) % this.#servers.length
    this.#tried += 1
    const server = this.#servers[this.#index] as Server
    const lookup = {}
    const done = (found: readonly string[] | Error): void => {
      if (this.#lookup !== lookup) return
      this.#endWait()
      const addresses = 'message' in found ? [] : this.#shuffled([...new Set(found)])
      const isOnly = this.#servers.length === 1 && addresses.length === 1
      this.#targets = addresses
        .map((address) => ({ ...server, address }))
        .filter(
          ({ address, port }) => isOnly || address !== avoided?.address || port !== avoided.port,
        )
      const target = this.#targets.shift()
      if (target !== undefined) return this.#listener.onTarget(target)
      const cause = 'message' in found ? found : new Error('the name has no address')
      this.#listener.onUnresolved(server, connectionLoss(`${server.name}: ${cause.message}`, cause))
    }
    this.#lookup = lookup
    this.#latest.set(server, lookup)
    this.#timer = clock.setTimer(lookupMs, () => {
      done(new Error(`the name was not resolved within ${lookupMs} ms`))
    })
    network.resolve(server.host, done, () => this.#latest.get(server) === lookup)
  }

  #shuffled<T>(items: readonly T[]): readonly T[] {
    const { random } = this.#options
    if (random === undefined) return items
    const keyed = items.map((item) => ({ item, key: random.next() }))
    return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item)
  }
}
