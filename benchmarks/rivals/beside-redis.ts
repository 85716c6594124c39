/**
 * Compares calls of three processes with the same calls to Redis. The contenders take turns, so a
 * change in the machine's load affects all. harness/options.ts has the arguments.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import '../../test/guard.js'
import type { Contender, Order, Report } from './beside-redis-process.js'
import { answerOf, killAll, redisVersion, startRedis } from './redis-server.js'
import { machineLine, median, printRow, printTable, record, spread } from '../harness/report.js'
import type { Pair } from '../harness/report.js'
import {
  chosenOf,
  jobs,
  otherCheckout,
  ownCheckout,
  rounds,
  runMs,
  warmUpMs,
} from '../harness/options.js'
import { warmUp } from '../harness/warm-up.js'

export interface Row<Work extends string = string> {
  readonly title: string
  readonly work: Work
  readonly callers: number
  readonly readsPerWrite?: number
  /** The same work with Redis's client-side cache, which is then measured too. */
  readonly cachedWork?: Work
  /** Only one process calls, and it does not lead. */
  readonly isAlone?: boolean
  /** The least ratio to Redis that the row should reach. */
  readonly wanted?: number
  /**
   * The ensemble still works for a run during this time after it. A run lasts that much longer too.
   */
  readonly cleaningMs?: number
  /** For a row that does a number of jobs instead of calling for a time. Only `measured` counts. */
  readonly steps?: {
    readonly before?: Step<Work>
    readonly measured: Step<Work>
    readonly after?: Step<Work>
  }
}

/** @param askAll Gives all processes an order, each with its share of the jobs. */
export type Step<Work> = (
  askAll: (work: Work, callers: number) => Promise<Report[]>,
  jobs: number,
  contender: Contender,
) => Promise<Report[]>

/** One table. */
export interface Comparison {
  readonly title: string
  readonly program: URL
  readonly rows: readonly Row[]
  /** True for three listed members, false for a shared directory with the default `size`. */
  readonly isListed?: boolean
  /** The program also runs without Redis. The table then has only our own rates. */
  readonly isRedisOptional?: boolean
}

/** Three processes, and what they call. */
interface Side {
  readonly contender: Contender
  readonly processes: readonly ChildProcess[]
}

interface Result {
  readonly perSecond: number
  /** For each call, in all three processes. */
  readonly cpuUs: number
  readonly txns: number
  readonly longestWaitMs: number
}

const PROCESSES = 3

const checkouts = otherCheckout === undefined ? [ownCheckout] : [ownCheckout, otherCheckout]
const COLUMNS = [
  { title: 'calls a second', width: 40 },
  { title: 'vivarium', width: 8 },
  { title: 'Redis', width: 8 },
  { title: 'ratio (range)', width: 17 },
  { title: 'wanted', width: 6 },
  { title: 'µs, txns', width: 12 },
  { title: 'checkout', width: 8 },
  { title: 'ratio', width: 6 },
  { title: 'µs, txns', width: 12 },
  { title: '× checkout', width: 17 },
].slice(0, checkouts.length === 1 ? 6 : undefined)

function ask(
  { contender, processes }: Side,
  orderOf: (index: number) => Omit<Order, 'contender' | 'jobs'>,
): Promise<Report[]> {
  const answers = processes.map(answerOf<Report>)
  for (const [index, child] of processes.entries())
    child.send({ contender, jobs: Math.floor((jobs + index) / PROCESSES), ...orderOf(index) })
  return Promise.all(answers)
}

function sumOf(reports: readonly Report[], figure: (report: Report) => number): number {
  return reports.reduce((sum, report) => sum + figure(report), 0)
}

async function resultOf(side: Side, row: Row): Promise<Result> {
  const { isAlone, cleaningMs = 0, steps, readsPerWrite } = row
  const askAll = (work: string, callers: number): Promise<Report[]> =>
    ask(side, () => ({ work, callers, durationMs: 0 }))
  await steps?.before?.(askAll, jobs, side.contender)
  const before = await askAll(row.work, 0)
  const follower = before.findIndex(({ isLeader }) => !isLeader)
  const reports = await (steps?.measured(askAll, jobs, side.contender) ??
    ask(side, (index) => {
      const callers = isAlone === true && index !== follower ? 0 : row.callers
      return { work: row.work, callers, readsPerWrite, durationMs: runMs + cleaningMs }
    }))
  if (cleaningMs > 0 && side.contender === 'vivarium') await delay(cleaningMs)
  const after = await askAll(row.work, 0)
  await steps?.after?.(askAll, jobs, side.contender)
  const calls = sumOf(reports, (report) => report.calls)
  const growthOf = (name: 'cpuMs' | 'zxid'): number =>
    sumOf(after, (report) => report[name]) - sumOf(before, (report) => report[name])
  return {
    perSecond: (calls * 1000) / Math.max(...reports.map(({ tookMs }) => tookMs)),
    cpuUs: (growthOf('cpuMs') * 1000) / calls,
    txns: growthOf('zxid') / PROCESSES / calls,
    longestWaitMs: Math.max(...reports.map(({ longestWaitMs = 0 }) => longestWaitMs)),
  }
}

/** The run of a row on one side, and then that with the cache if the side has one. */
function runsOf(side: Side, row: Row): (() => Promise<Result>)[] {
  const works =
    side.contender === 'redis' && row.cachedWork ? [row.work, row.cachedWork] : [row.work]
  return works.map((work) => () => resultOf(side, { ...row, work }))
}

async function coldRatesOf([rival, ours]: readonly Side[], row: Row): Promise<Pair> {
  return {
    rival: (await resultOf(rival!, row)).perSecond,
    ours: (await resultOf(ours!, row)).perSecond,
  }
}

