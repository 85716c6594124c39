/**
 * Detects that a command with `--dir` has the wrong secret for the ensemble. A member counts each
 * such connection in its status, over TCP and over Unix sockets. So this file polls that counter
 * of the directory's running replicas while the command tries to join.
 */
import { promises as timers } from 'node:timers'
import type { LiveState } from '../../app/tools/live-state.js'

const CHECK_MS = 100
/** Even a correct secret can cause a few refusals at each member, if two secrets are tried. */
const REFUSALS_MIN = 10
/**
 * The refusals may be caused by another process. So this process gets at least this many polling
 * intervals to connect.
 */
const CHECKS_MIN = 10

/**
 * Resolves with true once a member has counted enough refusals; with false as soon as this process
 * is connected, or the signal is aborted.
 */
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
