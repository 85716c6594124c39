/**
 * Runs a callback in the `AsyncLocalStorage` context of the call that received it.
 *
 * Code that reaches a callback only through its own `await` and `then` keeps that context by
 * itself. Code needs this file if it stores a callback that another call, a shared timer or a
 * message will start. Nothing here turns on Node's async hooks.
 *
 * Listeners, watches, timers and promises keep the context in which they were created in memory,
 * and with it a program's request. So whatever outlives a call, and leads to no callback of that
 * call, is created in `withoutContext`.
 */
import { AsyncResource } from 'node:async_hooks'

const TYPE = 'Vivarium'

/**
 * Captures the async context at its construction. It keeps that context's stores in memory, so drop
 * it with its callback.
 */
export class CallerContext extends AsyncResource {
  constructor() {
    super(TYPE)
  }

  run<Args extends unknown[], R>(callback: (...args: Args) => R, ...args: Args): R {
    return this.runInAsyncScope(runInCopy<Args, R>, undefined, callback, args)
  }
}

/**
 * Before Node 24, `enterWith` changes the current `AsyncResource`. A shared resource would leak
 * that store into the next call.
 */
function runInCopy<Args extends unknown[], R>(callback: (...args: Args) => R, args: Args): R {
  return new AsyncResource(TYPE).runInAsyncScope(callback, undefined, ...args)
}

/**
 * Returns a function that calls `callback` in the current context. `AsyncResource.bind` is many
 * times slower on Node 20.
 */
export function bindContext<Args extends unknown[], R>(
  callback: (...args: Args) => R,
): (...args: Args) => R {
  const context = new CallerContext()
  return (...args) => context.run(callback, ...args)
}

/** The context in which this thread has loaded the library. */
const OUTSIDE_CALLS = new CallerContext()
// Tools would otherwise report an open handle. In Bun, this call does not return the resource.
OUTSIDE_CALLS.emitDestroy()

/**
 * Calls `run` outside the caller's context. A program's callback that `run` leads to needs a
 * `CallerContext` of its own.
 */
export function withoutContext<R>(run: () => R): R {
  return OUTSIDE_CALLS.run(run)
}
