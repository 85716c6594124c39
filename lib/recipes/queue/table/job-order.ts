/**
 * The order in which a process offers to take the jobs of a table. It is no part of the stored
 * format.
 *
 * A job is *free* if it is waiting, due and the first of its key. Free jobs go by priority and then
 * by their place. A *repeat* keeps its place, so repeats could starve the other jobs. Therefore
 * repeats and first attempts alternate once a first attempt has waited for `STARVING_MS` while
 * repeats had a third of the runs of its priority. Among the repeats, the one that has been due
 * longest goes first.
 *
 * A worker may take only the jobs of some names. Each such name has its own sets of free jobs. All
 * other jobs share theirs, so a program may use any number of names.
 */
import type { JobRecords } from './job-records.js'
import type { Job } from './job.js'
import { Rests } from './rests.js'
import { SortedJobs } from './sorted-jobs.js'

const STARVING_MS = 2000
const DEBT_MAX = 1000
/** One call of `advance` frees at most this many jobs, so that the event loop is not blocked. */
const FREED_MAX = 5000
/** Nor does it sort more than this many by their names. */
const SORTED_MAX = 20_000
/** If the estimate of the time falls by more than this, all jobs that it has freed are checked. */
const SET_BACK_MS = 1000

interface Debt {
  /** The first attempts that would make up for the latest repeats, which is two for each. */
  count: number
  readonly since: number
  wasRepeat: boolean
}

/** The names whose jobs a worker takes; `undefined` for all jobs. */
export type Names = readonly string[] | undefined

class FreeJobs {
  readonly firstAttempts = new SortedJobs(byPlace)
  readonly repeats = new SortedJobs(byDueTime)
}

export class JobOrder {
  /** An upper bound for the `retryDelayMs` of the delayed jobs. */
  retryDelayMsMax = 0
  readonly rests: Rests
  readonly #table: JobRecords
  /** The first are those without a name in `#byName`. */
  readonly #free = [new FreeJobs()]
  readonly #byName = new Map<string, FreeJobs>()
  /** The jobs that may still be in the wrong set after `addNames`. */
  #unsorted: Iterator<Job, undefined> | undefined
  readonly #delayed = new SortedJobs((left, right) => left.dueAt - right.dueAt)
  /** The due jobs that this process leaves to others for a while. */
  readonly #resting = new SortedJobs((left, right) => restEndOf(left) - restEndOf(right))
  /** By `debtKeyOf`. No count is 0. */
  readonly #debts: Map<number | string, Debt>
  #now = 0

