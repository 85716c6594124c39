/**
 * Checks which job starts next, and that no job waits without a bound. These rules hold once all
 * faults are over.
 *
 * A job is *ready* if it is due, the first of its key and not running, and the queue is not paused.
 * A *repeat* is a run of an item that has failed before, or that `replace` has made run once more.
 *
 * 1. No idling. While a job is ready and a consumer has capacity, some job starts within `IDLE_MS`,
 *    plus the interval of a `rate`. All rules concern only the jobs whose names the consumer knows.
 * 2. Order. No job starts before a ready one with a more urgent priority, and first attempts start
 *    in their order. Repeats keep their position among first attempts, unless a job of that
 *    priority has waited for `STARVING_MS`, and a repeat has passed it. A repeat may wait for a
 *    later one, because repeats start in the order in which they have become due.
 * 3. No starving. A consumer may pass over a ready job with repeats for two periods of
 *    `STARVING_MS`, each of which begins with a repeat. They restart if repeats have had only a
 *    third of its runs since. After them:
 *    - while a first attempt waits, the consumer starts at most one repeat for each first attempt
 *      that starts anywhere;
 *    - while a repeat waits, the consumer repeats each other item at most once, and starts at most
 *      one younger first attempt for each repeat.
 *    Both counts may be exceeded by the consumer's `concurrency` + 1, for the locks that are in
 *    flight.
 *
 * So with T consumers of concurrency c, a first attempt with n others before it starts after about
 * 4 s and at most n + T × (n + c + 1) further starts. A consumer knows only of its own runs, so a
 * replaced item counts as a first attempt once for each consumer.
 */
import { ensure } from './history.js'
import type { Event, Run, Consumer } from './history.js'
import { compareItems, isKnown } from './model.js'
import type { Item, QueueModel } from './model.js'

const STARVING_MS = 2000
/** It covers the time until a worker notices a crash. */
const IDLE_MS = 600
/**
 * A session that has failed with an item may leave it to the others for so long, also after each
 * end of a failed item.
 */
const YIELD_MS = 5250

export interface Timing {
  /** The time of the slowest wall clock at the virtual time 0. */
  readonly earliestClock: number
  /** The fastest wall clock is ahead by so much. */
  readonly clockSkewMs: number
  /** Within this time every process has heard of a commit, and has acted on it. */
  readonly lagMs: number
}

/** The starts by one consumer while one job is ready. */
interface Passes {
  /** The beginnings of the two periods. */
  readonly periods: number[]
  /** Twice the repeats since the first period began, less the first attempts. */
  surplus: number
  /** The starts after those periods: the repeats by their items, and the younger first attempts. */
  readonly repeats: number[]
  firstAttempts: number
  /** The locks by all consumers after those periods that may have counted for each kind of run. */
  readonly locksByKind: { firstAttempts: number; repeats: number }
}

/** What is known of an item at one place in its priority. */
interface Job {
  item: Item
  /** The virtual time from which it is ready; `Infinity` if that needs another change. */
  readyAt: number
  /** Like `readyAt`, but a lock that is released without a run restarts it. */
  freeAt: number
  /** When the first repeat began since it has its place, or since its last run. */
  passedAt: number
  isRunning: boolean
  /**
   * True if it has failed or was replaced. A consumer may take it for a repeat if it has also run.
   */
  isWritten: boolean
  readonly ranIn: Set<Consumer>
  readonly passes: Map<Consumer, Passes>
}

export class Progress {
  readonly #timing: Timing
  /** By the places of the items. */
  #jobs = new Map<number, Job>()
  /**
   * For each consumer: since when it has had capacity without a break, and the number of its runs.
   */
  readonly #consumers = new Map<Consumer, { freeAt: number; asks: boolean; runs: number }>()
  #at = 0
  #calmAt = Infinity
  /** The last start of a job with each name. */
  readonly #startedAt = new Map<string | undefined, number>()
  #failedItemEndedAt = 0

  constructor(timing: Timing) {
    this.#timing = timing
  }

  wasCalm(at: number): boolean {
    return at >= this.#calmAt
  }

