/**
 * Warns of a likely self-deadlock, because locks are not re-entrant: this thread held a lock when
 * it called `acquire`, and a minute later the same holder still keeps that call waiting.
 *
 * `AsyncLocalStorage` could detect a nested call at once. But it slows every promise of the
 * application before Node 24, and it cannot follow a handle from `acquire`.
 */
import { warnOnce } from '../../app/api/warning.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { ThreadUses } from './thread-uses.js'

const WARN_AFTER_MS = 60_000

/** Holders are numbered in the order in which they got their locks. */
class LockHolders extends ThreadUses<number> {
  last = 0
}

/** @returns The function to call when the holder has released or lost the lock. */
export function trackHolder(session: Coordinator, path: string): () => void {
  const holders = session.origin.context.of(LockHolders)
  return holders.add(session, path, (holders.last += 1))
}

/**
 * @returns The function to call when the wait is over; `undefined` if the call cannot wait for
 *   itself.
 */
export function trackWait(
  session: Coordinator,
  path: string,
  permits: number = 1,
): (() => void) | undefined {
  const holders = session.origin.context.of(LockHolders)
  const ownHolders = holders.of(session, path)
  if (ownHolders === undefined || ownHolders.size < permits) return undefined
  const lastAtCall = holders.last
  const timer = session.clock.setTimer(WARN_AFTER_MS, () => {
    if (([...ownHolders][permits - 1] ?? Infinity) > lastAtCall) return
    warnOnce(
      `a call has waited a minute for the lock ${path}, which this process itself holds. A lock is not re-entrant: if its holder awaits that call, it waits for ever`,
    )
  })
  return () => session.clock.clearTimer(timer)
}
