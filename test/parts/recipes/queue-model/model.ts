/**
 * The reference model of a queue: what each call of docs/reference/recipes/queue.md and
 * job-results.md does, in one process and with plain arrays. Each method is one atomic step. `now`
 * is always the leader's clock, in ms.
 *
 * Items and arrays are never changed in place, so `copy` is cheap, and an item that is identical in
 * two copies has not changed between them. replay.ts compares the real queue with this model, and
 * progress.ts has the rules of fairness.
 */

const DEFAULT_PRIORITY = 100
const RETRY_DELAY_MS_MAX = 3_600_000
const KEPT_MS_MIN = 1000

export type State = 'waiting' | 'running' | 'delayed'
export type AnyState = State | 'dead' | 'completed'

export interface PutOptions {
  readonly id?: string | undefined
  readonly key?: string | undefined
  readonly priority?: number | undefined
  readonly delay?: number | undefined
  readonly replace?: boolean | undefined
  readonly attempts?: number | undefined
  readonly retryDelay?: number | undefined
  /** The option `temporary` of the `Queue`. */
  readonly isTemporary?: boolean | undefined
}

/** The options that all consumers have. */
export interface RetryOptions {
  readonly attempts: number
  readonly retryDelay: number | ((attempt: number, error: unknown) => number)
  readonly deaths: number
}

/** The option `keepCompleted`. */
export interface Retention {
  readonly count?: number
  readonly age?: number
}

/** What is kept of the attempt that has completed a job. */
export interface Completion {
  /** A `RegExp` stands for all results that cannot be stored. */
  readonly result: string | RegExp | undefined
  readonly progress: string | undefined
  readonly attempts: number
  readonly startedAt: number
  readonly completedAt: number
}

/** How a call of `result` ends. */
export type Outcome = { readonly value: unknown } | 'JOB_FAILED' | 'NO_RESULT'

export interface Item {
  /** Counts the puts and the retries of dead letters. It gives the order within a key. */
  readonly number: number
  /** Counts the arrivals at the end of a priority. It gives the order within that priority. */
  readonly place: number
  readonly data: string
  readonly id: string | undefined
  readonly key: string | undefined
  readonly priority: number
  readonly isTemporary: boolean
  readonly attempts: number | undefined
  readonly retryDelay: number | undefined
  /** Set until the item is promoted. Such an item has no position yet. */
  readonly delayedBy: 'put' | 'requeue' | undefined
  /** The end of its delay, of its backoff, or of the delay of a replacement. */
  readonly dueAt: number
  /**
   * True if `dueAt` comes from the consumers' `retryDelay`, which holds only while a consumer runs.
   */
  readonly awaitsRetry: boolean
  /** The time of the put, or of the retry of a dead letter. */
  readonly createdAt: number
  readonly failures: number
  /** The failures before the last `requeue` that has moved it. They make it no repeat. */
  readonly earlierFailures: number
  readonly deaths: number
  /** The session that has locked it. */
  readonly holder: number | undefined
  /** True if it was replaced during the present lock. */
  readonly isReplaced: boolean
  /** True if it has failed before, or if `replace` has made it run once more. */
  readonly isRepeat: boolean
  /** The newest value that the present attempt has stored. */
  readonly progress: string | undefined
  /** Set for a completed job. */
  readonly completion?: Completion
}

const NO_ATTEMPTS = {
  awaitsRetry: false,
  failures: 0,
  earlierFailures: 0,
  deaths: 0,
  holder: undefined,
  isReplaced: false,
  isRepeat: false,
  progress: undefined,
}

/** The order in which items start while none starves. */
export function compareItems(left: Item, right: Item): number {
  return (
    left.priority - right.priority ||
    Number(left.isTemporary) - Number(right.isTemporary) ||
    left.place - right.place
  )
}

function compareNumbers(left: Item, right: Item): number {
  return left.number - right.number
}

