/** The limits of delays, and the backoff between two attempts. */
import { checkDefined } from '../../../app/api/arguments.js'

/** Ten years. */
export const DELAY_MS_MAX: number = 3650 * 86_400_000
export const RETRY_DELAY_MS_MAX = 3_600_000

/** Returns the option `delay`, which may still be invalid. A time that has passed means now. */
export function delayOf(options: { readonly delay?: number }): number {
  checkDefined(options, 'delay')
  const { delay = 0 } = options
  return typeof delay === 'number' && delay < 0 ? 0 : delay
}

/** @param failures At least 1. */
export function backoffMs(retryDelayMs: number, failures: number): number {
  return retryDelayMs === 0 ? 0 : Math.min(retryDelayMs * 2 ** (failures - 1), RETRY_DELAY_MS_MAX)
}
