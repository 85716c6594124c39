/**
 * The order in which a process offers to take the jobs of a table. It is no part of the stored
 * format.
 *
 * A job is *free* if it is waiting, due and the first of its key. Free jobs go by priority and then
 * by their place. A *repeat* keeps its place, so repeats could starve the other jobs. Therefore
 * repeats and first attempts alternate once a first attempt has waited for `STARVING_MS` while
 * repeats had a third of the runs of its priority. Among the repeats, the one that has been due
 * longest goes first.
 */
import type { JobRecords } from './job-records.js'
import type { Job } from './job.js'
import { Rests } from './rests.js'
import { SortedJobs } from './sorted-jobs.js'

const STARVING_MS = 2000
const DEBT_MAX = 1000
/** One call of `advance` frees at most this many jobs, so that the event loop is not blocked. */
const FREED_MAX = 5000
/** If the estimate of the time falls by more than this, all jobs that it has freed are checked. */
const SET_BACK_MS = 1000

interface Debt {
  /** The first attempts that would make up for the latest repeats, which is two for each. */
  count: number
  readonly since: number
  wasRepeat: boolean
}

export class JobOrder {
  /** An upper bound for the `retryDelayMs` of the delayed jobs. */
  retryDelayMsMax = 0
  readonly rests: Rests
  readonly #table: JobRecords
  readonly #firstAttempts = new SortedJobs(byPlace)
  readonly #repeats = new SortedJobs(
    (left, right) =>
      left.priority - right.priority || left.dueAt - right.dueAt || byPlace(left, right),
  )
  readonly #delayed = new SortedJobs((left, right) => left.dueAt - right.dueAt)
  /** The due jobs that this process leaves to others for a while. */
  readonly #resting = new SortedJobs((left, right) => restEndOf(left) - restEndOf(right))
  /** By priority. No count is 0. */
  readonly #debts: Map<number, Debt>
  #now = 0

  /** @param former The order before a reload, which knows what this process has run. */
  constructor(table: JobRecords, former?: JobOrder) {
    this.#table = table
    this.rests = former?.rests ?? new Rests()
    this.#debts = former === undefined ? new Map() : former.#debts
  }

  /** As of the last `advance`. */
  get delayedCount(): number {
    return this.#delayed.size
  }

  /** The priority of the first free job; `Infinity` if there is none. */
  get firstPriority(): number {
    const [first, repeat] = [this.#firstAttempts.first, this.#repeats.first]
    return Math.min(first?.priority ?? Infinity, repeat?.priority ?? Infinity)
  }

  /** When `advance` has more to do. */
  get nextAt(): number {
    const [delayed, resting] = [this.#delayed.first, this.#resting.first]
    return Math.min(delayed?.dueAt ?? Infinity, resting ? restEndOf(resting) : Infinity)
  }

  /** Call this after each change of a job. */
  update(job: Job): void {
    if (job.failures > 0 && !this.#table.has(job)) this.rests.onEnd(job, this.#table.time)
    this.#file(job, job.previous === undefined)
  }

  /**
   * Frees the jobs that are due. Returns false if it must be called again.
   *
   * @param now An estimate, which may be lower than the last one.
   */
  advance(now: number): boolean {
    const isSetBack = now < this.#now - SET_BACK_MS
    this.#now = now
    if (isSetBack)
      for (const job of this.#table.jobs.values()) if (job.dueAt > now) this.update(job)
    for (let count = 0; this.nextAt <= now; count++) {
      if (count === FREED_MAX) return false
      const delayed = this.#delayed.first
      this.update(delayed !== undefined && delayed.dueAt <= now ? delayed : this.#resting.first!)
    }
    return true
  }

  /**
   * Returns the first free jobs.
   *
   * @param ending Running jobs that the same batch ends, so that the next ones of their keys count.
   */
  first(count: number, ending: readonly Job[]): Job[] {
    const refiled: Job[] = []
    for (const { next, state } of ending) if (state === 'running' && next) refiled.push(next)
    for (const job of refiled) this.#file(job, true)
    const jobs: Job[] = []
    while (jobs.length < count) {
      const set = this.#nextSet(jobs.at(-1))
      const job = set.first
      if (job === undefined) break
      set.skip()
      if (job.dueAt > this.#dueUpTo) refiled.push(job)
      else jobs.push(job)
    }
    this.#firstAttempts.rewind()
    this.#repeats.rewind()
    for (const job of refiled) this.update(job)
    return jobs
  }

  /** Call this when this process starts a job. */
  onStart({ priority, history }: Job): void {
    const wasRepeat = history === 'repeat'
    const debt = this.#debts.get(priority)
    if (debt !== undefined) {
      debt.count = Math.min(debt.count + (wasRepeat ? 2 : -1), DEBT_MAX)
      debt.wasRepeat = wasRepeat
      if (debt.count === 0) this.#debts.delete(priority)
    } else if (wasRepeat) this.#debts.set(priority, { count: 2, since: this.#dueUpTo, wasRepeat })
  }

  get #dueUpTo(): number {
    return Math.max(this.#now, this.#table.time)
  }

  /** @param last The job before it in the offer. */
  #nextSet(last: Job | undefined): SortedJobs {
    const [first, repeat] = [this.#firstAttempts.first, this.#repeats.first]
    if (first === undefined) return this.#repeats
    if (repeat === undefined || byPlace(first, repeat) < 0) return this.#firstAttempts
    const debt = this.#debts.get(first.priority)
    if (debt === undefined || first.priority !== repeat.priority) return this.#repeats
    const starves = this.#now - Math.max(first.dueAt, debt.since) >= STARVING_MS
    const wasRepeat = last?.priority === first.priority ? last.history === 'repeat' : debt.wasRepeat
    return starves && wasRepeat ? this.#firstAttempts : this.#repeats
  }

  #file(job: Job, isFirstOfKey: boolean): void {
    job.set?.delete(job)
    job.set = this.#setOf(job, isFirstOfKey)
    job.set?.add(job)
  }

  #setOf(job: Job, isFirstOfKey: boolean): SortedJobs | undefined {
    if (job.state !== 'waiting' || !this.#table.has(job)) return undefined
    const now = this.#dueUpTo
    if (job.dueAt > now) {
      this.retryDelayMsMax = Math.max(this.retryDelayMsMax, job.retryDelayMs)
      return this.#delayed
    }
    job.restMs = job.failures > 0 ? Math.ceil(this.rests.restMsOf(job)) : 0
    if (restEndOf(job) > now) return this.#resting
    if (!isFirstOfKey) return undefined
    return job.history === 'repeat' ? this.#repeats : this.#firstAttempts
  }
}

function restEndOf({ dueAt, restMs }: Job): number {
  return dueAt + restMs
}

export function byPlace(left: Job, right: Job): number {
  return left.priority - right.priority || left.queuedAt - right.queuedAt || left.turn - right.turn
}
