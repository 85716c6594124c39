import type { JobTable } from '../../../../lib/recipes/queue/table/job-table.js'
import type { Job } from '../../../../lib/recipes/queue/table/job.js'

const TIMES = new Set(['queuedAt', 'dueAt', 'writtenAt'])

/**
 * Everything that all processes must agree on. It does not use the format of checkpoints. Times
 * count from the last batch, because an empty queue stores no `shiftMs`.
 */
export function contentsOf(table: JobTable): string {
  const { time, shiftMs, bytes, completedBytes, pausedUntil, lastNumber } = table
  const numbersOf = (jobs: Iterable<Job>): number[] => Array.from(jobs, ({ number }) => number)
  const jobs = Array.from(table.jobs.values(), (job) => {
    const { set: _set, slot: _slot, previous, next, ...own } = job
    // These are accessors, which a spread leaves out.
    const { queuedAt, dueAt, changedAt, options, failures, crashes, crash, retryDelayMs } = job
    const fields = {
      ...own,
      queuedAt,
      dueAt,
      changedAt,
      options,
      failures,
      crashes,
      crash,
      retryDelayMs,
      isAwaited: job.isAwaited,
    }
    const found = job.id === undefined ? undefined : table.find(job.id)?.number
    return { ...fields, previous: previous?.number, next: next?.number, found }
  })
  const contents = {
    jobs,
    running: numbersOf(table.running).sort((left, right) => left - right),
    dead: numbersOf(table.dead),
    completed: numbersOf(table.completed),
    awaited: numbersOf(table.awaited),
    segments: [...table.segments.values()],
    totals: [bytes, completedBytes, String(pausedUntil && pausedUntil - time)],
    head: table.rows.size > 0 && [time - shiftMs, lastNumber],
  }
  return JSON.stringify(contents, (name, value: unknown) =>
    TIMES.has(name) ? Number(value) - time : value,
  )
}
