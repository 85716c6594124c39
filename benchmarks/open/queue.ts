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
const TRIM_MS = 1500
const STALL_MS = 60_000
/** The `count` of the retention in queue-process.ts. */
const KEPT = 1000

async function untilAllHaveRun(...[askAll, jobs]: Parameters<Step<Work>>): Promise<void> {
  for (let done = 0, progressMs = performance.now(); done !== jobs;) {
    await delay(POLL_MS)
    const sum = (await askAll('look', 0)).reduce((all, { calls }) => all + calls, 0)
    if (sum > done) [done, progressMs] = [sum, performance.now()]
    if (done > jobs || performance.now() > progressMs + STALL_MS)
      throw new Error(`expected ${jobs} runs of jobs, found ${done}`)
  }
}

const drain =
  (concurrency: number, work: Work = 'work'): Step<Work> =>
  async (askAll, jobs, contender) => {
    await askAll(work, concurrency)
    await untilAllHaveRun(askAll, jobs, contender)
    if (work === 'workAndKeep') await untilTrimmed(askAll, jobs, contender)
    return askAll('stop', 0)
  }

/** The time has ended with the last job, because the last deletion waits for a timer. */
async function untilTrimmed(...[askAll]: Parameters<Step<Work>>): Promise<void> {
  for (const endMs = performance.now() + STALL_MS; ;) {
    await delay(TRIM_MS)
    const kept = Math.max(...(await askAll('countKept', 0)).map(({ calls }) => calls))
    if (kept <= KEPT) return
    if (performance.now() > endMs) throw new Error(`expected ${KEPT} kept jobs, found ${kept}`)
  }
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

const keptRows = [10, 100].map((callers): Row<Work> => ({
  title: `kept: drain ${callers} at a time in each`,
  work: 'look',
  callers,
  steps: { before: (askAll) => askAll('putToKeep', MANY), measured: drain(callers, 'workAndKeep') },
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
const keptTitle = `The drain of jobs with ids and results of 100 B, of which the newest ${KEPT} are kept`
await compareWithRedis([
  { title, program, rows, isRedisOptional: true },
  { title: keptTitle, program, rows: keptRows, isRedisOptional: true },
])
