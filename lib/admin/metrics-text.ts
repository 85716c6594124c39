/**
 * Formats the metrics of members, including their histograms and job counts, in the text format of
 * Prometheus.
 */
import { supervision } from '../app/session/lifecycle/supervision.js'
import type { HistogramCounts } from './durations.js'
import type { JobFigures, JobSeries } from './job-metrics.js'
import type { Answer } from './answer.js'

const PROMETHEUS = 'text/plain; version=0.0.4; charset=utf-8'

type Kind = 'counter' | 'gauge'

/**
 * For each metric: its name without `vivarium_`, its kind, and its description.
 * docs/running/metrics.md says more.
 */
const METRICS: Readonly<Record<string, readonly [name: string, kind: Kind, help: string]>> = {
  requests: ['requests_total', 'counter', 'Requests of the sessions of this process.'],
  requestsPending: ['requests_pending', 'gauge', 'Requests that are not settled yet.'],
  forwardsSent: ['forwards_sent_total', 'counter', 'Requests sent to the leader.'],
  forwardsReceived: ['forwards_received_total', 'counter', 'Requests received from followers.'],
  resubmissions: ['resubmissions_total', 'counter', 'Requests sent again to a new leader.'],
  syncRounds: ['sync_rounds_total', 'counter', 'Times that this replica asked a leader for syncs.'],
  proposals: ['proposals_total', 'counter', 'Txns that this replica proposed as leader.'],
  commits: ['commits_total', 'counter', 'Txns that this replica learnt to be committed.'],
  commitsBeforeOwnDisk: [
    'commits_before_own_disk_total',
    'counter',
    'Txns committed before they were on the disk of their leader.',
  ],
  expiries: ['session_expiries_total', 'counter', 'Sessions whose timeout had passed.'],
  containersDeleted: ['containers_deleted_total', 'counter', 'Empty containers deleted.'],
  ttlDeleted: ['ttl_deleted_total', 'counter', 'Znodes deleted after their time to live.'],
  knownDeaths: ['known_deaths_total', 'counter', 'Processes that the leader found dead.'],
  elections: ['elections_total', 'counter', 'Times that this replica began to look for a leader.'],
  establishments: ['establishments_total', 'counter', 'Times that this replica became leader.'],
  formations: [
    'formations_total',
    'counter',
    'Times that this replica formed the cluster for the first time.',
  ],
  resignations: ['resignations_total', 'counter', 'Times that this replica gave up leading.'],
  rollovers: ['rollovers_total', 'counter', 'Resignations because an epoch was used up.'],
  votesRegained: [
    'votes_regained_total',
    'counter',
    'Times that the local database got its vote back.',
  ],
  oldCopies: [
    'old_copies_total',
    'counter',
    'Times that the local database was found to be an old copy.',
  ],
  epoch: ['epoch', 'gauge', 'The epoch that this replica is in.'],
  established: ['established', 'gauge', '1 while a leader serves this replica.'],
  leading: ['leading', 'gauge', '1 while this replica leads.'],
  connected: ['members_connected', 'gauge', 'Members with a link that is up.'],
  lagTxnsMax: ['lag_txns', 'gauge', 'Txns that the slowest voter is behind the log of its leader.'],
  diffs: [
    'diffs_total',
    'counter',
    'Times that this replica was caught up from the log of a leader.',
  ],
  truncations: ['truncations_total', 'counter', 'Times that this replica had to truncate its log.'],
  snapshotsReceived: ['snapshots_received_total', 'counter', 'Snapshots received from a leader.'],
  snapshotsSent: ['snapshots_sent_total', 'counter', 'Snapshots sent to followers.'],
  snapshotsRefused: ['snapshots_refused_total', 'counter', 'Snapshots that were damaged.'],
  snapshotsTaken: ['snapshots_taken_total', 'counter', 'Snapshots written to its own disk.'],
  views: ['views', 'gauge', 'Threads of this process with a copy of the state.'],
  viewSnapshots: [
    'view_snapshots_total',
    'counter',
    'Snapshots given to threads with a copy of the state.',
  ],
  learnerDivergences: [
    'learner_divergences_total',
    'counter',
    'Times that the state of a follower differed from that of this leader.',
  ],
  viewDivergences: [
    'view_divergences_total',
    'counter',
    'Times that a copy of the state in this process differed.',
  ],
  reloads: ['reloads_total', 'counter', 'Times that the replica loaded its disk again.'],
  refills: ['refills_total', 'counter', 'Reloads after which a leader had to replace the state.'],
  fsyncs: ['fsyncs_total', 'counter', 'Transactions written to the disk.'],
  // OpenMetrics would put `fsync_seconds_total` into the family of the histogram `fsync_seconds`.
  fsyncMs: ['disk_seconds_total', 'counter', 'Time that all disk transactions took.'],
  fsyncMsMax: ['fsync_seconds_max', 'gauge', 'Time that the slowest disk transaction took.'],
  diskSlow: ['disk_slow', 'gauge', '1 while the disk of this replica is slow.'],
  databaseBytes: ['database_bytes', 'gauge', 'Size of the database file.'],
  diskRetries: ['disk_retries_total', 'counter', 'Times that the disk failed and was tried again.'],
  logBytes: ['log_bytes', 'gauge', 'Size of the log that is kept.'],
  logEntries: ['log_entries', 'gauge', 'Txns in the log that is kept.'],
  linksUp: ['links_up_total', 'counter', 'Links that came up.'],
  linksDown: ['links_down_total', 'counter', 'Links that ended.'],
  framesIn: ['frames_received_total', 'counter', 'Frames received over links.'],
  framesOut: ['frames_sent_total', 'counter', 'Frames sent over links.'],
  bytesIn: ['received_bytes_total', 'counter', 'Bytes received over links.'],
  bytesOut: ['sent_bytes_total', 'counter', 'Bytes sent over links.'],
  sessions: ['sessions', 'gauge', 'Sessions of this process.'],
  ensembleSessions: ['ensemble_sessions', 'gauge', 'Sessions of the whole ensemble.'],
  watches: ['watches', 'gauge', 'Watches of this process.'],
  znodes: ['znodes', 'gauge', 'Znodes in the tree.'],
  ephemerals: ['ephemerals', 'gauge', 'Ephemeral znodes in the tree.'],
  treeBytesLimit: ['tree_limit_bytes', 'gauge', 'Limit on the memory of one copy of the state.'],
  treeBytes: ['tree_bytes', 'gauge', 'Memory of one copy of the state.'],
  archiveAgeMs: ['archive_age_seconds', 'gauge', 'Age of the newest backup in the archive.'],
  archiveLagMs: ['archive_lag_seconds', 'gauge', 'Time since the archive had every write.'],
  archiveFailures: ['archive_failures_total', 'counter', 'Times that the archive has failed.'],
  tlsExpiryMs: [
    'tls_expiry_timestamp_seconds',
    'gauge',
    'Unix time at which the first needed certificate or revocation list expires.',
  ],
  workerRestarts: [
    'worker_restarts_total',
    'counter',
    'Times that the primary of this process restarted any of its workers, apart from reloads.',
  ],
  answers: ['member_answers', 'gauge', '0 if the process of this member lives and is silent.'],
}

