/**
 * What the names of `open` cost when a program has used each of them once, and keeps no object.
 *
 *   node dist/benchmarks/open/names.js [--client] [--kind queue] [--count 1000]
 *
 * Each measurement has its own process. With `client`, that process also contains the server.
 */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs, promisify } from 'node:util'
import { connect } from '../../lib/client/index.js'
import { serve } from '../../lib/gateway/index.js'
import { join, open } from '../../lib/index.js'
import type { Running, Shared } from '../../lib/index.js'
import { machineLine, printRow, printTable } from '../harness/report.js'

/** Longer than any recipe keeps an unused watch or znode, and than the sweeper's first pass. */
const REST_MS = 90_000
const IDLE_MS = 5000
const OUTSTANDING = 200
const SHORT_MS = 15_000
const HOUR_MS = 3_600_000

const KINDS: Record<string, (shared: Shared, name: string) => Promise<unknown>> = {
  store: (shared, name) => shared.store(name, { ttl: HOUR_MS }).set('key', 1),
  'expired-store': (shared, name) => shared.store(name, { ttl: SHORT_MS }).set('key', 1),
  limit: (shared, name) => shared.limit(name, { limit: 5, interval: HOUR_MS }).consume('key'),
  'expired-limit': (shared, name) =>
    shared.limit(name, { limit: 5, interval: SHORT_MS }).consume('key'),
  queue: async (shared, name) => {
    await shared.queue(name).put(1, { id: 'id' })
    await runOnce((job) => shared.queue(name).work(job))
  },
  topic: async (shared, name) => {
    const subscription = shared.topic(name).subscribe(() => undefined)
    await subscription.ready()
    await shared.topic(name).publish(1)
    await subscription.stop()
  },
  settings: (shared, name) => shared.settings(name, { initial: 1 }),
  lock: (shared, name) => shared.lock(name, () => undefined),
  schedule: (shared, name) => runOnce((job) => shared.schedule(name, '* * * * * *', job)),
  singleton: (shared, name) => runOnce((job) => shared.singleton(name, job)),
  shards: (shared, name) => runOnce((job) => shared.shards(name, 1, job)),
}

const { values } = parseArgs({
  options: {
    client: { type: 'boolean' },
    kind: { type: 'string', multiple: true, default: Object.keys(KINDS) },
    count: { type: 'string', multiple: true, default: ['1000', '10000'] },
    // Only the measured processes get these options.
    dir: { type: 'string' },
    leave: { type: 'boolean' },
  },
})

function runOnce(start: (job: () => void) => Running): Promise<void> {
  return new Promise((resolve) => {
    const running = start(() => resolve(running.stop()))
  })
}

async function collectedHeapBytes(): Promise<number> {
  for (let round = 0; round < 3; round++) await delay(100).then(() => gc!())
  return process.memoryUsage().heapUsed
}

/** Prints the heap, the watches, the busy share of the thread and the znodes. */
async function measure(dir: string, kind: string, count: number): Promise<void> {
  const bareBytes = await collectedHeapBytes()
  const zk = await join({ dir, size: 1, sessionTimeout: 40_000 })
  const gateway = values.client === true ? await serve(zk.replica, { port: 0 }) : undefined
  const client = gateway && (await connect(`127.0.0.1:${gateway.port}`, { sessionTimeout: 40_000 }))
  const shared = await open({ session: client ?? zk, timeout: HOUR_MS })
  let next = 0
  const useNames = async (): Promise<void> => {
    while (next < count) await KINDS[kind]!(shared, `user ${next++}`)
  }
  await Promise.all(Array.from({ length: OUTSTANDING }, useNames))
  if (values.leave === true) process.exit()
  await collectedHeapBytes()
  await delay(REST_MS)
  const mib = ((await collectedHeapBytes()) - bareBytes) / 2 ** 20
  const before = performance.eventLoopUtilization()
  await delay(IDLE_MS)
  const percent = 100 * performance.eventLoopUtilization(before).utilization
  const { watches, znodes } = zk.replica.metrics()
  console.log(`${mib.toFixed(1)} ${watches} ${percent.toFixed(1)} ${znodes}`)
  await shared.close()
  await gateway?.close()
  await zk.close()
}

/**
 * Before the restart, a process exits right after its last use. The next one uses only one of the
 * names.
 */
async function rowOf(kind: string, count: string): Promise<string[]> {
  const dir = await mkdtemp(`${tmpdir()}/vivarium-bench-`)
  const run = async (folder: string, names: string, ...flags: string[]): Promise<string[]> => {
    const args = [`--dir=${dir}/${folder}`, `--kind=${kind}`, `--count=${names}`, ...flags]
    if (values.client === true) args.push('--client')
    const program = ['--expose-gc', fileURLToPath(import.meta.url), ...args]
    return (await promisify(execFile)(process.execPath, program)).stdout.trim().split(' ')
  }
  try {
    await run('restarted', count, '--leave')
    const cells = await Promise.all([run('running', count), run('restarted', '1')])
    return [kind, count, ...cells.flat()]
  } catch (error) {
    process.exitCode = 1
    return [kind, count, String(error)]
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

const unknown = values.kind.find((kind) => !Object.hasOwn(KINDS, kind))
if (unknown !== undefined) {
  console.error(`expected one of ${Object.keys(KINDS).join(', ')}, found ${unknown}`)
  process.exitCode = 2
} else if (values.dir === undefined) {
  const figures = ['heap MiB', 'watches', 'busy %', 'znodes']
  const titles = ['kind of name ', 'names', ...figures, ...figures]
  const columns = titles.map((title) => ({ title, width: title.length }))
  console.log(`${machineLine()}\n\n${REST_MS / 1000} s after the last use, then after a restart.\n`)
  printTable(columns, [])
  // The processes mostly rest, so all kinds run at once.
  for (const count of values.count) {
    const rows = values.kind.map((kind) => rowOf(kind, count))
    for (const row of rows) printRow(columns, await row)
  }
} else await measure(values.dir, values.kind[0]!, Number(values.count[0]))
