/**
 * Runs a session's calls for a path one at a time, in the order in which they were made: a
 * first-in, first-out mutex within the process. A call needs that if it takes several requests,
 * because a session only keeps single requests in order.
 */
import { Deferred } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { perPath } from './per-path.js'
import { abortable } from './requests.js'

/** The latest call for a path. */
class SerializedCall {
  /** Resolves when this call and all earlier ones have ended. */
  readonly ended: Promise<void>

  constructor(ended: Promise<void>) {
    this.ended = ended
  }
}

/**
 * Runs the calls for one path one after the other. Concurrent compare-and-sets would make each
 * other fail, so that n calls would cost n² writes.
 *
 * @param kind Calls of different kinds do not wait for each other.
 * @throws `signal.reason` if the signal is aborted while the call waits for earlier ones.
 */
export function serialized<T>(
  session: Coordinator,
  path: string,
  signal: AbortSignal | undefined,
  run: () => Promise<T>,
  kind = '',
): Promise<T> {
  const lastCalls = perPath(session, SerializedCall)
  const before = lastCalls.get(path, kind)?.ended ?? Promise.resolve()
  const running = abortable(before, signal).then(run)
  // `then` drops the results. Otherwise each promise would keep the results of all earlier ones in
  // memory.
  const last = Promise.allSettled([before, running]).then((): void => forget())
  const forget = lastCalls.set(path, new SerializedCall(last), kind)
  return running
}

/**
 * Like `serialized`, for several paths at once. `run` can call its argument to let the next calls
 * start before it has finished.
 */
export async function serializedAll<T>(
  session: Coordinator,
  paths: readonly string[],
  signal: AbortSignal | undefined,
  run: (release: () => void) => Promise<T>,
): Promise<T> {
  const end = new Deferred<void>()
  const acquisitions = paths.map((path) => {
    const acquired = new Deferred<void>()
    void serialized(session, path, undefined, () => {
      acquired.resolve()
      return end.promise
    })
    return acquired.promise
  })
  try {
    await abortable(Promise.all(acquisitions), signal)
    return await run(() => end.resolve())
  } finally {
    end.resolve()
  }
}
