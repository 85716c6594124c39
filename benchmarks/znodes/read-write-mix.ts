/**
 * The measure of ZooKeeper's paper: operations a second at 2, 10 and 100 reads per write, with 1
 * KiB.
 *
 *   npm run bench -- read-write-mix [--checkout <another built checkout>]
 *
 * Each contender has three replicas, and at each of them a client that keeps many requests
 * outstanding. The contenders take turns. Ratios are taken within a round, and the table shows
 * their median and range.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { Member } from '../harness/member.js'
import { machineLine, median, printTable, spread } from '../harness/report.js'
import { perSecondOf } from '../harness/run.js'
import type { Writer } from '../harness/run.js'
import { comparisonMissing, startZooKeepers } from '../rivals/zookeeper.js'

const READS_PER_WRITE = [2, 10, 100]
const OUTSTANDING = 1000
const SIZE = 3
/** An even number, so that both checkouts go first equally often. */
const ROUNDS = 6
const RUN_MS = 1000
/** Checkpoints and snapshots follow a run. They must not slow the next contender. */
const PAUSE_MS = 300
/**
 * A rate is steady if the median of this many rounds is at most `STEADY_GROWTH` times that of the
 * rounds before.
 */
const STEADY_ROUNDS = 3
const STEADY_GROWTH = 1.05
const WARM_UP_MS_MAX = 60_000

type Ensemble = readonly Writer[]

async function rateOf(ensemble: Ensemble, readsPerWrite: number): Promise<number> {
  const run = { outstanding: OUTSTANDING, bytes: 1024, durationMs: RUN_MS, readsPerWrite }
  return perSecondOf(await Promise.all(ensemble.map((member) => member.run(run))))
}

/** Returns the rate of each mix. */
async function runMixes(ensemble: Ensemble): Promise<number[]> {
  const rates: number[] = []
  for (const readsPerWrite of READS_PER_WRITE) rates.push(await rateOf(ensemble, readsPerWrite))
  return rates
}

/** Runs all mixes until none of them gets faster any more. */
async function warmJava(ensemble: Ensemble): Promise<void> {
  const start = performance.now()
  const rounds: number[][] = []
  const rate = (mix: number, back: number): number =>
    median(
      rounds
        .slice(-back * STEADY_ROUNDS)
        .slice(0, STEADY_ROUNDS)
        .map((round) => round[mix]!),
    )
  let isSteady = false
  while (!isSteady && performance.now() < start + WARM_UP_MS_MAX) {
    rounds.push(await runMixes(ensemble))
    isSteady =
      rounds.length >= 3 * STEADY_ROUNDS &&
      READS_PER_WRITE.every((_, mix) => rate(mix, 1) <= STEADY_GROWTH * rate(mix, 2))
  }
  const seconds = Math.round((performance.now() - start) / 1000)
  const thousands = rounds.map(([first = 0]) => Math.round(first / 1000)).join(' ')
  console.log(`\nZooKeeper's rate was ${isSteady ? 'steady' : 'NOT steady'} after ${seconds} s.`)
  console.log(`Thousands a second at ${READS_PER_WRITE[0]} reads per write: ${thousands}`)
}

async function compare(own: Ensemble, rivals: ReadonlyMap<string, Ensemble>): Promise<void> {
  const contenders = [own, ...rivals.values()]
  const rates = READS_PER_WRITE.map(() => contenders.map((): number[] => []))
  const runOrder = [...contenders.entries()]
  // The first contenders have rested while the later ones warmed up. So round 0 does not count.
  for (let round = 0; round <= ROUNDS; round += 1) {
    if (values.checkout !== undefined) runOrder.unshift(...runOrder.splice(1, 1))
    for (const [mix, readsPerWrite] of READS_PER_WRITE.entries()) {
      for (const [index, ensemble] of runOrder) {
        await delay(PAUSE_MS)
        const rate = await rateOf(ensemble, readsPerWrite)
        if (round > 0) rates[mix]![index]!.push(rate)
      }
    }
  }
  const text = (each: readonly number[]): string => Math.round(median(each)).toLocaleString('en')
  console.log('\nOperations per second, and their ratio to those of each rival (more is faster).\n')
  printTable(
    [
      { title: 'reads per write', width: 15 },
      { title: 'per second', width: 10 },
      ...[...rivals.keys()].flatMap((name) => [
        { title: `${name} /s`, width: 17 },
        { title: `× ${name}`, width: 18 },
      ]),
    ],
    rates.map(([ours = [], ...others], mix) => [
      `${READS_PER_WRITE[mix]}`,
      text(ours),
      ...others.flatMap((its) => [text(its), spread(its.map((rate, at) => ours[at]! / rate))]),
    ]),
  )
}

const { values } = parseArgs({ options: { checkout: { type: 'string' } } })
console.log(machineLine())
const dir = await mkdtemp(join(tmpdir(), 'vivarium-bench-'))
const started: Writer[] = []

async function startVivarium(name: string, checkout: string): Promise<Ensemble> {
  const options = { dir: join(dir, name), size: SIZE }
  const members = Array.from({ length: SIZE }, () => new Member(options, checkout))
  started.push(...members)
  await Promise.all(members.map((member) => member.joined()))
  await runMixes(members)
  await runMixes(members)
  return members
}

try {
  const own = await startVivarium('own', fileURLToPath(new URL('../../..', import.meta.url)))
  const rivals = new Map<string, Ensemble>()
  if (values.checkout !== undefined)
    rivals.set('other checkout', await startVivarium('other', resolve(values.checkout)))
  const missing = comparisonMissing()
  if (missing === undefined) {
    const servers = await startZooKeepers(join(dir, 'zookeeper'))
    started.push(...servers)
    await warmJava(servers)
    rivals.set('ZooKeeper', servers)
  } else console.log(`\nWithout ZooKeeper: ${missing}`)
  await compare(own, rivals)
} finally {
  await Promise.all(started.map((writer) => writer.close()))
  await rm(dir, { recursive: true, force: true })
}
