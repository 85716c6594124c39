/**
 * The night: the receiver of a queue's jobs is down, through a deployment and a kill. Then it
 * returns. The exit code is 1 if a process ends, a call fails, or a job is lost or out of order.
 *
 * Each phase prints the highest figures of any process:
 *
 * - `live`, `heap` and `RSS`, in MiB: the application's heap after a collection at the end, that
 *   heap at any time, and the whole process.
 * - `block`, in ms: the gap between two firings of a 5 ms timer. `no GC` leaves out V8's garbage
 *   collections. `on core` also caps it at the thread's processor time, and suits a busy machine.
 * - `healthy` and the calls, in ms: from the `put` of a healthy job to its run, and of each call.
 *
 *   npm run long -- night [--jobs 100000] [--size 1] [--zookeeper]
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { killAll } from '../../../benchmarks/rivals/redis-server.js'
import { machineLine, printRow, printTable } from '../../../benchmarks/harness/report.js'
import '../../guard.js'
import { freePorts } from '../../support.js'
import { zooKeeperMissing } from '../interop/apache-zookeeper.js'
import type { Message, Order } from './worker.js'
import { startDefaultZooKeeper } from './zookeeper.js'

const PROCESSES = 3
/**
 * Only guards against a hang. On a slow machine, the retries of older jobs keep the newest ones
 * waiting for minutes.
 */
const PHASE_MS_MAX = 1_200_000
const FAULTS_PRINTED = 10
const CALLS = ['healthy', 'put', 'lock', 'limit', 'counts', 'cancel']
const FIGURES = ['s', 'failures', 'live', 'heap', 'RSS', 'block', 'no GC', 'on core', ...CALLS]
const COLUMNS = ['phase     ', ...FIGURES].map((title) => ({
  title,
  width: Math.max(title.length, 5),
}))

const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '100000' },
    size: { type: 'string', default: '1' },
    zookeeper: { type: 'boolean', default: false },
  },
})
const jobs = Number(values.jobs)
if (!Number.isInteger(jobs) || jobs < 1)
  throw new Error(`expected a positive integer for --jobs, found ${values.jobs}`)
if (values.zookeeper && zooKeeperMissing() !== undefined) throw new Error(zooKeeperMissing())
/**
 * Due retries go before newer jobs. So the delay grows with the backlog, and leaves time for
 * healthy jobs.
 */
const retryDelayMs = Math.max(2000, Math.round(0.15 * jobs))
const [dir, port] = [mkdtempSync(join(tmpdir(), 'vivarium-night-')), await freePorts(1)]
const place = values.zookeeper
  ? { connect: `127.0.0.1:${port}` }
  : { dir, size: Number(values.size) }

const workers = new Set<ChildProcess>()
let server: ChildProcess | undefined
const keys = new Map<
  string,
  { put: number; failed: number; arrivals: { step: number; atMs: number }[] }
>()
const totals = { put: 0, failed: 0, arrived: 0 }
const ids = { healthyPut: new Set<string>(), healthyRun: new Set<string>() }
const faults = new Set<string>()
let refusal: string | undefined
/** The highest figures of this phase, and the calls that must succeed once more before it ends. */
let figures: Record<string, number> = {}
let awaited = new Set<string>()

function fault(text: string): void {
  const form = text.replaceAll(/\d+/g, '')
  if (!faults.has(form) && faults.add(form).size <= FAULTS_PRINTED) console.log(`fault: ${text}`)
}

function finish(reason?: string): never {
  if (reason !== undefined) console.log(`fault: ${reason}`)
  const isRight = reason === undefined && faults.size === 0
  if (refusal !== undefined) console.log(`refused: ${refusal}`)
  console.log(
    `\n${isRight ? 'right' : 'fault'}: ${totals.put} jobs of ${keys.size} keys failed ${totals.failed} times, and ${totals.arrived} arrived; ${ids.healthyRun.size} healthy jobs ran; ${Math.round(process.uptime())} s`,
  )
  for (const child of [...workers, server]) child?.kill('SIGKILL')
  rmSync(dir, { recursive: true, force: true, maxRetries: 5 })
  process.exit(isRight ? 0 : 1)
}

function note(name: string, figure: number): void {
  figures[name] = Math.max(figures[name] ?? 0, figure)
}

function onMessage(worker: ChildProcess, message: Message): void {
  if (message.kind === 'answer') worker.emit('answer', message.value)
  else if (message.kind === 'call') {
    note(message.name, message.tookMs)
    awaited.delete(message.name)
  } else if ('id' in message) ids[message.kind].add(message.id)
  else if ('key' in message) {
    const key = keys.get(message.key) ?? { put: 0, failed: 0, arrivals: [] }
    keys.set(message.key, key)
    totals[message.kind] += 1
    if (message.kind === 'arrived') key.arrivals.push(message)
    else key[message.kind] += 1
  } else if (message.kind === 'refusal' && values.zookeeper) {
    refusal ??= message.text
    // A full queue refuses healthy jobs too.
    awaited.delete('healthy')
  } else fault(message.text)
}

