/**
 * The reference model of a queue: what each call of docs/reference/recipes/queue.md and
 * job-results.md does, in one process and with plain arrays. Each method is one atomic step. Times
 * are those of the leader's clock, in ms.
 *
 * Items and arrays are never changed in place, so `copy` is cheap, and an item that is identical in
 * two copies has not changed between them. replay.ts compares the real queue with this model, and
 * progress.ts has the rules of fairness.
 */

const DEFAULT_PRIORITY = 100
const RETRY_DELAY_MS_MAX = 3_600_000
const KEPT_MS_MIN = 1000
export const AWAITED_MS = 60_000

export type State = 'waiting' | 'running' | 'delayed'
export type AnyState = State | 'dead' | 'completed'

export interface PutOptions {
  readonly name?: string | undefined
  readonly id?: string | undefined
  readonly key?: string | undefined
  readonly priority?: number | undefined
  readonly delay?: number | undefined
  readonly replace?: boolean | undefined
  readonly attempts?: number | undefined
  readonly retryDelay?: number | undefined
  readonly maxRetryDelay?: number | undefined
}

export interface NewJob {
  readonly data: string
  readonly options: PutOptions
}

/** What the listeners of a queue get for the end of an attempt. */
export interface Notice {
  readonly kind: 'completed' | 'failed' | 'dead'
  readonly id: string | undefined
  readonly key: string | undefined
  readonly name: string | undefined
  readonly attempt: number
}

