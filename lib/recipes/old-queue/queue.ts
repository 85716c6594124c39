/**
 * The public `Queue` class. It checks arguments, applies timeouts, and delegates to the directories
 * beside it. docs/internals/queue.md explains its znodes and its algorithm.
 *
 * @see org.apache.curator.framework.recipes.queue
 */
// oxlint-disable max-lines -- one public class
import { throwIfAborted } from '../../app/api/abort.js'
import { nameOf } from '../../core/protocol/path.js'
import {
  badArguments,
  checkBoolean,
  checkFunction,
  checkInteger,
  checkOptions,
  checkRequestOptions,
} from '../../app/api/arguments.js'
import { CallerContext } from '../../app/api/caller-context.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { attempt } from '../../app/api/deferred.js'
import { isTraced, trace } from '../../app/api/job-channels.js'
import type { Carrier } from '../../app/api/job-channels.js'
import { refusalError } from '../../app/api/refusal.js'
import { checkText } from '../../app/api/short-name.js'
import type { DefaultSession, UninferredSession } from '../../app/session/default-session.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import {
  checkRecipeArgs,
  longRunning,
  quiet,
  untilDrain,
  trackWrite,
  reportIfDropped,
} from '../common/call-lifecycle.js'
import { abortable } from '../common/requests.js'
import { inSessions } from '../common/session-lifecycle.js'
import { checkTimeoutOptions, withTimeout } from '../common/timeouts.js'
import type { Awaiting, TimeoutOptions } from '../common/timeouts.js'
import { refuseSurplusArguments } from '../../app/api/surplus-arguments.js'
import { RunningItems } from './consuming/running-items.js'
import { clearItems, retryDeadLetters } from './management/bulk-changes.js'
import type { Bulk, BulkOptions } from './management/bulk-changes.js'
import { deadLettersOf } from './management/dead-letter.js'
import type { DeadLetter } from './management/dead-letter.js'
import { cancelItem, changeById, endDelay, replaceItem } from './management/item-changes.js'
import type { ListedItem } from './management/item-details.js'
import { awaitsLoad, awaitsLookup, releaseLookups } from './index/name-lookups.js'
import { fetchIsPaused, setPause } from './index/pauses.js'
import type { Consumer } from './consuming/job-call.js'
import { LateResults } from './consuming/late-results.js'
import { ConsumeLoop } from './consuming/consume-loop.js'
import { awaitDelay } from './index/delay-scheduler.js'
import { idMarkerOf, parseItemName } from './znodes/queue-format.js'
import { indexOf, knownIndex } from './index/queue-index.js'
import { claimFirst } from './index/claim.js'
import type { Claim } from './index/claim.js'
import type { QueueItem } from './dequeuing/queue-item.js'
import { PUT_OPTIONS, checkConsume, checkPause, checkPut, checkState } from './queue-options.js'
import type {
  CancelOptions,
  ConsumeOptions,
  ListOptions,
  PauseOptions,
  PutOnceOptions,
  PutOptions,
} from './queue-options.js'
import { changeInOrder, putInOrder } from './producing/call-order.js'
import type { Replace } from './producing/call-order.js'
import { fetchCounts, fetchByState } from './index/item-scan.js'
import type { QueueCounts, QueueState } from './index/item-scan.js'
import { deleteItem, lockItem } from './dequeuing/dequeue.js'
import type { RetryDelay } from './consuming/retries.js'
import { cancelEvenIfRunning } from './outcomes/cancellation.js'
import { scanCompleted } from './outcomes/completed-jobs.js'
import type { CompletedItem } from './outcomes/completed-jobs.js'
import { fetchById, fetchScanned } from './outcomes/job-lookup.js'
import type { ScannedJob } from './outcomes/job-lookup.js'
import { awaitResult } from './outcomes/results.js'
import { clearCompleted } from './outcomes/retention.js'
import { fetchSchedules, removeSchedule, storeSchedule } from './schedules/schedule-calls.js'
import {
  QUEUE_SCHEDULE_OPTIONS,
  checkDefinition,
  checkScheduleId,
} from './schedules/schedule-options.js'
import type {
  QueueSchedule,
  QueueScheduleOptions,
  ScheduleTimes,
} from './schedules/schedule-options.js'
import { runSchedules } from './schedules/schedule-runner.js'
import { ResultWriter } from './outcomes/result-writer.js'
import type { JobReturn, ResultMethods } from './outcomes/result-types.js'

