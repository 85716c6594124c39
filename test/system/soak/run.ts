/**
 * Runs a web service of four workers under load, with pauses, kills and deployments.
 *
 *   npm run long -- soak [--minutes 30] [--seed 1]
 *   npm run long -- soak --faults 'pause of all,deployment'      only these faults, one right after the other
 *
 * A new process hides the leaks of the old one. So in the middle two thirds of the run no fault
 * ends the voter or the measured observer. The verdict on growth covers that time.
 */
import '../../guard.js'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Random } from '../../../lib/core/base/random.js'
import { eventually } from '../../support.js'
import { expectProgress } from '../../progress.js'
import * as checks from './checks.js'
import { excuseOf, FAULTS, inflict } from './faults.js'
import type { Window } from './faults.js'
import { Fleet } from './fleet.js'
import { Journal, nowMs } from './journal.js'
import { diskBytesOf, rowOf, TITLES, verdictsOf } from './levels.js'
import type { Sample } from './levels.js'
import { Load } from './load.js'

/** The time between two faults. */
const CALM_MS = 12_000
/** In a shorter run the log has not reached its full size. */
const VERDICT_MINUTES_MIN = 30
/** The verdict compares thirds of the samples. */
const VERDICT_SAMPLES_MIN = 15
const SHOWN_MAX = 20

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '30' },
    seed: { type: 'string', default: '1' },
    faults: { type: 'string' },
  },
})
const minutes = Number(values.minutes)
const listed = values.faults?.split(',')
if (!(minutes > 0) || !/^\d+$/.test(values.seed) || listed?.some((name) => !(name in FAULTS))) {
  const names = Object.keys(FAULTS).join(',')
  console.error(`expected --minutes above 0, an integer --seed, and --faults of '${names}'`)
  process.exit(2)
}
// Listed faults run beside other tests. A takeover that outlasts a lease would rightly lose locks.
const sessionTimeoutMs = listed === undefined ? 4000 : 10_000
const requestsPerSecond = listed === undefined ? 12 : 6
const random = new Random(Number(values.seed))
const root = mkdtempSync(join(tmpdir(), 'vivarium-soak-'))
const dir = join(root, 'data')
const journalFile = join(root, 'journal')
writeFileSync(journalFile, '')
const journal = new Journal(journalFile)
const windows: Window[] = []
/** The samples of the time in which the measured processes stay alive. */
const samples: Sample[] = []

const fleet = await Fleet.start({ dir, journalFile, sessionTimeoutMs })
const startMs = nowMs()
try {
  const problems = await soak()
  for (const problem of problems.slice(0, SHOWN_MAX)) console.log(`PROBLEM ${problem}`)
  if (problems.length > 0) process.exitCode = 1
  console.log(process.exitCode === 1 ? `failed with ${problems.length} problems` : 'passed')
} finally {
  await fleet.workers.close()
  rmSync(root, { recursive: true, force: true })
}

async function soak(): Promise<string[]> {
  await fleet.whole()
  const { port } = await fleet.ask(fleet.voter, 'report')
  const loadRandom = random.fork('load')
  const load = new Load(port, requestsPerSecond, (count) => loadRandom.integer(count))
  const problems: string[] = []
  console.log(`minute  requests  failed  ${TITLES}  next fault`)
  try {
    await (listed === undefined ? randomFaults(load) : listedFaults(load, listed))
  } catch (error) {
    problems.push(`the service did not recover: ${String(error)}`)
  }
  await load.stop()
  expectProgress('faults', windows.length, listed?.length ?? minutes / 2)
  expectProgress('answered requests', load.sent - load.failures.length, listed ? 1 : 60 * minutes)
  problems.push(...unexcused(load), ...(await finalProblems(load)), ...fleet.crashes)
  if (listed !== undefined || minutes < VERDICT_MINUTES_MIN) {
    console.log(`A verdict on growth needs a run of ${VERDICT_MINUTES_MIN} minutes.`)
    return problems
  }
  expectProgress('samples', samples.length, VERDICT_SAMPLES_MIN)
  for (const { text, isLevel } of verdictsOf(samples)) {
    console.log(text)
    if (!isLevel) problems.push(text)
  }
  return problems
}

async function listedFaults(load: Load, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await delay(500)
    await sample(load, name, observers()[0] ?? 0)
    await strike(name, observers())
  }
}

