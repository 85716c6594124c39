/** A link on a simulated machine, with a record of what its listener has heard. */
import type { ExecutionContext } from 'ava'
import { Lease } from '../../../lib/app/api/lease.js'
import { Link } from '../../../lib/client/link/link.js'
import type { UserRequest, LinkOptions } from '../../../lib/client/link/link.js'
import type { Reply } from '../../../lib/shell/jute/replies.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'

export const TIMEOUT_MS = 3000

export async function simulated(
  t: ExecutionContext,
  seed = 1,
): Promise<{ readonly world: Ensemble; readonly gateways: Gateways }> {
  const world = await ensemble({ seed })
  t.teardown(() => world.close())
  return { world, gateways: new Gateways(world) }
}

export function create(path: string, flags = 0): UserRequest {
  const acl = [{ perms: 31, scheme: 'world', id: 'anyone' }]
  return { kind: 'create2', path, data: new Uint8Array(0), acl, flags }
}

export class Probe {
  readonly machine: ClientMachine
  readonly link: Link
  /** The changes of the link's state. */
  readonly states: string[] = []
  readonly events: string[] = []
  readonly #lease = new Lease(TIMEOUT_MS)

  constructor(gateways: Gateways, options: Partial<LinkOptions> = {}, name = 'one') {
    const machine = new ClientMachine(gateways, name)
    const { servers } = gateways
    const place = { servers, network: machine, clock: machine, random: machine.random }
    this.machine = machine
    this.link = new Link(
      { ...place, sessionTimeoutMs: TIMEOUT_MS, ...options },
      {
        onConnected: () => this.states.push('connected'),
        onDisconnected: () => this.states.push('disconnected'),
        onEnd: (why, { code }) => this.states.push(`${why} ${code}`),
        onEvent: ({ type, path }) => this.events.push(`${type} ${path}`),
        onLease: (sent) => this.#lease.confirm(sent),
      },
    )
  }

  get alive(): boolean {
    return this.#lease.alive(this.machine.mono(), this.machine.wall())
  }

  ask(request: UserRequest): Promise<Reply | undefined> {
    return new Promise((resolve) => this.link.send(request, resolve))
  }
}