const HISTOGRAMS: Readonly<Record<string, string>> = {
  write: 'Time until a write was settled.',
  fsync: 'Time that one transaction on the disk took.',
  election: 'Time without a leader.',
  event_loop_delay: 'How late a timer of the application fired.',
}

const REFUSED = 'refused.'
const REFUSED_NAME = 'vivarium_connections_refused_total'
const REFUSED_HELP = 'Connections that were refused, or closed because of invalid input.'
const JOBS_HELP = 'Attempts of queue jobs in this process, by their outcome.'
const JOB_TIME_HELP = 'Time that one attempt of a queue job took.'

/** The metric values of one member. */
export interface Figures {
  /** The value of the label `member`. If it is missing, the series have no such label. */
  readonly member?: number
  readonly metrics: Readonly<Record<string, number>>
  readonly histograms?: Readonly<Record<string, HistogramCounts>> | undefined
  readonly jobs?: JobFigures | undefined
}

/** True if the client may see this path, so that its queue or schedule can have its own series. */
export type IsNamed = (path: string) => boolean

/** Only a worker of `vivarium start` or `startWorkers` has these metrics. */
export function supervisorMetrics(): Figures['metrics'] {
  const workerRestarts = supervision()?.restarts
  return workerRestarts === undefined ? {} : { workerRestarts }
}