/** `list` reads this many items at once. */
const PAGE_SIZE = 50

/**
 * A durable, distributed job queue for any number of producers and consumers. It offers priorities,
 * delayed jobs, retries with exponential backoff, dead letters, deduplication by id, and ordering
 * by key. A job is called an *item*.
 *
 * There are two ways to take an item:
 *
 * - `take`, **at most once**: the item is deleted before it is returned, so it is never returned
 *   twice. If the program throws or crashes before it has processed the item, the item is lost.
 * - `takeLocked` and `consume`, **at least once**: the item stays until it is processed, and is
 *   removed together with its lock in one transaction. If the process crashes or loses its session,
 *   the lock is released and another process gets the item, with a greater `item.token`. No item is
 *   lost, but an item can run twice, so make the work idempotent.
 *
 * All consumers of one queue should use the same way, because `take` can delete an item that
 * another process has just locked.
 *
 * Items are taken by priority, then in the order in which they were put. An item with a key also
 * waits until the earlier items of that key have left the queue. An item that is unlocked keeps its
 * position. If two items are taken at the same time, either may finish first. If retries and
 * replaced items have kept another item of their priority waiting for a few seconds, they alternate
 * with first attempts.
 *
 * Every replica has all items in memory. The manual's page docs/running/sizing.md says how many
 * fit. A client that takes items watches their names, and keeps the data only of those that it
 * takes.
 *
 * @example
 * ```ts
 * import { join } from 'vivarium'
 * import { Queue } from 'vivarium/recipes'
 *
 * const zk = await join({ dir: './data' })
 * const mails = new Queue(zk, '/mails')
 * await mails.put('Newsletter')
 * await mails.put('Password reset', { priority: 1 })
 *
 * const item = await mails.takeLocked()
 * console.log(item.data.toString()) // prints: Password reset
 * await item.done()
 * await zk.close()
 * ```
 */
export class Queue<S extends Coordinator = DefaultSession> {
  /** The path of the queue's znode. */
  readonly path: string
  /**
   * If true, each consumer is shown to operators, which costs a znode. Only `open` sets it.
   *
   * @internal
   */
  showsWorkers = false
  /**
   * Only tests clear it, to write the persistent items that stored data can contain.
   *
   * @internal
   */
  putsTemporaryItems = true
  readonly #session: Coordinator
  readonly #closing = new AbortController()
  /**
   * The latest session in which this object has waited for an item. `close` releases that session's
   * index.
   */
  #lastSession: Coordinator | undefined

  /**
   * Creates a handle for the queue at `path`. It sends no request: the znodes are created when they
   * are first needed.
   *
   * @param path Keep it within 3,500 bytes, including the namespace. The queue's znodes have longer
   *   paths, and no path may exceed 4 KiB. With a longer path, `put` may succeed although a later
   *   step fails with `BAD_ARGUMENTS`.
   * @throws TypeError (`BAD_ARGUMENTS`) if the path is invalid.
   */
  constructor(session: S, path: string) {
    checkRecipeArgs(session, path)
    if (arguments[2] !== undefined) throw badArguments('too many arguments: a queue has no options')
    this.path = path
    this.#session = session
  }

