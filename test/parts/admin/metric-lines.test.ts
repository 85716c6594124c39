// The names, kinds, labels and values on the page of metrics, on which dashboards and alerts rely.
import { channel } from 'node:diagnostics_channel'
import test from 'ava'
import { Durations, Histogram } from '../../../lib/admin/durations.js'
import { JobMetrics } from '../../../lib/admin/job-metrics.js'
import { metricsAnswer, metricsLines } from '../../../lib/admin/metrics-text.js'
import { Metrics } from '../../../lib/admin/metrics.js'
import { queueLines, summarize } from '../../../lib/admin/queue-metrics.js'
import { scheduleLines } from '../../../lib/admin/schedule-metrics.js'

/**
 * A key of `replica.metrics()`, and its name in Prometheus unless that is the key in snake case.
 */
const COUNTERS = `requests forwardsSent forwardsReceived resubmissions syncRounds proposals commits
  commitsBeforeOwnDisk expiries:session_expiries containersDeleted ttlDeleted knownDeaths elections
  establishments formations resignations rollovers votesRegained oldCopies diffs truncations
  snapshotsReceived snapshotsSent snapshotsRefused snapshotsTaken viewSnapshots learnerDivergences
  viewDivergences reloads refills fsyncs fsyncMs:disk_seconds diskRetries linksUp linksDown
  framesIn:frames_received framesOut:frames_sent bytesIn:received_bytes bytesOut:sent_bytes
  archiveFailures`
const GAUGES = `requestsPending epoch established leading connected:members_connected
  lagTxnsMax:lag_txns views fsyncMsMax:fsync_seconds_max diskSlow databaseBytes logBytes logEntries
  sessions ensembleSessions watches znodes ephemerals treeBytesLimit:tree_limit_bytes treeBytes
  archiveAgeMs:archive_age_seconds archiveLagMs:archive_lag_seconds answers:member_answers
  tlsExpiryMs:tls_expiry_timestamp_seconds`

