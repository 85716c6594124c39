/** Decides when a failed job runs again. */
import { inSlices } from '../../common/slices.js'
import { checkCustomDelay } from '../options/retry-options.js'
import type { RetryRules } from '../options/retry-options.js'
import type { OpenQueue } from '../stored/open-queue.js'
import type { Fail } from '../table/commands.js'
import type { Names } from '../table/job-order.js'
import { bytesOf } from './attempt.js'
import type { Attempt } from './attempt.js'
import { backoffMs } from '../options/delays.js'

/** @param onError Gets the error of the program's function `retryDelay`. */
export function failureOf(
  { job, run, failures, options }: Attempt,
  note: string,
  computeDelay: (() => unknown) | undefined,
  { delayMs, delayMsMax }: RetryRules,
  onError: (error: unknown) => void,
): Fail {
  const start = ['fail', bytesOf(note), job.number, run.id] as const
  const maxMs = options?.maxRetryDelay ?? delayMsMax
  if (options?.retryDelay !== undefined)
    return [...start, Math.ceil(backoffMs(options.retryDelay, failures + 1, maxMs)), 0]
  try {
    if (computeDelay !== undefined)
      return [...start, Math.ceil(checkCustomDelay(computeDelay())), 0]
  } catch (error) {
    onError(error)
  }
  // Another worker could not compute a backoff with its own maximum again.
  const basisMs = maxMs === undefined ? delayMs : 0
  return [...start, Math.ceil(backoffMs(delayMs, failures + 1, maxMs)), basisMs]
}

/** Shortens the backoffs that workers with a longer `retryDelay` have stored. */
export async function hastenRetries(
  queue: OpenQueue,
  delayMs: number,
  names: Names,
): Promise<void> {
  const { jobs, time } = await queue.read((table) => table)
  if (queue.copy.order.retryDelayMsMax <= delayMs) return
  await inSlices(
    queue.session,
    jobs.values(),
    ({ number, version, failures, dueAt, retryDelayMs, options }) => {
      if (names?.some((name) => name === options?.name) === false) return undefined
      if (retryDelayMs <= delayMs || dueAt <= time) return undefined
      const byMs = Math.floor(backoffMs(retryDelayMs, failures) - backoffMs(delayMs, failures))
      return queue.writes.send(['hasten', number, version, byMs, delayMs])
    },
  )
}
