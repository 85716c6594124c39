import type { JobTable } from '../../../../lib/recipes/queue/table/job-table.js'
import type { Job } from '../../../../lib/recipes/queue/table/job.js'

/** Everything that all processes must agree on. It does not use the format of checkpoints. */
export function contentsOf(table: JobTable): string {
  const numbersOf = (jobs: Iterable<Job>): number[] => Array.from(jobs, ({ number }) => number)
  const jobs = Array.from(table.jobs.values(), (job) => {
    const { set: _set, slot: _slot, restMs: _restMs, previous, next, ...fields } = job
    const found = job.id === undefined ? undefined : table.find(job.id)?.number
    return { ...fields, previous: previous?.number, next: next?.number, found }
  })
  const { time, shiftMs, bytes, completedBytes, pausedUntil, lastNumber, lastCrashAt } = table
  return JSON.stringify({
    jobs,
    running: numbersOf(table.running).sort((left, right) => left - right),
    dead: numbersOf(table.dead),
    completed: numbersOf(table.completed),
    segments: [...table.segments.values()],
    totals: [time, shiftMs, bytes, completedBytes, String(pausedUntil), lastNumber, lastCrashAt],
  })
}
