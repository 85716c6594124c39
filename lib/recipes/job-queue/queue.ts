/**
 * The queue as a log. It has the calls of ../queue/queue.ts, whose doc comments apply, and is not
 * exported yet. docs/internals/queue-log.md has its design, and what it still lacks.
 */
import { onAbort, throwIfAborted } from '../../app/api/abort.js'
import { badArguments, checkBoolean, checkFunction, checkInteger } from '../../app/api/arguments.js'
import { checkRequestOptions, copyData, describe } from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { attempt } from '../../app/api/deferred.js'
import { isTraced, trace } from '../../app/api/job-channels.js'
import type { Carrier } from '../../app/api/job-channels.js'
import { refusalError } from '../../app/api/refusal.js'
import { checkText } from '../../app/api/short-name.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import type { DefaultSession } from '../../app/session/default-session.js'
import { warnOfError } from '../../app/session/error-warning.js'
import { checkRecipeArgs, longRunning, publicWrite, quiet } from '../common/call-lifecycle.js'
import { reportIfDropped, untilDrain } from '../common/call-lifecycle.js'
import { inSessions } from '../common/session-lifecycle.js'
import { checkTimeoutOptions, withTimeout } from '../common/timeouts.js'
import type { TimeoutOptions } from '../common/timeouts.js'
import type { RetryDelay } from '../queue/consuming/retries.js'
import type { QueueCounts } from '../queue/index/item-scan.js'
import type { BulkOptions } from '../queue/management/bulk-changes.js'
import {
  PUT_OPTIONS,
  checkConsume,
  checkPause,
  checkPut,
  checkState,
} from '../queue/queue-options.js'
import type { CancelOptions, ConsumeOptions, ListOptions } from '../queue/queue-options.js'
import type { PauseOptions, PutOnceOptions } from '../queue/queue-options.js'
import { changeAll } from './bulk-changes.js'
import { DeadLetter } from './dead-letter.js'
import { countsOf, fetchListed, foundOf, scan } from './listing.js'
import type { Found, Listed, ListedState } from './listing.js'
import { awaitResult } from './results.js'
import type { Payload } from './stored/job-writes.js'
import { OpenQueue } from './stored/open-queue.js'
import type { Command, Result } from './table/commands.js'
import type { JobTable } from './table/job-table.js'
import { labelOf } from './working/attempt.js'
import type { Attempt } from './working/attempt.js'
import { Dispatcher } from './working/dispatcher.js'
import { freeIfOrphan } from './working/owners.js'
import { QueueItem } from './working/queue-item.js'
import { Worker } from './working/worker.js'
import type { WorkPlan } from './working/worker.js'

/** `list` reads this many jobs at once. */
const PAGE_SIZE = 50

export type WorkOptions = Omit<ConsumeOptions<number | RetryDelay>, 'onError'> & {
  readonly onError?: WorkPlan['onError'] | undefined
}

export class Queue<S extends Coordinator = DefaultSession> {
  readonly path: string
  showsWorkers = false
  readonly #session: Coordinator
  readonly #closing = new AbortController()

  constructor(session: S, path: string) {
    checkRecipeArgs(session, path)
    this.path = path
    this.#session = session
  }

  /** Resolves with a label of the job; `undefined` if the call has done nothing. */
  put(data: Data, options?: Partial<PutOnceOptions>): Promise<string | undefined> {
    return attempt(() => {
      checkTimeoutOptions(options, PUT_OPTIONS)
      if (!isTraced('put')) return this.#reported(options, this.#put(data, options ?? {}))
      const queue = this.#session.scope.toTreePath(this.path)
      const context = { queue, id: options?.id, key: options?.key, carrier: {} }
      const put = async (): Promise<string | undefined> =>
        this.#put(data, options ?? {}, context.carrier)
      return this.#reported(options, trace('put', context, put))
    })
  }

