/**
 * `vivarium/client` beside node-zookeeper-client: reads and writes, the cost of import and connect,
 * and 5,000 idle sessions. `--checkout <folder>` adds the client of another built checkout.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { connect } from '../../lib/client/index.js'
import { startZooKeeper, zooKeeperMissing } from '../../test/system/interop/apache-zookeeper.js'
import { rootPath } from '../../test/support.js'
import type { Figures, Task } from './client-process.js'
import { machineLine, median, printTable } from '../harness/report.js'

const ENTRY = 'dist/module/client.js'
/** An even number, so that both checkouts go first equally often. */
const ROUNDS = 6
const ROUND_MS = 700
const STARTS = 9
const SESSIONS = 5000
const IDLE_MS = 15_000
const MB = 1e6
const CASES = [
  { isRead: true, outstanding: 1 },
  { isRead: true, outstanding: 1000 },
  { isRead: false, outstanding: 1 },
  { isRead: false, outstanding: 1000 },
]

interface Contender {
  readonly name: string
  readonly library: string | undefined
}

class BenchProcess {
  readonly #child: ChildProcess = fork(fileURLToPath(new URL('client-process.js', import.meta.url)))

  get pid(): number {
    return this.#child.pid ?? 0
  }

  async do(task: Task): Promise<Figures> {
    this.#child.send(task)
    const done = new AbortController()
    const [answer] = await Promise.race([
      once(this.#child, 'message', done),
      once(this.#child, 'exit', done),
    ]).finally(() => done.abort())
    if (typeof answer !== 'object' || answer === null)
      throw new Error('a process of the benchmark has ended')
    return answer as Figures
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL')
    await once(this.#child, 'exit')
  }
}

const { checkout } = parseArgs({ options: { checkout: { type: 'string' } }, strict: false }).values
const OURS: Contender = { name: 'vivarium', library: pathToFileURL(rootPath(ENTRY)).href }
const contenders: Contender[] = [OURS, { name: 'node-zookeeper-client', library: undefined }]
if (typeof checkout === 'string') {
  const entry = resolve(checkout, ENTRY)
  if (existsSync(entry)) contenders.push({ name: checkout, library: pathToFileURL(entry).href })
  else console.log(`${checkout} has no ${ENTRY}, so it is left out`)
}

console.log(machineLine())
await withReplicas(async ([port]) => {
  await rates('three replicas', `127.0.0.1:${port}`)
  await starts(`127.0.0.1:${port}`)
})
await withReplicas(manySessions)
if (zooKeeperMissing() === undefined) {
  const apache = await startZooKeeper()
  await rates('one Apache ZooKeeper without fsync', `127.0.0.1:${apache.port}`)
  await apache.stop()
} else console.log(`\nApache ZooKeeper is left out: ${zooKeeperMissing()}`)

async function withReplicas(
  use: (ports: number[], pids: number[]) => Promise<void>,
): Promise<void> {
  const dir = mkdtempSync(join(tmpdir(), 'vivarium-bench-'))
  const folder = pathToFileURL(rootPath('dist/module/')).href
  const replicas = [1, 2, 3].map(() => new BenchProcess())
  try {
    const served = await Promise.all(replicas.map((one) => one.do({ kind: 'serve', folder, dir })))
    await use(
      served.map(({ count }) => count),
      replicas.map(({ pid }) => pid),
    )
  } finally {
    await Promise.all(replicas.map((one) => one.stop()))
    rmSync(dir, { recursive: true })
  }
}

async function starts(servers: string): Promise<void> {
  const figures = contenders.map((): Figures[] => [])
  for (let start = 0; start < STARTS; start += 1) {
    for (const [index, { library }] of contenders.entries()) {
      const client = new BenchProcess()
      figures[index]?.push(await client.do({ kind: 'connect', library, servers }))
      await client.stop()
    }
  }
  const rows = contenders.map(({ name }, index) => {
    const of = (key: keyof Figures): number => median(figures[index]?.map((one) => one[key]) ?? [])
    return [name, of('ms').toFixed(1), of('cpuMs').toFixed(1), (of('bytes') / MB).toFixed(1)]
  })
  print(['import and connect', 'ms', 'processor ms', 'MB'], rows)
}

async function rates(title: string, servers: string): Promise<void> {
  const zk = await connect(servers)
  await zk.create('/bench', Buffer.alloc(100))
  await zk.close()
  const clients = contenders.map(() => new BenchProcess())
  for (const [index, { library }] of contenders.entries())
    await clients[index]?.do({ kind: 'connect', library, servers })
  const rows: string[][] = []
  for (const one of CASES) {
    const figures = clients.map((): Figures[] => [])
    // The first round warms up, and the order changes with each round.
    for (let round = 0; round <= ROUNDS; round += 1) {
      const order = round % 2 === 0 ? [...clients.entries()] : [...clients.entries()].reverse()
      for (const [index, client] of order) {
        const result = await client.do({ kind: 'run', ...one, ms: ROUND_MS })
        if (round > 0) figures[index]?.push(result)
      }
    }
    const perSecond = figures.map((all) => median(all.map(({ count, ms }) => (1000 * count) / ms)))
    const micros = figures.map((all) =>
      median(all.map(({ count, cpuMs }) => (1000 * cpuMs) / count)),
    )
    const cells = perSecond.map(
      (rate, index) => `${whole(rate)}/s, ${micros[index]?.toFixed(1)} µs`,
    )
    const [own = 0, other = 0] = perSecond
    const name = `${one.isRead ? 'reads' : 'writes'}, ${whole(one.outstanding)} outstanding`
    rows.push([name, ...cells, (own / other).toFixed(2)])
  }
  await Promise.all(clients.map((client) => client.stop()))
  print([title, ...contenders.map(({ name }) => name), 'ratio'], rows)
  console.log('µs: processor time of the client for one request')
}

async function manySessions(ports: number[], pids: number[]): Promise<void> {
  const servers = ports.map((port) => `127.0.0.1:${port}`).join(',')
  const client = new BenchProcess()
  await client.do({ kind: 'connect', library: OURS.library, servers })
  const bytesBefore = pids.map(residentBytes)
  const opened = await client.do({ kind: 'open', count: SESSIONS })
  await delay(IDLE_MS / 3)
  const [cpuBefore, zxidBefore] = [pids.map(cpuMsOf), await zxidAt(servers)]
  const idle = await client.do({ kind: 'idle', ms: IDLE_MS })
  const row = (name: string, bytes: number, cpuMs: number): string[] => {
    return [name, (bytes / MB).toFixed(0), ((100 * cpuMs) / idle.ms).toFixed(1)]
  }
  const rows = pids.map((pid, index) => {
    const bytes = residentBytes(pid) - (bytesBefore[index] ?? 0)
    return row(`replica ${index + 1}`, bytes, cpuMsOf(pid) - (cpuBefore[index] ?? 0))
  })
  // Two of the txns are those of the measurement.
  const txns = (await zxidAt(servers)) - 2 - zxidBefore
  await client.stop()
  rows.push(row('one process with all clients', opened.bytes, idle.cpuMs))
  print([`${whole(SESSIONS)} idle sessions, timeout 10 s`, 'more MB', '% of a core'], rows)
  console.log(
    `opened in ${whole(opened.ms)} ms; ${txns} txns in ${IDLE_MS / 1000} s; ${idle.count} leases lapsed`,
  )
}

/** At a gateway, the id of a session is the zxid of its first txn. */
async function zxidAt(servers: string): Promise<number> {
  const zk = await connect(servers)
  await zk.close()
  return Number(zk.id)
}

function residentBytes(pid: number): number {
  return Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]) * 1024
}

function cpuMsOf(pid: number): number {
  const nsOf = (task: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'latin1'), 10)
  return readdirSync(`/proc/${pid}/task`).reduce((sum, task) => sum + nsOf(task), 0) / 1e6
}

function whole(value: number): string {
  return Math.round(value).toLocaleString('en-US')
}

function print(titles: readonly string[], rows: readonly (readonly string[])[]): void {
  const columns = titles.map((title, index) => {
    return { title, width: Math.max(title.length, ...rows.map((row) => row[index]?.length ?? 0)) }
  })
  console.log()
  printTable(columns, rows)
}
