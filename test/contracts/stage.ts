/**
 * A simulated ensemble with the session that a row tests, which is that of a replica or that of a
 * client.
 */
import { open } from '../../lib/index.js'
import type { Coordinator, Session, Shared } from '../../lib/index.js'
import { ensemble } from '../virtual-time.js'
import type { Ensemble } from '../../lib/testing/index.js'
import { connectFrom } from '../parts/client/simulated.js'
import { ClientMachine } from '../simulation/clients/client-machine.js'
import { Gateways } from '../simulation/clients/gateways.js'

export const KINDS = ['replica', 'client'] as const
export type Kind = (typeof KINDS)[number]

export interface Stage {
  readonly world: Ensemble
  /** The session under test, and the result of `open` for it. */
  readonly zk: Coordinator
  readonly shared: Shared
  /** A replica's session in another process. */
  readonly other: Session
  /** The machine of the client. */
  readonly machine: ClientMachine
}

const SESSION_TIMEOUT_MS = 60_000

export async function onStage<T>(kind: Kind, run: (stage: Stage) => Promise<T>): Promise<T> {
  const sessionTimeout = SESSION_TIMEOUT_MS
  const observers = kind === 'replica' ? 1 : 0
  await using world = await ensemble({ seed: 1, size: 1, observers, sessionTimeout })
  const gateways = new Gateways(world)
  const machine = new ClientMachine(gateways, 'one')
  const other = await world.join(1)
  const zk: Coordinator = await (kind === 'replica'
    ? world.join(2)
    : connectFrom(machine, gateways.connectString, { sessionTimeout }))
  const shared = await open({ session: zk, onError: () => undefined })
  try {
    return await run({ world, zk, shared, other, machine })
  } finally {
    await zk.close({ timeout: 0 })
  }
}

/** Lets virtual time pass until the promise settles. Rejects if that takes a minute. */
export async function finished<T>(world: Ensemble, running: T | Promise<T>): Promise<T> {
  let isSettled = false
  const settle = (): boolean => (isSettled = true)
  Promise.resolve(running).then(settle, settle)
  await world.until(() => isSettled)
  return running
}

export async function collect<T>(values: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const value of values) all.push(value)
  return all
}

/** Calls a function that takes a callback in the style of Node.js. */
export function called<T>(call: (done: (error: unknown, value?: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    call((error, value) => (error ? reject(error) : resolve(value as T)))
  })
}
