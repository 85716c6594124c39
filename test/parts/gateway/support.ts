// Gateways for tests, over real replicas in memory or over sessions that the test controls.
import type { ExecutionContext } from 'ava'
import { serveSessions } from '../../../lib/gateway/gateway.js'
import type { Gateway, GatewayOptions } from '../../../lib/gateway/index.js'
import { serve } from '../../../lib/gateway/index.js'
import type { RemoteSessions } from '../../../lib/app/view/gateway-port.js'
import type { Session } from '../../../lib/app/session/session.js'
import { ensemble } from '../../virtual-time.js'
import type { Ensemble } from '../../../lib/testing/index.js'
import { RawClient } from './raw-client.js'

export interface Served {
  readonly world: Ensemble
  readonly zk: Session
  readonly gateway: Gateway
  readonly port: number
}

/** Starts one replica in real time, with a gateway. Both end with the test. */
export async function served(t: ExecutionContext, options: GatewayOptions = {}): Promise<Served> {
  const world = await ensemble({ size: 1, time: 'real' })
  t.teardown(() => world.close())
  const zk = await world.join(1)
  const gateway = await serve(zk.replica, { port: 0, ...options })
  t.teardown(() => gateway.close())
  return { world, zk, gateway, port: gateway.port }
}

export interface ServedThree {
  readonly world: Ensemble
  readonly gateways: readonly Gateway[]
}

/** Starts three replicas with a gateway each. The gateway of replica 1 is the first. */
export async function servedThree(
  t: ExecutionContext,
  options: GatewayOptions = {},
): Promise<ServedThree> {
  const world = await ensemble({ size: 3, time: 'real' })
  t.teardown(() => world.close())
  const gateways = await Promise.all(
    [1, 2, 3].map(async (id) => {
      const zk = await world.join(id)
      return serve(zk.replica, { port: 0, ...options })
    }),
  )
  t.teardown(() => Promise.all(gateways.map((gateway) => gateway.close())))
  return { world, gateways }
}

/** Starts a gateway over any implementation of `RemoteSessions`. */
export async function gatewayOver(
  t: ExecutionContext,
  sessions: RemoteSessions,
  options: GatewayOptions = {},
): Promise<Gateway> {
  const gateway = await serveSessions(sessions, { port: 0, ...options })
  t.teardown(() => gateway.close())
  return gateway
}

/** Connects a raw client with a session. Its socket is closed at the end of the test. */
export async function client(
  t: ExecutionContext,
  port: number,
  asked: Parameters<typeof RawClient.connected>[1] = {},
): Promise<RawClient> {
  const raw = await RawClient.connected(port, asked)
  t.teardown(() => raw.destroy())
  return raw
}

/** Connects a raw client without a session. */
export async function stranger(t: ExecutionContext, port: number): Promise<RawClient> {
  const raw = await RawClient.open(port)
  t.teardown(() => raw.destroy())
  return raw
}

/** Waits in small steps until the condition is true. The time limit is only for tests that hang. */
export async function until(condition: () => boolean, ms = 45_000): Promise<void> {
  const deadline = performance.now() + ms
  while (!condition()) {
    if (performance.now() > deadline) throw new Error('it did not come about')
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}

/** Returns the answer to a four-letter word. */
export async function say(port: number, word: string): Promise<string> {
  const raw = await RawClient.open(port)
  raw.socket.removeAllListeners('data')
  let text = ''
  raw.socket.on('data', (chunk) => (text += chunk.toString()))
  raw.write(word)
  await raw.closed
  return text
}
