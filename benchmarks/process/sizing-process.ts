/** A worker of the benchmark `sizing`. It uses one store or queue, and fills it on request. */
import { randomUUID } from 'node:crypto'
import { codeOf } from '../../lib/core/base/kind.js'
import type * as Library from '../../lib/index.js'
import { PUBLISHED } from '../harness/host-process.js'

export type Task = 'open' | 'fill' | 'use'

export interface Answer {
  readonly replica: number
  /** The processor time of all threads since the process started. */
  readonly cpuMs: number
  /** The keys or jobs that this process has stored. */
  readonly count: number
  /** The message of the first refusal. */
  readonly refusal: string
}

const OUTSTANDING = 1000
const READ_INTERVAL_MS = 1000

const [dir = '', kind, bytes] = process.argv.slice(2)
process.on('disconnect', () => process.exit())
const { open }: typeof Library = await import(PUBLISHED)
// The timeout changes no limit. It lets a call wait for a long start, or on a busy machine.
const shared = await open({ dir, timeout: Infinity })
const zk = shared.zk as Library.Session
const value = 'x'.repeat(Number(bytes) - '""'.length)
const refusals: string[] = []
let count = 0

/** Like the workers of a service, every process keeps the store or the queue loaded. */
const { add, use } = kind === 'keys' ? followStore() : followQueue()

type Calls = Record<'add' | 'use', () => Promise<unknown>>

function followStore(): Calls {
  const store = shared.store('sized')
  setInterval(() => void store.get('any'), READ_INTERVAL_MS)
  return { add: () => store.set(randomUUID(), value), use: () => store.get('any') }
}

/** The worker's first job never ends, so all others wait. */
function followQueue(): Calls {
  const queue = shared.queue('sized')
  const firstJob = new Promise((resolve) => {
    queue.work((job) => new Promise(() => resolve(job)))
  })
  return { add: () => queue.put(value), use: () => firstJob }
}

async function addUntilRefused(): Promise<void> {
  try {
    for (; refusals.length === 0; count += 1) await add()
  } catch (error) {
    if (codeOf(error) !== 'QUOTA_EXCEEDED') throw error
    refusals.push(String(error))
  }
}

async function run(task: Task): Promise<Answer> {
  if (task === 'fill') await Promise.all(Array.from({ length: OUTSTANDING }, addUntilRefused))
  if (task === 'use') await Promise.all([use(), zk.sync()])
  const { user, system } = process.cpuUsage()
  const replica = zk.replica.status().id
  return { replica, cpuMs: (user + system) / 1000, count, refusal: refusals[0] ?? '' }
}

process.on('message', (task: Task) => void run(task).then((answer) => process.send?.(answer)))
