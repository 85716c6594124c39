/**
 * The cost of every recipe at its usual size and at ten times that.
 *
 *   node dist/benchmarks/recipes/recipes.js [--checkout <a built checkout>] [--seconds 60]
 *   [beginnings of rows]
 *
 * `seconds` limits the processor time of each row.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { CASES } from './recipe-cases.js'
import type { Cost, Result } from './recipe-process.js'
import { machineLine, printRow, printTable } from '../harness/report.js'

const PROGRAM = fileURLToPath(new URL('recipe-process.js', import.meta.url))
const HANG_MS = 600_000
const COLUMNS = [
  { title: 'recipe, and what grows', width: 44 },
  { title: 'usual', width: 5 },
  { title: 'processor ms', width: 18 },
  { title: 'factor', width: 6 },
  { title: 'longest block ms', width: 18 },
]

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    checkout: { type: 'string', default: fileURLToPath(new URL('../../..', import.meta.url)) },
    seconds: { type: 'string', default: '60' },
  },
})

/** Returns the results of both sizes, as far as the process gets within its time. */
async function resultsOf(title: string): Promise<Result[]> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  const command = [process.execPath, PROGRAM, resolve(values.checkout), dir, title]
  const child = spawn('sh', ['-c', 'ulimit -t "$0" && exec "$@"', values.seconds, ...command], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    timeout: HANG_MS,
    killSignal: 'SIGKILL',
  })
  const results: Result[] = []
  child.on('message', (result: Result) => results.push(result))
  await once(child, 'close')
  await rm(dir, { recursive: true, force: true })
  return [
    ...results,
    child.killed ? 'hangs' : child.signalCode === 'SIGKILL' ? 'over the limit' : 'crash',
  ]
}

function cellsOf([usual, large]: readonly Result[]): string[] {
  if (typeof usual !== 'object') return [String(usual)]
  const pair = (field: keyof Cost): string =>
    [usual, large]
      .map((result) => (typeof result === 'object' ? Math.round(result[field]) : result))
      .map((figure) => figure?.toLocaleString('en'))
      .join(' → ')
  const factor = typeof large === 'object' ? (large.cpuMs / usual.cpuMs).toFixed(1) : ''
  return [pair('cpuMs'), factor, pair('blockedMs')]
}

console.log(
  `${machineLine()}\n\nEach cell has the figure at the usual size, and at ten times that.\n`,
)
printTable(COLUMNS, [])
for (const [title, { size }] of Object.entries(CASES)) {
  if (positionals.length > 0 && !positionals.some((start) => title.startsWith(start))) continue
  printRow(COLUMNS, [title, size.toLocaleString('en'), ...cellsOf(await resultsOf(title))])
}