/** The options that all consumers have. */
export interface RetryOptions {
  readonly attempts: number
  readonly retryDelay: number | ((attempt: number, error: unknown) => number)
  readonly maxRetryDelay?: number | undefined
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

export interface Holder {
  readonly owner: string
  readonly run: string
  /** True if the owner's session has ended. */
  readonly isGone: boolean
}

export interface Item {
  /** Counts the puts and the retries of dead letters. It gives the order within a key. */
  readonly number: number
  /** Counts the arrivals at the end of a priority. It gives the order within that priority. */
  readonly place: number
  readonly data: string
  /** What an attempt has added to the data by its last `update`. */
  readonly update: string | undefined
  readonly name: string | undefined
  readonly id: string | undefined
  readonly key: string | undefined
  readonly priority: number
  readonly attempts: number | undefined
  readonly retryDelay: number | undefined
  readonly maxRetryDelay: number | undefined
  /** Set until the item is due. Such an item has no position yet. */
  readonly delayedBy: 'put' | 'requeue' | undefined
  /** The end of its delay or its backoff. For a completed job: the time of its completion. */
  readonly dueAt: number
  /** True if `dueAt` comes only from the consumers' `retryDelay`, so a new one may shorten it. */
  readonly awaitsRetry: boolean
  /** The time of the put, or of the retry of a dead letter. */
  readonly createdAt: number
  readonly failures: number
  /** The failures before the last `requeue` that has moved it. They make it no repeat. */
  readonly earlierFailures: number
  readonly deaths: number
  /** Set from its take until its run ends, or until the crash of its owner is counted. */
  readonly holder: Holder | undefined
  /** True if it was replaced during the present lock. */
  readonly isReplaced: boolean
  /** True if it has failed or crashed before, or if `replace` has made it run once more. */
  readonly isRepeat: boolean
  /** The newest value that the present attempt has stored. */
  readonly progress: string | undefined
  /** True if a call has waited for its result. Once it is completed, only such calls see it. */
  readonly isAwaited: boolean
  /** Set for a completed job. */
  readonly completion?: Completion
}

type Given = Pick<
  Item,
  | 'data'
  | 'update'
  | 'name'
  | 'id'
  | 'key'
  | 'priority'
  | 'attempts'
  | 'retryDelay'
  | 'maxRetryDelay'
>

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

/** @param names Those of a worker; `undefined` if it takes all jobs. */
export function isKnown(
  { name }: Pick<Item, 'name'>,
  names: readonly string[] | undefined,
): boolean {
  return names === undefined || (name !== undefined && names.includes(name))
}

/** The order in which items start while none starves. */
export function compareItems(left: Item, right: Item): number {
  return left.priority - right.priority || left.place - right.place
}

function compareDelays(left: Item, right: Item): number {
  return left.dueAt - right.dueAt || left.place - right.place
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
  /** The jobs that were cancelled while they ran, and whose runs have not ended. */
  cancelled: readonly Item[] = []
  /** All that have happened. Copies share this array. */
  readonly notices: Notice[] = []
  /** `Infinity` until `resume`. */
  pausedUntil: number = -Infinity
  /** The time of the last write. */
  now: number = -Infinity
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

  /**
   * A clock that is set back makes no wait longer. The delayed items that are due go to the end of
   * their priorities.
   */
  setClock(now: number): void {
    const stepMs = Math.max(this.now - now, 0)
    this.now = now
    if (stepMs > 0) {
      const shift = (item: Item): Item => ({ ...item, dueAt: item.dueAt - stepMs })
      this.items = this.items.map(shift)
      this.completed = this.completed.map(shift)
      this.pausedUntil -= stepMs
    }
    const hasExpired = (job: Item): boolean => job.isAwaited && job.dueAt + AWAITED_MS <= now
    for (const job of this.completed.filter(hasExpired)) this.remove(job)
    const due = this.items.filter(({ delayedBy, dueAt }) => delayedBy && dueAt <= now)
    for (const item of due.sort(compareDelays)) this.endDelay(item)
  }

  // The calls of producers.

  /** @returns false if the call does nothing. */
  put(data: string, options: PutOptions): boolean | 'conflict' {
    const { id, key, priority = DEFAULT_PRIORITY, delay = 0, attempts, retryDelay } = options
    const present = this.withId(id)
    if (present !== undefined)
      return options.replace === true && this.#replace(present, data, options)
    const { name, maxRetryDelay } = options
    const given = { data, update: undefined, name, id, key, priority }
    this.#moveToEnd(this.#add({ ...given, attempts, retryDelay, maxRetryDelay }), delay, 'put')
    return true
  }

  /** Adds all jobs or none. A duplicate needs no room, and a cancelled run takes some. */
  putAll(jobs: readonly NewJob[], maxLength = Infinity): 'added' | 'full' {
    const trial = this.copy()
    const added = jobs.filter(({ data, options }) => trial.put(data, options))
    if (added.length > 0 && trial.items.length + trial.cancelled.length > maxLength) return 'full'
    for (const { data, options } of added) this.put(data, options)
    return 'added'
  }

  /** The item keeps its priority, its key and its place. If it is running, it runs once more. */
  #replace(item: Item, data: string, options: PutOptions): true | 'conflict' {
    const { key = item.key, priority = item.priority, delay, attempts, retryDelay } = options
    if (key !== item.key || priority !== item.priority) return 'conflict'
    const isReplaced = item.holder !== undefined
    const replaced = this.#change(item, {
      data,
      update: undefined,
      name: options.name,
      attempts,
      retryDelay,
      maxRetryDelay: options.maxRetryDelay,
      failures: 0,
      earlierFailures: 0,
      deaths: 0,
      awaitsRetry: false,
      isReplaced,
      isRepeat: item.isRepeat || isReplaced,
    })
    if (item.delayedBy === undefined)
      this.#change(replaced, { dueAt: delay ? this.now + delay : -Infinity })
    else if (delay !== undefined || item.delayedBy === 'requeue')
      this.#moveToEnd(replaced, delay ?? 0, item.delayedBy)
    return true
  }

  cancel(id: string, running = false): boolean {
    const item = this.withId(id)
    if (item === undefined || (item.holder !== undefined && !running)) return false
    this.discard(item)
    if (item.holder !== undefined) this.cancelled = [...this.cancelled, item]
    return true
  }

  /** Removes all that has this id. */
  purge(id: string): boolean {
    const ended = this.#endedWith(id)
    for (const item of ended) this.remove(item)
    return this.cancel(id, true) || ended.length > 0
  }

  runNow(id: string): boolean {
    const item = this.withId(id)
    if (item === undefined || item.holder !== undefined || this.now >= item.dueAt) return false
    this.endDelay(item)
    return true
  }

  endDelay(item: Item): void {
    if (item.delayedBy !== undefined) this.#moveToEnd(item, 0, undefined)
    else this.#change(item, { dueAt: -Infinity, awaitsRetry: false })
  }

  /** A call of `result` begins to wait. */
  markAwaited(id: string): Item | undefined {
    const item = this.withId(id)
    return item?.isAwaited === false ? this.#change(item, { isAwaited: true }) : item
  }

  // The calls that read.

  withId(id: string | undefined): Item | undefined {
    return id === undefined ? undefined : this.items.find((item) => item.id === id)
  }

  get(id: string): Item | undefined {
    return this.withId(id) ?? this.#endedWith(id).at(-1)
  }

  #endedWith(id: string): Item[] {
    const ended = [...this.deadLetters, ...this.list(0, 'completed')].filter(
      (item) => item.id === id,
    )
    return ended.sort(compareNumbers)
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
    if (item.holder !== undefined) return item.holder.isGone ? 'waiting' : 'running'
    return now < item.dueAt ? 'delayed' : 'waiting'
  }

  /** `counts` gives the lengths of these lists, and `clear` removes one. */
  list(now: number, state: AnyState): Item[] {
    if (state === 'completed') return this.completed.filter(({ isAwaited }) => !isAwaited)
    if (state === 'dead') return [...this.deadLetters]
    const items = this.items.filter((item) => this.stateOf(now, item) === state)
    return items.sort(
      state === 'delayed' ? (left, right) => left.dueAt - right.dueAt : compareItems,
    )
  }

  /** Returns the items in the order of their present or future places. */
  inOrder(): Item[] {
    const delayed = this.items.filter(({ delayedBy }) => delayedBy).sort(compareDelays)
    const placed = this.items.filter(({ delayedBy }) => !delayedBy).sort(compareItems)
    return [...placed, ...delayed].sort((left, right) => left.priority - right.priority)
  }

  // The calls of operators.

  /** Never shortens a pause. */
  pause(duration = Infinity): void {
    this.pausedUntil = Math.max(this.pausedUntil, this.now + duration)
  }

  resume(): void {
    this.pausedUntil = -Infinity
  }

  /** `retryAll` does this for each dead letter, the oldest first. Fails if the id is in use. */
  retry(letter: Item): boolean {
    if (this.withId(letter.id) !== undefined || !this.deadLetters.includes(letter)) return false
    this.remove(letter)
    this.#add(letter)
    return true
  }

  /** The effect of `clear`, and of a dead letter's `delete`. An id gives no earlier result. */
  discard(item: Item): void {
    if (item.id !== undefined && this.items.includes(item))
      this.completed = this.completed.filter(({ id, isAwaited }) => id !== item.id || isAwaited)
    this.remove(item)
  }

  remove(item: Item): void {
    const without = (list: readonly Item[]): readonly Item[] =>
      list.includes(item) ? list.filter((other) => other !== item) : list
    this.items = without(this.items)
    this.deadLetters = without(this.deadLetters)
    this.completed = without(this.completed)
  }

  // The steps of consumers.

  /** Returns the item of the same key that must leave the queue first. */
  blockerOf(item: Item): Item | undefined {
    if (item.key === undefined) return undefined
    const first = this.withCancelled().items.find(({ key }) => key === item.key)
    return first?.number === item.number ? undefined : first
  }

  /** Tells why the program must not get the item now. */
  obstacleOf(item: Item): string | undefined {
    const blocker = this.blockerOf(item)
    if (item.holder !== undefined || !this.items.includes(item)) return 'it does not wait'
    if (blocker !== undefined) return `${blocker.data} comes first in the key ${item.key}`
    if (this.now < this.pausedUntil) return 'the queue is paused'
    return this.now < item.dueAt ? `it is due only in ${item.dueAt - this.now} ms` : undefined
  }

  /** The item counts as running from now on, also if the consumer unlocks it without running it. */
  lock(item: Item, holder: Holder): void {
    this.#change(item, { holder })
  }

  /**
   * A plain `requeue`, an abort, the loss of the lock, and every end of a run during which the item
   * was replaced or cancelled.
   */
  unlock(item: Item): Item {
    this.cancelled = this.cancelled.filter(({ number }) => number !== item.number)
    return this.#change(item, { holder: undefined, isReplaced: false, progress: undefined })
  }

  /** The item counts as waiting as soon as its owner is gone. */
  orphan(item: Item): void {
    const orphan = this.#change(item, { holder: { ...item.holder!, isGone: true } })
    this.cancelled = this.cancelled.map((other) => (other === item ? orphan : other))
  }

  crash(item: Item): void {
    this.backOff(item.isReplaced ? item : this.#change(item, { deaths: item.deaths + 1 }), 0)
  }

  /** blame-model.ts has the rules for that time. */
  backOff(item: Item, backoffMs: number): void {
    const unlocked = this.unlock(item)
    if (!item.isReplaced)
      this.#change(unlocked, { dueAt: this.now + backoffMs, awaitsRetry: false, isRepeat: true })
  }

  /** The value of a replacement stays. */
  update(item: Item, update: string): void {
    if (!item.isReplaced) this.#change(item, { update })
  }

  report(item: Item, progress: string | undefined): void {
    this.#change(item, { progress })
  }

  /**
   * @param completion `undefined` if nothing is kept.
   * @param isAwaited True if it is kept only for the calls that wait.
   */
  done(item: Item, completion?: Completion, isAwaited = false): void {
    this.remove(item)
    this.#notify('completed', item)
    if (completion === undefined) return
    const { progress } = completion
    const job = { ...item, ...NO_ATTEMPTS, dueAt: this.now, progress, completion, isAwaited }
    this.completed = [...this.completed, job]
  }

  #notify(kind: Notice['kind'], { id, key, name, failures }: Item): void {
    this.notices.push({ kind, id, key, name, attempt: failures + 1 })
  }

  /** Returns the time from which a worker with these bounds deletes a completed job. */
  expiryOf(job: Item, { count = Infinity, age = Infinity }: Retention): number {
    const isSurplus = this.completed.slice(0, -count).includes(job)
    return job.dueAt + Math.max(isSurplus ? 0 : age, KEPT_MS_MIN)
  }

  fail(item: Item, error: unknown): void {
    const { attempts = this.options.attempts, retryDelay = this.options.retryDelay } = item
    if (item.isReplaced || item.failures + 1 >= attempts) return this.bury(item)
    this.#notify('failed', item)
    const { maxRetryDelay = this.options.maxRetryDelay } = item
    const isComputed = typeof retryDelay === 'function'
    const delayMs = isComputed
      ? retryDelay(item.failures + 1, error)
      : Math.min(retryDelay * 2 ** item.failures, maxRetryDelay ?? RETRY_DELAY_MS_MAX)
    this.#change(item, {
      holder: undefined,
      progress: undefined,
      failures: item.failures + 1,
      dueAt: this.now + delayMs,
      awaitsRetry: (item.retryDelay ?? maxRetryDelay) === undefined && !isComputed,
      isRepeat: true,
    })
  }

  /** `requeue` with `atEnd` or a delay. The item keeps its counts, and its place in its key. */
  requeue(item: Item, delay: number): void {
    if (item.isReplaced) this.unlock(item)
    else {
      const { failures, deaths } = item
      const counts = { failures, earlierFailures: failures, deaths }
      const anew = this.#change(item, { ...NO_ATTEMPTS, ...counts })
      this.#moveToEnd(anew, delay, 'requeue')
    }
  }

  bury(item: Item): void {
    if (item.isReplaced) return void this.unlock(item)
    this.remove(item)
    this.#notify('dead', item)
    const letter = { ...item, ...NO_ATTEMPTS, failures: item.failures + 1 }
    this.deadLetters = [...this.deadLetters, letter]
  }

  #add(given: Given): Item {
    const number = (this.#count += 1)
    const times = { delayedBy: undefined, dueAt: -Infinity, createdAt: this.now }
    const item: Item = {
      ...given,
      ...NO_ATTEMPTS,
      ...times,
      number,
      place: number,
      isAwaited: false,
    }
    this.items = [...this.items, item]
    return item
  }

  #moveToEnd(item: Item, delay: number, delayedBy: Item['delayedBy']): Item {
    const place = (this.#count += 1)
    if (delay > 0) return this.#change(item, { place, delayedBy, dueAt: this.now + delay })
    return this.#change(item, { place, delayedBy: undefined, dueAt: -Infinity })
  }

  #change(item: Item, changes: Partial<Item>): Item {
    const changed = { ...item, ...changes }
    this.items = this.items.map((other) => (other === item ? changed : other))
    return changed
  }
}