async function randomFaults(load: Load): Promise<void> {
  let round: string[] = []
  let measured: number | undefined
  for (let part = 0; part < 1; part = (nowMs() - startMs) / (minutes * 60_000)) {
    await delay(CALM_MS)
    const isMiddle = part > 1 / 6 && part < 5 / 6
    measured = isMiddle ? (measured ?? observers()[0]) : undefined
    const isAllowed = (name: string): boolean => !isMiddle || FAULTS[name]?.ends !== 'voter'
    round = round.filter(isAllowed)
    if (round.length === 0) round = Object.keys(FAULTS).filter(isAllowed)
    const [name = ''] = round.splice(random.integer(round.length), 1)
    const taken = await sample(load, name, measured ?? observers()[0] ?? 0)
    if (isMiddle) samples.push(taken)
    const isSpared = (pid: number): boolean => pid === measured && FAULTS[name]?.ends !== 'none'
    await strike(
      name,
      observers().filter((pid) => !isSpared(pid)),
    )
  }
}

function observers(): number[] {
  return fleet.pids.filter((pid) => pid !== fleet.voter)
}

async function strike(name: string, victims: readonly number[]): Promise<void> {
  const observer = victims[random.integer(victims.length)] ?? 0
  windows.push(await inflict(name, { fleet, observer, pauseMs: 1.5 * sessionTimeoutMs }))
  await fleet.whole()
}

async function sample(load: Load, next: string, measured: number): Promise<Sample> {
  const voter = await fleet.ask(fleet.voter, 'usage')
  const observer = await fleet.ask(measured, 'usage')
  const taken = { voter, observer, diskBytes: diskBytesOf(dir) }
  const counts = `${String(load.sent).padStart(8)}  ${String(load.failures.length).padStart(6)}`
  console.log(`${minuteOf(nowMs()).padStart(6)}  ${counts}  ${rowOf(taken)}  ${next}`)
  return taken
}

/** Prints the failed requests. Returns those that no fault excuses. */
function unexcused({ sent, failures }: Load): string[] {
  const outside = failures.filter((failure) => excuseOf(failure, windows) === undefined)
  const inside = failures.flatMap((failure) => {
    const name = excuseOf(failure, windows)?.name
    return name === undefined ? [] : `${failure.cause} in a ${name}`
  })
  printCounts(
    'faults',
    windows.map(({ name }) => name),
  )
  console.log(`requests: ${sent}`)
  console.log(`failed requests outside the faults: ${outside.length}`)
  printCounts('failed requests inside the faults', inside)
  return outside.map(
    ({ route, key, text, fromMs }) => `/${route}/${key} in minute ${minuteOf(fromMs)}: ${text}`,
  )
}

/**
 * Waits until the service has finished its work and removed its keys, and checks the guarantees.
 */
async function finalProblems({ failures }: Load): Promise<string[]> {
  const endMs = nowMs()
  let problems: string[] = []
  const isAtRest = async (): Promise<boolean> => {
    await delay(500)
    try {
      const { total } = await fleet.ask(fleet.voter, 'report')
      const lines = journal.read()
      problems = [
        ...checks.miscounts(lines, failures, total),
        ...checks.undoneItems(lines),
        ...checks.idleJobs(lines, endMs),
        ...checks.leftovers(await fleet.ask(fleet.voter, 'paths'), failures),
      ]
    } catch (error) {
      problems = [String(error)]
    }
    return problems.length === 0
  }
  // A queue that a stopped process has just emptied is swept after about a minute.
  await eventually('the service comes to rest', isAtRest, 120_000).catch(() => undefined)
  await fleet.whole().catch((error: unknown) => problems.push(String(error)))
  const lines = journal.read()
  const warnings = checks.valuesOf(lines, 'warning').map((text) => text.replaceAll(/\d+/g, 'N'))
  printCounts('warnings', warnings)
  printCounts(
    'checked',
    lines.flatMap(({ kind }) => (kind === 'warning' ? [] : kind)),
  )
  return [...checks.overlaps(lines), ...checks.repetitions(lines), ...problems]
}

function printCounts(title: string, texts: readonly string[]): void {
  console.log(`${title}: ${texts.length}`)
  for (const text of new Set(texts))
    console.log(`${String(texts.filter((each) => each === text).length).padStart(8)}  ${text}`)
}

function minuteOf(atMs: number): string {
  return ((atMs - startMs) / 60_000).toFixed(2)
}
