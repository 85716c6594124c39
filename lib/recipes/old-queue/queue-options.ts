/** The options of a queue's calls, and their checks. */
import {
  badArguments,
  checkBoolean,
  checkDefined,
  checkDuration,
  checkFunction,
  checkInteger,
  checkOptions,
  copyData,
  describe,
} from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { namesOf } from '../../core/base/option-set.js'
import type { OptionSet } from '../../core/base/option-set.js'
import type { Carrier } from '../../app/api/job-channels.js'
import { rethrowLater } from '../../app/api/listeners.js'
import { checkText } from '../../app/api/short-name.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { warnOfError } from '../../app/session/error-warning.js'
import { checkTimeoutOptions } from '../common/timeouts.js'
import type { TimeoutOptions } from '../common/timeouts.js'
import { checkRate } from '../limits/rate-limiter.js'
import type { Consumer } from './consuming/job-call.js'
import type { JobRate } from './consuming/job-throttle.js'
import type { ConsumePlan } from './consuming/consume-loop.js'
import { DELAY_MS_MAX, delayOf } from './index/delay-scheduler.js'
import {
  RETRY_DELAY_MS_MAX,
  idAndKeyOf,
  idMarkerOf,
  isHashed,
  keyPrefixOf,
} from './znodes/queue-format.js'
import type { AttemptListener, QueueItem } from './dequeuing/queue-item.js'
import type { NewItem } from './producing/put-pipeline.js'
import { checkCount, retryRules } from './consuming/retries.js'
import type { RetryDelay, RetryOptions } from './consuming/retries.js'
import { COMPLETED_MAX } from './outcomes/retention.js'
import type { KeepCompleted, KeepDead } from './outcomes/retention.js'

const PRIORITY_DEFAULT = 100
const PRIORITY_MAX = 9999
const DAY_MS = 86_400_000
/** A timer of Node.js cannot wait longer. */
const TIMEOUT_MS_MAX = 24 * DAY_MS
const CARRIER_LENGTH_MAX = 1024

/** The options of `put`. */
export interface PutOptions extends TimeoutOptions {
  /**
   * An integer from 0 to 9,999. Items with lower numbers are taken first, and can starve those with
   * higher numbers.
   *
   * @default 100
   */
  readonly priority?: number | undefined
  /**
   * The time in ms before the item can be taken, by the leader's clock: up to 3,650 days, and a
   * negative time means now. When the item is due, it goes behind all others of its priority.
   *
   * @default 0
   */
  readonly delay?: number
  /**
   * An ordering key (FIFO group) of up to 1,024 characters. Items with the same key run one at a
   * time, in the order of their `put`, in all processes and through retries and crashes. `priority`
   * and `delay` do not change that order, so a delayed item holds up the later items of its key. A
   * dead letter lets the next item pass.
   */
  readonly key?: string | undefined
  /**
   * The number of failed attempts after which this item becomes a dead letter: a positive integer.
   * Overrides the consumer's option.
   */
  readonly attempts?: number | undefined
  /**
   * The backoff in ms before this item's second attempt, from 0 to 3,600,000. It doubles with each
   * failure, up to an hour. Overrides the consumer's option, except that the consumer's delay may
   * apply while the shared state is full.
   */
  readonly retryDelay?: number | undefined
}

/** The options of `put` for an item with an id, which allows deduplication and debouncing. */
export interface PutOnceOptions extends PutOptions {
  /**
   * A deduplication id of up to 1,024 characters. While an item with this id is waiting, delayed or
   * running, another `put` with the id does nothing, in any process. The id is free again when its
   * item is done, cancelled or a dead letter. `get`, `cancel` and `runNow` find an item by its id.
   */
  readonly id: string | undefined
  /**
   * If true, an existing item with this id gets the new data, `attempts` and `retryDelay`. It keeps
   * its priority, key and position, and its counts of failures and crashes restart at zero. If it
   * is running, it runs once more afterwards. A `delay` counts from this call, which debounces the
   * item. Without `delay`, an item that has been delayed ever since it was added keeps its due
   * time, and any other is due now. Requires `id`. The call rejects with `BAD_ARGUMENTS` if it has
   * a `priority` or a `key` that the existing item does not have.
   *
   * While a replacement is in flight, the session's further replacements of that id wait. They are
   * merged if they have the same `key` and `priority`, and all or none have a `delay`. Only the
   * newest data is then stored, and all calls resolve. A `put` with another id and key can overtake
   * a waiting replacement, and the puts that wait behind it. But after `cancel(id)`, later puts
   * wait for a `put` of that id without `replace`.
   *
   * @default false
   */
  readonly replace?: boolean | undefined
}

export const PUT_OPTIONS: OptionSet<PutOnceOptions> = {
  priority: true,
  delay: true,
  id: true,
  key: true,
  replace: true,
  attempts: true,
  retryDelay: true,
  signal: true,
  timeout: true,
}

/**
 * The options of {@link Queue.consume}.
 *
 * @typeParam Delay The type of `retryDelay`: `number` or {@link RetryDelay}.
 */
