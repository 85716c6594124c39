/**
 * Apache ZooKeeper as a contender: three servers with the settings of production, on the same disk,
 * and for each server a process with ZooKeeper's own Java client.
 */
import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Interface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { fourLetterWord, zooKeeperMissing } from '../../test/system/interop/apache-zookeeper.js'
import '../../test/guard.js'
import { freePorts } from '../../test/support.js'
import type { Run, RunResult } from '../harness/run.js'

const JAR = '/usr/share/java/zookeeper.jar'
const CURATOR_JARS = ['curator-client', 'curator-framework', 'curator-recipes', 'guava'].map(
  (name) => `/usr/share/java/${name}.jar`,
)
const SOURCES = fileURLToPath(new URL('../../../benchmarks/rivals/', import.meta.url))
const SIZE = 3
const START_TIMEOUT_MS = 180_000

/** Why there is no comparison on this machine; `undefined` if there is one. */
export function comparisonMissing(): string | undefined {
  const missing = zooKeeperMissing()
  if (missing !== undefined) return missing
  const directories = (process.env['PATH'] ?? '').split(':')
  const hasCompiler = directories.some((directory) => existsSync(join(directory, 'javac')))
  return hasCompiler ? undefined : 'no javac on the path: install default-jdk-headless'
}

export function hasCurator(): boolean {
  return CURATOR_JARS.every((jar) => existsSync(jar))
}

/** @param dir Has the compiled clients. */
const classPathOf = (dir: string): string => [JAR, ...CURATOR_JARS, dir].join(':')
const clientClass = (): string => (hasCurator() ? 'CachingClient' : 'ZooKeeperClient')

interface Place {
  readonly dir: string
  readonly id: number
  readonly port: number
  /** The lines of the configuration that list the servers. */
  readonly members: readonly string[]
}

/** One server with its client. */
export class ZooKeeperMember {
  readonly isLeader: boolean
  readonly ready: Promise<unknown>
  readonly #place: Place
  readonly #client: ChildProcess
  readonly #lines: Interface
  #server: ChildProcess

  constructor(place: Place, server: ChildProcess, isLeader: boolean) {
    this.#place = place
    this.#server = server
    this.#client = startJava(
      [
        '-cp',
        classPathOf(dirname(place.dir)),
        clientClass(),
        `127.0.0.1:${place.port}`,
        String(place.id),
      ],
      'pipe',
    )
    this.#lines = createInterface({ input: this.#client.stdout! })
    this.ready = once(this.#lines, 'line')
    this.isLeader = isLeader
  }

  /** The processor time of the server's living threads. */
  get cpuMs(): number {
    const tasks = `/proc/${this.#server.pid}/task`
    const nsOf = (task: string): number =>
      Number.parseInt(readFileSync(join(tasks, task, 'schedstat'), 'latin1'), 10)
    return readdirSync(tasks).reduce((sum, task) => sum + nsOf(task), 0) / 1e6
  }

  get residentBytes(): number {
    const status = readFileSync(`/proc/${this.#server.pid}/status`, 'latin1')
    return Number(/VmRSS:\s*(\d+)/.exec(status)?.[1]) * 1024
  }

  async fill(znodes: number): Promise<void> {
    this.#client.stdin?.write(`fill ${znodes}\n`)
    await once(this.#lines, 'line')
  }

  /** Writes to the znodes of `fill` until this member is closed. */
  load(znodes: number): void {
    this.#client.stdin?.write(`load ${znodes}\n`)
  }

  /**
   * Kills server and client, and starts the server again. Returns the ms until it accepts clients.
   */
  async restart(isDataLost: boolean): Promise<number> {
    await this.close()
    if (isDataLost) rmSync(join(this.#place.dir, 'data'), { recursive: true })
    const begun = performance.now()
    this.#server = startServer(this.#place)
    await untilServing(this.#server, this.#place)
    return performance.now() - begun
  }

  async run(run: Run): Promise<RunResult> {
    const {
      outstanding,
      bytes,
      durationMs,
      isRead = false,
      readsPerWrite = 0,
      isCached = false,
    } = run
    this.#client.stdin?.write(
      `${outstanding} ${bytes} ${durationMs} ${isRead} ${readsPerWrite} ${isCached}\n`,
    )
    const [line] = (await once(this.#lines, 'line')) as [string]
    const [requests = 0, tookMs = 0, medianMs = 0, p99Ms = 0, longestMs = 0] = line
      .split(' ')
      .map(Number)
    return { requests, tookMs, medianMs, p99Ms, longestMs }
  }

  async close(): Promise<void> {
    for (const child of [this.#client, this.#server]) {
      if (child.exitCode !== null || child.signalCode !== null) continue
      const gone = once(child, 'exit')
      child.kill('SIGKILL')
      await gone
    }
  }
}

/** Resolves when all three serve. */
export async function startZooKeepers(dir: string): Promise<ZooKeeperMember[]> {
  const source = join(SOURCES, `${clientClass()}.java`)
  execFileSync('javac', ['-cp', classPathOf(dir), '-sourcepath', SOURCES, '-d', dir, source], {
    stdio: 'pipe',
  })
  const ids = Array.from({ length: SIZE }, (_, index) => index + 1)
  const first = await freePorts(3 * SIZE)
  const portOf = (id: number): number => first + id - 1
  const members = ids.map((id) => {
    return `server.${id}=127.0.0.1:${portOf(id) + SIZE}:${portOf(id) + 2 * SIZE};127.0.0.1:${portOf(id)}`
  })
  return Promise.all(
    ids.map(async (id) => {
      const place = { dir: join(dir, String(id)), id, port: portOf(id), members }
      const server = startServer(place)
      const mode = await untilServing(server, place)
      const member = new ZooKeeperMember(place, server, mode === 'leader')
      await member.ready
      return member
    }),
  )
}

function startServer({ dir, id, members }: Place): ChildProcess {
  const data = join(dir, 'data')
  mkdirSync(data, { recursive: true })
  writeFileSync(join(data, 'myid'), String(id))
  const configuration = join(dir, 'zoo.cfg')
  const lines = [
    'tickTime=2000',
    'initLimit=10',
    'syncLimit=5',
    `dataDir=${data}`,
    'admin.enableServer=false',
    '4lw.commands.whitelist=srvr',
    ...members,
  ]
  writeFileSync(configuration, `${lines.join('\n')}\n`)
  const log = openSync(join(dir, 'log'), 'a')
  const main = 'org.apache.zookeeper.server.quorum.QuorumPeerMain'
  return startJava(['-cp', JAR, '-Dzookeeper.jmx.log4j.disable=true', main, configuration], log)
}

function startJava(more: readonly string[], output: 'pipe' | number): ChildProcess {
  return spawn('java', ['-Xmx1g', ...more], {
    stdio: ['pipe', output, typeof output === 'number' ? output : 'ignore'],
  })
}

async function untilServing(server: ChildProcess, { dir, port }: Place): Promise<string> {
  const log = join(dir, 'log')
  const end = performance.now() + START_TIMEOUT_MS
  for (;;) {
    if (server.exitCode !== null || performance.now() > end) {
      throw new Error(`ZooKeeper does not serve: ${readFileSync(log, 'utf8').slice(-2000)}`)
    }
    const answer = await fourLetterWord(port, 'srvr').catch(() => '')
    const mode = /Mode: (leader|follower)/.exec(answer)?.[1]
    if (mode !== undefined) return mode
    await delay(100)
  }
}
