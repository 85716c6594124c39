/**
 * State that all recipe objects of one session and path share. Services make a new object for each request, so state in
 * the objects would not keep thousands of concurrent calls from disturbing each other.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { abortable } from './requests.js'

/** A Map whose keys are a session and a path. Namespaces of one session share their entries. */
export class PerPath<T> {
  readonly #sessions = new WeakMap<object, Map<string, T>>()

  /** @param kind Distinguishes several entries of one path. */
  get({ scope }: Coordinator, path: string, kind = ''): T | undefined {
    return this.#sessions.get(scope.target)?.get(kind + scope.toTreePath(path))
  }

  /** @returns The function that removes the entry, unless it was replaced. */
  set({ scope }: Coordinator, path: string, value: T, kind = ''): () => void {
    const entries = this.#sessions.get(scope.target) ?? new Map<string, T>()
    const key = kind + scope.toTreePath(path)
    this.#sessions.set(scope.target, entries.set(key, value))
    return () => {
      if (entries.get(key) === value) entries.delete(key)
    }
  }
}

const lastCalls = new PerPath<Promise<unknown>>()

/**
 * Runs the calls for one path one after the other. Concurrent compare-and-sets would make each other fail, so that n
 * calls would cost n² writes.
 *
 * @param kind Calls of different kinds do not wait for each other.
 * @throws `signal.reason` if the signal is aborted before the call's turn.
 */
export function inTurn<T>(
  session: Coordinator,
  path: string,
  signal: AbortSignal | undefined,
  run: () => Promise<T>,
  kind = '',
): Promise<T> {
  const before = lastCalls.get(session, path, kind) ?? Promise.resolve()
  const running = abortable(before, signal, () => undefined).then(run)
  // `then` drops the results. Otherwise each promise would keep the results of all earlier ones in memory.
  const last = Promise.allSettled([before, running]).then((): void => forget())
  const forget = lastCalls.set(session, path, last, kind)
  return running
}
