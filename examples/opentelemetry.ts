/**
 * Jobs, requests, elections, snapshots and transactions on the disk as OpenTelemetry spans, from the channels of
 * `node:diagnostics_channel`. The program prints its spans:
 *
 *     node dist/examples/opentelemetry.js
 *
 * An application copies `spansOf` and gives it a tracer of `@opentelemetry/api`: `spansOf(trace.getTracer('vivarium'))`.
 * `jobSpansOf` also needs the propagation of that package:
 *
 *     jobSpansOf(trace.getTracer('vivarium'), {
 *       inject: (span, carrier) => propagation.inject(trace.setSpan(context.active(), span), carrier),
 *       extract: (carrier) => propagation.extract(ROOT_CONTEXT, carrier),
 *     })
 */
import { randomBytes } from 'node:crypto'
import { subscribe, tracingChannel, unsubscribe } from 'node:diagnostics_channel'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { join, open } from 'vivarium'
import type { JobContext, PutContext, RequestContext } from 'vivarium'

/** The part of `Span` of `@opentelemetry/api` that is used here. */
interface Span {
  setAttributes(attributes: Attributes): unknown
  recordException(error: Error): void
  setStatus(status: { code: number; message?: string }): unknown
  end(endTime?: number): void
}

interface Tracer<S extends Span = Span, Parent = never> {
  startSpan(
    name: string,
    options?: { startTime?: number; attributes?: Attributes; kind?: number },
    parent?: Parent,
  ): S
}

interface Propagation<S extends Span, Parent> {
  inject(span: S, carrier: Record<string, string>): void
  extract(carrier: Record<string, string>): Parent
}

type Attributes = Record<string, string | number | boolean>

/** `SpanStatusCode.ERROR` */
const ERROR = 2
/** Values of `SpanKind`. */
const [PRODUCER, CONSUMER] = [3, 4]
const EVENTS = ['election', 'snapshot', 'fsync']

/** Returns a function that stops the tracing. */
export function spansOf(tracer: Tracer): () => void {
  // A span begins within the request's call, so it is a child of the one that is active there.
  const stop = traceCalls<RequestContext>('vivarium:request', ({ operation, path, session }) =>
    tracer.startSpan(`vivarium ${operation}`, { attributes: attributesOf({ path, session }) }),
  )
  const onEvent = (message: unknown, channel: string | symbol): void => {
    const { start, durationMs, ...facts } = message as { start: number; durationMs: number }
    const name = String(channel).replace(':', ' ')
    tracer
      .startSpan(name, { startTime: start, attributes: attributesOf(facts) })
      .end(start + durationMs)
  }
  for (const event of EVENTS) subscribe(`vivarium:${event}`, onEvent)
  return () => {
    stop()
    for (const event of EVENTS) unsubscribe(`vivarium:${event}`, onEvent)
  }
}

/** Makes each attempt of a job a child of its `put`, also in another process. Returns a function that stops the tracing. */
export function jobSpansOf<S extends Span, Parent>(
  tracer: Tracer<S, Parent>,
  propagation: Propagation<S, Parent>,
): () => void {
  const stopPuts = traceCalls<PutContext>('vivarium:put', ({ queue, id, carrier }) => {
    const attributes = attributesOf({ queue, id })
    const span = tracer.startSpan('vivarium put', { kind: PRODUCER, attributes })
    propagation.inject(span, carrier)
    return span
  })
  const stopJobs = traceCalls<JobContext>('vivarium:job', ({ queue, id, attempt, carrier }) => {
    const options = { kind: CONSUMER, attributes: attributesOf({ queue, id, attempt }) }
    return tracer.startSpan('vivarium job', options, propagation.extract(carrier))
  })
  return () => {
    stopPuts()
    stopJobs()
  }
}

/** Gives each call on a tracing channel a span. Returns a function that stops this. */
function traceCalls<Call extends { error?: unknown; zxid?: unknown }>(
  name: string,
  begin: (call: Call) => Span,
): () => void {
  const spans = new WeakMap<Call, Span>()
  const subscribers = {
    start: (call: Call) => void spans.set(call, begin(call)),
    end: () => undefined,
    error: (call: Call) => {
      const error = call.error instanceof Error ? call.error : new Error(String(call.error))
      spans.get(call)?.recordException(error)
      spans.get(call)?.setStatus({ code: ERROR, message: error.message })
    },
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

function attributesOf(facts: object): Attributes {
  const known = Object.entries(facts).filter(([, value]) => value !== undefined)
  return Object.fromEntries(known.map(([name, value]) => [`vivarium.${name}`, value]))
}

/** Stands in for OpenTelemetry: prints each span when it ends. */
const printer: Tracer<Span & { trace: string }, string | undefined> = {
  startSpan(
    name,
    { startTime = Date.now(), attributes = {} } = {},
    trace = randomBytes(4).toString('hex'),
  ) {
    const all = { ...attributes, trace }
    let problem = ''
    return {
      trace,
      setAttributes: (more) => Object.assign(all, more),
      recordException: () => undefined,
      setStatus: ({ message = '' }) => (problem = `failed: ${message} `),
      end: (endTime = Date.now()) => {
        console.log(
          `${name} ${Math.round(endTime - startTime)} ms ${problem}${JSON.stringify(all)}`,
        )
      },
    }
  },
}

const stop = spansOf(printer)
const dir = await mkdtemp(joinPath(tmpdir(), 'vivarium-example-'))
const zk = await join({ dir, resume: true })
await zk.create('/greeting', 'hello')
await zk.create('/greeting').catch(() => undefined)
await zk.getData('/greeting')

const stopJobs = jobSpansOf(printer, {
  inject: ({ trace }, carrier) => Object.assign(carrier, { trace }),
  extract: (carrier) => carrier['trace'],
})
const shared = await open({ session: zk, onError: () => undefined })
const mails = shared.queue('mails')
await mails.put({ to: 'ada@example.com' })
await new Promise<void>((resolve) => {
  mails.work(
    (_, { attempt }) => {
      if (attempt === 1) throw new Error('the mail server is down')
      resolve()
    },
    { retryDelay: 10 },
  )
})
await shared.drain()
stopJobs()
await rm(dir, { recursive: true })
stop()
