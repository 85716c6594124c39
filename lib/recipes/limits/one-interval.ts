/**
 * Refuses a second interval for the path of a rate limiter in one thread. The two limits would
 * share their counts, so that neither holds. A later process may have another interval. No rate is
 * stored, so this is also where the console learns it.
 */
import { badArguments } from '../../app/api/arguments.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/** Untrusted users may choose the names, so only the latest paths are remembered. */
const PATHS_MAX = 1000

export interface Rate {
  readonly intervalMs: number
  /** `undefined` if it is unknown, or if this thread uses several. */
  limit: number | undefined
}

interface FirstUse extends Rate {
  readonly session: WeakRef<Coordinator>
}

/** By `jobs.all`, because separate clients of the same servers act like separate processes. */
const threads = new WeakMap<object, Map<string, FirstUse>>()

/**
 * Records the interval of a path. It holds until its session has ended.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if the path has another interval.
 */
export function keepInterval(
  session: Coordinator,
  path: string,
  intervalMs: number,
  limit: number | undefined,
): void {
  const uses = threads.get(session.jobs.all) ?? new Map<string, FirstUse>()
  const key = session.scope.toTreePath(path)
  const first = uses.get(key)
  const owner = first?.session.deref()
  if (first === undefined || owner === undefined || owner.endReason !== undefined) {
    threads.set(
      session.jobs.all,
      uses.set(key, { intervalMs, limit, session: new WeakRef(session) }),
    )
    if (uses.size > PATHS_MAX) uses.delete(uses.keys().next().value!)
  } else if (first.intervalMs !== intervalMs) {
    throw badArguments(
      `this process already uses the limit ${path} with an interval of ${first.intervalMs} ms, not ${intervalMs} ms. Give each limit its own name. To change the interval, restart the process`,
    )
  } else if (first.limit !== limit) first.limit = undefined
}

/** Returns the rate with which this thread has used a path. */
export function knownRateOf(session: Coordinator, path: string): Rate | undefined {
  const first = threads.get(session.jobs.all)?.get(session.scope.toTreePath(path))
  return first && { intervalMs: first.intervalMs, limit: first.limit }
}