async function ask<T>(worker: ChildProcess, order: Order): Promise<T> {
  worker.send(order)
  return (await once(worker, 'answer'))[0] as T
}

const inAll = <T>(call: (worker: ChildProcess, index: number) => Promise<T>): Promise<T[]> =>
  Promise.all([...workers].map(call))

async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await delay(250)
}

const untilFailed = (times: number): Promise<void> =>
  until(() => [...keys.values()].every(({ failed }) => failed >= times))

async function measure(worker: ChildProcess): Promise<void> {
  const measured = await ask<typeof figures>(worker, { kind: 'measure' })
  for (const [name, figure] of Object.entries(measured)) note(name, figure)
}

async function start(): Promise<void> {
  const execArgv = ['--max-old-space-size=512', '--expose-gc']
  const worker = fork(
    new URL('worker.js', import.meta.url),
    [JSON.stringify([place, retryDelayMs])],
    { execArgv },
  )
  workers.add(worker)
  worker.on('message', (message: Message) => onMessage(worker, message))
  worker.on('exit', (code, signal) => {
    if (workers.has(worker)) finish(`a process ended with ${code ?? signal}`)
  })
  await once(worker, 'answer')
}

async function kill(worker: ChildProcess): Promise<void> {
  await measure(worker)
  workers.delete(worker)
  await killAll([worker])
}

async function stop(worker: ChildProcess): Promise<void> {
  if (!(await ask<boolean>(worker, { kind: 'drain' }))) fault('a drain has timed out')
  await kill(worker)
}

/** Stops all that runs, and starts the server and the workers. */
async function startAll(): Promise<void> {
  await inAll(stop)
  if (server !== undefined) await killAll([server])
  if (values.zookeeper) server = await startDefaultZooKeeper(dir, port)
  await Promise.all(Array.from({ length: PROCESSES }, start))
}

/** @param calls These must succeed after `act`. */
async function phase(name: string, act: () => Promise<unknown>, calls = CALLS): Promise<void> {
  const [startMs, failedBefore] = [performance.now(), totals.failed]
  const timer = setTimeout(
    () => finish([`the phase '${name}' does not end`, ...awaited].join(', lacks ')),
    PHASE_MS_MAX,
  )
  await act().catch((error: unknown) => finish(String(error)))
  awaited = new Set(calls)
  await until(() => awaited.size === 0)
  await inAll(measure)
  clearTimeout(timer)
  note('s', (performance.now() - startMs) / 1000)
  note('failures', totals.failed - failedBefore)
  printRow(COLUMNS, [name, ...FIGURES.map((each) => figures[each]?.toFixed(0) ?? '')])
  figures = {}
}

async function backlog(): Promise<number> {
  const counts = await ask<Record<string, number>>([...workers][0]!, { kind: 'counts' })
  return Object.values(counts).reduce((sum, count) => sum + count)
}

console.log(
  `${machineLine()}\n\nThe most in any process: memory in MiB, then blocks and calls in ms.\n`,
)
printTable(COLUMNS, [])
await phase('start', startAll)
await phase('put', () =>
  inAll((worker, index) =>
    ask(worker, { kind: 'put', jobs: Math.floor((jobs + index) / PROCESSES) }),
  ),
)
if (totals.put < (refusal === undefined ? jobs : 1)) fault(`only ${totals.put} jobs were put`)
await phase('retries', () => untilFailed(2))
await phase('deployment', async () => {
  for (const worker of Array.from(workers)) await stop(worker).then(start)
})
await phase('kill', async () => {
  const leads = await inAll((worker) => ask<boolean>(worker, { kind: 'leads' }))
  await kill([...workers].at(leads.indexOf(true))!).then(start)
  await untilFailed(3)
})
// The server must read the txns that close sessions with a backlog. By the end, a snapshot may have
// replaced them.
if (values.zookeeper) await phase('restart', startAll)
await phase('morning', async () => {
  await inAll((worker) => ask(worker, { kind: 'morning' }))
  // A lost job never arrives, so an empty queue ends the wait too.
  await until(async () => totals.arrived >= totals.put || (await delay(2000).then(backlog)) === 0)
})
if (values.zookeeper) await phase('restart', startAll)
await phase(
  'empty',
  async () => {
    await inAll((worker) => ask(worker, { kind: 'rest' }))
    await until(async () => (await backlog()) === 0)
  },
  [],
)

// No process ends in the morning, so no job may arrive twice.
for (const [key, { put, arrivals }] of keys) {
  const steps = arrivals.sort((a, b) => a.atMs - b.atMs).map(({ step }) => step)
  if (steps.length !== put || steps.some((step, at) => step !== at))
    fault(`the ${put} jobs of the key ${key} arrived as [${steps.join(', ')}]`)
}
for (const id of ids.healthyPut) if (!ids.healthyRun.has(id)) fault(`the healthy job ${id} is lost`)
finish()
