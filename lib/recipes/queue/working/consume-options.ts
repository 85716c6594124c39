/** The options of `consume`, and their checks. */
import { checkDuration, checkFunction, checkOptions } from '../../../app/api/arguments.js'
import type { RequestOptions } from '../../../app/api/arguments.js'
import { rethrowLater } from '../../../app/api/listeners.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { warnOfError } from '../../../app/session/error-warning.js'
import type { OptionSet } from '../../../core/base/option-set.js'
import { checkRate } from '../../limits/rate-limiter.js'
import { checkKeepCompleted, checkKeepDead, checkObject } from '../options/keep-options.js'
import type { KeepCompleted, KeepDead } from '../options/keep-options.js'
import { checkCount, retryRules } from '../options/retry-options.js'
import type { RetryDelay, RetryOptions } from '../options/retry-options.js'
import type { Consumer } from './job-call.js'
import type { JobRate } from './job-throttle.js'
import { errorFieldsOf } from './queue-item.js'
import type { AttemptListener, QueueItem } from './queue-item.js'
import type { WorkPlan } from './worker.js'

/** 24 days. A timer of Node.js cannot wait longer. */
const TIMEOUT_MS_MAX = 24 * 86_400_000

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
  maxRetryDelay: true,
  deaths: true,
  concurrency: true,
  timeout: true,
  rate: true,
  keepDead: true,
  keepCompleted: true,
  onError: true,
}

/** @throws TypeError (`BAD_ARGUMENTS`) if an argument of `consume` is invalid. */
export function checkConsume(
  consumer: unknown,
  options:
    | (ConsumeOptions<number | RetryDelay> & { readonly [ATTEMPT_LISTENER]?: AttemptListener })
    | undefined,
): WorkPlan {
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
  return {
    rate: rate && { ...rate },
    keepDead: checkKeepDead(keepDead),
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

function warnOfFailure(error: unknown, item: QueueItem<Coordinator>): void {
  warnOfError(error, {
    kind: 'queue',
    name: item.queue,
    attempt: item.attempt,
    ...errorFieldsOf(item),
  })
}
