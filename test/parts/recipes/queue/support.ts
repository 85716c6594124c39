/** Runs a test of a queue on a replica and on a client. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { QueueState } from '../../../../lib/recipes/index.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { simulated } from '../../client/simulated.js'

export const HOUR_MS = 3_600_000
export const YEAR_MS: number = 365 * 24 * HOUR_MS

interface Scene {
  readonly world: Ensemble
  readonly zk: Session
  readonly queue: Queue<Coordinator>
  /** The same queue in the other kind of session. */
  readonly worker: Queue<Coordinator>
}

export function inBoth(
  title: string,
  run: (t: ExecutionContext, scene: Scene) => Promise<void>,
  size = 3,
): void {
  for (const kind of ['replica', 'client']) {
    test(`${title} (${kind})`, async (t) => {
      const { world, client, other: zk } = await simulated(t, { size })
      const [one, two] = kind === 'client' ? [client, zk] : [zk, client]
      const queue = new Queue<Coordinator>(one, '/jobs')
      await run(t, { world, zk, queue, worker: new Queue<Coordinator>(two, '/jobs') })
    })
  }
}

/** Returns `inBoth` for an ensemble with that many voters. */
export function withVoters(size: number): typeof inBoth {
  return (title, run) => inBoth(title, run, size)
}

/** Sets the wall clocks of all replicas, and leaves those of clients alone. */
export function stepServers(world: Ensemble, ms: number): void {
  for (const machine of insideOf(world).world.machines) machine.wallOffset += ms
}

export async function valuesIn(
  queue: Queue<Coordinator>,
  state: QueueState,
  offset = 0,
): Promise<string[]> {
  const values = []
  for await (const { value } of queue.list(state, { offset })) values.push(String(value))
  return values
}
