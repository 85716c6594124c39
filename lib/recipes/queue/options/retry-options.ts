/** The options of a worker that control retries, and their checks. */
import { badArguments, describe } from '../../../app/api/arguments.js'
import { ignoring } from '../../../app/api/ignored-errors.js'
import { DELAY_MS_MAX, checkBackoff } from './delays.js'

const ATTEMPTS = 5
const DELAY_MS = 1000
const DEATHS = 5

/**
 * Computes a custom backoff, such as a fixed one or one with jitter.
 *
 * @param attempt The number of the attempt that has just failed, from 1.
 * @param error What that attempt has thrown.
 * @returns The ms until the next attempt. A negative time counts as 0, and the longest one is 3,650
 *   days. If the function throws or returns no number, `onError` gets that error, and the default
 *   backoff applies.
 */
export type RetryDelay = (attempt: number, error: unknown) => number

/** The options that control retries, backoff and dead-lettering. */
export interface RetryOptions<Delay = number> {
  /**
   * The number of failed attempts after which an item becomes a dead letter: a positive integer. A
   * crash or a session expiry uses up no attempt. The `attempts` of a `put` take precedence.
   *
   * @default 5
   */
  readonly attempts?: number | undefined
  /**
   * The backoff in ms before the second attempt, up to 3,650 days. It doubles with each failure, up
   * to `maxRetryDelay`. Or pass a {@link RetryDelay} function. Other items run meanwhile.
   *
   * @default 1000
   */
  readonly retryDelay?: Delay | undefined
  /**
   * The longest backoff in ms: up to 3,650 days, or `Infinity`. By default it is an hour, or
   * `retryDelay` if that is longer. It does not apply to a {@link RetryDelay} function.
   */
  readonly maxRetryDelay?: number | undefined
  /**
   * The number of crashes or session expiries during an item's attempts after which it becomes a
   * dead letter: a positive integer, or `Infinity`. This stops a poison message.
   *
   * From its second crash, an item backs off for a random time: 30 s to 2 minutes, and four times
   * as long after each further crash. It becomes a dead letter only if no other item can have
   * caused its last crash, so a poison message can cause a few crashes more than `deaths`.
   *
   * With `deaths: 1` and a `concurrency` of 1, every crash makes the running item a dead letter.
   * Otherwise a first crash never does. With `Infinity`, items never back off after crashes.
   *
   * @default 5
   */
  readonly deaths?: number | undefined
}

/** The checked `RetryOptions`. */
export interface RetryRules {
  readonly attempts: number
  readonly delayMs: number
  readonly delayMsMax: number | undefined
  readonly customDelay?: RetryDelay
  readonly deaths: number
}

export function retryRules(options: RetryOptions<number | RetryDelay> | undefined): RetryRules {
  const { attempts = ATTEMPTS, retryDelay, maxRetryDelay, deaths } = options ?? {}
  checkCount('attempts', attempts)
  if (deaths !== undefined && deaths !== Infinity) checkCount('deaths', deaths)
  checkBackoff(typeof retryDelay === 'function' ? undefined : retryDelay, maxRetryDelay)
  const rules = { attempts, deaths: deaths ?? DEATHS, delayMsMax: maxRetryDelay }
  if (typeof retryDelay === 'function')
    return { ...rules, delayMs: DELAY_MS, customDelay: retryDelay }
  return { ...rules, delayMs: retryDelay ?? DELAY_MS }
}

export function checkCount(name: string, value: number): void {
  if (Number.isInteger(value) && value >= 1) return
  throw badArguments(`option '${name}' must be a positive integer, not ${describe(value)}`)
}

export function checkCustomDelay(ms: unknown): number {
  if (typeof ms === 'number' && !Number.isNaN(ms)) return Math.min(Math.max(ms, 0), DELAY_MS_MAX)
  // The rejection of an async function must not end the process.
  Promise.resolve(ms).catch(ignoring('call the function of retryDelay'))
  throw badArguments(`the function 'retryDelay' must return a number of ms, not ${describe(ms)}`)
}