export function metricsAnswer(lines: readonly string[]): Answer {
  return { status: 200, type: PROMETHEUS, body: `${lines.join('\n')}\n` }
}

/**
 * Returns one line for each metric of each member. Help and type come once before the lines of a
 * metric.
 */
export function metricsLines(members: readonly Figures[], isNamed: IsNamed): string[] {
  const ofJobs =
    (of: (series: JobSeries) => readonly Sample[]): Samples =>
    ({ jobs }) => {
      if (jobs === undefined) return []
      return seriesOf(jobs, isNamed).flatMap((one) => withQueue(of(one), one.queue))
    }
  const family = (name: string, kind: string, help: string, of: Samples): string[] => {
    const lines = members.flatMap((figures) => {
      const own = figures.member === undefined ? [] : [`member="${figures.member}"`]
      return of(figures).map(([suffix, value, ...others]) => {
        const labels = [...own, ...others].join()
        return `${name}${suffix}${labels && `{${labels}}`} ${value}`
      })
    })
    return lines.length === 0 ? [] : [`# HELP ${name} ${help}`, `# TYPE ${name} ${kind}`, ...lines]
  }
  return [
    ...Object.entries(METRICS).flatMap(([key, [name, kind, help]]) =>
      family(`vivarium_${name}`, kind, help, ({ metrics: { [key]: value } }) => {
        // Prometheus uses seconds, the replica ms.
        return value === undefined ? [] : [['', name.includes('seconds') ? value / 1000 : value]]
      }),
    ),
    ...family(REFUSED_NAME, 'counter', REFUSED_HELP, refusalSamples),
    ...Object.entries(HISTOGRAMS).flatMap(([key, help]) =>
      family(`vivarium_${key}_seconds`, 'histogram', help, ({ histograms }) => {
        return histogramSamples(histograms?.[key])
      }),
    ),
    ...family('vivarium_jobs_total', 'counter', JOBS_HELP, ofJobs(outcomeSamples)),
    ...family(
      'vivarium_job_seconds',
      'histogram',
      JOB_TIME_HELP,
      ofJobs(({ durations }) => histogramSamples(durations)),
    ),
  ]
}

type Sample = readonly [suffix: string, value: number, ...labels: string[]]
type Samples = (figures: Figures) => readonly Sample[]

function refusalSamples({ metrics }: Figures): readonly Sample[] {
  return Object.entries(metrics)
    .filter(([key]) => key.startsWith(REFUSED))
    .map(([key, value]) => ['', value, `reason="${key.slice(REFUSED.length)}"`])
}

/** Adds the queues that are not named to the series without a label. */
function seriesOf({ all, byQueue }: JobFigures, isNamed: IsNamed): readonly JobSeries[] {
  const named = byQueue.filter(({ queue }) => queue !== undefined && isNamed(queue))
  if (named.length === 0) return [all]
  return [byQueue.filter((one) => !named.includes(one)).reduce(sumOf), ...named]
}

function sumOf(left: JobSeries, right: JobSeries): JobSeries {
  const { buckets, sum } = right.durations
  return {
    finished: left.finished + right.finished,
    failed: left.failed + right.failed,
    durations: {
      buckets: left.durations.buckets.map(([bound, count], index) => [
        bound,
        count + (buckets[index]?.[1] ?? 0),
      ]),
      sum: left.durations.sum + sum,
    },
  }
}

function outcomeSamples({ finished, failed }: JobSeries): readonly Sample[] {
  return [
    ['', finished, 'outcome="finished"'],
    ['', failed, 'outcome="failed"'],
  ]
}

function withQueue(samples: readonly Sample[], queue: string | undefined): readonly Sample[] {
  if (queue === undefined) return samples
  // A path has no control character, so JSON escapes it as Prometheus does.
  const label = `queue=${JSON.stringify(queue)}`
  return samples.map(([suffix, value, ...labels]) => [suffix, value, label, ...labels])
}

function histogramSamples(counts: HistogramCounts | undefined): readonly Sample[] {
  if (counts === undefined) return []
  const { buckets, sum } = counts
  return [
    ...buckets.map(([bound, count]): Sample => ['_bucket', count, `le="${bound}"`]),
    ['_sum', sum],
    ['_count', buckets.at(-1)?.[1] ?? 0],
  ]
}