export interface ConsumeOptions<Delay = number> extends RequestOptions, RetryOptions<Delay> {
  /**
   * The number of items that this call processes at the same time: a positive integer.
   *
   * @default 1
   */
  readonly concurrency?: number | undefined
  /**
   * The time limit of one attempt in ms, from 1 ms to 24 days. After it, `item.signal` is aborted
   * and `item.held` is false. The attempt fails with `ETIMEDOUT` as soon as the function has ended,
   * whatever it returns or throws. Until then the job counts as running, so its retry and the next
   * job of its `key` wait. That wait ends after a minute (or a longer session timeout), and a
   * function that still runs may then overlap with later attempts. By default there is no limit.
   */
  readonly timeout?: number | undefined
  /**
   * A rate limit: at most `limit` attempts start within any `interval` ms, in all consumers with
   * this option together. An item counts as running while it waits briefly for its permit. By
   * default there is no limit.
   */
  readonly rate?: JobRate | undefined
  /**
   * The retention of dead letters. While this consumer runs, it deletes the oldest ones beyond
   * `count` and those older than `age`. It checks once a second. By default all dead letters are
   * kept.
   */
  readonly keepDead?: KeepDead | undefined
  /**
   * Keeps completed jobs, with the value that their function has returned, for `result`, `get`
   * and `list`. While this consumer runs, it deletes the oldest ones beyond `count` and those older
   * than `age`. By default a completed job leaves nothing behind.
   */
  readonly keepCompleted?: KeepCompleted | undefined
  /**
   * Called for each failed attempt, and when crashes (the option `deaths`) have made an item back
   * off or become a dead letter. It also gets `NO_RESULT` if a result cannot be kept, and the
   * errors of a `retryDelay` function. By default, a process warning is emitted.
   */
  readonly onError?: ((error: unknown, item: QueueItem<Coordinator>) => void) | undefined
}

/** The key under which `open` passes a listener in the options of `consume`. */
export const ATTEMPT_LISTENER: unique symbol = Symbol('attempt listener')

export const CONSUME_OPTIONS: OptionSet<ConsumeOptions> = {
  signal: true,
  attempts: true,
  retryDelay: true,
  deaths: true,
  concurrency: true,
  timeout: true,
  rate: true,
  keepDead: true,
  keepCompleted: true,
  onError: true,
}

/** The options of `cancel`. */
export interface CancelOptions extends TimeoutOptions {
  /**
   * If true, a running job is removed too, and its `item.signal` is aborted with `JOB_CANCELLED` in
   * the process that runs it. The job is never retried, and gets no result.
   *
   * That holds whatever happens to its process, and its id is free. The call does not wait for the
   * abort. What the job's function returns or throws afterwards is ignored. Until it has ended,
   * but for at most a minute after its `timeout`, it counts towards `concurrency`, and the next job
   * of its `key` waits. If its process dies, that job starts a second or two after the session has
   * ended.
   *
   * @default false
   */
  readonly running?: boolean | undefined
}

/** The options of `pause`. */
export interface PauseOptions extends TimeoutOptions {
  /**
   * The time in ms after which the pause ends by itself, by the leader's clock and even if this
   * process crashes. It may be up to 3,650 days, and a negative time counts as 0. It never shortens
   * another pause, and `resume` ends it early. By default the pause lasts until `resume`.
   */
  readonly duration?: number
}

