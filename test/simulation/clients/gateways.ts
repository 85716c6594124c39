/**
 * The real gateway in each process of an ensemble under virtual time. Client machines connect to
 * them.
 */
import { remoteSessions } from '../../../lib/app/view/gateway-sessions.js'
import type { Server } from '../../../lib/client/link/connect-string.js'
import { Gateway } from '../../../lib/gateway/gateway.js'
import { checkOptions } from '../../../lib/gateway/options.js'
import type { GatewayOptions } from '../../../lib/gateway/options.js'
import { insideOf } from '../../../lib/testing/ensemble.js'
import type { Ensemble, Inside } from '../../../lib/testing/ensemble.js'
import type { ViewHost } from '../../../lib/testing/view-host.js'

/** Allows the short session timeouts of tests. */
const OPTIONS: GatewayOptions = { tickTime: 500, minSessionTimeout: 500, maxSessionTimeout: 60_000 }

export interface RunningGateway {
  readonly gateway: Gateway
  /** The thread in which it runs. */
  readonly thread: ViewHost
}

export class Gateways {
  readonly inside: Inside
  /** The port of a server is the id of its replica. */
  readonly servers: readonly Server[]
  readonly #options: GatewayOptions
  readonly #running = new WeakMap<ViewHost, RunningGateway>()

  constructor(ensemble: Ensemble, options: GatewayOptions = {}) {
    this.inside = insideOf(ensemble)
    this.#options = { ...OPTIONS, ...options }
    this.servers = this.inside.world.machines.map(({ id }) => {
      return { host: '127.0.0.1', port: id, name: `127.0.0.1:${id}` }
    })
  }

  get connectString(): string {
    return this.servers.map(({ name }) => name).join(',')
  }

  /**
   * Returns the gateway of that process, and starts it at its first use; `undefined` if the process
   * does not run.
   */
  at(id: number): RunningGateway | undefined {
    const replica = this.inside.replicas.get(id)
    const thread = replica?.process.views[0]
    if (replica === undefined || thread === undefined) return undefined
    const known = this.#running.get(thread)
    if (known !== undefined) return known
    const options = checkOptions(this.#options)
    const gateway = new Gateway(remoteSessions(replica), options, undefined, thread)
    this.#running.set(thread, { gateway, thread })
    return { gateway, thread }
  }
}
