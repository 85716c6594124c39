/**
 * Logs why each job of a queue waits, whenever the reason changes. It exists only while the log is
 * on.
 */
import { dateOf } from '../../common/date.js'
import { jobLabel, logJob } from '../stored/debug-log.js'
import type { OpenQueue } from '../stored/open-queue.js'
import type { JobTable } from '../table/job-table.js'
import type { Job } from '../table/job.js'

export class WaitLog {
  readonly #queue: OpenQueue
  readonly #changed = new Set<Job>()
  readonly #lastReasons = new WeakMap<Job, string | undefined>()
  #table: JobTable | undefined
  #isPaused = false

  constructor(queue: OpenQueue) {
    this.#queue = queue
  }

  readonly onChange = (job: Job): void => void this.#changed.add(job)

  /** Call this when the session takes no job, so that those which it could take do not count. */
  flush(): void {
    const { copy } = this.#queue
    if (!copy.isCurrent) return
    const { table } = copy
    const isPaused = table.pausedUntil > copy.now()
    const isAll = table !== this.#table || isPaused !== this.#isPaused
    this.#table = table
    this.#isPaused = isPaused
    for (const job of isAll ? table.jobs.values() : this.#changed) {
      if (!table.has(job) || job.state === 'dead' || job.state === 'completed') continue
      this.#log(job)
      // A key can have thousands of jobs, so only the second reports each change of the first.
      if (job.previous === undefined && job.next !== undefined) this.#log(job.next)
    }
    this.#changed.clear()
  }

  #log(job: Job): void {
    const reason = job.state === 'running' ? undefined : this.#reasonOf(job)
    if (reason !== undefined && reason !== this.#lastReasons.get(job))
      logJob(this.#queue, job, '%s', reason)
    this.#lastReasons.set(job, reason)
  }

  #reasonOf(job: Job): string {
    const { previous, key } = job
    if (previous === undefined) return this.#stateOf(job)
    if (previous.previous !== undefined)
      return `waits for its key '${key}', behind ${jobLabel(previous)}`
    return `waits for its key '${key}', held by ${jobLabel(previous)}, which ${this.#stateOf(previous)}`
  }

  #stateOf({ run, dueAt, queuedAt, changedAt, crash, failures }: Job): string {
    const { copy } = this.#queue
    if (run !== undefined) return `is running since ${dateOf(run.startedAt).toJSON()}`
    if (dueAt > copy.now()) {
      const dueWall = dueAt - copy.table.shiftMs
      const until = dateOf(dueWall).toJSON()
      if (queuedAt === dueAt) return `is delayed until ${until}`
      if (crash !== undefined)
        return `backs off after ${failures > 0 ? 'a failure or ' : ''}its crashes, until ${until}`
      return `waits ${dueWall - changedAt} ms for its next attempt, until ${until}`
    }
    return this.#isPaused
      ? 'waits because the queue is paused'
      : 'is ready, and waits for a free consumer'
  }
}
