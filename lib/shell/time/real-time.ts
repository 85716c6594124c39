/**
 * The real timers and clocks, for code that runs in the application's thread. The tests of an
 * application may replace the globals and the exports of `node:timers`, before or after they load
 * this package. A session would then miss its heartbeats and expire, because its ensemble keeps
 * real time.
 */
import { performance as nodePerformance } from 'node:perf_hooks'
import nodeTimers from 'node:timers'
import { runInNewContext } from 'node:vm'
import { FALLBACK_TIMERS } from './fallback-timers.js'
import type { Timer, Timers } from './fallback-timers.js'

export type { Timer }

const timers: Timers = areReal() ? (nodeTimers as Timers) : FALLBACK_TIMERS

export const setTimeout: Timers['setTimeout'] = timers.setTimeout
export const setInterval: Timers['setInterval'] = timers.setInterval
export const setImmediate: Timers['setImmediate'] = timers.setImmediate
export const clearTimeout: Timers['clearTimeout'] = timers.clearTimeout
export const clearInterval: Timers['clearTimeout'] = timers.clearTimeout

/**
 * The real monotonic clock. Fake timers replace the global `performance`, but not the export of
 * `node:perf_hooks`.
 */
export const performance: { now(): number } = { now: nodePerformance.now.bind(nodePerformance) }

/** Reads the wall clock, in ms. If `Date` was replaced, a new context has the original. */
export const wallMs: () => number = isBuiltIn(Date.now) ? Date.now : runInNewContext('Date.now')

/** Like `AbortSignal.timeout`. */
export function timeoutSignal(delayMs: number): AbortSignal {
  const controller = new AbortController()
  const reason = (): Error => new DOMException('The operation timed out', 'TimeoutError')
  setTimeout(() => controller.abort(reason()), delayMs).unref()
  return controller.signal
}

/**
 * Node's own timers have fields that no fake has. If a later Node drops them, the fallback timers
 * work as well.
 */
function areReal(): boolean {
  const timeout = nodeTimers.setTimeout(() => undefined, 1)
  const interval = nodeTimers.setInterval(() => undefined, 1)
  const immediate = nodeTimers.setImmediate(() => undefined)
  const has = (timer: unknown, field: string): boolean => field in Object(timer)
  const isReal =
    has(timeout, '_idleTimeout') && has(interval, '_idleTimeout') && has(immediate, '_onImmediate')
  nodeTimers.clearTimeout(timeout)
  nodeTimers.clearInterval(interval)
  nodeTimers.clearImmediate(immediate)
  return isReal
}

function isBuiltIn(read: () => number): boolean {
  return /^function now\(\) \{\s+\[native code\]/.test(Function.prototype.toString.call(read))
}