  onEvent(event: Event, at: number): void {
    this.#at = at
    if (this.wasCalm(at)) this.#checkIdling()
    if (event.kind === 'calm') this.#calmAt = at
    if (event.kind === 'ask' || event.kind === 'cease' || event.kind === 'abort')
      Object.assign(this.#stateOf(event.consumer), { freeAt: at, asks: event.kind === 'ask' })
  }

  onChange(model: QueueModel): void {
    const [at, { earliestClock }] = [this.#at, this.#timing]
    const jobs = new Map<number, Job>()
    const keys = new Set<string | undefined>()
    for (const item of model.items) {
      const job = this.#jobs.get(item.place) ?? newJob(item)
      job.isWritten ||= item.isRepeat || item.data !== job.item.data
      // A new name is a new job for the consumers.
      if (item.name !== job.item.name) job.readyAt = job.freeAt = Infinity
      job.item = item
      const isBlocked = item.key !== undefined && keys.has(item.key)
      keys.add(item.key)
      const dueAt = Math.max(item.dueAt, model.pausedUntil) - earliestClock
      if (isBlocked || job.isRunning) job.readyAt = Infinity
      else if (job.readyAt > at || dueAt > at) job.readyAt = Math.max(at, dueAt)
      if (job.readyAt >= at) job.passes.clear()
      if (item.holder !== undefined) job.freeAt = Infinity
      else if (job.freeAt > at || job.readyAt > at) job.freeAt = Math.max(at, job.readyAt)
      jobs.set(item.place, job)
    }
    for (const [place, { isWritten }] of this.#jobs)
      if (isWritten && !jobs.has(place)) this.#failedItemEndedAt = at
    this.#jobs = jobs
  }

  /**
   * @param run `undefined` if the consumer unlocks the item without running it.
   * @param caller The session that has taken it.
   */
  onLock(item: Item, run: Run | undefined, caller: number | undefined): void {
    const job = this.#jobs.get(item.place)!
    const others = [...this.#jobs.values()].filter((other) => other !== job)
    const peers = others.filter((other) => other.item.priority === item.priority)
    if (this.wasCalm(this.#at)) {
      this.#checkOrder(job, run, caller)
      for (const waiting of peers)
        if (run && isKnown(waiting.item, run.consumer.names)) this.#checkStarving(waiting, job, run)
    }
    for (const { passes } of peers)
      for (const [consumer, { locksByKind, periods }] of passes) {
        if (!this.#areOver(periods) || (run === undefined && this.#consumers.size === 1)) continue
        locksByKind.firstAttempts += Number(!isSurelyRepeat(job, consumer))
        locksByKind.repeats += Number(job.isWritten)
      }
    if (run === undefined) return
    if (job.isWritten)
      for (const peer of [job, ...peers]) peer.passedAt = Math.min(peer.passedAt, this.#at)
    if (this.#consumers.size === 1) job.passedAt = Infinity
    job.isRunning = true
    job.ranIn.add(run.consumer)
    this.#stateOf(run.consumer).runs += 1
    this.#startedAt.set(item.name, run.startedAt)
  }

  onUnlock(item: Item, run: Run | undefined): void {
    if (run === undefined) return
    const state = this.#stateOf(run.consumer)
    if (state.runs-- >= run.consumer.concurrency) state.freeAt = this.#at
    this.#jobs.get(item.place)!.isRunning = false
  }

  onTake({ name }: Item): void {
    this.#startedAt.set(name, this.#at)
  }

  #stateOf(consumer: Consumer): { freeAt: number; asks: boolean; runs: number } {
    if (!this.#consumers.has(consumer))
      this.#consumers.set(consumer, { freeAt: 0, asks: false, runs: 0 })
    return this.#consumers.get(consumer)!
  }

  /**
   * True if the consumer's session may leave the job to other sessions, because it may have failed
   * with it.
   */
  #mayYield({ item, ranIn }: Job, caller: number | undefined): boolean {
    const hasRivals = [...this.#consumers.keys()].some((other) => other.caller !== caller)
    return hasRivals && item.isRepeat && [...ranIn].some((consumer) => consumer.caller === caller)
  }

  #checkIdling(): void {
    const { lagMs } = this.#timing
    for (const [consumer, { freeAt, asks, runs }] of this.#consumers) {
      if (!asks || runs >= consumer.concurrency) continue
      let quietAt = this.#calmAt
      // All names share a rate.
      for (const [name, at] of this.#startedAt)
        if (consumer.rateMs > 0 || isKnown({ name }, consumer.names))
          quietAt = Math.max(quietAt, at)
      if (this.#at - quietAt <= IDLE_MS + lagMs) continue
      for (const job of this.#jobs.values()) {
        if (!isKnown(job.item, consumer.names)) continue
        const readyAt = this.#mayYield(job, consumer.caller)
          ? Math.max(job.readyAt, this.#failedItemEndedAt) + YIELD_MS + this.#timing.clockSkewMs
          : job.readyAt
        const idleMs = this.#at - Math.max(quietAt, freeAt, readyAt)
        ensure(
          idleMs <= IDLE_MS + lagMs + consumer.rateMs,
          () =>
            `progress: ${job.item.data} is ready, but session ${consumer.caller} has idled for ${Math.round(idleMs)} ms`,
        )
      }
    }
  }

  #checkOrder(started: Job, run: Run | undefined, caller: number | undefined): void {
    const { priority, data, place } = started.item
    const jobs = [...this.#jobs.values()].filter(({ item }) => item.delayedBy === undefined)
    const { earliestClock, lagMs } = this.#timing
    const mayStarve = jobs.some(({ item, passedAt }) => {
      const since = Math.min(passedAt, item.dueAt - earliestClock)
      return (
        item.priority === priority && passedAt < Infinity && this.#at - since >= STARVING_MS - lagMs
      )
    })
    const hasLaterRepeat = jobs.some(
      ({ item, isWritten, readyAt }) =>
        isWritten && readyAt < Infinity && item.priority === priority && item.place >= place,
    )
    const own = [...this.#consumers.keys()].filter((one) => one.caller === (caller ?? one.caller))
    const takers = run ? [run.consumer] : own
    for (const job of jobs) {
      if (!takers.every(({ names }) => isKnown(job.item, names))) continue
      if (compareItems(job.item, started.item) >= 0 || this.#mayYield(job, caller)) continue
      const mayAlternate = job.isWritten
        ? mayStarve || hasLaterRepeat
        : mayStarve && started.isWritten
      const waitedMs = this.#at - Math.max(job.freeAt, this.#calmAt)
      ensure(
        waitedMs <= this.#timing.lagMs || (mayAlternate && job.item.priority === priority),
        () =>
          `order: ${data} has started before ${job.item.data}, which has been ready for ${Math.round(waitedMs)} ms`,
      )
    }
  }

  #areOver([, second = Infinity]: readonly number[]): boolean {
    return this.#at > second + STARVING_MS + this.#timing.lagMs
  }

  #checkStarving(waiting: Job, started: Job, { consumer, startedAt }: Run): void {
    const { item, readyAt, passes } = waiting
    const isRepeat = isSurelyRepeat(started, consumer)
    const earlier = passes.get(consumer)
    if (earlier !== undefined) earlier.surplus += isRepeat ? 2 : -1
    if (earlier !== undefined && earlier.surplus <= 0) passes.delete(consumer)
    if (!isRepeat && !passes.has(consumer)) return
    if (this.#at - readyAt <= this.#timing.lagMs || item.delayedBy !== undefined) return
    if (item.holder !== undefined || this.#mayYield(waiting, consumer.caller)) return
    const locksByKind = { firstAttempts: 0, repeats: 0 }
    const own = passes.get(consumer) ?? {
      periods: [],
      surplus: 2,
      repeats: [],
      firstAttempts: 0,
      locksByKind,
    }
    passes.set(consumer, own)
    if (!this.#areOver(own.periods)) {
      const isNextPeriod = this.#at >= (own.periods[0] ?? -Infinity) + STARVING_MS
      if (isRepeat && isNextPeriod && own.periods.length < 2) own.periods.push(startedAt)
      return
    }
    const isAgain = isRepeat && own.repeats.includes(started.item.place)
    if (isRepeat) own.repeats.push(started.item.place)
    else if (!started.isWritten && compareItems(item, started.item) < 0) own.firstAttempts += 1
    const slack = consumer.concurrency + 1
    const asFirstAttempt = own.repeats.length <= own.locksByKind.firstAttempts + slack
    const asRepeat = !isAgain && own.firstAttempts <= own.locksByKind.repeats + slack
    const mayBeRepeat = waiting.isWritten && waiting.ranIn.size > 0
    const isFair =
      (asFirstAttempt && !isSurelyRepeat(waiting, consumer)) || (asRepeat && mayBeRepeat)
    ensure(isFair, () => {
      const kind = item.isRepeat ? 'repeat' : 'first attempt'
      const cause = started.item.failures > 0 ? 'a failure' : 'a replacement'
      return `progress: the ${kind} ${item.data} starves. It has been ready for ${Math.round(this.#at - readyAt)} ms. Since its turn was due, session ${consumer.caller} has started ${own.repeats.length} repeats beside ${own.locksByKind.firstAttempts} first attempts, now ${started.item.data}${isRepeat ? ` after ${cause}` : ''}`
    })
  }
}

function newJob(item: Item): Job {
  const times = { readyAt: Infinity, freeAt: Infinity, passedAt: Infinity }
  return { item, ...times, isRunning: false, isWritten: false, ranIn: new Set(), passes: new Map() }
}

function isSurelyRepeat({ item, ranIn }: Job, consumer: Consumer): boolean {
  return item.failures > item.earlierFailures || (item.isRepeat && ranIn.has(consumer))
}