/** The options of `list`. */
export interface ListOptions extends TimeoutOptions {
  /**
   * The number of items to skip, for pagination.
   *
   * @default 0
   */
  readonly offset?: number | undefined
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an argument of `put` is invalid. */
export function checkPut(
  data: Data,
  options: Partial<PutOnceOptions>,
  {
    isTemporary,
    signal,
    carrier,
  }: Pick<NewItem, 'isTemporary' | 'signal'> & { carrier?: Carrier | undefined },
): NewItem {
  const { priority = PRIORITY_DEFAULT, id, key, attempts, retryDelay, replace } = options
  const delay = delayOf(options)
  checkInteger('priority', priority, PRIORITY_MAX, 0)
  checkDuration('delay', delay, 0, DELAY_MS_MAX)
  if (id !== undefined) checkText("option 'id'", id)
  if (key !== undefined) checkText("option 'key'", key)
  if (attempts !== undefined) checkCount('attempts', attempts)
  if (retryDelay !== undefined) checkDuration('retryDelay', retryDelay, 0, RETRY_DELAY_MS_MAX)
  checkBoolean('replace', replace)
  if (replace === true && id === undefined)
    throw badArguments("option 'replace' needs the option 'id'")
  const idMarker = id === undefined ? undefined : idMarkerOf(id)
  const keyPrefix = key === undefined ? undefined : keyPrefixOf(key)
  const metadata = {
    id: isHashed(idMarker) ? id : undefined,
    key: isHashed(keyPrefix) ? key : undefined,
    attempts,
    retryDelay,
    carrier: carrier && storedCarrierOf(carrier),
  }
  return {
    priority,
    hasPriority: options.priority !== undefined,
    delayMs: Math.ceil(delay),
    hasDelay: options.delay !== undefined,
    idMarker,
    keyPrefix,
    // The item may be sent later, and the caller may change its bytes meanwhile.
    data: typeof data === 'string' || data === undefined ? data : copyData(data),
    metadata:
      (metadata.id ?? metadata.key ?? attempts ?? retryDelay ?? metadata.carrier) === undefined
        ? undefined
        : metadata,
    isTemporary,
    signal,
  }
}

/**
 * Returns the fields of a carrier that fit; `undefined` if there are none. `traceparent` comes
 * first, so that a large `baggage` cannot cut the job off its trace.
 */
function storedCarrierOf(carrier: Carrier): Carrier | undefined {
  let stored: Carrier | undefined
  for (const name of new Set(['traceparent', ...Object.keys(carrier)])) {
    const value = carrier[name]
    if (value === undefined) continue
    const more = { ...stored, [name]: value }
    if (JSON.stringify(more).length <= CARRIER_LENGTH_MAX) stored = more
  }
  return stored
}

/**
 * Returns the duration in ms; `Infinity` without one. A negative duration, as from a past date in
 * `Retry-After`, becomes 0.
 */
export function checkPause(options: PauseOptions | undefined): number {
  checkTimeoutOptions(options, { duration: true, signal: true, timeout: true })
  checkDefined(options, 'duration')
  if (options?.duration === undefined || options.duration === Infinity) return Infinity
  const durationMs = delayOf({ delay: options.duration })
  checkDuration('duration', durationMs, 0, DELAY_MS_MAX)
  return durationMs
}

export function checkState(state: unknown, states: readonly string[]): void {
  if (typeof state === 'string' && states.includes(state)) return
  throw badArguments(`the state must be one of '${states.join("', '")}', not ${describe(state)}`)
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an argument of `consume` is invalid. */
export function checkConsume(
  consumer: unknown,
  options:
    | (ConsumeOptions<number | RetryDelay> & { readonly [ATTEMPT_LISTENER]?: AttemptListener })
    | undefined,
): Pick<
  ConsumePlan,
  | 'consumer'
  | 'concurrency'
  | 'timeoutMs'
  | 'rules'
  | 'rate'
  | 'keepDead'
  | 'keepCompleted'
  | 'onError'
  | 'listener'
> {
  checkOptions(options, CONSUME_OPTIONS)
  checkFunction('a consumer', consumer)
  const { concurrency = 1, timeout: timeoutMs, rate, keepDead } = options ?? {}
  const { onError = warnOfFailure } = options ?? {}
  checkCount('concurrency', concurrency)
  if (timeoutMs !== undefined) checkDuration('timeout', timeoutMs, 1, TIMEOUT_MS_MAX)
  checkFunction("option 'onError'", onError)
  if (rate !== undefined) {
    checkObject('rate', rate, { limit: true, interval: true })
    checkRate(rate.limit, rate.interval)
  }
  if (keepDead !== undefined) {
    checkObject('keepDead', keepDead, { count: true, age: true })
    const { count = Infinity, age = Infinity } = keepDead
    if (count !== Infinity) checkInteger('keepDead.count', count, Number.MAX_SAFE_INTEGER, 0)
    if (age !== Infinity) checkDuration('keepDead.age', age, 0, DELAY_MS_MAX)
  }
  return {
    rate: rate && { ...rate },
    keepDead: keepDead && { ...keepDead },
    keepCompleted: checkKeepCompleted(options?.keepCompleted),
    consumer: consumer as Consumer<Coordinator>,
    concurrency,
    timeoutMs,
    rules: retryRules(options),
    listener: options?.[ATTEMPT_LISTENER],
    onError: (error, item) => {
      try {
        onError(error, item)
      } catch (thrown) {
        rethrowLater(thrown)
      }
    },
  }
}

function warnOfFailure(error: unknown, { attempt, place }: QueueItem<Coordinator>): void {
  const { queue, item } = place.claim
  warnOfError(error, { kind: 'queue', name: queue, attempt, ...idAndKeyOf(item, place.metadata) })
}

function checkKeepCompleted(keep: KeepCompleted | undefined): KeepCompleted | undefined {
  if (keep === undefined) return undefined
  checkObject('keepCompleted', keep, { count: true, age: true })
  const { count = COMPLETED_MAX, age } = keep
  if (keep.count === undefined && age === undefined)
    throw badArguments("option 'keepCompleted' needs a 'count' or an 'age', but has neither")
  checkInteger('keepCompleted.count', count, COMPLETED_MAX, 1)
  if (age !== undefined) checkDuration('keepCompleted.age', age, 0, DELAY_MS_MAX)
  return { count, age }
}

function checkObject<Value>(name: string, value: Value, fields: NoInfer<OptionSet<Value>>): void {
  if (typeof value === 'object' && value !== null) return checkOptions<Value>(value, fields)
  throw badArguments(
    `option '${name}' must be an object { ${namesOf(fields).join(', ')} }, not ${describe(value)}`,
  )
}