  /** @param former The order before a reload, which knows what this process has run. */
  constructor(table: JobRecords, former?: JobOrder) {
    this.#table = table
    this.rests = former?.rests ?? new Rests()
    this.#debts = former === undefined ? new Map() : former.#debts
    if (former !== undefined) this.addNames([...former.#byName.keys()])
  }

  /** As of the last `advance`. */
  get delayedCount(): number {
    return this.#delayed.size
  }

  /** Call this before the names are used. `advance` does the work. */
  addNames(names: readonly string[]): void {
    for (const name of names) {
      if (this.#byName.has(name)) continue
      const free = new FreeJobs()
      this.#free.push(free)
      this.#byName.set(name, free)
      if (this.#table.jobs.size > 0) this.#unsorted = this.#table.jobs.values()
    }
  }

  /** The priority of the first free job; `Infinity` if there is none. */
  firstPriority(names?: Names): number {
    let priority = Infinity
    for (const { firstAttempts, repeats } of this.#freeOf(names))
      priority = Math.min(
        priority,
        firstAttempts.first?.priority ?? Infinity,
        repeats.first?.priority ?? Infinity,
      )
    return priority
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
    for (let count = 0; this.#unsorted !== undefined; count++) {
      if (count === SORTED_MAX) return false
      const job = this.#unsorted.next().value
      if (job === undefined) this.#unsorted = undefined
      else if (job.options?.name !== undefined) this.update(job)
    }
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
  first(count: number, ending: readonly Job[], names?: Names): Job[] {
    const free = this.#freeOf(names)
    const refiled: Job[] = []
    for (const { next, state } of ending) if (state === 'running' && next) refiled.push(next)
    for (const job of refiled) this.#file(job, true)
    const jobs: Job[] = []
    while (jobs.length < count) {
      const set = this.#nextSet(free, names, jobs.at(-1))
      if (set === undefined) break
      const job = set.first!
      set.skip()
      if (job.dueAt > this.#dueUpTo) refiled.push(job)
      else jobs.push(job)
    }
    for (const { firstAttempts, repeats } of free) {
      firstAttempts.rewind()
      repeats.rewind()
    }
    for (const job of refiled) this.update(job)
    return jobs
  }

  /** Call this when this process starts a job. */
  onStart({ priority, history }: Job, names?: Names): void {
    const wasRepeat = history === 'repeat'
    const key = debtKeyOf(priority, names)
    const debt = this.#debts.get(key)
    if (debt !== undefined) {
      debt.count = Math.min(debt.count + (wasRepeat ? 2 : -1), DEBT_MAX)
      debt.wasRepeat = wasRepeat
      if (debt.count === 0) this.#debts.delete(key)
    } else if (wasRepeat) this.#debts.set(key, { count: 2, since: this.#dueUpTo, wasRepeat })
  }

  get #dueUpTo(): number {
    return Math.max(this.#now, this.#table.time)
  }

  #freeOf(names: Names): readonly FreeJobs[] {
    return names === undefined ? this.#free : names.map((name) => this.#byName.get(name)!)
  }

  /**
   * Returns the set whose first job is next.
   *
   * @param last The job before it in the offer.
   */
  #nextSet(free: readonly FreeJobs[], names: Names, last: Job | undefined): SortedJobs | undefined {
    let firstAttempts: SortedJobs | undefined
    let repeats: SortedJobs | undefined
    for (const each of free) {
      firstAttempts = earlier(firstAttempts, each.firstAttempts, byPlace)
      repeats = earlier(repeats, each.repeats, byDueTime)
    }
    const [first, repeat] = [firstAttempts?.first, repeats?.first]
    if (first === undefined) return repeats
    if (repeat === undefined || byPlace(first, repeat) < 0) return firstAttempts
    const debt = this.#debts.get(debtKeyOf(first.priority, names))
    if (debt === undefined || first.priority !== repeat.priority) return repeats
    const starves = this.#now - Math.max(first.dueAt, debt.since) >= STARVING_MS
    const wasRepeat = last?.priority === first.priority ? last.history === 'repeat' : debt.wasRepeat
    return starves && wasRepeat ? firstAttempts : repeats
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
    const name = job.options?.name
    const free = (name === undefined ? name : this.#byName.get(name)) ?? this.#free[0]!
    return job.history === 'repeat' ? free.repeats : free.firstAttempts
  }
}

/** The first attempts of a worker with other names make up for no repeat. */
function debtKeyOf(priority: number, names: Names): number | string {
  return names === undefined ? priority : `${priority} ${names.toSorted().join()}`
}

/** Returns the set with the earlier first job, and never an empty one. */
function earlier(
  best: SortedJobs | undefined,
  other: SortedJobs,
  compare: (left: Job, right: Job) => number,
): SortedJobs | undefined {
  const { first } = other
  return first && (best === undefined || compare(first, best.first!) < 0) ? other : best
}

function byDueTime(left: Job, right: Job): number {
  return left.priority - right.priority || left.dueAt - right.dueAt || byPlace(left, right)
}

function restEndOf({ dueAt, restMs }: Job): number {
  return dueAt + restMs
}

export function byPlace(left: Job, right: Job): number {
  return left.priority - right.priority || left.queuedAt - right.queuedAt || left.turn - right.turn
}