export class QueueModel {
  readonly options: RetryOptions
  /** In the order of their `number`. */
  items: readonly Item[] = []
  /** The oldest first. `failures` includes the last attempt. */
  deadLetters: readonly Item[] = []
  /** The oldest first. */
  completed: readonly Item[] = []
  /** The jobs that were cancelled while they ran, and that still have their lock or their key. */
  cancelled: readonly Item[] = []
  isPausedUntilResume = false
  pausedUntil: number = -Infinity
  /** True while a consumer has announced its `retryDelay`. */
  isRetryDelayKnown = false
  #count = 0

  constructor(options: RetryOptions) {
    this.options = options
  }

  copy(): QueueModel {
    const copy = Object.assign(new QueueModel(this.options), this)
    copy.#count = this.#count
    return copy
  }

  /** Returns the queue as consumers see it: cancelled jobs block their keys, and are never due. */
  withCancelled(): QueueModel {
    if (this.cancelled.length === 0) return this
    const cancelled = this.cancelled.map((item) => ({ ...item, dueAt: Infinity }))
    const items = [...this.items, ...cancelled].sort(compareNumbers)
    return Object.assign(this.copy(), { items, cancelled: [] })
  }

  // The calls of producers.

  /** @returns The new or replaced item; `undefined` if the call does nothing. */
  put(now: number, data: string, options: PutOptions): Item | undefined {
    const { id, key, priority = DEFAULT_PRIORITY, delay = 0, attempts, retryDelay } = options
    const present = this.withId(id)
    if (present !== undefined)
      return options.replace === true ? this.#replace(now, present, data, options) : undefined
    const isTemporary = options.isTemporary === true
    const item = this.#add({
      data,
      id,
      key,
      priority,
      isTemporary,
      attempts,
      retryDelay,
      createdAt: now,
    })
    return this.#moveToEnd(item, now, delay, 'put')
  }

  /** The item keeps its priority, its key and its place. If it is running, it runs once more. */
  #replace(now: number, item: Item, data: string, options: PutOptions): Item {
    const { delay, attempts, retryDelay } = options
    const isReplaced = item.holder !== undefined
    const replaced = this.#change(item, {
      data,
      attempts,
      retryDelay,
      failures: 0,
      earlierFailures: 0,
      deaths: 0,
      awaitsRetry: false,
      isReplaced,
      isRepeat: item.isRepeat || isReplaced,
    })
    if (item.delayedBy === undefined)
      return this.#change(replaced, { dueAt: delay ? now + delay : -Infinity })
    const keptMs = item.delayedBy === 'put' ? item.dueAt - now : 0
    return this.#moveToEnd(replaced, now, delay ?? keptMs, 'put')
  }

  cancel(id: string, running = false): boolean {
    const item = this.withId(id)
    if (item === undefined || (item.holder !== undefined && !running)) return false
    this.remove(item)
    if (item.holder !== undefined) this.cancelled = [...this.cancelled, item]
    return true
  }

  /**
   * A failed item has a delay to end also while no consumer runs, because the next consumer would
   * wait for it.
   */
  runNow(now: number, id: string): boolean {
    const item = this.withId(id)
    if (item === undefined || item.holder !== undefined) return false
    if (now >= item.dueAt && (!item.awaitsRetry || this.isRetryDelayKnown)) return false
    this.endDelay(item)
    return true
  }

  /**
   * The effect of `runNow`. It also happens by itself to an item with `delayedBy`, when that is
   * due.
   */
  endDelay(item: Item): Item {
    if (item.delayedBy !== undefined) return this.#moveToEnd(item, 0, 0, undefined)
    return this.#change(item, { dueAt: -Infinity, awaitsRetry: false })
  }

  // The calls that read.

  withId(id: string | undefined): Item | undefined {
    return id === undefined ? undefined : this.items.find((item) => item.id === id)
  }

  get(id: string): Item | undefined {
    const ended = [...this.deadLetters, ...this.completed].filter((item) => item.id === id)
    return this.withId(id) ?? ended.sort(compareNumbers).at(-1)
  }

  /**
   * `result` chooses its job as `get` does, and then waits for as long as this returns `undefined`.
   *
   * @param number That of the job, or `undefined` if the id was unknown.
   */
  outcomeOf(number: number | undefined): Outcome | undefined {
    const isJob = (item: Item): boolean => item.number === number
    if (this.items.some(isJob)) return undefined
    if (this.deadLetters.some(isJob)) return 'JOB_FAILED'
    const completion = this.completed.find(isJob)?.completion
    if (completion === undefined || completion.result instanceof RegExp) return 'NO_RESULT'
    return { value: completion.result }
  }

  stateOf(now: number, item: Item): State {
    if (item.holder !== undefined) return 'running'
    const isTimeKnown = !item.awaitsRetry || this.isRetryDelayKnown
    return now < item.dueAt && isTimeKnown ? 'delayed' : 'waiting'
  }

  /** `counts` gives the lengths of these lists, and `clear` removes one. */
  list(now: number, state: AnyState): Item[] {
    if (state === 'completed') return [...this.completed]
    if (state === 'dead') return [...this.deadLetters]
    const items = this.items.filter((item) => this.stateOf(now, item) === state)
    return items.sort(
      state === 'delayed' ? (left, right) => left.dueAt - right.dueAt : compareItems,
    )
  }

  isPaused(now: number): boolean {
    return this.isPausedUntilResume || now < this.pausedUntil
  }

  // The calls of operators.

  /** Never shortens a pause. */
  pause(now: number, duration: number | undefined): void {
    if (duration === undefined) this.isPausedUntilResume = true
    else this.pausedUntil = Math.max(this.pausedUntil, now + duration)
  }

  /** `resume` takes this step for both kinds of pauses. */
  endPause(kind: 'timed' | 'until resume'): void {
    if (kind === 'timed') this.pausedUntil = -Infinity
    else this.isPausedUntilResume = false
  }

  /**
   * `retryAll` does this for each dead letter, the oldest first. Returns `undefined` if the id is
   * in use.
   */
  retry(now: number, letter: Item): Item | undefined {
    if (this.withId(letter.id) !== undefined) return undefined
    this.remove(letter)
    return this.#add({ ...letter, createdAt: now })
  }

  /** The effect of `take`, of `clear`, and of a dead letter's `delete`. */
  remove(item: Item): void {
    this.items = this.items.filter((other) => other !== item)
    if (this.deadLetters.includes(item))
      this.deadLetters = this.deadLetters.filter((other) => other !== item)
    if (item.completion) this.completed = this.completed.filter((other) => other !== item)
  }

  // The steps of consumers.

  /** Returns the item of the same key that must leave the queue first. */
  blockerOf(item: Item): Item | undefined {
    if (item.key === undefined) return undefined
    const first = this.withCancelled().items.find(({ key }) => key === item.key)
    return first?.number === item.number ? undefined : first
  }

  /** Tells why the program must not get the item now. */
  obstacleOf(now: number, item: Item): string | undefined {
    const blocker = this.blockerOf(item)
    if (blocker !== undefined) return `${blocker.data} comes first in the key ${item.key}`
    if (this.isPaused(now)) return 'the queue is paused'
    return now < item.dueAt ? `it is due only in ${item.dueAt - now} ms` : undefined
  }

  /** The item counts as running from now on, also if the consumer unlocks it without running it. */
  lock(item: Item, holder: number): void {
    this.#change(item, { holder, isReplaced: false })
  }

  /**
   * A plain `requeue`, an abort, the loss of the lock, and every end of a run during which the item
   * was replaced.
   */
  unlock(item: Item, isDeath = false): void {
    const deaths = item.deaths + Number(isDeath)
    this.#change(item, { holder: undefined, isReplaced: false, progress: undefined, deaths })
  }

  /** blame-model.ts has the rules for that time. */
  backOff(item: Item, dueAt: number): void {
    this.#change(item, { dueAt, awaitsRetry: false })
  }

  report(item: Item, progress: string | undefined): void {
    this.#change(item, { progress })
  }

  /** @param completion `undefined` without `keepCompleted`, and after `item.done()`. */
  done(item: Item, completion?: Completion): void {
    if (item.isReplaced) return this.unlock(item)
    this.remove(item)
    if (completion === undefined) return
    const { progress } = completion
    this.completed = [...this.completed, { ...item, ...NO_ATTEMPTS, progress, completion }]
  }

  /** Returns the time from which a worker with these bounds deletes a completed job. */
  expiryOf(job: Item, { count = Infinity, age = Infinity }: Retention): number {
    const isSurplus = this.completed.slice(0, -count).includes(job)
    return job.completion!.completedAt + Math.max(isSurplus ? 0 : age, KEPT_MS_MIN)
  }

  /** A cancelled job gives up its lock or its key. Only a crash separates the two steps. */
  release(item: Item, part: 'holder' | 'key'): void {
    this.cancelled = this.cancelled
      .map((other) => (other === item ? { ...item, [part]: undefined } : other))
      .filter(({ holder, key }) => holder !== undefined || key !== undefined)
  }

  fail(now: number, item: Item, error: unknown): void {
    const { attempts = this.options.attempts, retryDelay = this.options.retryDelay } = item
    if (item.isReplaced || item.failures + 1 >= attempts) return this.bury(item)
    const isComputed = typeof retryDelay === 'function'
    const delayMs = isComputed
      ? retryDelay(item.failures + 1, error)
      : Math.min(retryDelay * 2 ** item.failures, RETRY_DELAY_MS_MAX)
    this.#change(item, {
      holder: undefined,
      progress: undefined,
      failures: item.failures + 1,
      // Without a delay, the job is due even if the leader's clock goes back.
      dueAt: delayMs === 0 ? -Infinity : now + delayMs,
      awaitsRetry: item.retryDelay === undefined && !isComputed,
      isRepeat: true,
    })
  }

  /** `requeue` with `atEnd` or a delay. The item keeps its counts, and its place in its key. */
  requeue(now: number, item: Item, delay: number): void {
    if (item.isReplaced) this.unlock(item)
    else {
      const { failures, deaths } = item
      const counts = { failures, earlierFailures: failures, deaths }
      const anew = this.#change(item, { ...NO_ATTEMPTS, ...counts, isTemporary: true })
      this.#moveToEnd(anew, now, delay, 'requeue')
    }
  }

  bury(item: Item): void {
    if (item.isReplaced) return this.unlock(item)
    this.remove(item)
    const letter = { ...item, ...NO_ATTEMPTS, failures: item.failures + 1 }
    this.deadLetters = [...this.deadLetters, letter]
  }

  /** Lets the replay adopt a time that a process has estimated with its own clock. */
  correctDelay(now: number, item: Item, delay: number): Item {
    return this.#moveToEnd(item, now, delay, 'put')
  }

  #add(given: Omit<Item, keyof typeof NO_ATTEMPTS | 'number' | 'place' | 'delayedBy' | 'dueAt'>) {
    const number = (this.#count += 1)
    const times = { delayedBy: undefined, dueAt: -Infinity }
    const item: Item = { ...given, ...NO_ATTEMPTS, ...times, number, place: number }
    this.items = [...this.items, item]
    return item
  }

  #moveToEnd(item: Item, now: number, delay: number, delayedBy: Item['delayedBy']): Item {
    const place = (this.#count += 1)
    if (delay > 0) return this.#change(item, { place, delayedBy, dueAt: now + delay })
    return this.#change(item, { place, delayedBy: undefined, dueAt: -Infinity })
  }

  #change(item: Item, changes: Partial<Item>): Item {
    const changed = { ...item, ...changes }
    this.items = this.items.map((other) => (other === item ? changed : other))
    return changed
  }
}
