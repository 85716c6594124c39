/**
 * What waiting `result` calls and stored schedules cost a replica and a client, each in a process
 * with a heap of 256 MiB. This process leads, serves the client, and runs the awaited jobs.
 *
 *   node dist/benchmarks/open/job-results.js [--count 10000] [--rounds 1] [results | schedules]
 */
import { fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { serve } from '../../lib/gateway/index.js'
import { open } from '../../lib/index.js'
import type { Session, Shared } from '../../lib/index.js'
import { machineLine, median, printRow, printTable, spread } from '../harness/report.js'
import { answerOf, killAll } from '../rivals/redis-server.js'
import type { Order, Usage } from './job-results-process.js'

const KINDS = ['replica', 'client'] as const
const OUTSTANDING = 500
/** Longer than the queue keeps the znodes that its last job has needed. */
const REST_MS = 6000
const IDLE_MS = 10_000
const DAY_MS = 86_400_000
const MIB = 1024 * 1024

interface Stage {
  readonly shared: Shared<Session>
  /** Gives the measured process a task. */
  readonly ask: (order: Order) => Promise<Usage>
}

async function onStage(
  kind: (typeof KINDS)[number],
  run: (stage: Stage) => Promise<void>,
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  const limits = { timeout: 60_000, sessionTimeout: 60_000 }
  try {
    await using shared = await open({ dir, ...limits })
    await using gateway = await serve(shared.zk.replica, { host: '127.0.0.1', port: 0 })
    const place = kind === 'replica' ? { dir } : { connect: `127.0.0.1:${gateway.port}` }
    const program = new URL('job-results-process.js', import.meta.url)
    const execArgv = ['--max-old-space-size=256', '--expose-gc']
    const child = fork(program, [JSON.stringify({ ...place, ...limits })], { execArgv })
    const ask = (order: Order): Promise<Usage> => {
      child.send(order)
      return answerOf(child)
    }
    try {
      await answerOf(child)
      await run({ shared, ask })
    } finally {
      await killAll([child])
    }
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

async function repeat(times: number, call: (number: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const callOn = async (): Promise<void> => {
    while (next < times) await call(next++)
  }
  await Promise.all(Array.from({ length: OUTSTANDING }, callOn))
}

/** The processor time from the first call to the last result, and the heap of the waiting calls. */
async function measureCalls({ shared, ask }: Stage, calls: number, jobs: number): Promise<Usage> {
  const name = randomUUID()
  const queue = shared.queue(name)
  const ids = Array.from({ length: calls }, (_, at) => `job-${at % jobs}`)
  await repeat(jobs, (at) => queue.put(at, { id: ids[at]! }))
  await ask({ task: 'call', name, ids: [] })
  const before = await ask({ task: 'collect' })
  const called = await ask({ task: 'call', name, ids })
  const waiting = await ask({ task: 'collect' })
  const settling = ask({ task: 'settle' })
  await using _ = queue.work(() => 'x'.repeat(98), {
    concurrency: 100,
    keepCompleted: { count: jobs },
  })
  const cpuMs = called.cpuMs + (await settling).cpuMs
  await queue.withResults().clear('completed')
  return { cpuMs, heapBytes: waiting.heapBytes - before.heapBytes }
}

async function printResults(count: number, rounds: number): Promise<void> {
  const tenth = Math.round(count / 10)
  const columns = [
    { title: 'calls', width: 24 },
    ...[`ms for ${tenth}`, `ms for ${count}`, 'ratio (range)', 'heap KiB a call'].map((title) => ({
      title,
      width: 17,
    })),
  ]
  console.log(
    '\nProcessor time of waiting `result` calls. A replica also applies the txns of the jobs.\n',
  )
  printTable(columns, [])
  for (const kind of KINDS)
    await onStage(kind, async (stage) => {
      // Warms up.
      await measureCalls(stage, count, count)
      for (const isOneJob of [false, true]) {
        const [few, many]: [Usage[], Usage[]] = [[], []]
        for (let round = 0; round < rounds; round += 1) {
          few.push(await measureCalls(stage, tenth, isOneJob ? 1 : tenth))
          many.push(await measureCalls(stage, count, isOneJob ? 1 : count))
        }
        printRow(columns, [
          `${kind}, ${isOneJob ? 'all for one job' : 'a job each'}`,
          ...[few, many].map((all) => median(all.map(({ cpuMs }) => cpuMs)).toFixed(0)),
          spread(many.map(({ cpuMs }, round) => cpuMs / few[round]!.cpuMs)),
          median(many.map(({ heapBytes }) => heapBytes / count / 1024)).toFixed(1),
        ])
      }
    })
}

async function measureSchedules({ shared, ask }: Stage, count: number): Promise<number[]> {
  const name = 'reports'
  const queue = shared.queue(name)
  const zones = Intl.supportedValuesOf('timeZone')
  const weekday = new Date(Date.now() + 3 * DAY_MS).getUTCDay()
  const before = await ask({ task: 'collect' })
  const startMs = performance.now()
  await repeat(count, (at) => {
    const cron = `${at % 60} ${Math.floor(at / 60) % 24} * * ${weekday}`
    return queue.schedule(`customer-${at}`, cron, 'x'.repeat(98), {
      timeZone: zones[at % zones.length],
    })
  })
  const createMs = performance.now() - startMs
  // The job of this schedule shows that the worker follows the schedules.
  await queue.schedule('soon', { every: 1000 }, 0)
  const started = await ask({ task: 'work', name })
  await queue.unschedule('soon')
  const rested = await ask({ task: 'idle', durationMs: REST_MS })
  const { lastZxid } = shared.zk.replica.status()
  const idle = await ask({ task: 'idle', durationMs: IDLE_MS })
  const txns = shared.zk.replica.status().lastZxid - lastZxid
  const after = await ask({ task: 'collect' })
  return [
    createMs,
    started.cpuMs + rested.cpuMs,
    before.heapBytes / MIB,
    after.heapBytes / MIB,
    idle.cpuMs,
    txns,
  ]
}

async function printSchedules(count: number): Promise<void> {
  const titles = [
    'worker',
    'ms to create',
    'start, CPU ms',
    'heap MiB before',
    'with them',
    'idle, CPU ms',
    'idle, txns',
  ]
  const columns = titles.map((title) => ({ title, width: title.length + 1 }))
  console.log(
    `\n${count} weekly schedules in all time zones, and a worker that is idle for ${IDLE_MS / 1000} s.\n`,
  )
  printTable(columns, [])
  for (const kind of KINDS)
    await onStage(kind, async (stage) => {
      const figures = await measureSchedules(stage, count)
      printRow(columns, [kind, ...figures.map((figure) => figure.toFixed(0))])
    })
}

const {
  values,
  positionals: [table],
} = parseArgs({
  allowPositionals: true,
  options: {
    count: { type: 'string', default: '10000' },
    rounds: { type: 'string', default: '1' },
  },
})
const [count, rounds] = [Number(values.count), Number(values.rounds)]
if (!(count >= 10 && rounds >= 1 && [undefined, 'results', 'schedules'].includes(table))) {
  console.error(
    `expected a --count from 10, --rounds from 1, and results or schedules, found ${process.argv.slice(2).join(' ')}`,
  )
  process.exit(2)
}
console.log(machineLine())
if (table !== 'schedules') await printResults(count, rounds)
if (table !== 'results') await printSchedules(count)
