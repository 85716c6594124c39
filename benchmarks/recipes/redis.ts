/**
 * `Store`, `consume` and `Topic` beside Redis: three processes with 100 callers each. The
 * contenders take turns, so a change in the machine's load affects both.
 *
 *   node dist/benchmarks/recipes/redis.js [--seconds 1.5] [--rounds 3] [--size 1] [names of rows]
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import '../../test/guard.js'
import { freePorts } from '../../test/support.js'
import type { Contender, Operation, Order } from './redis-process.js'
import { answerOf, killAll, redisVersion, startRedis } from '../rivals/redis-server.js'
import { machineLine, median, printRow, printTable } from '../harness/report.js'

const PROCESSES = 3
const WARM_UP_MS = 500
/** The least ratio to Redis with fsync that each operation should reach. */
const WANTED: Readonly<Record<Operation, number>> = {
  get: 50,
  consume: 1,
  add: 1,
  set: 0.5,
  publish: 0.5,
}
const COLUMNS = [
  { title: 'calls a second', width: 14 },
  { title: 'vivarium', width: 11 },
  { title: 'Redis', width: 9 },
  { title: 'ratio (range)', width: 24 },
]
/** vivarium always calls fsync. On a file system in memory, that call does nothing. */
const MEMORY = '/dev/shm'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '1.5' },
    rounds: { type: 'string', default: '3' },
    size: { type: 'string', default: '1' },
  },
})
const ALL = Object.keys(WANTED) as Operation[]
const operations = ALL.filter((name) => positionals.length === 0 || positionals.includes(name))
if (operations.length < positionals.length) {
  console.error(`expected some of ${ALL.join(', ')}, found ${positionals.join(', ')}`)
  process.exit(2)
}

/** Returns the calls a second of all processes together. */
async function rateOf(processes: readonly ChildProcess[], order: Order): Promise<number> {
  const answers = processes.map(answerOf<number>)
  for (const child of processes) child.send(order)
  return (await Promise.all(answers)).reduce((sum, rate) => sum + rate, 0)
}

async function cellsOf(
  processes: readonly ChildProcess[],
  operation: Operation,
): Promise<string[]> {
  const durationMs = Number(values.seconds) * 1000
  const rates: Record<Contender, number[]> = { vivarium: [], redis: [] }
  const contenders: Contender[] = ['vivarium', 'redis']
  for (const contender of contenders) {
    await rateOf(processes, { contender, operation, durationMs: Math.min(durationMs, WARM_UP_MS) })
  }
  for (let round = 0; round < Number(values.rounds); round += 1) {
    for (const contender of contenders.reverse()) {
      rates[contender].push(await rateOf(processes, { contender, operation, durationMs }))
    }
  }
  const ratios = rates.vivarium.map((rate, round) => rate / rates.redis[round]!)
  const figure = (all: number[]): string => Math.round(median(all)).toLocaleString('en')
  const range = `${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}`
  return [figure(rates.vivarium), figure(rates.redis), `${median(ratios).toFixed(2)} (${range})`]
}

async function compare(parent: string, appendfsync: 'always' | 'no'): Promise<void> {
  const dir = await mkdtemp(join(parent, 'vivarium-bench-'))
  const running: ChildProcess[] = []
  try {
    const port = await freePorts(1)
    running.push(await startRedis({ dir, bind: '127.0.0.1', port, appendfsync }))
    const args = [join(dir, 'vivarium'), values.size, String(port)]
    const program = new URL('redis-process.js', import.meta.url)
    const processes = Array.from({ length: PROCESSES }, () => fork(program, args))
    running.push(...processes)
    await Promise.all(processes.map(answerOf<number>))
    const columns = appendfsync === 'always' ? [...COLUMNS, { title: 'wanted', width: 6 }] : COLUMNS
    printTable(columns, [])
    for (const operation of operations) {
      const cells = [operation, ...(await cellsOf(processes, operation)), `${WANTED[operation]}`]
      printRow(columns, cells.slice(0, columns.length))
    }
  } finally {
    await killAll(running)
    await rm(dir, { recursive: true, force: true })
  }
}

const version = redisVersion()
if (version === undefined) {
  console.log('Skipped the comparison with Redis: there is no redis-server on the path.')
} else {
  console.log(`${machineLine()}, Redis ${version}`)
  console.log(
    '\nStore.get (synchronous), RateLimiter.consume, Store.add, Store.set and Topic.publish of vivarium/recipes.',
  )
  console.log(`\nWith fsync: size ${values.size}, and Redis with appendfsync always.`)
  console.log('Redis does not store what is published. vivarium writes it to its log.\n')
  await compare(tmpdir(), 'always')
  if (existsSync(MEMORY)) {
    console.log(`\nWithout fsync: both in ${MEMORY}, and Redis with appendfsync no.\n`)
    await compare(MEMORY, 'no')
  } else console.log(`\nSkipped the figures without fsync: there is no ${MEMORY}.`)
}