  /**
   * Adds an item without an id. Resolves when the item is on the disks of a majority. Concurrent
   * calls of one session take effect in the order of the calls. TypeScript also picks this overload
   * if `options` is `any`.
   *
   * @param data Text or bytes.
   * @returns The path of the item. A delayed item gets another path when it is due.
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the shared state, a quota or the queue is full.
   * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid, or (`DATA_TOO_LARGE`) if the data
   *   exceeds its size limit.
   */
  put(
    data: Data,
    options: PutOptions & {
      /** Not allowed in this overload. For an item with an id, see {@link PutOnceOptions}. */
      readonly id?: never
    },
  ): Promise<string>
  /**
   * Adds an item with deduplication: the call does nothing if an item with that id is waiting,
   * delayed or running. A dead letter does not count. With `replace: true`, the existing item gets
   * the new data instead.
   *
   * @param data Text or bytes.
   * @returns The path of the item; `undefined` if the call has done nothing.
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the shared state, a quota or the queue is full.
   * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid, or (`DATA_TOO_LARGE`) if the data
   *   exceeds its size limit.
   */
  put(data: Data, options: PutOnceOptions): Promise<string | undefined>
  /**
   * Adds (enqueues) an item. Resolves when the item is on the disks of a majority. Concurrent calls
   * of one session take effect in the order of the calls, except that a put with another id and key
   * may overtake a replacement that has to wait.
   *
   * @param data Text or bytes.
   * @returns The path of the item. A delayed item gets another path when it is due.
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the shared state, a quota or the queue is full.
   * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid, or (`DATA_TOO_LARGE`) if the data
   *   exceeds its size limit.
   */
  put(data: Data, options?: PutOptions): Promise<string>
  put(data: Data, options?: Partial<PutOnceOptions>): Promise<string | undefined> {
    return attempt(() => {
      checkTimeoutOptions(options, PUT_OPTIONS)
      return this.#write(options, (signal) => {
        if (!isTraced('put')) return this.#put(data, options ?? {}, signal)
        const queue = this.#session.scope.toTreePath(this.path)
        const context = { queue, id: options?.id, key: options?.key, carrier: {} }
        return trace('put', context, () => this.#put(data, options ?? {}, signal, context.carrier))
      })
    })
  }

  async #put(
    data: Data,
    options: Partial<PutOnceOptions>,
    signal: AbortSignal | undefined,
    carrier?: Carrier,
  ): Promise<string | undefined> {
    const [session, queue] = [this.#session, this.path]
    const item = checkPut(data, options, { isTemporary: this.putsTemporaryItems, signal, carrier })
    const replace: Replace | undefined =
      options.replace === true ? (fresh) => replaceItem(session, queue, fresh) : undefined
    const path = await putInOrder(session, queue, item, replace)
    const made =
      path !== undefined && (item.hasDelay || replace) ? parseItemName(nameOf(path)) : undefined
    if (made !== undefined && made.delayMs > 0) awaitDelay(session.current, queue, made)
    return path
  }

  /**
   * Removes the item with that id if it is waiting, delayed or awaiting a retry. A running item is
   * removed only with the option `running`; an item counts as running from the moment a consumer
   * locks it. A session's `put` and `cancel` calls for one id keep their order without `await`.
   *
   * @returns true if this call has removed the item.
   */
  cancel(id: string, options?: CancelOptions): Promise<boolean> {
    return attempt(() => {
      checkTimeoutOptions(options, { running: true, signal: true, timeout: true })
      checkBoolean('running', options?.running)
      return this.#change(id, options, options?.running ? cancelEvenIfRunning : cancelItem)
    })
  }

  /**
   * Promotes the item with that id: ends its delay or its retry backoff. The item still waits for
   * earlier items of its key.
   *
   * @returns false if no item with that id is delayed or awaits a retry, or if the retry is due
   *   already.
   */
  runNow(id: string, options?: TimeoutOptions): Promise<boolean> {
    return attempt(() => {
      checkTimeoutOptions(options)
      return this.#change(id, options, endDelay)
    })
  }

  #change(
    id: string,
    options: TimeoutOptions | undefined,
    change: typeof cancelItem,
  ): Promise<boolean> {
    checkText('the id of an item', id)
    const write = async (signal: AbortSignal | undefined): Promise<boolean> => {
      const [target, idMarker] = [
        { session: this.#session, queue: this.path, signal },
        idMarkerOf(id),
      ]
      return (
        (await changeInOrder(target, idMarker, () => changeById(target, idMarker, change))) === true
      )
    }
    // Without a leader, the write waits for one, whichever lookups are loading.
    const awaited: Awaiting = () =>
      this.#session.state === 'connected' ? awaitsLookup(this.#session, this.path) : undefined
    return this.#write(options, write, awaited)
  }

  /**
   * Stores a schedule (a repeatable job), or changes the one with this id. Each of its times puts
   * exactly one job, with the id `<id>@<time in ISO format>`. The schedule stays until
   * `unschedule`, also through restarts. The processes that call `consume` put the jobs.
   *
   * A time gets its job even if the previous job is unfinished, unless you pass `overlap: false`.
   * Only a change of `when` or `timeZone` changes the next time.
   *
   * @param id Up to 999 characters.
   * @param when A cron expression, or `{ every: ms }`.
   * @param data Text or bytes of up to 256 KiB, which each job gets.
   * @returns `false` if the same schedule is stored already. The call then writes nothing.
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if an argument is invalid, or the cron
   *   expression matches no time in the future.
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the replicated state is full.
   */
  schedule(
    id: string,
    when: ScheduleTimes,
    data: Data,
    options?: QueueScheduleOptions,
  ): Promise<boolean> {
    return attempt(() => {
      checkTimeoutOptions(options, QUEUE_SCHEDULE_OPTIONS)
      const definition = checkDefinition(id, when, options ?? {})
      const [session, queue] = [this.#session, this.path]
      return this.#write(options, (signal) =>
        storeSchedule({ session, queue, signal }, definition, data, this.putsTemporaryItems),
      )
    })
  }

  /**
   * Removes the schedule with this id. It puts no job after the call has resolved, but the jobs
   * that it has put stay. Calls of `schedule` and `unschedule` for one id keep their order without
   * `await`.
   *
   * @returns `false` if there is no such schedule.
   */
  unschedule(id: string, options?: TimeoutOptions): Promise<boolean> {
    return attempt(() => {
      checkScheduleId(id)
      checkTimeoutOptions(options)
      const [session, queue] = [this.#session, this.path]
      return this.#write(options, (signal) => removeSchedule({ session, queue, signal }, id))
    })
  }

  /** Resolves with all stored schedules of the queue, sorted by id. */
  schedules(options?: TimeoutOptions): Promise<QueueSchedule[]> {
    return this.#read(options, () => fetchSchedules(this.#session, this.path))
  }

  /**
   * Counts the items in each state, and the dead letters. The counts include everything that was
   * committed before the call. The call may have to list all items, so its cost grows with the
   * queue.
   */
  counts(options?: TimeoutOptions): Promise<QueueCounts> {
    const session = this.#session
    const read = (): Promise<QueueCounts> => fetchCounts(session, this.path)
    return this.#read(options, read, () => awaitsLoad(session))
  }

  /**
   * Resolves with the item that has this id, or else with the newest dead letter or completed job
   * that has it, or else with `undefined`. It locks nothing. A process that takes no items has to
   * list the queue's names at its first call for an id. Apart from that, a call for one id costs
   * the same in a queue of any length.
   */
  get(id: string, options?: TimeoutOptions): Promise<ListedItem | undefined> {
    return attempt(() => {
      checkText('the id of an item', id)
      const [session, queue] = [this.#session, this.path]
      const read = (): ReturnType<typeof fetchById> => fetchById(session, queue, idMarkerOf(id))
      return this.#read(options, read, () => awaitsLookup(session, queue))
    }) as Promise<ListedItem | undefined>
  }

  /**
   * Returns this same queue, with a type for the results of its jobs. Only TypeScript needs it:
   * `get`, `list` and `clear` then know the state `'completed'`. Nothing is checked at run time.
   */
  withResults<Result = unknown>(): QueueWithResults<Result, S> {
    return this as unknown as QueueWithResults<Result, S>
  }

  /**
   * Resolves with what the job with this id has returned, in any process, before or after its
   * completion. Its worker needs the option `keepCompleted`. The id means the job that is in the
   * queue, or else the newest completed job or dead letter.
   *
   * The call waits through retries and outages, and has no default timeout. An abort or a timeout
   * does not cancel the job.
   *
   * @throws ZooKeeperError `JOB_FAILED` if the job is a dead letter.
   * @throws ZooKeeperError `NO_RESULT` if the job is unknown, cancelled or cleared, or if its
   *   result is not kept.
   */
  result(id: string, options?: TimeoutOptions): Promise<unknown> {
    return attempt(() => {
      checkText('the id of an item', id)
      checkTimeoutOptions(options)
      const [session, queue] = [this.#session, this.path]
      return this.#step(
        options,
        (signal) => awaitResult({ session, queue, signal }, id),
        () => 'the job to finish',
      )
    })
  }

  /**
   * Yields the items that are in `state` at the time of the call. It reads them in batches, and
   * skips those that are gone by then. Delayed items are ordered by their due time, dead letters
   * from the oldest, and others by priority and age. The timeout applies to each batch.
   */
  list(state: QueueState, options?: ListOptions): AsyncGenerator<ListedItem, void, undefined>
  async *list(
    state: QueueState | 'completed',
    options?: ListOptions,
  ): AsyncGenerator<ListedItem | CompletedItem, void, undefined> {
    checkState(state, ['waiting', 'running', 'delayed', 'dead', 'completed'])
    checkTimeoutOptions(options, { offset: true, signal: true, timeout: true })
    const { offset = 0, ...limits } = options ?? {}
    checkInteger('offset', offset, Number.MAX_SAFE_INTEGER, 0)
    const [session, queue] = [this.#session, this.path]
    const scan = (): Promise<ScannedJob[]> =>
      state === 'completed' ? scanCompleted(session, queue) : fetchByState(session, queue, state)
    const all = await this.#read(limits, scan, () => awaitsLoad(session))
    for (let at = offset; at < all.length; at += PAGE_SIZE) {
      const page = all.slice(at, at + PAGE_SIZE)
      const items = await this.#step(limits, () =>
        Promise.all(page.map((found) => fetchScanned(session, queue, found))),
      )
      yield* items.filter((item) => item !== undefined)
      await new Promise<void>((resolve) => session.clock.afterTurn(resolve))
    }
  }

  /**
   * Pauses the queue in all processes: no further item is taken until {@link Queue.resume}, also
   * after restarts. Running jobs finish, and `put` still works. `take` stops as soon as its process
   * has learned of the pause. With the option `duration`, the pause ends by itself, even if this
   * process crashes.
   */
  pause(options?: PauseOptions): Promise<void> {
    return attempt(() => {
      const durationMs = checkPause(options)
      return this.#write(options, (signal) =>
        setPause(this.#session, this.path, durationMs, signal),
      )
    })
  }

  /** Ends a pause, with or without a duration. Does nothing if the queue is not paused. */
  resume(options?: TimeoutOptions): Promise<void> {
    return attempt(() => {
      checkTimeoutOptions(options)
      return this.#write(options, (signal) => setPause(this.#session, this.path, undefined, signal))
    })
  }

  /** Tells whether the queue is paused, with or without a duration. */
  isPaused(options?: TimeoutOptions): Promise<boolean> {
    return this.#read(options, () => fetchIsPaused(this.#session, this.path))
  }

  /**
   * Moves the dead letters back into the queue (redrive), the oldest first, and resolves with their
   * number. A dead letter stays if an item with its id is in the queue. The call works in batches
   * of 200, and the timeout applies to each batch. If it rejects, some dead letters may be back
   * already: call it again.
   *
   * @throws ZooKeeperError `QUOTA_EXCEEDED` if the shared state is full, and consumers free no
   *   space for 10 s.
   * @throws ZooKeeperError `OUTCOME_UNKNOWN` if it is aborted or times out while it writes. One
   *   more batch may still take effect.
   */
  retryAll(options?: BulkOptions): Promise<number> {
    return this.#bulk(options, retryDeadLetters)
  }

  /**
   * Removes (purges) the items that are in `state` at the time of the call, and resolves with their
   * number. The call works in batches of 200, and the timeout applies to each batch. If it rejects,
   * some items may be removed already: call it again.
   *
   * @param state `'waiting'`, `'delayed'` or `'dead'`. Running items cannot be removed.
   * @throws ZooKeeperError `OUTCOME_UNKNOWN` if it is aborted or times out while it writes. One
   *   more batch may still take effect.
   */
  clear(state: Exclude<QueueState, 'running'>, options?: BulkOptions): Promise<number>
  clear(state: QueueState | 'completed', options?: BulkOptions<Buffer, never>): Promise<number> {
    return this.#bulk(options as BulkOptions<Buffer, unknown>, (bulk) => {
      checkState(state, ['waiting', 'delayed', 'dead', 'completed'])
      return state === 'completed' ? clearCompleted(bulk) : clearItems(bulk, state)
    })
  }

  #bulk<Item>(
    options: BulkOptions<Buffer, Item> | undefined,
    run: (bulk: Bulk<Item>) => Promise<number>,
  ): Promise<number> {
    return attempt(() => {
      checkTimeoutOptions(options, { filter: true, onProgress: true, signal: true, timeout: true })
      for (const name of ['filter', 'onProgress'] as const)
        if (options?.[name] !== undefined) checkFunction(`option '${name}'`, options[name])
      const [session, queue] = [this.#session, this.path]
      const step: Bulk['step'] = (one, awaited) => this.#step(options, one, awaited)
      const running = trackWrite(
        session,
        queue,
        options?.signal,
        run({ ...options, session, queue, step }),
      )
      return reportIfDropped(session, queue, options?.signal, running)
    })
  }

  /**
   * Calls `read` when this process has everything that was committed before.
   *
   * @param awaited Names what `read` waits for.
   */
  #read<T>(
    options: TimeoutOptions | undefined,
    read: () => Promise<T>,
    awaited?: Awaiting,
  ): Promise<T> {
    return attempt(() => {
      checkTimeoutOptions(options)
      let isSynced = false
      const run = async (signal?: AbortSignal): Promise<T> => {
        await this.#session.patient.sync(this.path, { signal })
        isSynced = true
        return read()
      }
      return this.#step(options, run, () => (isSynced ? awaited?.() : undefined))
    })
  }

  #step<T>(
    options: TimeoutOptions | undefined,
    run: (signal?: AbortSignal) => Promise<T>,
    awaited?: Awaiting,
  ): Promise<T> {
    const [session, path] = [this.#session, this.path]
    return withTimeout({ session, path, awaited }, options, (signal) =>
      quiet(
        session,
        signal,
        signal?.aborted === true ? Promise.reject(signal.reason) : abortable(run(signal), signal),
      ),
    )
  }

  #write<T>(
    options: TimeoutOptions | undefined,
    write: (signal: AbortSignal | undefined) => Promise<T>,
    awaited?: Awaiting,
  ): Promise<T> {
    const [session, path] = [this.#session, this.path]
    const writing = withTimeout({ session, path, awaited }, options, (signal) =>
      trackWrite(session, path, signal, write(signal)),
    )
    return reportIfDropped(session, path, options?.signal, writing)
  }

  /**
   * Waits for the first item, removes it, and resolves with its data. Delivery is at most once: the
   * item is lost if the program throws or crashes before it has processed the data. For at least
   * once, use {@link Queue.consume} or {@link Queue.takeLocked}.
   *
   * While the call waits for an item, an abort rejects at once. After the delete was sent, an abort
   * has no effect: the call waits for the response and returns the item, so that it is not lost.
   *
   * @throws ZooKeeperError `SESSION_CLOSED` if the queue or the session is closed.
   */
  take(options?: RequestOptions): Promise<Buffer> {
    return quiet(this.#session, options?.signal, this.#takeFirst(options, deleteItem))
  }

  /**
   * Waits for the first available item and locks it for this session. Delivery is at least once:
   * the item stays in the queue until you acknowledge it with {@link QueueItem.done}, and another
   * process gets it if this session ends first. An aborted call rejects at once and leaves no lock
   * behind.
   *
   * The program decides about retries: neither an exception nor a crash is counted, so the item
   * becomes a dead letter only by {@link QueueItem.bury}. {@link Queue.consume} counts both.
   *
   * @throws ZooKeeperError `SESSION_CLOSED` if the queue or the session is closed.
   */
  takeLocked(options?: RequestOptions): Promise<QueueItem<S>> {
    const taking = this.#takeFirst(options, lockItem) as Promise<QueueItem<S>>
    return quiet(this.#session, options?.signal, taking)
  }

  /** @param take Resolves with `undefined` if another process was faster. */
  async #takeFirst<T>(
    options: RequestOptions | undefined,
    take: (claim: Claim, stop: AbortSignal) => Promise<T | undefined>,
  ): Promise<T> {
    checkRequestOptions(options)
    return untilDrain(this.#session, `a take from ${this.path}`, options?.signal, (stop) =>
      this.#inSessions(stop, async (session) => {
        for (;;) {
          const signals = [this.#closing.signal, stop]
          for (const signal of signals) throwIfAborted(signal)
          const claim = await claimFirst(indexOf(session, this.path), signals)
          const taken = await take(claim, stop)
          if (taken !== undefined) return taken
        }
      }),
    )
  }

  /**
   * Runs a worker that calls `consumer` for each item, up to `concurrency` at a time. An item is
   * locked while it runs, and removed when `consumer` has resolved. Delivery is at least once, so
   * make the work idempotent.
   *
   * If `consumer` throws or exceeds its `timeout`, the error goes to `onError`, and the item is
   * retried with exponential backoff: by default after 1, 2, 4 and 8 s. It becomes a dead letter
   * when it has failed `attempts` times, or when `deaths` processes have crashed while running it.
   * The worker continues in each case.
   *
   * If an item's lock is lost while it runs, `consume` continues with the next item. A success
   * still counts if a blocked thread has caused the loss, `consumer` could not have noticed it, and
   * no other process holds the item or has failed with it.
   *
   * The promise never resolves. For a graceful shutdown, abort `signal`: the running items finish
   * before the call rejects.
   *
   * @throws `signal.reason` if the signal is aborted.
   * @throws The error that ended the session, when it ends. A client may instead get
   *   `OUTCOME_UNKNOWN` if the removal of a finished item was still unanswered then.
   * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
   */
  consume(consumer: Consumer<S>, options?: ConsumeOptions<number | RetryDelay>): Promise<never> {
    const name = `the consumer of ${this.path}`
    return longRunning(this.#session, name, options?.signal, async (stop) => {
      const checked = checkConsume(consumer, options)
      const signals = [this.#closing.signal, stop]
      const { resumes } = this.#session
      const plan = {
        queue: this.path,
        ...checked,
        context: new CallerContext(),
        late: new LateResults(this.#session),
        results: checked.keepCompleted && new ResultWriter(this.#session, checked.onError),
        runSchedules,
        showsPresence: this.showsWorkers,
        resumes,
        signals,
      }
      const running = new RunningItems()
      try {
        return await this.#inSessions(stop, (one) => new ConsumeLoop(one, plan, running).run())
      } finally {
        await running.none()
      }
    })
  }

  /**
   * Returns the dead letters, the oldest first: the items that have failed too often or were given
   * up with {@link QueueItem.bury}. The list includes everything that was committed before the
   * call. It loads the data of all dead letters at once; `list('dead')` reads them in batches.
   */
  deadLetters(options?: RequestOptions): Promise<DeadLetter[]> {
    return quiet(this.#session, options?.signal, this.#deadLetters(options))
  }

  async #deadLetters(options: RequestOptions | undefined): Promise<DeadLetter[]> {
    checkOptions(options, { signal: true })
    await this.#session.patient.sync(this.path, options)
    return deadLettersOf(this.#session, this.path, options?.signal)
  }

  /**
   * Rejects the waiting `take`, `takeLocked` and `consume` calls of this object with
   * `SESSION_CLOSED`. Locked items stay locked, and the stored queue is unchanged. The watch is
   * removed as soon as the session neither waits for an item of this queue nor holds one.
   */
  close(): void {
    this.#closing.abort(refusalError({ code: 'SESSION_CLOSED', message: 'the queue is closed' }))
    if (this.#lastSession !== undefined) knownIndex(this.#lastSession, this.path)?.users.release()
    this.#lastSession = undefined
    releaseLookups(this.#session, this.path)
  }

  /** Calls {@link Queue.close}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #inSessions<T>(signal: AbortSignal, run: (session: Coordinator) => Promise<T>): Promise<T> {
    return inSessions(this.#session, { signal }, (session) => {
      this.#lastSession = session
      return run(session)
    })
  }
}

/** A {@link Queue} with a type for the results of its jobs, from {@link Queue.withResults}. */
export interface QueueWithResults<Result = unknown, S extends Coordinator = UninferredSession>
  extends
    Omit<Queue<S>, keyof ResultMethods<Buffer, Result> | 'consume'>,
    ResultMethods<Buffer, Result> {
  /** Like {@link Queue.consume}. With `keepCompleted`, the function's result is stored as JSON. */
  consume(
    consumer: (data: Buffer, item: QueueItem<S>) => JobReturn<Result>,
    options?: ConsumeOptions<number | RetryDelay>,
  ): Promise<never>
}

refuseSurplusArguments(Queue.prototype, {
  rejecting: [
    'put(data, options)',
    'schedule(id, when, data, options)',
    'take(options)',
    'takeLocked(options)',
    'consume(consumer, options)',
    'cancel(id, options)',
    'unschedule(id, options)',
    'schedules(options)',
    'counts(options)',
    'runNow(id, options)',
    'pause(options)',
    'resume(options)',
    'isPaused(options)',
    'get(id, options)',
    'result(id, options)',
    'retryAll(options)',
    'clear(state, options)',
    'deadLetters(options)',
  ],
  throwing: ['list(state, options)'],
})
