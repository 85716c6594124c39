/**
 * The HTTP routes of a process that `open` has connected as a client. A client has no local copy of
 * the znodes, so it has no console, and each metrics scrape asks the server about the queues below
 * `/queues` and the schedules below `/schedules`, where `open` keeps them.
 */
import { joinPath } from '../core/protocol/path.js'
import type { Coordinator } from '../app/session/coordinator.js'
import { fetchChildren } from '../recipes/common/reads.js'
import { fetchQueueNames } from '../recipes/queue/stored/worker-format.js'
import { abortable } from '../recipes/common/requests.js'
import { withTimeout } from '../recipes/common/timeouts.js'
import { UNREADABLE } from '../recipes/log/log-copy.js'
import { OpenQueue } from '../recipes/queue/stored/open-queue.js'
import { expiryMetricsOf } from '../app/api/expiry-watch.js'
import { READ_REFUSED, ignoring } from '../app/api/ignored-errors.js'
import { JSON_TYPE } from './answer.js'
import { hasToken } from './guard.js'
import { JobMetrics } from './job-metrics.js'
import { metricsAnswer, metricsLines, supervisorMetrics } from './metrics-text.js'
import { health } from './pages.js'
import type { Pages } from './pages.js'
import { SCRAPE_INTERVAL_MS_MAX, extrasOf, fetchExtras } from './queue-figures.js'
import { isInUse, surveyQueue } from './queue-figures.js'
import type { QueueFigures } from './queue-figures.js'
import { queueLines, summarize } from './queue-metrics.js'
import type { QueueSummary } from './queue-metrics.js'
import { NAMED_MAX, SCHEDULES, fetchSchedule, scheduleLines } from './schedule-metrics.js'
import type { ScheduleFigures } from './schedule-metrics.js'
import type { Token } from './token.js'

const QUEUES = '/queues'
/**
 * A scrape omits the metrics of queues or schedules if reading them takes longer than this.
 * Prometheus's default scrape timeout is 10 s.
 */
const READ_TIMEOUT_MS = 5000
/**
 * The number of queues that are read concurrently. It is small, so that a scrape does not delay the
 * application's requests.
 */
const READ_CONCURRENCY = 8
const NO_CONSOLE = 'this process is a client, and only a replica has the console\n'

export function clientPages(session: Coordinator, token: Token): Pages {
  const jobs = new JobMetrics(session.scope.prefix)
  let reading: Promise<[QueueSummary | undefined, ScheduleFigures[] | undefined]> | undefined
  return {
    open: {
      '/livez': () => health(session.state === 'failed' ? session.endReason?.message : undefined),
      '/readyz': () => health(notReadyReason(session)),
      '/servingz': () =>
        health(
          session.state === 'suspended' && !session.draining ? undefined : notReadyReason(session),
        ),
      '/metrics': async (request) => {
        reading ??= Promise.all([
          fetchAll(session, QUEUES, fetchQueue).then((queues) => queues && summarize(queues)),
          fetchAll(session, SCHEDULES, fetchSchedule, NAMED_MAX),
        ]).finally(() => (reading = undefined))
        const [summary, schedules = []] = await reading
        const isAuthorized = hasToken(request, token)
        const isNamed = (): boolean => isAuthorized
        const metrics = {
          established: Number(session.state === 'connected'),
          ...expiryMetricsOf(session.origin?.tlsExpiryMs?.()),
          ...supervisorMetrics(),
        }
        return metricsAnswer([
          ...metricsLines([{ metrics, jobs: jobs.figures() }], isNamed),
          ...(summary === undefined ? [] : queueLines(summary, isNamed)),
          ...scheduleLines(schedules, isNamed),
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
async function fetchAll<T>(
  session: Coordinator,
  folder: string,
  fetchOne: (session: Coordinator, path: string) => Promise<T[]>,
  countMax = Infinity,
): Promise<T[] | undefined> {
  if (session.state !== 'connected') return undefined
  const read = async (signal: AbortSignal | undefined): Promise<T[]> => {
    const fetchNames = folder === QUEUES ? fetchQueueNames : fetchChildren
    const paths = (await fetchNames(session, folder, signal))
      .toSorted()
      .slice(0, countMax)
      .map((name) => joinPath(folder, name))
    const all: T[] = []
    while (paths.length > 0 && signal?.aborted !== true) {
      const batch = paths.splice(-READ_CONCURRENCY).map((path) => fetchOne(session, path))
      all.push(...(await Promise.all(batch)).flat())
    }
    return all
  }
  return withTimeout({ session, path: folder }, { timeout: READ_TIMEOUT_MS }, (signal) =>
    abortable(read(signal), signal),
  ).catch(ignoring('read the znodes of a page', READ_REFUSED, 'TimeoutError'))
}

/** The result is empty if the queue stores nothing and has no worker, or cannot be read. */
async function fetchQueue(session: Coordinator, path: string): Promise<QueueFigures[]> {
  const queue = OpenQueue.of(session, path)
  queue.unusedMs = SCRAPE_INTERVAL_MS_MAX
  const [survey, extras] = await Promise.all([
    queue
      .read((table) => surveyQueue(queue, table))
      .catch(ignoring('read the jobs of a queue', UNREADABLE)),
    fetchExtras(session, path),
  ])
  if (survey === undefined) return []
  return [{ ...survey.figures, ...extrasOf(extras, survey.isPaused) }].filter(isInUse)
}
