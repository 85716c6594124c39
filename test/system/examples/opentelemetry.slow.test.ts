// The spans of the OpenTelemetry example, with the real SDK.
import { ROOT_CONTEXT, SpanStatusCode, trace } from '@opentelemetry/api'
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node'
import type { ReadableSpan } from '@opentelemetry/sdk-trace-node'
import test from 'ava'
import {
  contextManager,
  jobSpansOf,
  spansOf,
  withRunSpans,
} from '../../../examples/opentelemetry/spans.js'
import { services } from '../../parts/open/support.js'

const exporter = new InMemorySpanExporter()
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
const tracer = provider.getTracer('test')

test.before('the example refuses an SDK without its context manager', (t) => {
  t.throws(() => jobSpansOf(tracer), { message: /contextManager/ })
  provider.register({ contextManager })
})
test.beforeEach(() => exporter.reset())

const named = (name: string): ReadableSpan[] =>
  exporter.getFinishedSpans().filter((span) => span.name === name)

function parentOf(span: ReadableSpan): ReadableSpan | undefined {
  const id = span.parentSpanContext?.spanId
  return exporter.getFinishedSpans().find((other) => other.spanContext().spanId === id)
}

/** The names of a span's ancestors, from its parent to the root. */
function ancestorsOf(span: ReadableSpan): string[] {
  const parent = parentOf(span)
  return parent === undefined ? [] : [parent.name, ...ancestorsOf(parent)]
}

async function inSpan(name: string, run: () => unknown): Promise<void> {
  await tracer.startActiveSpan(name, {}, ROOT_CONTEXT, async (span) => {
    await run()
    span.end()
  })
}

for (const kind of ['replicas', 'clients'] as const) {
  test.serial(`the spans in concurrent jobs are children of their own job (${kind})`, async (t) => {
    const { world, one, two } = await services(t, kind)
    await one.queue('mails').put('untraced')
    t.teardown(jobSpansOf(tracer))
    t.teardown(spansOf(tracer))
    const users = ['ann', 'bob', 'eve']
    await Promise.all(users.map((user) => inSpan(user, () => one.queue('mails').put(user))))

    // No job goes on until all have begun.
    const waiting: (() => void)[] = []
    const job = async (user: unknown, { attempt }: { attempt: number }): Promise<void> => {
      tracer.startSpan(`before ${String(user)}`).end()
      if (attempt === 1) await new Promise<void>((resolve) => waiting.push(resolve))
      await two.zk.exists(`/${String(user)}`)
      tracer.startSpan(`after ${String(user)}`).end()
      if (user === 'eve' && attempt === 1) throw new Error('planned')
    }
    await inSpan('start', () => two.queue('mails').work(job, { concurrency: 4 }))
    await world.until(() => waiting.length === 4)
    for (const resume of waiting.toReversed()) resume()
    await world.until(() => named('vivarium job').length === 5)

    for (const user of [...users, 'untraced']) {
      const expected = ['vivarium job', ...(user === 'untraced' ? [] : ['vivarium put', user])]
      const requests = named('vivarium exists').filter(
        ({ attributes }) => attributes['vivarium.path'] === `/${user}`,
      )
      const spans = [...named(`before ${user}`), ...named(`after ${user}`), ...requests]
      t.deepEqual(spans.map(ancestorsOf), Array(user === 'eve' ? 6 : 3).fill(expected))
    }
    t.deepEqual(
      named('after eve').map((span) => parentOf(span)?.status.code),
      [SpanStatusCode.ERROR, SpanStatusCode.UNSET],
    )
    t.is(trace.getActiveSpan(), undefined)
  })
}

test.serial('the spans of a put and of its job have the name of the job', async (t) => {
  const { world, one } = await services(t, 'replicas')
  t.teardown(jobSpansOf(tracer))
  await one.queue('mails').add(1, { name: 'welcome' })
  one.queue('mails').work(() => undefined)
  await world.until(() => named('vivarium job').length === 1)
  for (const name of ['vivarium put', 'vivarium job'])
    t.is(named(name)[0]?.attributes['vivarium.name'], 'welcome', name)
})

test.serial('each run of a schedule begins a trace, and is active in its job', async (t) => {
  const { world, one, errors } = await services(t, 'replicas')
  await inSpan('start', () => {
    for (const name of ['report', 'cleanup']) {
      const job = async (): Promise<void> => {
        await one.zk.sync()
        tracer.startSpan(name).end()
        if (name === 'cleanup') throw new Error('planned')
      }
      one.schedule(name, '* * * * * *', withRunSpans(tracer, name, job))
    }
  })
  await world.until(() => named('report').length >= 2 && errors.length >= 2)

  for (const span of [...named('report'), ...named('cleanup')]) {
    t.deepEqual(ancestorsOf(span), ['vivarium run'])
    t.is(parentOf(span)?.attributes['vivarium.schedule'], span.name)
    t.is(parentOf(span)?.status.message, span.name === 'cleanup' ? 'planned' : undefined)
  }
  const traces = named('vivarium run').map((span) => span.spanContext().traceId)
  t.is(new Set(traces).size, traces.length)
})
