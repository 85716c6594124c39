/**
 * The service of `examples/reports/` in three workers, through kills and a deployment. The exit
 * code is 1 if a guarantee is broken.
 *
 *   npm run long -- reports [--kills 100]
 */
import { randomInt } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import '../../guard.js'
import { startWorkers } from '../../../lib/cluster/index.js'
import { open } from '../../../lib/index.js'
import { eventually, freePorts, pause, rootPath } from '../../support.js'
import { expectProgress } from '../../progress.js'
import { Customers, PERIOD_MS, STUCK_MS } from './customers.js'
import type { Start } from './journal.js'
import { judge } from './verdict.js'

/** A longer run would complete more jobs than the service keeps. */
const MAX_KILLS = 300
const CUSTOMERS_OF_EACH_KIND = 6

const { values } = parseArgs({ options: { kills: { type: 'string', default: '100' } } })
const kills = Number(values.kills)
if (!Number.isInteger(kills) || kills < 1 || kills > MAX_KILLS) {
  console.error(`--kills must be a whole number from 1 to ${MAX_KILLS}, not ${values.kills}`)
  process.exit(2)
}
const root = mkdtempSync(join(tmpdir(), 'vivarium-reports-'))
process.once('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 9 }))
process.once('SIGINT', () => process.exit(1))

const [dir, journal, port] = [join(root, 'data'), join(root, 'journal'), await freePorts(1)]
const workers = await startWorkers({
  workers: 3,
  dir,
  exec: rootPath('dist/examples/reports/service.js'),
  execArgv: ['--import', new URL('journal.js', import.meta.url).href],
  env: { PORT: String(port), JOURNAL: journal },
})
const customers = new Customers(port)
const killed = new Set<number | undefined>()
let killedLeaders = 0

const log = (line: string): void => console.log(`${process.uptime().toFixed(0)} s: ${line}`)
const ready = (): ReturnType<typeof workers.status> =>
  workers.status().filter(({ state, pid }) => state === 'ready' && !killed.has(pid))

function readStarts(): Start[] {
  const lines = readFileSync(journal, 'utf8').split('\n').slice(0, -1)
  return lines.map((line) => JSON.parse(line) as Start)
}

/** Kills that worker, or a random one if it is not ready. */
function kill(pid: number | undefined, when: string): void {
  const all = ready()
  const victim = all.find((worker) => worker.pid === pid) ?? all[randomInt(all.length)]!
  process.kill(victim.pid!, 'SIGKILL')
  killed.add(victim.pid)
  if (victim.leads) killedLeaders += 1
  log(`kill ${killed.size} hits ${victim.leads ? 'the leader' : 'another worker'} ${when}`)
}

async function killAtScheduledTime(): Promise<void> {
  await pause(PERIOD_MS - (Date.now() % PERIOD_MS) + randomInt(30))
  kill(undefined, 'while schedules are due')
}

async function killAfterCancel(): Promise<void> {
  const id = await customers.export(`victim-${killed.size}`)
  await customers.untilProgress(id)
  const { pid } = readStarts().findLast((start) => start.id === id)!
  await customers.cancel(id)
  kill(pid, 'whose job was just cancelled')
}

async function killLeader(): Promise<void> {
  await pause(randomInt(1000))
  kill(ready().find(({ leads }) => leads)?.pid, 'at a random time')
}

async function disturb(): Promise<void> {
  const ways = [killAtScheduledTime, killAfterCancel, killLeader]
  while (killed.size < kills) {
    await eventually('three workers are ready', () => ready().length === 3, STUCK_MS)
    if (killed.size === Math.floor(kills / 2)) {
      await workers.restart()
      log('a deployment has replaced all workers')
    }
    await ways[killed.size % ways.length]!()
  }
  await pause(2 * PERIOD_MS)
}

/** Cancels a third of the exports: before, during or just after their run. */
async function exportReports(customer: string): Promise<void> {
  while (killed.size < kills) {
    const id = await customers.export(customer)
    if (randomInt(3) === 0) await pause(randomInt(3000)).then(() => customers.cancel(id))
    if (customers.expected.has(id)) await customers.download(id)
  }
}

try {
  const end = disturb()
  await Promise.all(
    Array.from({ length: CUSTOMERS_OF_EACH_KIND }).flatMap((_, index) => [
      exportReports(`visitor-${index}`),
      customers.subscribe(`subscriber-${index}`, end),
    ]),
  )
  await using shared = await open({ dir })
  const queue = shared.queue('reports')
  for (const until = Date.now() + STUCK_MS; Date.now() < until; await pause(500)) {
    const { waiting, delayed, running } = await queue.counts()
    if (waiting + delayed + running === 0) break
  }
  const { counts, faults } = await judge(queue, customers, readStarts())
  console.table({ kills, 'killed leaders': killedLeaders, ...counts })
  for (const [fault, ids] of Object.entries(faults)) {
    console.log(`${fault}: ${ids.length}`, ...ids.slice(0, 10))
    if (ids.length > 0) process.exitCode = 1
  }
  for (const name of ['completed', 'scheduled times', 'downloads', 'cancelled'])
    expectProgress(name, counts[name] ?? 0, kills / 10)
} finally {
  await workers.close()
}
