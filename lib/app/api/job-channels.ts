/** The tracing channels `vivarium:put` and `vivarium:job`. Without a subscriber, each call costs one check. */
import { tracingChannel } from 'node:diagnostics_channel'

/** Texts that travel from a `put` to its jobs, such as a `traceparent`. */
export type Carrier = Record<string, string>

export interface PutContext {
  /** The path of the queue in the whole tree. */
  readonly queue: string
  readonly id: string | undefined
  readonly key: string | undefined
  /** What subscribers of `start` write here is stored with the item, if its JSON has at most 1,024 characters. */
  readonly carrier: Carrier
  result?: unknown
  error?: unknown
}

/** One attempt. `error` is set if the job has thrown, or has exceeded its timeout. */
export interface JobContext extends PutContext {
  readonly attempt: number
}

const channels = {
  put: tracingChannel<unknown, PutContext>('vivarium:put'),
  job: tracingChannel<unknown, PutContext>('vivarium:job'),
}

export function isTraced(kind: 'put' | 'job'): boolean {
  return channels[kind].hasSubscribers
}

export function trace<T>(
  kind: 'put' | 'job',
  context: PutContext | JobContext,
  run: () => Promise<T>,
): Promise<T> {
  return channels[kind].tracePromise(run, context)
}
