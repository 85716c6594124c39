/**
 * Finds out that the members of a directory refuse the secret of this process. A member only closes such a connection,
 * but its status counts them.
 */
import { promises as timers } from 'node:timers'
import type { LiveState } from '../../app/tools/live-state.js'

const CHECK_MS = 100
/** A right secret causes few refusals at each member, because each of two secrets has at most three forms. */
const REFUSALS_MIN = 10
/** Another process may cause the refusals. So this one gets the time of these checks to make a link. */
const CHECKS_MIN = 10

/** Resolves with false as soon as this process has a link, or the signal is aborted. */
export async function isSecretRefused(
  live: LiveState,
  isLinked: () => boolean,
  signal: AbortSignal,
): Promise<boolean> {
  const first = new Map<number, number>()
  for (let checks = 1; ; checks += 1) {
    await timers.setTimeout(CHECK_MS, undefined, { ref: false })
    const statuses = signal.aborted ? [] : await live.statuses()
    if (signal.aborted || isLinked()) return false
    for (const { id, counters } of statuses) {
      const refusals = counters['refused.BAD_PROOF'] ?? 0
      const before = first.get(id) ?? refusals
      first.set(id, before)
      if (checks >= CHECKS_MIN && refusals - before >= REFUSALS_MIN) return true
    }
  }
}
