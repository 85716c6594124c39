/** The steps that the tests of queues share, on a replica and on a client. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator, Session } from '../../../../lib/index.js'
import { Queue } from '../../../../lib/recipes/index.js'
import type { ConsumeOptions, QueueCounts, QueueItem } from '../../../../lib/recipes/index.js'
import type { QueueState, RetryDelay } from '../../../../lib/recipes/index.js'
import { insideOf } from '../../../../lib/testing/ensemble.js'
import type { Ensemble } from '../../../../lib/testing/index.js'
import { simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { namesIn } from '../support.js'

export const PATH = '/jobs'
export const HOUR_MS = 3_600_000
export const YEAR_MS: number = 365 * 24 * HOUR_MS
/** By this time, a session has closed a short queue that it does not use. */
export const UNUSED_MS = 60_000
export const NONE: QueueCounts = { waiting: 0, running: 0, delayed: 0, dead: 0 }

export const ignore = (): undefined => undefined
export const never = (): Promise<never> => new Promise(ignore)

export function fail(): never {
  throw new Error('no luck')
}

export function queueOf(session: Coordinator): Queue<Coordinator> {
  return new Queue(session, PATH)
}

interface QueueScene extends Scene {
  /** The replica's session. */
  readonly zk: Session
  /** The session of `queue`. */
  readonly session: Coordinator
  readonly queue: Queue<Coordinator>
  /** The same queue in the other kind of session. */
  readonly worker: Queue<Coordinator>
}

/** Runs a test with the queue of a replica, and with that of a client. */
export function inBoth(
  title: string,
  run: (t: ExecutionContext, scene: QueueScene) => Promise<void>,
  size = 1,
): void {
  for (const kind of ['replica', 'client']) {
    test(`${title} (${kind})`, async (t) => {
      const scene = await simulated(t, { size })
      const { client, other: zk } = scene
      const [session, second] = kind === 'client' ? [client, zk] : [zk, client]
      await run(t, { ...scene, zk, session, queue: queueOf(session), worker: queueOf(second) })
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

interface Work {
  /** The value of each attempt. */
  readonly runs: string[]
  readonly errors: unknown[]
  /** Resolves with the error that has ended the worker. */
  readonly ended: Promise<unknown>
  readonly stop: () => Promise<unknown>
}

export function work(
  queue: Queue<Coordinator>,
  job: (value: string, item: QueueItem<Coordinator>) => unknown = ignore,
  options?: ConsumeOptions<number | RetryDelay>,
): Work {
  const [runs, errors, stopping] = [[] as string[], [] as unknown[], new AbortController()]
  const ended = queue
    .consume((data, item) => (runs.push(String(data)), job(String(data), item)) as Promise<void>, {
      signal: stopping.signal,
      onError: (error) => errors.push(error),
      ...options,
    })
    .catch((error: unknown) => error)
  return { runs, errors, ended, stop: () => (stopping.abort(), ended) }
}

/** Puts jobs at once, whose values count from `'0'`. */
export function putMany(
  queue: Queue<Coordinator>,
  count: number,
  optionsOf?: (at: number) => object,
): Promise<string[]> {
  return Promise.all(
    Array.from({ length: count }, (_, at) => queue.put(String(at), optionsOf?.(at))),
  )
}

export async function valuesIn(
  queue: Queue<Coordinator>,
  state: QueueState | 'completed',
  offset = 0,
): Promise<string[]> {
  const values = []
  for await (const { data } of queue.withResults().list(state, { offset }))
    values.push(String(data))
  return values
}

export function segmentsIn({ other }: Pick<Scene, 'other'>): string[] {
  return namesIn(other, PATH).filter((name) => name.startsWith('segment-'))
}

/** Returns the names of the queue's znodes, except those that any running worker has. */
export function leftoversIn(zk: Session): string[] {
  const names = [...namesIn(zk, PATH), ...namesIn(zk, `${PATH}/log`)]
  return names.filter((name) => name !== 'log' && !name.startsWith('owner-'))
}

/** Returns the function that tells whether the client has received that text since this call. */
export function spyOn({ machine }: Pick<Scene, 'machine'>, text: string): () => boolean {
  let isSeen = false
  machine.onWrite = (direction, bytes) => {
    isSeen ||= direction === 'down' && Buffer.from(bytes).includes(text)
  }
  return () => isSeen
}

/** Resolves when the client has sent a chunk with that text, which then takes `delayMs`. */
export async function holdUp(scene: Scene, text: string, delayMs: number): Promise<void> {
  const { world, machine } = scene
  let isSent = false
  machine.beforeWrite = (bytes) => {
    const isHit = !isSent && Buffer.from(bytes).includes(text)
    machine.delayMs = { up: isHit ? delayMs : 0, down: 0 }
    isSent ||= isHit
  }
  await world.until(() => isSent)
}
