/**
 * Makes OpenTelemetry spans of jobs, requests, elections, snapshots and transactions on the disk,
 * from the channels of `node:diagnostics_channel`. An application copies this file, and gives its
 * context manager to the SDK:
 *
 *     provider.register({ contextManager }) // or: new NodeSDK({ contextManager })
 *     spansOf(tracer)
 *     jobSpansOf(tracer)
 *     shared.schedule('report', '0 3 * * *', withRunSpans(tracer, 'report', writeReport))
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe, tracingChannel, unsubscribe } from 'node:diagnostics_channel'
import {
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  context,
  propagation,
  trace,
} from '@opentelemetry/api'
import type { Attributes, Context, ContextManager, Span, Tracer } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import type { JobContext, PutContext, RequestContext } from 'vivarium'

const EVENTS = ['election', 'snapshot', 'fsync']

/** Holds the active context of OpenTelemetry. */
const storage = new AsyncLocalStorage<Context>()

/**
 * The SDK's context manager, on the storage of this file. A channel can make a span active in a job
 * only through an `AsyncLocalStorage`, and the SDK keeps its own one private.
 */
class ChannelContextManager extends AsyncLocalStorageContextManager {
  override active(): Context {
    return storage.getStore() ?? ROOT_CONTEXT
  }

  override with<Args extends unknown[], F extends (...args: Args) => ReturnType<F>>(
    active: Context,
    run: F,
    self?: ThisParameterType<F>,
    ...args: Args
  ): ReturnType<F> {
    return storage.run(active, () => run.apply(self, args))
  }
}

export const contextManager: ContextManager = new ChannelContextManager()

/** Traces requests and the events of the replica. Returns a function that stops the tracing. */
export function spansOf(tracer: Tracer): () => void {
  // A span begins within the request's call, so it is a child of the one that is active there.
  const stop = traceCalls<RequestContext>('vivarium:request', ({ operation, path, session }) =>
    tracer.startSpan(`vivarium ${operation}`, { attributes: attributesOf({ path, session }) }),
  )
  const onEvent = (message: unknown, channel: string | symbol): void => {
    const { start, durationMs, ...fields } = message as { start: number; durationMs: number }
    const name = String(channel).replace(':', ' ')
    tracer
      .startSpan(name, { startTime: start, attributes: attributesOf(fields) }, ROOT_CONTEXT)
      .end(start + durationMs)
  }
  for (const event of EVENTS) subscribe(`vivarium:${event}`, onEvent)
  return () => {
    stop()
    for (const event of EVENTS) unsubscribe(`vivarium:${event}`, onEvent)
  }
}

/**
 * Makes each attempt of a queue's job a child of its `put`, also in another process. The attempt's
 * span is active in the job, so the spans that the job starts are its children. Returns a function
 * that stops the tracing.
 *
 * @throws Error if the SDK has not been started with `contextManager`.
 */
export function jobSpansOf(tracer: Tracer): () => void {
  if (context.with(ROOT_CONTEXT, () => storage.getStore()) === undefined)
    throw new Error("start OpenTelemetry's SDK with the contextManager of this file first")
  const stopPuts = traceCalls<PutContext>('vivarium:put', ({ queue, id, name, carrier }) => {
    const attributes = attributesOf({ queue, id, name })
    const span = tracer.startSpan('vivarium put', { kind: SpanKind.PRODUCER, attributes })
    propagation.inject(trace.setSpan(context.active(), span), carrier)
    return span
  })
  // The channel enters the bound storage before it calls the subscribers and the job.
  const { start } = tracingChannel<Context, JobContext>('vivarium:job')
  start.bindStore(storage, ({ queue, id, name, attempt, carrier }) => {
    const parent = propagation.extract(ROOT_CONTEXT, carrier)
    const options = {
      kind: SpanKind.CONSUMER,
      attributes: attributesOf({ queue, id, name, attempt }),
    }
    return trace.setSpan(parent, tracer.startSpan('vivarium job', options, parent))
  })
  const stopJobs = traceCalls<JobContext>('vivarium:job', () => trace.getActiveSpan())
  return () => {
    stopPuts()
    stopJobs()
    start.unbindStore(storage)
  }
}

/**
 * Wraps the job of a schedule, which has no channel. Each run begins a trace, and its span is
 * active in the job.
 */
export function withRunSpans<Args extends unknown[]>(
  tracer: Tracer,
  schedule: string,
  job: (...args: Args) => unknown,
): (...args: Args) => Promise<void> {
  const options = { attributes: attributesOf({ schedule }) }
  return (...args) =>
    tracer.startActiveSpan('vivarium run', options, ROOT_CONTEXT, async (span) => {
      try {
        await job(...args)
      } catch (error) {
        recordFailure(span, error)
        throw error
      } finally {
        span.end()
      }
    })
}

/**
 * Ends the span of each call on a tracing channel when the call ends. Returns a function that stops
 * this.
 */
function traceCalls<Call extends { error?: unknown; zxid?: unknown }>(
  name: string,
  spanOf: (call: Call) => Span | undefined,
): () => void {
  const spans = new WeakMap<Call, Span | undefined>()
  const subscribers = {
    start: (call: Call) => void spans.set(call, spanOf(call)),
    end: () => undefined,
    error: (call: Call) => recordFailure(spans.get(call), call.error),
    asyncStart: (call: Call) => {
      spans.get(call)?.setAttributes(attributesOf({ zxid: call.zxid }))
      spans.get(call)?.end()
    },
    asyncEnd: () => undefined,
  }
  const channel = tracingChannel<Call, Call>(name)
  channel.subscribe(subscribers)
  return () => channel.unsubscribe(subscribers)
}

function recordFailure(span: Span | undefined, thrown: unknown): void {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown))
  span?.recordException(error)
  span?.setStatus({ code: SpanStatusCode.ERROR, message: error.message })
}

function attributesOf(fields: object): Attributes {
  const known = Object.entries(fields).filter(([, value]) => value !== undefined)
  return Object.fromEntries(known.map(([name, value]) => [`vivarium.${name}`, value]))
}
