/**
 * The tracing channels `vivarium:put` and `vivarium:job`. Without a subscriber, each call costs one
 * check.
 */
import { tracingChannel } from 'node:diagnostics_channel'

/**
 * Strings that are propagated from a `put` to each attempt of its job, such as OpenTelemetry's
 * `traceparent`.
 */
export type Carrier = Record<string, string>

/**
 * The context of the tracing channel `vivarium:put` of `node:diagnostics_channel`, which covers
 * each `put` of a queue.
 */
export interface PutContext {
  /** The full path of the queue, including the prefix of a namespace. */
  readonly queue: string
  /** The item's `id`, or `undefined` if it has none. */
  readonly id: string | undefined
  /** The item's `key`, or `undefined` if it has none. */
  readonly key: string | undefined
  /** The item's `name`, or `undefined` if it has none. */
  readonly name: string | undefined
  /**
   * Propagates a trace context. What subscribers write here at the `start` of a put is stored with
   * the item, and each attempt of the job gets it back, in any process. A field that would take its
   * JSON beyond 1,024 characters is left out, and `traceparent` has precedence.
   */
  readonly carrier: Carrier
  /** The value with which the call has resolved. */
  result?: unknown
  /** The error with which the call has failed. */
  error?: unknown
}

/**
 * The context of the tracing channel `vivarium:job`, which covers each attempt of a queue's `work`
 * and `consume`. `error` is set if the job has thrown, or has exceeded its timeout.
 */
export interface JobContext extends PutContext {
  /** The number of this attempt, starting at 1. */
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
