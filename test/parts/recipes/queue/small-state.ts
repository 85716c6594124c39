/** The cheapest ensemble for a queue, and the steps that its tests share. */
import type { ExecutionContext } from 'ava'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { PutOnceOptions } from '../../../../lib/recipes/queue/options/put-options.js'
import { checkEnsembleOptions } from '../../../../lib/testing/ensemble-options.js'
import { startEnsemble } from '../../../../lib/testing/ensemble.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { ClientMachine } from '../../../simulation/clients/client-machine.js'
import { Gateways } from '../../../simulation/clients/gateways.js'
import { connectFrom } from '../../client/simulated.js'

export const LIMIT_BYTES: number = 2 ** 20

type AnyQueue = Queue<Coordinator>

interface Scene {
  readonly world: Ensemble
  readonly zk: Session
  readonly queue: AnyQueue
}

export async function oneVoter(
  t: ExecutionContext,
  path = '/q',
  stateLimitBytes: number = LIMIT_BYTES,
): Promise<Scene> {
  const options = checkEnsembleOptions({ seed: 1, size: 1, time: 'virtual' })
  const world = await startEnsemble({ ...options, stateLimitBytes })
  t.teardown(() => world.close())
  const zk = await world.join(1)
  return { world, zk, queue: new Queue<Coordinator>(zk, path) }
}

export function clientOf(world: Ensemble): Promise<Coordinator> {
  const gateways = new Gateways(world)
  return connectFrom(new ClientMachine(gateways, 'one'), gateways.connectString)
}

/** Starts a worker. The returned function stops it, and throws if it has failed. */
export function work(
  queue: AnyQueue,
  ...[job, options]: Parameters<ReturnType<AnyQueue['withResults']>['consume']>
): () => Promise<void> {
  const stopping = new AbortController()
  const { signal } = stopping
  const ended = queue
    .withResults()
    .consume(job, { onError: () => undefined, ...options, signal })
    .catch((error: unknown) => error)
  return async () => {
    stopping.abort()
    if ((await ended) !== signal.reason) throw await ended
  }
}

export function fail(data: Buffer): never {
  throw new Error(String(data))
}

/** Leaves a dead letter with this text as its data and its error. The queue must be empty. */
export async function bury(
  queue: AnyQueue,
  text: string,
  options?: Partial<PutOnceOptions>,
): Promise<void> {
  await queue.put(text, options)
  await (await queue.takeLocked()).bury(new Error(text))
}

/** Fills the state up to its limit. */
export async function fill(zk: Session): Promise<void> {
  for (const bytes of [200_000, 30_000, 4000, 0])
    while (await zk.create('/n', Buffer.alloc(bytes), { sequential: true }).catch(() => false));
}

/** Sets an ACL for everybody: 1 is READ, 2 WRITE, 4 CREATE, 8 DELETE and 16 ADMIN. */
export function permit(zk: Session, path: string, perms: number): Promise<unknown> {
  return zk.setACL(path, [{ scheme: 'world', id: 'anyone', perms }])
}

/** Makes this session object take its server for Apache ZooKeeper. */
export function pretendZooKeeper(session: Coordinator): void {
  const value = { ...session.origin, isZooKeeper: () => true }
  for (const object of [session, session.patient])
    Object.defineProperty(object, 'origin', { value })
}

/** Returns the listeners that are added to this session object from now on, and not removed. */
export function listenersOf(session: Coordinator): ReadonlySet<unknown> {
  const listeners = new Set<unknown>()
  for (const [method, change] of [
    ['on', 'add'],
    ['off', 'delete'],
  ] as const) {
    const original = session[method].bind(session)
    const value = (name: 'state', listener: () => void): unknown => {
      listeners[change](listener)
      return original(name, listener)
    }
    Object.defineProperty(session, method, { value })
  }
  return listeners
}
