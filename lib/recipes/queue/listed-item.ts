/** What `counts`, `get` and `list` return. */

/** The number of a queue's items in each state. */
export interface QueueCounts {
  /**
   * The items that are due and not running, including those that wait for an earlier item of their
   * key.
   */
  readonly waiting: number
  /** The items that a consumer has locked. */
  readonly running: number
  /** The items whose `delay` or backoff is not over. */
  readonly delayed: number
  /** The dead letters: the items that have failed permanently. */
  readonly dead: number
}

/** The state of a queue item: `'waiting'`, `'running'`, `'delayed'` or `'dead'`. */
export type QueueState = keyof QueueCounts

/** A read-only snapshot of a queue item or a dead letter, as `get` and `list` return it. */
export interface ListedItem<T = Buffer> {
  /** The decoded payload. For a {@link Queue}, which does not decode, it is the same as `data`. */
  readonly value: T
  /** The payload as it is stored. */
  readonly data: Buffer
  /** A name for messages: the queue's path and the job's number. There is no such znode. */
  readonly path: string
  /** The `name` option of `put`, if there was one. */
  readonly name?: string | undefined
  /** The `id` option of `put`, if there was one. */
  readonly id: string | undefined
  /** The `key` option of `put`, if there was one. */
  readonly key: string | undefined
  /** The priority, from 0 to 9,999. Lower numbers are taken first. */
  readonly priority: number
  /** The item's state. An item that backs off after a failure or after crashes is `'delayed'`. */
  readonly state: QueueState
  /** The number of attempts that have failed. */
  readonly attempts: number
  /** The time of the `put`, or of the last retry as a dead letter. */
  readonly createdAt: Date | undefined
  /** For a delayed item: the end of its delay or of its backoff. */
  readonly dueAt: Date | undefined
  /** For a running item: the start of this attempt. */
  readonly startedAt: Date | undefined
  /** The time of the last failure, if there was one. */
  readonly failedAt: Date | undefined
  /**
   * The text of the last error, or the reason for a backoff after crashes. A full state or quota
   * stores less, or none. If a znode with the item's data was deleted by hand, this says so, and
   * `data` may be empty.
   */
  readonly error: string | undefined
  /** Up to 1,000 characters of the last error's stack trace. */
  readonly stack: string | undefined
  /** The newest value that the running or successful attempt has passed to `item.progress`. */
  readonly progress?: unknown
}

/** A completed job that is kept, as `get` and `list` return it. */
export interface CompletedItem<T = Buffer, Result = unknown> extends Omit<ListedItem<T>, 'state'> {
  /** Tells a completed job from the others that `get` returns. */
  readonly state: 'completed'
  /** What the job's function has returned. It is `undefined` if `error` is set. */
  readonly result: Result | undefined
  /** Why the result could not be stored, if that happened. */
  readonly error: string | undefined
  /** The number of attempts, including the successful one. */
  readonly attempts: number
  /** The start of the successful attempt. */
  readonly startedAt: Date
  /** The time of the completion. */
  readonly completedAt: Date
}
