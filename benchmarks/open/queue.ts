/**
 * A queue of `open` beside BullMQ: three processes put many jobs, and drain them. beside-redis.ts
 * has the arguments.
 */
import { setTimeout as delay } from 'node:timers/promises'
import { compareWithRedis } from '../rivals/beside-redis.js'
import type { Row, Step } from '../rivals/beside-redis.js'
import type { Work } from './queue-process.js'

/** The callers in each process, for puts and for a drain that only tidies up. */
const MANY = 100
const POLL_MS = 50
const STALL_MS = 60_000

const drain =
  (concurrency: number): Step<Work> =>
  async (askAll, jobs) => {
    await askAll('work', concurrency)
    for (let done = 0, progressMs = performance.now(); done !== jobs;) {
      await delay(POLL_MS)
      const sum = (await askAll('look', 0)).reduce((all, { calls }) => all + calls, 0)
      if (sum > done) [done, progressMs] = [sum, performance.now()]
      if (done > jobs || performance.now() > progressMs + STALL_MS)
        throw new Error(`expected ${jobs} runs of jobs, found ${done}`)
    }
    return askAll('stop', 0)
  }

/** @param wanted The ratios for the three drains, and for the puts. */
function rowsOf(kind: string, work: Work, wanted: readonly number[]): Row<Work>[] {
  const put: Step<Work> = (askAll) => askAll(work, MANY)
  const drains = [1, 10, 100].map((callers) => {
    const steps = { before: put, measured: drain(callers) }
    return { title: `${kind}: drain ${callers} at a time in each`, callers, steps }
  })
  const steps = { measured: put, after: drain(MANY) }
  const rows = [...drains, { title: `${kind}: put many`, callers: MANY, steps }]
  return rows.map((row, at) => ({ ...row, work: 'look', wanted: wanted[at]! }))
}

const rows = [
  ...rowsOf('plain', 'put', [0.5, 0.8, 1, 1.2]),
  ...rowsOf('keys', 'putWithKeys', [0.4, 0.5, 0.7, 0.7]),
]
const program = new URL('queue-process.js', import.meta.url)
const title =
  'queue.work (drain) and queue.put, with jobs of 100 B in three processes: plain, and with a UUID each as id and key'
await compareWithRedis([{ title, program, rows, isRedisOptional: true }])
