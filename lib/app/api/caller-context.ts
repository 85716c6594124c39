/**
 * Runs a callback in the `AsyncLocalStorage` context of the call that received it.
 *
 * Code that reaches a callback only through its own `await` and `then` keeps that context by itself. Code needs this file if
 * it stores a callback that another call, a shared timer or a message will start. Nothing here turns on Node's async hooks.
 */
import { AsyncResource } from 'node:async_hooks'

const TYPE = 'Vivarium'

/** The context in which the object was made. It keeps that context's stores alive, so keep it only beside its callback. */
export class CallerContext extends AsyncResource {
  constructor() {
    super(TYPE)
  }

  run<Args extends unknown[], R>(callback: (...args: Args) => R, ...args: Args): R {
    return this.runInAsyncScope(runInCopy<Args, R>, undefined, callback, args)
  }
}

/** Before Node 24, `enterWith` changes the current resource. A shared one would pass that store on to the next call. */
function runInCopy<Args extends unknown[], R>(callback: (...args: Args) => R, args: Args): R {
  return new AsyncResource(TYPE).runInAsyncScope(callback, undefined, ...args)
}

/** Returns a function that calls `callback` in the present context. `AsyncResource.bind` is many times slower on Node 20. */
export function bindContext<Args extends unknown[], R>(
  callback: (...args: Args) => R,
): (...args: Args) => R {
  const context = new CallerContext()
  return (...args) => context.run(callback, ...args)
}