/** @param sides Redis if it is installed, and then each checkout. */
async function measure(sides: readonly Side[], row: Row, cold?: Pair): Promise<void> {
  // The first run after another row does not count. It refills the cache, for example.
  for (const run of sides.flatMap((side) => runsOf(side, row))) await run()
  const rivalSide = sides.find(({ contender }) => contender === 'redis')
  const ourSides = sides.filter((side) => side !== rivalSide)
  const [redis, ours, other]: [Result[], Result[], Result[]] = [[], [], []]
  const cached: Result[] = []
  for (let round = 0; round < rounds; round += 1) {
    if (rivalSide && row.cachedWork)
      cached.push(await resultOf(rivalSide, { ...row, work: row.cachedWork }))
    // A run affects the next one. So each checkout always follows Redis.
    for (const [index, results] of [ours, other].slice(0, checkouts.length).entries()) {
      if (rivalSide !== undefined) redis[round] = await resultOf(rivalSide, row)
      results.push(await resultOf(ourSides[index]!, row))
    }
  }
  const middle = (all: Result[], name: keyof Result): number => median(all.map((one) => one[name]))
  const whole = (figure: number): string => Math.round(figure).toLocaleString('en')
  const rate = (all: Result[]): string => whole(middle(all, 'perSecond'))
  const cost = (all: Result[]): string =>
    `${whole(middle(all, 'cpuUs'))}, ${middle(all, 'txns').toFixed(2)}`
  const ratiosOf = (all: Result[], rival: Result[]): number[] =>
    all.map(({ perSecond }, round) => perSecond / rival[round]!.perSecond)
  const ratesOf = (all: Result[]): number[] => all.map(({ perSecond }) => perSecond)
  const longest = (all: Result[]): number => Math.max(0, ...all.map((one) => one.longestWaitMs))
  const waits = longest(ours) > 0 && {
    longestWaitMs: { ours: longest(ours), rival: longest(redis) },
  }
  const rates = { ours: ratesOf(ours), rival: ratesOf(redis), cached: ratesOf(cached) }
  record({ title: row.title, warmUpMs, ...rates, ...waits, ...(cold && { cold }) })
  const beside = rivalSide ? [rate(redis), spread(ratiosOf(ours, redis), 2)] : ['', '']
  const cells = [row.title, rate(ours), ...beside]
  cells.push(String(row.wanted ?? ''), cost(ours))
  if (other.length > 0) {
    cells.push(rate(other), rivalSide ? median(ratiosOf(other, redis)).toFixed(2) : '', cost(other))
    cells.push(spread(ratiosOf(ours, other), 2))
  }
  printRow(COLUMNS, cells)
  if (cached.length > 0)
    printRow(COLUMNS, [
      '  with the client-side cache',
      '',
      rate(cached),
      spread(ratiosOf(ours, cached), 2),
    ])
  if (waits)
    printRow(COLUMNS, [
      '  longest wait in ms',
      whole(longest(ours)),
      rivalSide ? whole(longest(redis)) : '',
    ])
  if (cold) printRow(COLUMNS, ['  cold', whole(cold.ours), whole(cold.rival)])
}

async function compare(
  { title, program, rows, isListed }: Comparison,
  hasRedis: boolean,
): Promise<void> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  const running: ChildProcess[] = []
  try {
    const unixsocket = hasRedis ? join(dir, 'redis.sock') : ''
    if (hasRedis)
      running.push(await startRedis({ dir, port: 0, unixsocket, appendfsync: 'always' }))
    const sides: Side[] = []
    // The clients of Redis have their own processes, because their work would slow the replicas of
    // one checkout afterwards.
    for (const [index, checkout] of [ownCheckout, ...checkouts].entries()) {
      if (index === 0 && !hasRedis) continue
      const home = join(dir, String(index))
      await mkdir(home)
      const processes = Array.from({ length: PROCESSES }, (_, at) => {
        return fork(program, [checkout, home, unixsocket, String(isListed === true ? at + 1 : 0)])
      })
      running.push(...processes)
      await Promise.all(processes.map(answerOf))
      sides.push({ contender: index === 0 ? 'redis' : 'vivarium', processes })
    }
    console.log(`\n${title}\n`)
    printTable(COLUMNS, [])
    const cold = hasRedis ? await coldRatesOf(sides, rows[0]!) : undefined
    const runs = sides.map((side) => rows.flatMap((row) => runsOf(side, row)))
    await warmUp(runs, warmUpMs)
    for (const row of rows) await measure(sides, row, row === rows[0] ? cold : undefined)
  } finally {
    await killAll(running)
    await rm(dir, { recursive: true, force: true })
  }
}

export async function compareWithRedis(comparisons: readonly Comparison[]): Promise<void> {
  const chosen = chosenOf(comparisons.flatMap(({ rows }) => rows))
  const version = redisVersion()
  const hasRedis = version !== undefined
  if (!hasRedis && !comparisons.every(({ isRedisOptional }) => isRedisOptional))
    return console.log('Skipped the comparison with Redis: there is no redis-server on the path.')
  const rival = hasRedis
    ? `Redis ${version} with appendfsync always`
    : 'no redis-server on the path'
  console.log(`${machineLine()}, ${rival}`)
  console.log('\nµs, txns: the processor time of all three processes, and the txns, for each call.')
  for (const comparison of comparisons) {
    const rows = comparison.rows.filter((row) => chosen.includes(row))
    if (rows.length > 0) await compare({ ...comparison, rows }, hasRedis)
  }
}
