/**
 * Traces some requests and a job with OpenTelemetry's SDK, and prints the spans. An application
 * copies `opentelemetry/spans.ts`.
 *
 *     node dist/examples/opentelemetry.js
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { NodeTracerProvider } from '@opentelemetry/sdk-trace-node'
import type { SpanProcessor } from '@opentelemetry/sdk-trace-node'
import { join, open } from 'vivarium'
import { contextManager, jobSpansOf, spansOf } from './opentelemetry/spans.js'

/** Prints each span when it ends. An application has a processor with an exporter in its place. */
const printer: SpanProcessor = {
  onStart: () => undefined,
  onEnd(span) {
    const [seconds, nanoseconds] = span.duration
    const ms = Math.round(seconds * 1000 + nanoseconds / 1e6)
    const problem = span.status.message === undefined ? '' : `failed: ${span.status.message} `
    const fields = { ...span.attributes, trace: span.spanContext().traceId.slice(0, 8) }
    console.log(`${span.name} ${ms} ms ${problem}${JSON.stringify(fields)}`)
  },
  forceFlush: async () => undefined,
  shutdown: async () => undefined,
}

const provider = new NodeTracerProvider({ spanProcessors: [printer] })
provider.register({ contextManager })
const tracer = provider.getTracer('vivarium')
spansOf(tracer)
jobSpansOf(tracer)

const dir = await mkdtemp(joinPath(tmpdir(), 'vivarium-example-'))
const zk = await join({ dir, resume: true })
await zk.create('/greeting', 'hello')
await zk.create('/greeting').catch(() => undefined)
await zk.getData('/greeting')

const shared = await open({ session: zk, onError: () => undefined })
const mails = shared.queue('mails')
await mails.put({ to: 'ada@example.com' })
await new Promise<void>((resolve) => {
  mails.work(
    (_, { attempt }) => {
      if (attempt === 1) throw new Error('the mail server is down')
      // Like the span of an instrumented library, this one belongs to the trace of the `put`.
      tracer.startSpan('send mail').end()
      resolve()
    },
    { retryDelay: 10 },
  )
})
await shared.drain()
await rm(dir, { recursive: true })
