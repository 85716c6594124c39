/** Sets up tests of the queue on the log. */
import test from 'ava'
import type { ExecutionContext } from 'ava'
import type { Coordinator } from '../../../../lib/index.js'
import type { ListedState } from '../../../../lib/recipes/queue/listing.js'
import { Queue } from '../../../../lib/recipes/queue/queue.js'
import type { ConsumeOptions, RetryDelay } from '../../../../lib/recipes/index.js'
import type { QueueItem } from '../../../../lib/recipes/queue/working/queue-item.js'
import { simulated } from '../../client/simulated.js'
import type { Scene } from '../../client/simulated.js'
import { namesIn } from '../support.js'

export const PATH = '/jobs'
export const HOUR_MS = 3_600_000
export const ignore = (): undefined => undefined
export const never = (): Promise<never> => new Promise(ignore)

export function queueOf(session: Coordinator): Queue<Coordinator> {
  return new Queue(session, PATH)
}

type Run = (
  t: ExecutionContext,
  scene: Scene & { readonly session: Coordinator; readonly queue: Queue<Coordinator> },
) => Promise<void>

/** Runs a test with the queue of a replica, and with that of a client. */
export function inBoth(title: string, run: Run): void {
  for (const kind of ['replica', 'client'])
    test(`${title} (${kind})`, async (t) => {
      const scene = await simulated(t, { size: 1 })
      const session = kind === 'client' ? scene.client : scene.other
      await run(t, { ...scene, session, queue: queueOf(session) })
    })
}

interface Work {
  /** The value of each attempt. */
  readonly runs: string[]
  readonly errors: unknown[]
  /** Resolves with the error that has ended the worker. */
  readonly ended: Promise<unknown>
  stop(): Promise<unknown>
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

export function fail(): never {
  throw new Error('no luck')
}

export async function valuesIn(
  queue: Queue<Coordinator>,
  state: ListedState,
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

/** Returns the function that tells whether the client has received that text since this call. */
export function spyOn({ machine }: Pick<Scene, 'machine'>, text: string): () => boolean {
  let isSeen = false
  machine.onWrite = (direction, bytes) => {
    isSeen ||= direction === 'down' && Buffer.from(bytes).includes(text)
  }
  return () => isSeen
}
