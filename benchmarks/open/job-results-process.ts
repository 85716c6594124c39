/** The measured process of job-results.ts. Its argument is the options of `open`, as JSON. */
import { setTimeout as delay } from 'node:timers/promises'
import type * as Library from '../../lib/index.js'
import { PUBLISHED } from '../harness/host-process.js'

export type Order =
  | { readonly task: 'call'; readonly name: string; readonly ids: readonly string[] }
  | { readonly task: 'work'; readonly name: string }
  | { readonly task: 'idle'; readonly durationMs: number }
  | { readonly task: 'settle' | 'collect' }

export interface Usage {
  /** The processor time of all threads during the task. */
  readonly cpuMs: number
  /** The heap of the main thread after the task. */
  readonly heapBytes: number
}

const { open }: typeof Library = await import(PUBLISHED)
const shared = await open(JSON.parse(process.argv[2]!) as Library.OpenOptions)
let results: Promise<unknown>[] = []

async function run(order: Order): Promise<void> {
  if (order.task === 'call') {
    const queue = shared.queue(order.name)
    results = order.ids.map((id) => queue.result(id, { timeout: 600_000 }))
    // This call takes the same steps behind the others, so they all wait when it has failed.
    await Promise.allSettled([queue.result('absent')])
  } else if (order.task === 'work')
    await new Promise((resolve) => shared.queue(order.name).work(resolve))
  else if (order.task === 'idle') await delay(order.durationMs)
  else if (order.task === 'settle') await Promise.all(results.splice(0))
  else globalThis.gc!()
}

process.on('disconnect', () => process.exit())
process.on('message', (order: Order) => {
  const before = process.cpuUsage()
  void run(order).then(() => {
    const { user, system } = process.cpuUsage(before)
    const heapBytes = process.memoryUsage().heapUsed
    process.send?.({ cpuMs: (user + system) / 1000, heapBytes } satisfies Usage)
  })
})
process.send?.(0)
