/**
 * The cost of a single write in an ensemble of 2 processes, and of 16.
 *
 *   npm run bench -- many-processes [--checkout <another built checkout>] [--size 1] [--rounds 6]
 *
 * One process that does not lead writes 100 B, one write at a time, at most 500 a second. Every
 * process watches a setting that does not change. All ensembles are warmed up and then take turns.
 * The table shows the medians of the rounds.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import type { Command, Usage } from './many-processes-worker.js'
import { machineLine, median, printTable, quantile } from '../harness/report.js'

const WORKER = fileURLToPath(new URL('./many-processes-worker.js', import.meta.url))
const MANY = 16
/** The compiler needs some thousand writes in each process. */
const WARM_UP_MS = 10_000
const RUN_MS = 2000
/**
 * Observers store their last batch within this time. It counts for the run, and must not slow the
 * next one.
 */
const PAUSE_MS = 250

const { values } = parseArgs({
  options: {
    checkout: { type: 'string' },
    size: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '6' },
  },
})
const size = Number(values.size)
const few = Math.max(2, size)

/** A line of the table. */
interface Line {
  readonly processes: number
  /** The number of other processes that watch the written znode. */
  readonly watchers: number
}

const LINES: readonly Line[] = [
  { processes: few, watchers: 0 },
  ...[0, 1, MANY - 1].map((watchers) => ({ processes: MANY, watchers })),
]

/** The writer comes first. */
type Ensemble = readonly [ChildProcess, ...ChildProcess[]]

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

function write([writer]: Ensemble, watchers: number, durationMs: number): Promise<number[]> {
  return ask(writer, { kind: 'write', path: `/watched-by-${watchers}`, durationMs })
}

async function measure(workers: Ensemble, watchers: number): Promise<Result> {
  const usages = (): Promise<Usage[]> =>
    Promise.all(workers.map((worker) => ask<Usage>(worker, { kind: 'usage' })))
  await usages()
  const latencies = await write(workers, watchers, RUN_MS)
  await delay(PAUSE_MS)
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

const started: ChildProcess[] = []

async function start(checkout: string, dir: string, processes: number): Promise<Ensemble> {
  const workers = Array.from({ length: processes }, () => fork(WORKER, [checkout, dir, `${size}`]))
  started.push(...workers)
  const ids = await Promise.all(workers.map((worker) => answerOf<number>(worker)))
  // The highest ids belong to observers. Leaders answer 0.
  const idOf = (worker: ChildProcess): number => ids[workers.indexOf(worker)]!
  const [writer, ...others] = workers.toSorted((a, b) => idOf(b) - idOf(a))
  for (const watchers of new Set([1, others.length])) {
    const watch: Command = { kind: 'watch', path: `/watched-by-${watchers}` }
    await Promise.all(others.slice(0, watchers).map((other) => ask(other, watch)))
  }
  const ensemble: Ensemble = [writer!, ...others]
  await write(ensemble, others.length, (WARM_UP_MS * processes) / MANY)
  await write(ensemble, 0, WARM_UP_MS / 2)
  return ensemble
}

/** @param rounds The results of each round, one for each line. */
function print(title: string, rounds: readonly (readonly Result[])[]): void {
  const names = LINES.map(({ processes, watchers }) => {
    return `${processes}${watchers > 0 ? `, and ${watchers} watching` : ''}`
  })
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
const own = fileURLToPath(new URL('../../..', import.meta.url))
const checkouts = values.checkout === undefined ? [own] : [resolve(values.checkout), own]
const rounds = checkouts.map((): Result[][] => [])
const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
try {
  const ensembles = checkouts.map(() => new Map<number, Ensemble>())
  for (const [index, checkout] of checkouts.entries()) {
    for (const processes of [few, MANY]) {
      const ensemble = await start(checkout, join(dir, `${index}-${processes}`), processes)
      ensembles[index]!.set(processes, ensemble)
    }
  }
  const runOrder = [...ensembles.entries()]
  // The first ensembles have rested while the later ones warmed up. So round 0 does not count.
  for (let round = 0; round <= Number(values.rounds); round += 1) {
    runOrder.reverse()
    for (const { processes, watchers } of LINES) {
      for (const [index, each] of runOrder) {
        const result = await measure(each.get(processes)!, watchers)
        if (round > 0) (rounds[index]![round - 1] ??= []).push(result)
      }
    }
  }
} finally {
  const living = started.filter(({ exitCode, signalCode }) => (exitCode ?? signalCode) === null)
  for (const worker of living) worker.kill('SIGKILL')
  await Promise.all(living.map((worker) => once(worker, 'exit')))
  await rm(dir, { recursive: true, force: true })
}
for (const [index, checkout] of checkouts.entries())
  print(`${checkout === own ? 'This checkout' : checkout}, size ${size}`, rounds[index] ?? [])
