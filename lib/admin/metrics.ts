/**
 * Serves `/metrics` for a replica, and decides which members a response covers. By default it
 * covers the processes that listen on the scraped port: this process, or all `node:cluster` workers
 * that share the port. So a monitor that scrapes every port counts each member once. With
 * `scope=directory` it covers all members that run in this data directory.
 *
 * Some metrics, such as job counts, exist only on a process's application thread. Each process
 * publishes them every second as a *note*: a JSON value that its replica includes in its replies to
 * the status queries of the other processes.
 */
import type { IncomingMessage } from 'node:http'
import type { StatusAnswer } from '../shell/directory/query-message.js'
import { openNoteWriter } from '../app/tools/directory-members.js'
import type { DirectoryMember, NoteWriter } from '../app/tools/directory-members.js'
import type { ReplicaHandle, Session } from '../app/session/session.js'
import { viewOf } from '../app/view/gateway-sessions.js'
import { roleMetricsOf } from '../app/view/status.js'
import { clearInterval, setInterval } from '../shell/time/real-time.js'
import type { Timer } from '../shell/time/real-time.js'
import type { Answer } from './answer.js'
import type { Directory } from './directory.js'
import { Durations } from './durations.js'
import { Endpoints } from './endpoints.js'
import { JobMetrics } from './job-metrics.js'
import { metricsAnswer, metricsLines, supervisorMetrics } from './metrics-text.js'
import type { Figures, IsNamed } from './metrics-text.js'
import { isInUse } from './queue-figures.js'
import type { QueueFigures } from './queue-figures.js'
import { queueLines, summarize } from './queue-metrics.js'
import type { QueueSummary } from './queue-metrics.js'
import { isSchedulePath, readSchedules, scheduleLines } from './schedule-metrics.js'
import type { ScheduleFigures } from './schedule-metrics.js'
import { inSlices } from './slices.js'
import { TreeQueues } from './tree-queues.js'

const NOTE_INTERVAL_MS = 1000

/**
 * The metrics that only a leader has. For an adopted replica (a voter that a process runs in place
 * of an exited process), the default response has only these. Its other metrics would distort sums
 * that count processes.
 */
const LEADER_METRICS: ReadonlySet<string> = new Set([
  'leading',
  'lagTxnsMax',
  'proposals',
  'forwardsReceived',
  'commitsBeforeOwnDisk',
  'expiries',
  'containersDeleted',
  'ttlDeleted',
  'knownDeaths',
  'establishments',
  'resignations',
  'rollovers',
  'snapshotsSent',
  'learnerDivergences',
])

/**
 * What a process publishes to the other processes of its directory. A process without `admin`
 * publishes nothing.
 */
interface Note extends Partial<Pick<Figures, 'metrics' | 'histograms' | 'jobs'>> {
  readonly endpoints?: readonly string[]
  /** The worker's `NODE_APP_INSTANCE`. A worker and its replacement have the same value. */
  readonly instance?: string | undefined
}

export class Metrics {
  readonly #replica: ReplicaHandle
  readonly #directory: Directory
  readonly #session: Session | undefined
  readonly #durations = new Durations()
  readonly #jobs = new JobMetrics()
  readonly #endpoints = new Endpoints(() => this.#writeNote())
  readonly #notes: NoteWriter | undefined
  readonly #timer: Timer
  /**
   * The endpoints that were ever seen shared with another worker. None is removed, or the labels
   * would change whenever a worker restarts.
   */
  readonly #shared = new Set<string>()
  #scanning: Promise<[QueueSummary, ScheduleFigures[]]> | undefined

  constructor(replica: ReplicaHandle, directory: Directory, session?: Session) {
    this.#session = session
    this.#replica = replica
    this.#directory = directory
    this.#notes = openNoteWriter(replica)
    this.#timer = setInterval(() => this.#writeNote(), NOTE_INTERVAL_MS).unref()
    this.#writeNote()
  }