/** Removes the prefix of the names, and the description if it is a sentence. */
function bare(lines: readonly string[]): string[] {
  return lines.map((line) =>
    line.replace('vivarium_', '').replace(/^(# HELP \w+) [A-Z01].+\.$/, '$1'),
  )
}

function family(name: string, kind: string, ...samples: string[]): string[] {
  return [`# HELP ${name}`, `# TYPE ${name} ${kind}`, ...samples.map((sample) => name + sample)]
}

test('each metric of a replica has its name, its kind, a description, and seconds for ms', (t) => {
  for (const [list, kind, end] of [
    [COUNTERS, 'counter', '_total'],
    [GAUGES, 'gauge', ''],
  ] as const) {
    for (const entry of list.split(/\s+/)) {
      const [key = '', name = key.replaceAll(/[A-Z]/g, '_$&').toLowerCase()] = entry.split(':')
      t.deepEqual(
        bare(metricsLines([{ metrics: { [key]: 1500, unknown: 1 } }], () => true)),
        family(name + end, kind, key.includes('Ms') ? ' 1.5' : ' 1500'),
      )
    }
  }
  t.deepEqual(metricsAnswer(['a', 'b']), {
    status: 200,
    type: 'text/plain; version=0.0.4; charset=utf-8',
    body: 'a\nb\n',
  })
})

test('members, refusals, histograms and jobs have their labels', (t) => {
  const histogram = new Histogram([1, 2])
  for (const seconds of [1, 1.5, 2, 2.5]) histogram.observe(seconds)
  const durations = histogram.counts()
  const samples = (labels: string): string[] => [
    `_bucket{${labels},le="1"} 1`,
    `_bucket{${labels},le="2"} 3`,
    `_bucket{${labels},le="+Inf"} 4`,
    `_sum{${labels}} 7`,
    `_count{${labels}} 4`,
  ]
  for (const name of ['write', 'fsync', 'election', 'event_loop_delay']) {
    t.deepEqual(
      bare(
        metricsLines([{ member: 1, metrics: {}, histograms: { [name]: durations } }], () => true),
      ),
      family(`${name}_seconds`, 'histogram', ...samples('member="1"')),
    )
  }
  const jobs = {
    all: { finished: 5, failed: 6, durations },
    byQueue: [
      { finished: 2, failed: 5, durations },
      { queue: '/"', finished: 3, failed: 1, durations },
    ],
  }
  const members = [
    { member: 1, metrics: { 'refused.BAD_PROOF': 2 }, jobs },
    { member: 2, metrics: { 'refused.X': 0 } },
  ]
  for (const [withPaths, labels, finished, failed] of [
    [true, 'member="1",queue="/\\""', 3, 1],
    [false, 'member="1"', 5, 6],
  ] as const) {
    const rest = <T>(...lines: T[]): T[] => (withPaths ? lines : [])
    t.deepEqual(bare(metricsLines(members, () => withPaths)), [
      ...family(
        'connections_refused_total',
        'counter',
        '{member="1",reason="BAD_PROOF"} 2',
        '{member="2",reason="X"} 0',
      ),
      ...family(
        'jobs_total',
        'counter',
        ...rest('{member="1",outcome="finished"} 2', '{member="1",outcome="failed"} 5'),
        `{${labels},outcome="finished"} ${finished}`,
        `{${labels},outcome="failed"} ${failed}`,
      ),
      ...family('job_seconds', 'histogram', ...rest(...samples('member="1"')), ...samples(labels)),
    ])
  }
})

test('queues have their own series, or are summed up for a client that may not see paths', async (t) => {
  const summary = await summarize([
    {
      path: '/a',
      counts: { waiting: 1, running: 2, delayed: 3, dead: 4 },
      oldestAgeMs: 2500,
      completed: 5,
    },
    {
      path: '/"\\',
      counts: { waiting: 10, running: 20, delayed: 30, dead: 40 },
      oldestAgeMs: 500,
      completed: 50,
      schedules: 2,
      overdue: 0,
    },
  ])
  const items = (label: string, factor: number): string[] =>
    ['waiting', 'running', 'delayed', 'dead'].map(
      (state, at) => `{${label}state="${state}"} ${(at + 1) * factor}`,
    )
  const [a, b] = ['queue="/a"', String.raw`queue="/\"\\"`]
  t.deepEqual(bare(queueLines(summary, () => false)), [
    ...family('queue_items', 'gauge', ...items('', 11)),
    ...family('queue_oldest_item_seconds', 'gauge', ' 2.5'),
    ...family('queue_completed_jobs', 'gauge', ' 55'),
    ...family('queue_schedules', 'gauge', ' 2'),
    ...family('queue_overdue_schedules', 'gauge', ' 0'),
  ])
  t.deepEqual(bare(queueLines(summary, () => true)), [
    ...family('queue_items', 'gauge', ...items(`${b},`, 10), ...items(`${a},`, 1), ...items('', 0)),
    ...family('queue_oldest_item_seconds', 'gauge', `{${b}} 0.5`, `{${a}} 2.5`, ' 0'),
    ...family('queue_completed_jobs', 'gauge', `{${b}} 50`, `{${a}} 5`),
    ...family('queue_schedules', 'gauge', `{${b}} 2`),
    ...family('queue_overdue_schedules', 'gauge', `{${b}} 0`),
  ])
})

test('items in every state count for the size of a queue, and the path decides a tie', async (t) => {
  const none = { waiting: 0, running: 0, delayed: 0, dead: 0 }
  for (const state of Object.keys(none)) {
    const { largest } = await summarize([
      { path: '/b', counts: none },
      { path: '/c', counts: { ...none, [state]: 1 } },
      { path: '/a', counts: none },
    ])
    t.deepEqual(
      largest.map(({ path }) => path),
      ['/c', '/a', '/b'],
    )
  }
})

test('the first 100 schedules have their own series, and the others share one', (t) => {
  const all = Array.from({ length: 102 }, (_, at) => ({
    path: `/${201 - at}`,
    lost: { failed: 1, interrupted: 2, missed: 3 },
    overdueMs: at === 0 ? 1500 : 500,
  }))
  const lines = (label: string, factor: number, overdue: string): string[] => [
    ...family(
      'schedule_lost_runs_total',
      'counter',
      ...['failed', 'interrupted', 'missed'].map(
        (reason, at) => `{${label}reason="${reason}"} ${(at + 1) * factor}`,
      ),
    ),
    ...family('schedule_overdue_seconds', 'gauge', overdue),
  ]
  t.deepEqual(
    scheduleLines([], () => true),
    [],
  )
  t.deepEqual(bare(scheduleLines(all, () => false)), lines('', 102, ' 1.5'))
  t.deepEqual(
    bare(scheduleLines(all, () => true)).filter((line) => !line.includes('"/1')),
    lines('', 2, ' 1.5'),
  )
  t.deepEqual(
    bare(scheduleLines(all.slice(0, 1), () => true)),
    lines('schedule="/201",', 1, '{schedule="/201"} 1.5'),
  )
})

test('an adopted replica adds only the metrics of a leader, unless the directory is asked for', async (t) => {
  const counters = Object.fromEntries(
    COUNTERS.split(/\s+/).map((entry) => [entry.split(':')[0], 1]),
  )
  const leader = {
    adopter: 1,
    role: 'leading',
    established: true,
    epoch: 4,
    connected: [1],
    peers: [{ voter: true, lagTxns: 1 }],
    counters,
    state: { sessions: 5, znodes: 6, bytes: 7 },
    note: { metrics: { watches: 8 } },
  }
  const members = [
    { id: 2, status: leader },
    { id: 3 },
    { id: 4, status: { ...leader, adopter: 5 } },
  ]
  const replica = { status: () => ({ id: 1, adopted: [2] }), metrics: () => ({ requests: 9 }) }
  const metrics = new Metrics(
    replica as never,
    { members: () => Promise.resolve(members) } as never,
  )
  t.teardown(() => metrics.close())
  const scrape = async (url: string, pattern: RegExp): Promise<string[]> =>
    bare(String((await metrics.answerTo({ url } as never, () => true)).body).split('\n')).filter(
      (line) => pattern.test(line),
    )
  const names = `forwards_received_total proposals_total commits_before_own_disk_total
    session_expiries_total containers_deleted_total ttl_deleted_total known_deaths_total
    establishments_total resignations_total rollovers_total leading lag_txns snapshots_sent_total
    learner_divergences_total`
  t.deepEqual(await scrape('/metrics', /member=|^requests/), [
    'requests_total 9',
    ...names.split(/\s+/).map((name) => `${name}{member="2"} 1`),
  ])
  t.deepEqual(
    await scrape('/metrics?scope=directory', /^(ensemble|watches|znodes|tree|member_).*"[23]"/),
    [
      'ensemble_sessions{member="2"} 5',
      'watches{member="2"} 8',
      'znodes{member="2"} 6',
      'tree_bytes{member="2"} 7',
      'member_answers{member="2"} 1',
      'member_answers{member="3"} 0',
    ],
  )
  t.deepEqual(await metrics.answerTo({ url: '/metrics?scope=' } as never, () => true), {
    status: 400,
    body: "the parameter 'scope' must be 'directory', or be left out\n",
  })
})

// These tests publish on the channels of the process, so they are serial.
test.serial('writes, fsyncs and elections are measured until the handler is closed', (t) => {
  const durations = new Durations()
  const publish = (): void => {
    channel('vivarium:fsync').publish({ durationMs: 250 })
    channel('vivarium:election').publish({ durationMs: 2000 })
    for (const operation of ['create', 'delete', 'setData', 'setACL', 'multi', 'sync']) {
      const context = { operation }
      for (const step of ['start', 'asyncStart'])
        channel(`tracing:vivarium:request:${step}`).publish(context)
    }
    channel('tracing:vivarium:request:asyncStart').publish({ operation: 'create' })
  }
  publish()
  durations.close()
  publish()
  const { write, fsync, election } = durations.histograms()
  t.deepEqual([write?.buckets.at(-1), fsync?.sum, election?.sum], [['+Inf', 5], 0.25, 2])
  t.is(
    fsync?.buckets.map(([bound]) => bound).join(' '),
    '0.0001 0.0005 0.001 0.0025 0.005 0.01 0.025 0.05 0.1 0.25 0.5 1 2.5 5 10 +Inf',
  )
})

test.serial(
  'jobs are counted for the first 100 queues of the namespace, and together for the rest',
  (t) => {
    const jobs = new JobMetrics('/own')
    const run = (context: object, steps = ['start', 'asyncStart']): void => {
      for (const step of steps) channel(`tracing:vivarium:job:${step}`).publish(context)
    }
    run({ queue: '/owner/0', error: undefined })
    for (let number = 0; number <= 100; number++) run({ queue: `/own/${number}` })
    run({ queue: '/own/0', error: 1 })
    run({ queue: '/own/0' }, ['asyncStart'])
    jobs.close()
    run({ queue: '/own/0' })
    const { all, byQueue } = jobs.figures()
    t.deepEqual(
      [all, byQueue[0]!, byQueue[1]!, byQueue.at(-1)!].map(
        ({ queue, finished, failed }) => `${queue} ${finished} ${failed}`,
      ),
      ['undefined 101 2', 'undefined 1 1', '/0 1 1', '/99 1 0'],
    )
    t.is(
      all.durations.buckets.map(([bound]) => bound).join(' '),
      '0.005 0.025 0.1 0.25 1 2.5 10 30 60 300 1800 +Inf',
    )
  },
)
