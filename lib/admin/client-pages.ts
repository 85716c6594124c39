/**
 * The HTTP routes of a process that `open` has connected as a client. A client has no local copy of
 * the znodes, so it has no console, and each metrics scrape asks the server about the queues below
 * `/queues`, where `open` keeps them.
 */
import { joinPath } from '../core/protocol/path.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { fetchChildren } from '../recipes/common/reads.js'
import { abortable } from '../recipes/common/requests.js'
import { withTimeout } from '../recipes/common/timeouts.js'
import { fetchCounts, fetchOldestAgeMs } from '../recipes/queue/index/item-scan.js'
import { JSON_TYPE } from './answer.js'
import { refusedClient } from './guard.js'
import { JobMetrics } from './job-metrics.js'
import { metricsAnswer, metricsLines } from './metrics-text.js'
import { health } from './pages.js'
import type { Pages } from './pages.js'
import { fetchExtras } from './queue-extras.js'
import { queueLines, summarize } from './queue-metrics.js'
import type { QueueSummary } from './queue-metrics.js'
import type { QueueFigures } from './queue-tally.js'

const QUEUES = '/queues'
/**
 * A scrape omits the queue metrics if reading them takes longer than this. Prometheus's default
 * scrape timeout is 10 s.
 */
const QUEUES_TIMEOUT_MS = 5000
/**
 * The number of queues that are read concurrently. It is small, so that a scrape does not delay the
 * application's requests.
 */
const READ_CONCURRENCY = 8
const NO_CONSOLE = 'this process is a client, and only a replica has the console\n'

export function clientPages(session: Coordinator, token: string | undefined): Pages {
  const jobs = new JobMetrics(session.scope.prefix)
  let counting: Promise<QueueSummary | undefined> | undefined
  const queues = (): Promise<QueueSummary | undefined> =>
    (counting ??= summaryOf(session).finally(() => (counting = undefined)))
  return {
    open: {
      '/livez': () => health(session.state === 'failed' ? session.endReason?.message : undefined),
      '/readyz': () => health(notReadyReason(session)),
      '/servingz': () =>
        health(
          session.state === 'suspended' && !session.draining ? undefined : notReadyReason(session),
        ),
      '/metrics': async (request) => {
        const summary = await queues()
        const withPaths = refusedClient(request, token) === undefined
        const metrics = { established: Number(session.state === 'connected') }
        return metricsAnswer([
          ...metricsLines([{ metrics, jobs: jobs.figures() }], withPaths),
          ...(summary === undefined ? [] : queueLines(summary, withPaths)),
        ])
      },
    },
    guarded: {
      '/status': () => {
        const status = { role: 'client', state: session.state, session: String(session.id) }
        return { status: 200, type: JSON_TYPE, body: `${JSON.stringify(status, undefined, 2)}\n` }
      },
    },
    console: (name) => (name === '/' ? { status: 404, body: NO_CONSOLE } : undefined),
    close: () => jobs.close(),
  }
}

/** Returns the reason why the client is not ready; `undefined` if it is ready. */
function notReadyReason(session: Coordinator): string | undefined {
  if (session.draining) return 'this process is shutting down'
  if (session.state === 'connected') return undefined
  return session.endReason?.message ?? 'this client reaches no server that has a leader'
}

/** @returns `undefined` if the client is not connected, or if the reads fail or time out. */
async function summaryOf(session: Coordinator): Promise<QueueSummary | undefined> {
  if (session.state !== 'connected') return undefined
  const reading = withTimeout({ session, path: QUEUES }, { timeout: QUEUES_TIMEOUT_MS }, (signal) =>
    abortable(figuresOf(session, signal), signal),
  )
  return reading.then(summarize, () => undefined)
}

async function figuresOf(
  session: Coordinator,
  signal: AbortSignal | undefined,
): Promise<QueueFigures[]> {
  const names = [...(await fetchChildren(session, QUEUES, signal))]
  const all: QueueFigures[] = []
  const read = async (name: string): Promise<void> => {
    const path = joinPath(QUEUES, name)
    const [counts, extras] = await Promise.all([
      fetchCounts(session, path),
      fetchExtras(session, path),
    ])
    if (Object.values({ ...counts, ...extras }).some((count) => count > 0))
      all.push({ path, counts, ...extras, oldestAgeMs: await fetchOldestAgeMs(session, path) })
  }
  while (names.length > 0 && signal?.aborted !== true)
    await Promise.all(names.splice(-READ_CONCURRENCY).map(read))
  return all
}
