/**
 * The headline run: the read path, and then a few rows of other benchmarks, with options that keep
 * it within three minutes.
 */
import { writeFileSync } from 'node:fs'
import { runBenchmark } from '../harness/benchmarks.js'
import { machineLine, median, printRow, printTable } from '../harness/report.js'
import type { LocalRead, Rates } from '../harness/report.js'
import { redisVersion } from '../rivals/redis-server.js'
import { ratioWithRange, rounded } from './results.js'
import type { HeadlineRow, Labels, Results } from './results.js'

interface Part {
  readonly benchmark: string
  readonly args: readonly string[]
  /** By the titles of the benchmark's rows. */
  readonly rows: Readonly<Record<string, Labels>>
}

const read = (call: string, load: string, rival: string): Labels => ({
  kind: 'reads',
  call,
  load,
  unit: 'calls',
  rival,
})
const write = (call: string, load: string, rival: string): Labels => ({
  ...read(call, load, rival),
  kind: 'writes',
})

const DRAIN = 'plain: drain 10 at a time in each'
const PARTS: readonly Part[] = [
  {
    benchmark: 'calls',
    args: ['--warm-up', '1.5', '--seconds', '0.5', '--rounds', '3'],
    rows: {
      'Store.get (synchronous)': read('Store.get()', 'vivarium/recipes, synchronous', 'Redis GET'),
      'store.get, 100 callers in each': read('await store.get()', '300 callers', 'Redis GET'),
      'store.get, one caller': read('await store.get()', 'one caller', 'Redis GET'),
      'store.set, 100 callers in each': write('await store.set()', '300 callers', 'Redis SET'),
      'limit.consume, 100 callers in each': write(
        'await limit.consume()',
        '300 callers',
        'Redis INCR script',
      ),
      'shared.lock, 4 callers in each': write(
        'await shared.lock()',
        '12 callers of one lock',
        'Redis SET NX',
      ),
    },
  },
  {
    benchmark: 'queue',
    args: ['--jobs', '6000', '--warm-up', '2', '--rounds', '3', DRAIN],
    rows: {
      [DRAIN]: { ...write('queue.work()', '30 jobs at a time', 'BullMQ Worker'), unit: 'jobs' },
    },
  },
  {
    benchmark: 'write-path',
    args: ['--short'],
    rows: {
      'read 1024 B, 1 at a follower': read('await zk.getData()', 'one caller', 'ZooKeeper getData'),
      'write 1024 B, 1 at a follower': write(
        'await zk.setData()',
        'one caller',
        'ZooKeeper setData',
      ),
      'write 1024 B, 1000 at a follower': write(
        'await zk.setData()',
        '1,000 callers',
        'ZooKeeper setData',
      ),
    },
  },
]

const COLUMNS = [
  { title: 'call', width: 44 },
  { title: 'per second', width: 10 },
  { title: 'rival', width: 17 },
  { title: 'per second', width: 10 },
  { title: 'ratio (range)', width: 17 },
]

function rowOf(labels: Labels | undefined, { title, ours, rival }: Rates): HeadlineRow {
  if (labels === undefined) throw new Error(`expected a row of the headline run, found '${title}'`)
  const row = { ...labels, perSecond: median(ours) }
  if (rival.length === 0) return row
  const ratios = ours.map((rate, round) => rate / rival[round]!)
  const [lowest, highest] = [Math.min(...ratios), Math.max(...ratios)]
  return { ...row, beside: { perSecond: median(rival), ratio: median(ratios), lowest, highest } }
}

function cellsOf(row: HeadlineRow): string[] {
  const rivalRate = row.beside === undefined ? '' : rounded(row.beside.perSecond)
  return [
    `${row.call}, ${row.load}`,
    rounded(row.perSecond),
    row.rival,
    rivalRate,
    ratioWithRange(row),
  ]
}

/** @param jsonFile Gets the results. */
export async function runHeadline(jsonFile?: string): Promise<void> {
  const machine = `${machineLine()}, Redis ${redisVersion() ?? 'not installed'}`
  const reads: LocalRead[] = []
  const rows: HeadlineRow[] = []
  await runBenchmark('read-path', ['--short'], {
    onRecord: (cell) => reads.push(cell as LocalRead),
  })

  console.log(
    '\nThree processes beside a rival. Both sides fsync their writes. Above 1, Vivarium is faster.',
  )
  console.log(
    'store.get of open() sees all earlier writes. Store.get and zk.getData read the local copy.\n',
  )
  printTable(COLUMNS, [])
  for (const part of PARTS) {
    const onRecord = (figures: Rates | LocalRead): void => {
      const rates = figures as Rates
      const row = rowOf(part.rows[rates.title], rates)
      rows.push(row)
      printRow(COLUMNS, cellsOf(row))
    }
    await runBenchmark(part.benchmark, part.args, { isQuiet: true, onRecord })
  }

  if (rows.some(({ beside }) => beside === undefined))
    console.log(
      '\nRedis and BullMQ need redis-server on the path. ZooKeeper needs its Debian package and javac.',
    )
  if (jsonFile !== undefined) {
    const shorten = (_: string, value: unknown): unknown =>
      typeof value === 'number' ? Number(value.toPrecision(5)) : value
    writeFileSync(
      jsonFile,
      `${JSON.stringify({ machine, reads, rows } satisfies Results, shorten, 2)}\n`,
    )
  }
  console.log('\nThe full set takes about an hour: npm run bench -- all')
}
