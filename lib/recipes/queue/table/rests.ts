/**
 * Keeps a broken process from using up all attempts of a job. After a job has failed here, it
 * *rests* beyond its backoff, which gives the other processes a head start. Only this process knows
 * of that.
 */
import type { JobRecords } from './job-records.js'
import type { Job } from './job.js'

/** The usual head start is this share of the backoff, within these bounds. */
const HEAD_START_SHARE = 0.1
const HEAD_START_MS = [10, 250] as const
/** A process seems broken after this many jobs have failed without a success in between. */
const BROKEN_JOBS = 3
/** It then leaves a job to the others for one more backoff, within these bounds. */
const YIELD_MS = [250, 5000] as const

interface Failure {
  /** Numbers start again in an empty queue. */
  readonly createdAt: number
  /** The job's failures, including this one. */
  readonly count: number
  readonly backoffMs: number
  readonly row: Set<number>
}

/** It names jobs by their numbers, because a reload replaces their records. */
export class Rests {
  /** The first jobs that have failed since the last success. */
  #row = new Set<number>()
  readonly #failures = new Map<number, Failure>()
  #yieldsUntil = -Infinity

  get #isBroken(): boolean {
    return this.#row.size === BROKEN_JOBS
  }

  /**
   * Call this before the failure is stored.
   *
   * @param backoffMs `undefined` if no other process could retry the job.
   */
  onFailure(
    { number, createdAt, failures }: Job,
    backoffMs: number | undefined,
    { jobs }: JobRecords,
  ): void {
    if (!this.#isBroken) this.#row.add(number)
    if (backoffMs !== undefined)
      this.#failures.set(number, { createdAt, count: failures + 1, backoffMs, row: this.#row })
    // A reload does not report the jobs that have ended meanwhile.
    if (this.#failures.size > 2 * jobs.size)
      for (const each of this.#failures.keys()) if (!jobs.has(each)) this.#failures.delete(each)
  }

  onSuccess(): void {
    if (this.#row.size > 0) this.#row = new Set()
  }

  /** A broken process keeps yielding while others complete the jobs that have failed in it. */
  onEnd(job: Job, time: number): void {
    if (this.#isBroken && this.#lastFailureOf(job)) this.#yieldsUntil = time + YIELD_MS[1]
    this.#failures.delete(job.number)
  }

  /** Returns how long the job rests after its due time. That may grow meanwhile. */
  restMsOf(job: Job): number {
    const failure = this.#lastFailureOf(job)
    if (failure === undefined) return 0
    if (!this.#isBroken || failure.row !== this.#row)
      return within(HEAD_START_SHARE * failure.backoffMs, HEAD_START_MS)
    return Math.max(within(failure.backoffMs, YIELD_MS), this.#yieldsUntil - job.dueAt)
  }

  /** Returns `undefined` unless the job's last failure was in this process. */
  #lastFailureOf({ number, createdAt, failures }: Job): Failure | undefined {
    const failure = this.#failures.get(number)
    return failure?.createdAt === createdAt && failure.count === failures ? failure : undefined
  }
}

function within(ms: number, [least, most]: readonly [number, number]): number {
  return Math.min(Math.max(ms, least), most)
}
