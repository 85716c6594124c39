/**
 * A queue of `open` beside BullMQ: three processes put many jobs, and drain them. options.ts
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
/** The `count` of the retention in queue-process.ts. */
const KEPT = 1000

const drain =
  (concurrency: number, work: Work = 'work'): Step<Work> =>
  async (askAll, jobs) => {
    await askAll(work, concurrency)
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

/** For each contender and concurrency, the figures of its last run with kept results. */
const retentions = new Map<string, string>()

/** The time ends when the jobs beyond the retention are deleted. */
const drainAndKeep =
  (concurrency: number): Step<Work> =>
  async (askAll, jobs, contender) => {
    const startMs = performance.now()
    await askAll('workAndKeep', concurrency)
    let peak = 0
    for (let done = 0, kept = 0, progressMs = startMs; done !== jobs || kept > KEPT;) {
      await delay(POLL_MS)
      const sum = (await askAll('look', 0)).reduce((all, { calls }) => all + calls, 0)
      kept = Math.max(...(await askAll('countKept', 0)).map(({ calls }) => calls))
      peak = Math.max(peak, kept)
      if (sum > done) [done, progressMs] = [sum, performance.now()]
      if (done > jobs || performance.now() > progressMs + STALL_MS)
        throw new Error(`expected ${jobs} runs and ${KEPT} kept jobs, found ${done} and ${kept}`)
    }
    const tookMs = performance.now() - startMs
    const reports = await askAll('stop', 0)
    const lastJobMs = Math.max(...reports.map((report) => report.tookMs))
    retentions.set(
      `${contender}, ${concurrency} at a time`,
      `at most ${peak} kept; last job after ${lastJobMs.toFixed(0)} ms, last deletion after ${tookMs.toFixed(0)} ms`,
    )
    return reports.map((report) => ({ ...report, tookMs }))
  }

const keptRows = [10, 100].map((callers): Row<Work> => ({
  title: `kept: drain ${callers} at a time in each`,
  work: 'look',
  callers,
  steps: { before: (askAll) => askAll('putToKeep', MANY), measured: drainAndKeep(callers) },
}))
const rows: Row<Work>[] = [
  ...rowsOf('plain', 'put', [0.5, 0.8, 1, 1.2]),
  ...rowsOf('keys', 'putWithKeys', [0.4, 0.5, 0.7, 0.7]),
  {
    title: '10 ms: drain 10 at a time in each',
    work: 'look',
    callers: 10,
    steps: { before: (askAll) => askAll('put', MANY), measured: drain(10, 'workSlowly') },
  },
]
const program = new URL('queue-process.js', import.meta.url)
const title =
  'queue.work (drain) and queue.put, with jobs of 100 B in three processes: plain, and with a UUID each as id and key'
const keptTitle = `The drain of jobs with ids and results of 100 B, until only the newest ${KEPT} are kept`
await compareWithRedis([
  { title, program, rows, isRedisOptional: true },
  { title: keptTitle, program, rows: keptRows, isRedisOptional: true },
])
if (retentions.size > 0) console.log('\nIn the last round:')
for (const [name, figures] of retentions) console.log(`${name}: ${figures}`)
