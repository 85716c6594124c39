/**
 * Requests, elections, snapshots and transactions on the disk as OpenTelemetry spans, from the channels of
 * `node:diagnostics_channel`. The program prints its spans:
 *
 *     node dist/examples/opentelemetry.js
 *
 * An application copies `spansOf` and gives it a tracer of `@opentelemetry/api`: `spansOf(trace.getTracer('vivarium'))`.
 */
import { subscribe, tracingChannel, unsubscribe } from 'node:diagnostics_channel'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { join } from 'vivarium'
import type { RequestContext } from 'vivarium'

/** The part of `Span` of `@opentelemetry/api` that is used here. */
interface Span {
  setAttributes(attributes: Attributes): unknown
  recordException(error: Error): void
  setStatus(status: { code: number; message?: string }): unknown
  end(endTime?: number): void
}

interface Tracer {
  startSpan(name: string, options?: { startTime?: number; attributes?: Attributes }): Span
}

type Attributes = Record<string, string | number | boolean>

/** `SpanStatusCode.ERROR` */
const ERROR = 2
const EVENTS = ['election', 'snapshot', 'fsync']

/** Returns a function that stops the tracing. */
export function spansOf(tracer: Tracer): () => void {
  const spans = new WeakMap<object, Span>()
  const requests = {
    // Called within the request's call, so the span is a child of the one that is active there.
    start: (context: RequestContext) => {
      const { operation, path, session } = context
      const attributes = attributesOf({ path, session })
      spans.set(context, tracer.startSpan(`vivarium ${operation}`, { attributes }))
    },
    end: () => undefined,
    error: (context: RequestContext) => {
      const error =
        context.error instanceof Error ? context.error : new Error(String(context.error))
      spans.get(context)?.recordException(error)
      spans.get(context)?.setStatus({ code: ERROR, message: error.message })
    },
    asyncStart: (context: RequestContext) => {
      spans.get(context)?.setAttributes(attributesOf({ zxid: context.zxid }))
      spans.get(context)?.end()
    },
    asyncEnd: () => undefined,
  }
  const onEvent = (message: unknown, channel: string | symbol): void => {
    const { start, durationMs, ...facts } = message as { start: number; durationMs: number }
    const name = String(channel).replace(':', ' ')
    tracer
      .startSpan(name, { startTime: start, attributes: attributesOf(facts) })
      .end(start + durationMs)
  }
  const channel = tracingChannel<RequestContext, RequestContext>('vivarium:request')
  channel.subscribe(requests)
  for (const event of EVENTS) subscribe(`vivarium:${event}`, onEvent)
  return () => {
    channel.unsubscribe(requests)
    for (const event of EVENTS) unsubscribe(`vivarium:${event}`, onEvent)
  }
}

function attributesOf(facts: object): Attributes {
  const known = Object.entries(facts).filter(([, value]) => value !== undefined)
  return Object.fromEntries(known.map(([name, value]) => [`vivarium.${name}`, value]))
}

/** Stands in for OpenTelemetry: prints each span when it ends. */
const printer: Tracer = {
  startSpan(name, { startTime = Date.now(), attributes = {} } = {}) {
    const all = { ...attributes }
    let problem = ''
    return {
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
await zk.close()
await rm(dir, { recursive: true })
stop()
