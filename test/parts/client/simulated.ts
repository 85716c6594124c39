/** The real client at real gateways, under virtual time. */
import type { ExecutionContext } from 'ava'
import type { Client, ConnectOptions } from '../../../lib/client/index.js'
import type { Link } from '../../../lib/client/link/link.js'
import type { ClientCore } from '../../../lib/client/session/client-core.js'
import { connectIn } from '../../../lib/client/session/connect.js'
import type { GatewayOptions } from '../../../lib/gateway/options.js'
import type { Session } from '../../../lib/index.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { ClientMachine } from '../../simulation/clients/client-machine.js'
import { Gateways } from '../../simulation/clients/gateways.js'

export const TIMEOUT_MS = 6000

export interface Scene {
  readonly world: Ensemble
  readonly gateways: Gateways
  readonly machine: ClientMachine
  readonly client: Client
  /** A session of replica 1. */
  readonly other: Session
}

interface SceneOptions extends ConnectOptions {
  readonly seed?: number
  /** The number of voters. One takes much less processor time than the usual three. */
  readonly size?: number
  readonly chroot?: string
  readonly gateway?: GatewayOptions
}

export function connectFrom(
  machine: ClientMachine,
  servers: string,
  options?: ConnectOptions,
): Promise<Client> {
  const surroundings = { clock: machine, network: machine, random: machine.random }
  return connectIn(surroundings, servers, { sessionTimeout: TIMEOUT_MS, ...options })
}

export async function simulated(t: ExecutionContext, options?: SceneOptions): Promise<Scene> {
  const world = await ensemble({ seed: options?.seed ?? 1, size: options?.size })
  t.teardown(() => world.close())
  const gateways = new Gateways(world, options?.gateway)
  const machine = new ClientMachine(gateways, 'one')
  const other = await world.join(1)
  const servers = gateways.connectString + (options?.chroot ?? '')
  return { world, gateways, machine, other, client: await connectFrom(machine, servers, options) }
}

export function linkOf(client: Client): Link {
  return (client.scope.core as ClientCore).link
}
