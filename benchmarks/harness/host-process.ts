/** A process that loads the published library, joins, and does tasks that each give one figure. */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type * as Library from '../../lib/index.js'

/** The files that applications load. They start faster than the modules in `dist/lib`. */
export const PUBLISHED: string = new URL('../../module/index.js', import.meta.url).href
export const IDLE_MS = 20_000
const FOLLOW_MS = 3000
const OPERATIONS_PER_MULTI = 1000

export interface Start {
  readonly importMs: number
  readonly joinMs: number
  /** Processor time of all threads until `join` resolved. */
  readonly cpuMs: number
  /** How often a leader has synchronized the replica, and how often that took a snapshot. */
  readonly synchronizations: number
  readonly snapshots: number
  readonly id: number
  readonly isLeader: boolean
}

type Task = 'idle' | 'follow' | 'write' | 'fill' | 'load' | 'loaded' | 'wait'

/** One process and its answers. */
export class Host {
  readonly #child: ChildProcess
  readonly joined: Promise<Start>

  constructor(dir: string, size: number) {
    this.#child = fork(fileURLToPath(import.meta.url), [dir, String(size)], {
      execArgv: ['--no-warnings'],
    })
    this.joined = this.#answer()
  }

  ask(task: Task, znodes = 0): Promise<number> {
    this.#child.send([task, znodes])
    return this.#answer()
  }

  async end(signal?: 'SIGKILL'): Promise<void> {
    const exited = new Promise((resolve) => this.#child.once('exit', resolve))
    if (signal === undefined) this.#child.disconnect()
    else this.#child.kill(signal)
    await exited
  }

  #answer<T>(): Promise<T> {
    return new Promise((resolve) => {
      this.#child.once('message', (answer) => resolve(answer as T))
    })
  }
}

/** In a process of its own. */
async function serve(dir: string, size: number): Promise<void> {
  const begun = performance.now()
  const { join }: typeof Library = await import(PUBLISHED)
  const imported = performance.now()
  const zk = await join({ dir, size })
  const joined = performance.now()
  const { id, leader = 0 } = zk.replica.status()
  process.on('disconnect', () => void zk.close())
  process.on('message', ([task, znodes]: [Task, number]) => {
    void TASKS[task](zk, znodes).then((figure) => process.send?.(figure))
  })
  const { user, system } = process.cpuUsage()
  const { diffs = 0, snapshotsReceived: snapshots = 0 } = zk.replica.metrics()
  process.send?.({
    importMs: imported - begun,
    joinMs: joined - imported,
    cpuMs: (user + system) / 1000,
    synchronizations: diffs + snapshots,
    snapshots,
    id,
    isLeader: id === leader,
  } satisfies Start)
}

/** The writes of `load` so far. */
let loadWrites = 0

const TASKS: Readonly<Record<Task, (zk: Library.Session, znodes: number) => Promise<number>>> = {
  /** The share of a core that all threads of this process use. */
  async idle() {
    const before = process.cpuUsage()
    await delay(IDLE_MS)
    const { user, system } = process.cpuUsage(before)
    return (user + system) / 1000 / IDLE_MS
  },
  /** Milliseconds for which this thread ran. */
  async follow() {
    const before = threadMs()
    await delay(FOLLOW_MS)
    return threadMs() - before
  },
  /** The number of writes. */
  async write(zk) {
    const end = performance.now() + FOLLOW_MS
    const data = Buffer.alloc(100, 'x')
    await zk.create('/written').catch(() => undefined)
    let writes = 0
    const writeOn = async (): Promise<void> => {
      for (; performance.now() < end; writes += 1) await zk.setData('/written', data)
    }
    await Promise.all(Array.from({ length: 500 }, writeOn))
    return writes
  },
  /** The bytes that many znodes add to this process. */
  async fill(zk, znodes) {
    const before = process.memoryUsage().rss
    await createMany(zk, znodes)
    return process.memoryUsage().rss - before
  },
  /** Writes until the process is killed. */
  async load(zk, znodes) {
    const data = Buffer.alloc(100, 'x')
    const writeOn = async (from: number): Promise<never> => {
      for (let at = from; ; at += 1, loadWrites += 1) await zk.setData(`/many/${at % znodes}`, data)
    }
    return Promise.race(Array.from({ length: 1000 }, (_, from) => writeOn(from)))
  },
  loaded: () => Promise.resolve(loadWrites),
  /** The longest write within some seconds. */
  async wait(zk) {
    const end = performance.now() + FOLLOW_MS
    let longest = 0
    await zk.create('/waited')
    while (performance.now() < end) {
      const called = performance.now()
      await zk.setData('/waited', '')
      longest = Math.max(longest, performance.now() - called)
    }
    return longest
  },
}

/**
 * The processor time of this thread. On systems other than Linux it includes the time that the
 * thread waited for a core.
 */
function threadMs(): number {
  const path = '/proc/thread-self/schedstat'
  if (!existsSync(path)) return performance.eventLoopUtilization().active
  return Number.parseInt(readFileSync(path, 'latin1'), 10) / 1e6
}

async function createMany(zk: Library.Session, count: number): Promise<void> {
  const { op }: typeof Library = await import(PUBLISHED)
  const data = Buffer.alloc(100, 'x')
  await zk.create('/many')
  for (let made = 0; made < count; made += OPERATIONS_PER_MULTI) {
    const paths = Array.from({ length: OPERATIONS_PER_MULTI }, (_, at) => `/many/${made + at}`)
    await zk.multi(paths.map((path) => op.create(path, data)))
  }
}

const [, entry, ownDir = '', size] = process.argv
if (entry === fileURLToPath(import.meta.url)) await serve(ownDir, Number(size))