  #put(
    data: Data,
    options: Partial<PutOnceOptions>,
    carrier?: Carrier,
  ): Promise<string | undefined> {
    const checked = checkPut('', options, { isTemporary: true, signal: undefined, carrier })
    const { priority, delayMs, hasDelay, hasPriority, metadata } = checked
    const { id = null, key = null, attempts, retryDelay } = options
    const value = copyData(data ?? '')
    const hasOptions = (attempts ?? retryDelay ?? metadata?.carrier) !== undefined
    const rest = hasOptions
      ? ([{ attempts, retryDelay, carrier: metadata?.carrier }] as const)
      : ([] as const)
    const command: Command =
      options.replace === true
        ? [
            'replace',
            value.length,
            id!,
            key,
            priority,
            hasDelay ? delayMs : null,
            hasPriority,
            ...rest,
          ]
        : ['put', value.length, id, key, priority, delayMs, ...rest]
    return this.#submit(command, value, options).then((result) => {
      if (result !== 'conflict')
        return result === 0 ? undefined : labelOf(this.path, result as number)
      throw badArguments(
        `the job ${describe(id)} has another priority or key, which 'replace' cannot change`,
      )
    })
  }

  cancel(id: string, options?: CancelOptions): Promise<boolean> {
    return attempt(() => {
      checkTimeoutOptions(options, { running: true, signal: true, timeout: true })
      checkBoolean('running', options?.running)
      checkText('the id of an item', id)
      const cancel = (): Promise<Result> =>
        this.#submit(['cancel', id, options?.running === true], undefined, options)
      const cancelling = cancel().then((isRemoved) => {
        const queue = this.#open()
        const job = isRemoved === true ? undefined : queue.copy.table.find(id)
        return job && freeIfOrphan(queue, job) ? cancel() : isRemoved
      })
      return this.#reported(options, cancelling.then(Boolean))
    })
  }

  runNow(id: string, options?: TimeoutOptions): Promise<boolean> {
    return attempt(() => {
      checkTimeoutOptions(options)
      checkText('the id of an item', id)
      return this.#write(['runNow', id], options, Boolean)
    })
  }

  pause(options?: PauseOptions): Promise<void> {
    return attempt(() => {
      const durationMs = checkPause(options)
      return this.#write(
        ['pause', durationMs === Infinity ? null : Math.ceil(durationMs)],
        options,
        () => undefined,
      )
    })
  }

  resume(options?: TimeoutOptions): Promise<void> {
    return attempt(() => {
      checkTimeoutOptions(options)
      return this.#write(['resume'], options, () => undefined)
    })
  }

  isPaused(options?: TimeoutOptions): Promise<boolean> {
    return this.#read(options, (table, { copy }) => table.pausedUntil > copy.now())
  }

  counts(options?: TimeoutOptions): Promise<QueueCounts> {
    return this.#read(options, (table, queue) => countsOf(queue, table))
  }

  get(id: string, options?: TimeoutOptions): Promise<Listed | undefined> {
    return attempt(() => {
      checkText('the id of an item', id)
      return this.#read(options, async (table, queue) => {
        const job = table.find(id)
        const found = job && foundOf(queue, job, queue.copy.now())
        // The job may change while a client reads its value.
        return found && ((await fetchListed(queue, [found]))[0] ?? this.get(id, options))
      })
    })
  }

  withResults(): this {
    return this
  }

  result(id: string, options?: TimeoutOptions): Promise<unknown> {
    return attempt(() => {
      checkText('the id of an item', id)
      checkTimeoutOptions(options)
      const [session, path] = [this.#session, this.path]
      return withTimeout({ session, path, awaited: () => 'the job to finish' }, options, (signal) =>
        quiet(session, signal, awaitResult(this.#open(), id, signal)),
      )
    })
  }

  async *list(state: ListedState, options?: ListOptions): AsyncGenerator<Listed, void, undefined> {
    checkState(state, ['waiting', 'running', 'delayed', 'dead', 'completed'])
    checkTimeoutOptions(options, { offset: true, signal: true, timeout: true })
    const { offset = 0, ...limits } = options ?? {}
    checkInteger('offset', offset, Number.MAX_SAFE_INTEGER, 0)
    for await (const [, listed] of this.#pages(state, offset, limits)) yield listed
  }

  deadLetters(options?: RequestOptions): Promise<DeadLetter[]> {
    const read = async (): Promise<DeadLetter[]> => {
      checkRequestOptions(options)
      const letters: DeadLetter[] = []
      for await (const [found, listed] of this.#pages('dead', 0, options))
        letters.push(new DeadLetter(this.#open(), found, listed))
      return letters
    }
    return quiet(this.#session, options?.signal, read())
  }

  async *#pages(
    state: ListedState,
    offset: number,
    limits: TimeoutOptions | undefined,
  ): AsyncGenerator<[Found, Listed]> {
    const all = await this.#read(limits, (table, queue) => scan(queue, table, state))
    for (let at = offset; at < all.length; at += PAGE_SIZE) {
      const page = all.slice(at, at + PAGE_SIZE)
      const items = await this.#read(limits, (_, queue) => fetchListed(queue, page))
      for (const [index, listed] of items.entries()) if (listed) yield [page[index]!, listed]
    }
  }

  retryAll(options?: BulkOptions<Buffer, Listed>): Promise<number> {
    return this.#changeAll('dead', options, ({ job, version }) => ['retry', job.number, version])
  }

  clear(
    state: Exclude<ListedState, 'running'>,
    options?: BulkOptions<Buffer, Listed>,
  ): Promise<number> {
    return attempt(() => {
      checkState(state, ['waiting', 'delayed', 'dead', 'completed'])
      const stored = state === 'delayed' ? 'waiting' : state
      return this.#changeAll(state, options, ({ job, version }) => [
        'remove',
        job.number,
        version,
        stored,
      ])
    })
  }

  #changeAll(
    state: ListedState,
    options: BulkOptions<Buffer, Listed> | undefined,
    commandOf: (found: Found) => Command,
  ): Promise<number> {
    return attempt(() => {
      checkTimeoutOptions(options, { filter: true, onProgress: true, signal: true, timeout: true })
      for (const name of ['filter', 'onProgress'] as const)
        if (options?.[name] !== undefined) checkFunction(`option '${name}'`, options[name])
      const [session, path] = [this.#session, this.path]
      return publicWrite(
        session,
        path,
        options?.signal,
        changeAll(session, path, state, options ?? {}, commandOf),
      )
    })
  }

  take(options?: RequestOptions): Promise<Buffer> {
    const taking = this.#takeFirst(options, async (taken) => {
      const isRemoved = await taken.end(taken.completion(undefined)).result
      return isRemoved === true ? Buffer.from(taken.value) : undefined
    })
    return quiet(this.#session, options?.signal, taking)
  }

  takeLocked(options?: RequestOptions): Promise<QueueItem<S>> {
    const taking = this.#takeFirst(options, async (taken) => new QueueItem<S>(taken))
    return quiet(this.#session, options?.signal, taking)
  }

  /** @param use Resolves with `undefined` if the call needs another job. */
  async #takeFirst<T>(
    options: RequestOptions | undefined,
    use: (taken: Attempt) => Promise<T | undefined>,
  ): Promise<T> {
    checkRequestOptions(options)
    return untilDrain(this.#session, `a take from ${this.path}`, options?.signal, (stop) =>
      inSessions(this.#session, { signal: stop }, async (session) => {
        for (;;) {
          const dispatcher = Dispatcher.of(session, this.#open())
          const result = await use(await takeOne(dispatcher, [this.#closing.signal, stop]))
          if (result !== undefined) return result
        }
      }),
    )
  }

  consume(
    consumer: (data: Buffer, item: QueueItem<S>) => unknown,
    options?: WorkOptions,
  ): Promise<never> {
    const [session, path] = [this.#session, this.path]
    return longRunning(session, `the consumer of ${path}`, options?.signal, async (stop) => {
      const warnOfFailure: WorkPlan['onError'] = (error, { attempt: number, id, key }) =>
        warnOfError(error, {
          kind: 'queue',
          name: path,
          attempt: number,
          ...(id !== undefined && { id }),
          ...(key !== undefined && { key }),
        })
      const given =
        options?.onError === undefined ? { ...options, onError: warnOfFailure } : options
      // The checks are those of the other queue, whose items have another class.
      const checked = checkConsume(consumer, given as ConsumeOptions) as unknown as WorkPlan
      const worker = new Worker(session, path, { ...checked, showsPresence: this.showsWorkers })
      try {
        return await inSessions(session, { signal: stop }, (one) =>
          worker.run(one, [this.#closing.signal, stop]),
        )
      } finally {
        await worker.idle()
      }
    })
  }

  close(): void {
    this.#closing.abort(refusalError({ code: 'SESSION_CLOSED', message: 'the queue is closed' }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #open(): OpenQueue {
    return OpenQueue.of(this.#session, this.path)
  }

  #read<T>(
    options: TimeoutOptions | undefined,
    read: (table: JobTable, queue: OpenQueue) => T | Promise<T>,
  ): Promise<T> {
    return attempt(() => {
      checkTimeoutOptions(options)
      const queue = this.#open()
      return queue.fetch((table) => read(table, queue), options)
    })
  }

  #submit(
    command: Command,
    payload: Payload | undefined,
    options: TimeoutOptions | undefined,
  ): Promise<Result> {
    return this.#open().writes.submit(command, payload, options).result
  }

  #write<T>(
    command: Command,
    options: TimeoutOptions | undefined,
    convert: (result: Result) => T,
  ): Promise<T> {
    return this.#reported(options, this.#submit(command, undefined, options).then(convert))
  }

  #reported<T>(options: TimeoutOptions | undefined, writing: Promise<T>): Promise<T> {
    return reportIfDropped(this.#session, this.path, options?.signal, writing)
  }
}

function takeOne(dispatcher: Dispatcher, signals: readonly AbortSignal[]): Promise<Attempt> {
  for (const signal of signals) throwIfAborted(signal)
  const stops: (() => void)[] = []
  return new Promise<Attempt>((resolve, reject) => {
    const receiver = {
      capacity: 1,
      deaths: Infinity,
      onTaken: (taken: Attempt) => ((receiver.capacity = 0), resolve(taken)),
      onError: (error: unknown) => ((receiver.capacity = 0), reject(error)),
    }
    stops.push(...signals.map((signal) => onAbort(signal, () => receiver.onError(signal.reason))))
    stops.push(dispatcher.add(receiver))
  }).finally(() => {
    for (const stop of stops) stop()
  })
}
