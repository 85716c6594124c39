/**
 * The cost of a single write in an ensemble of 2 processes, and of 16.
 *
 *   npm run bench -- many-processes [--checkout <another built checkout>] [--size 1] [--rounds 3]
 *
 * One process that does not lead writes 100 B, one write at a time, at most 500 a second. Every process watches a
 * setting that does not change. The checkouts take turns, and the table shows the medians of the rounds.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import type { Command, Usage } from './many-processes-worker.js'
import { machineLine, median, printTable, quantile } from './report.js'

const WORKER = fileURLToPath(new URL('./many-processes-worker.js', import.meta.url))
const WARM_UP_MS = 4000
const RUN_MS = 2000

const { values } = parseArgs({
  options: {
    checkout: { type: 'string' },
    size: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '3' },
  },
})
const size = Number(values.size)
const few = Math.max(2, size)

/** The lines of the table, by the number of processes. A line is the number of processes that watch the writes. */
const WATCHERS: ReadonlyMap<number, readonly number[]> = new Map([
  [few, [0]],
  [16, [0, 1, 15]],
])

interface Result {
  readonly perSecond: number
  readonly medianMs: number
  readonly p99Ms: number
  readonly cpuMs: number
  readonly diskBytes: number
  /** The median time from the call of a write to a watch event in another process. */
  readonly watchMs: number
}

function answerOf<T>(worker: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    const onExit = (code: number | null): void => reject(new Error(`a worker ended with ${code}`))
    worker.once('exit', onExit).once('message', (answer) => {
      worker.off('exit', onExit)
      resolve(answer as T)
    })
  })
}

function ask<T>(worker: ChildProcess, command: Command): Promise<T> {
  worker.send(command)
  return answerOf<T>(worker)
}

async function measure(workers: readonly ChildProcess[], writer: ChildProcess): Promise<Result> {
  const usages = (): Promise<Usage[]> =>
    Promise.all(workers.map((worker) => ask<Usage>(worker, { kind: 'usage' })))
  await usages()
  const latencies = await ask<number[]>(writer, { kind: 'write', durationMs: RUN_MS })
  const used = await usages()
  const perWrite = (what: 'cpuMs' | 'diskBytes'): number =>
    used.reduce((sum, usage) => sum + usage[what], 0) / latencies.length
  return {
    perSecond: (latencies.length * 1000) / RUN_MS,
    medianMs: median(latencies),
    p99Ms: quantile(latencies, 0.99),
    cpuMs: perWrite('cpuMs'),
    diskBytes: perWrite('diskBytes'),
    watchMs: median(used.flatMap(({ watchMs }) => watchMs)),
  }
}

/** Starts an ensemble, and returns a result for each number of watchers. */
async function runEnsemble(checkout: string, processes: number): Promise<Result[]> {
  const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
  const workers = Array.from({ length: processes }, () => fork(WORKER, [checkout, dir, `${size}`]))
  const exits = workers.map((worker) => once(worker, 'exit'))
  try {
    const ids = await Promise.all(workers.map((worker) => answerOf<number>(worker)))
    // The highest ids belong to observers. Leaders answer 0.
    const [writer, ...others] = workers.toSorted(
      (a, b) => ids[workers.indexOf(b)]! - ids[workers.indexOf(a)]!,
    )
    await ask(writer!, { kind: 'write', durationMs: WARM_UP_MS })
    const results: Result[] = []
    for (const watchers of WATCHERS.get(processes) ?? []) {
      await Promise.all(others.slice(0, watchers).map((other) => ask(other, { kind: 'watch' })))
      results.push(await measure(workers, writer!))
    }
    return results
  } finally {
    for (const worker of workers) worker.kill('SIGKILL')
    await Promise.all(exits)
    await rm(dir, { recursive: true, force: true })
  }
}

/** @param rounds The results of each round, one for each line. */
function print(title: string, rounds: readonly (readonly Result[])[]): void {
  const names = [...WATCHERS].flatMap(([processes, lines]) =>
    lines.map((watchers) => `${processes}${watchers > 0 ? `, and ${watchers} watching` : ''}`),
  )
  const figure = (line: number, what: keyof Result): number =>
    median(rounds.map((round) => round[line]![what]))
  const ratio = (what: keyof Result): string => (figure(1, what) / figure(0, what)).toFixed(1)
  console.log(`\n${title}\n`)
  printTable(
    [
      { title: 'processes', width: 20 },
      { title: 'writes /s', width: 9 },
      { title: 'median ms', width: 9 },
      { title: 'p99 ms', width: 7 },
      { title: 'processor ms per write', width: 22 },
      { title: 'KB to disk per write', width: 20 },
      { title: 'ms until a watch', width: 16 },
    ],
    names.map((name, line) => [
      name,
      figure(line, 'perSecond').toFixed(0),
      figure(line, 'medianMs').toFixed(2),
      figure(line, 'p99Ms').toFixed(1),
      figure(line, 'cpuMs').toFixed(2),
      (figure(line, 'diskBytes') / 1000).toFixed(0),
      line > 1 ? figure(line, 'watchMs').toFixed(2) : '',
    ]),
  )
  console.log(
    `\n16 against ${few}: ${ratio('cpuMs')} times the processor time, ${ratio('medianMs')} times the median`,
  )
}

console.log(machineLine())
const own = fileURLToPath(new URL('../..', import.meta.url))
const checkouts = values.checkout === undefined ? [own] : [resolve(values.checkout), own]
const rounds = checkouts.map((): Result[][] => [])
for (let round = 0; round < Number(values.rounds); round += 1) {
  for (const [index, checkout] of checkouts.entries()) {
    const results: Result[] = []
    for (const processes of WATCHERS.keys())
      results.push(...(await runEnsemble(checkout, processes)))
    rounds[index]?.push(results)
  }
}
for (const [index, checkout] of checkouts.entries())
  print(`${checkout === own ? 'This checkout' : checkout}, size ${size}`, rounds[index] ?? [])