  close(): void {
    clearInterval(this.#timer)
    this.#durations.close()
    this.#jobs.close()
    this.#endpoints.close()
    this.#notes?.close()
  }

  async answerTo(request: IncomingMessage, isNamed: IsNamed): Promise<Answer> {
    const scope = new URLSearchParams(request.url?.split('?')[1]).get('scope')
    if (scope !== null && scope !== 'directory') {
      return { status: 400, body: "the parameter 'scope' must be 'directory', or be left out\n" }
    }
    // Concurrent scrapes share one scan of the tree.
    this.#scanning ??= this.#scan().finally(() => (this.#scanning = undefined))
    const [figures, [queues, schedules]] = await Promise.all([
      this.#figures(request, scope),
      this.#scanning,
    ])
    return metricsAnswer([
      ...metricsLines(figures, isNamed),
      ...queueLines(queues, isNamed),
      ...scheduleLines(schedules, isNamed),
    ])
  }

  async #scan(): Promise<[QueueSummary, ScheduleFigures[]]> {
    const view = viewOf(this.#replica)
    if (view === undefined) return [await summarize([]), []]
    const { znodes } = view.localState.tree
    const queues = new TreeQueues(znodes, () => view.clock.wall(), this.#session)
    const schedules: string[] = []
    await inSlices(znodes, ([path, znode]) => {
      queues.add(path, znode)
      if (isSchedulePath(path)) schedules.push(path)
    })
    const all: QueueFigures[] = []
    const survey = async (path: string): Promise<void> => {
      const { figures } = (await queues.survey(path)) ?? {}
      if (figures !== undefined && isInUse(figures)) all.push(figures)
    }
    await inSlices(queues.paths, survey, 1)
    return [await summarize(all), await readSchedules(this.#replica, schedules)]
  }

  async #figures(request: IncomingMessage, scope: 'directory' | null): Promise<readonly Figures[]> {
    const endpoint = this.#endpoints.of(request)
    const isAlone = endpoint === undefined && this.#replica.status().adopted.length === 0
    if (scope === null && isAlone) return [this.#own()]
    const members = await this.#directory.members()
    return scope === null ? this.#figuresAt(endpoint, members) : this.#all(members)
  }

  #own(): Figures {
    return {
      metrics: { ...this.#replica.metrics(), ...supervisorMetrics() },
      histograms: this.#durations.histograms(),
      jobs: this.#jobs.figures(),
    }
  }

  #all(members: readonly DirectoryMember[]): readonly Figures[] {
    if (members.length > 0) return members.map(figuresOf)
    return [{ ...this.#own(), member: this.#replica.status().id }]
  }

  /**
   * Returns the metrics of the processes that listen at the endpoint, and of the replicas that
   * those processes have adopted.
   */
  #figuresAt(
    endpoint: string | undefined,
    members: readonly DirectoryMember[],
  ): readonly Figures[] {
    const { id: ownId } = this.#replica.status()
    const listeners = members.filter(({ id, status }) => {
      return id === ownId || noteOf(status).endpoints?.some((each) => each === endpoint) === true
    })
    const instance = process.env['NODE_APP_INSTANCE']
    const isOther = ({ id, status }: DirectoryMember): boolean =>
      id !== ownId && (instance === undefined || noteOf(status).instance !== instance)
    if (endpoint !== undefined && listeners.some(isOther)) this.#shared.add(endpoint)
    const isShared = endpoint !== undefined && this.#shared.has(endpoint)
    const hosts = isShared ? listeners.map(({ id }) => id) : [ownId]
    const hosted = members.filter(({ status }) => hosts.some((id) => id === status?.adopter))
    // On a shared port, even this process's metrics come from its status reply. Its live values are
    // newer than those that other workers report for it, so a counter would seem to decrease when
    // the next scrape reaches another worker.
    return [...(isShared ? this.#all(listeners) : [this.#own()]), ...hosted.map(leadersFiguresOf)]
  }

  #writeNote(): void {
    if (this.#notes === undefined) return
    const { ownSessions: sessions, watches, ephemerals } = this.#replica.status()
    const local = Object.entries(this.#replica.metrics()).filter(([key]) =>
      /^(archive|tls)/.test(key),
    )
    this.#notes.write({
      endpoints: this.#endpoints.all,
      instance: process.env['NODE_APP_INSTANCE'],
      metrics: {
        sessions,
        watches,
        ephemerals,
        ...Object.fromEntries(local),
        ...supervisorMetrics(),
      },
      histograms: this.#durations.histograms(),
      jobs: this.#jobs.figures(),
    } satisfies Note)
  }
}

function noteOf(status: StatusAnswer | undefined): Note {
  return status?.note ?? {}
}

function figuresOf({ id: member, status }: DirectoryMember): Figures {
  if (status === undefined) return { member, metrics: { answers: 0 } }
  const { metrics, histograms, jobs } = noteOf(status)
  const { counters, state } = status
  const tree = state && {
    ensembleSessions: state.sessions,
    znodes: state.znodes,
    treeBytes: state.bytes,
  }
  const all = { ...counters, ...tree, ...roleMetricsOf(status), ...metrics, answers: 1 }
  return { member, metrics: all, histograms, jobs }
}

function leadersFiguresOf(member: DirectoryMember): Figures {
  const entries = Object.entries(figuresOf(member).metrics).filter(([key]) =>
    LEADER_METRICS.has(key),
  )
  return { member: member.id, metrics: Object.fromEntries(entries) }
}
