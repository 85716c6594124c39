/**
 * Deletes the znodes of unused rate limiters if the server has no TTL znodes, which Apache
 * ZooKeeper disables by default.
 *
 * Once a minute, one of the clients that create such znodes claims the sweep, by a compare-and-set
 * of the parent of all permit logs (permit-znodes.ts). That write also tells it the leader's time.
 * It then deletes the expired znodes of all limiters, including those of dead processes. Each
 * deletion checks that no other client has claimed the sweep since.
 */
import { op } from '../../app/api/op.js'
import { withoutContext } from '../../app/api/caller-context.js'
import { INTERRUPTED, SESSION_ENDED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Stat } from '../common/persistent-watch.js'
import { fetchChildren, fetchTexts } from '../common/reads.js'
import { sleep } from '../common/wait-for.js'
import { PERMIT_LOGS, opsToDelete, pathsOfLog } from './permit-znodes.js'

const PERIOD_MS = 60_000
const LIMITERS_AT_ONCE = 64

/** The sweeps of one session. */
class PermitSweeps {
  /** When they end, by the monotonic clock; `undefined` while the session does not sweep. */
  until: number | undefined
}

/**
 * Sweeps now, and then once a minute until znodes that are written now with this TTL have expired.
 */
export function sweepFor(session: Coordinator, ttlMs: number): void {
  const sweeps = session.context.of(PermitSweeps)
  const known = sweeps.until
  sweeps.until = Math.max(known ?? 0, session.clock.mono() + ttlMs + 2 * PERIOD_MS)
  if (known === undefined) void withoutContext(() => sweepPeriodically(session.whole, sweeps))
}

/** Never rejects. */
async function sweepPeriodically(whole: Coordinator, sweeps: PermitSweeps): Promise<void> {
  while (whole.endReason === undefined && whole.clock.mono() < (sweeps.until ?? 0)) {
    // BAD_VERSION: another client has claimed the sweep.
    await sweep(whole).catch(ignoring('sweep rate limiters', 'BAD_VERSION', 'NO_NODE', INTERRUPTED))
    await sleep(whole, PERIOD_MS).catch(ignoring('wait for the next sweep', SESSION_ENDED))
  }
  sweeps.until = undefined
}

async function sweep(whole: Coordinator): Promise<void> {
  const last = await whole.exists(PERMIT_LOGS)
  // A time that is far ahead comes from a wrong clock.
  if (last === null || Math.abs(whole.clock.wall() - last.mtime) < PERIOD_MS / 2) return
  const claim = await whole.setData(PERMIT_LOGS, '', last.version)
  const names = [...(await fetchChildren(whole, PERMIT_LOGS))]
  while (names.length > 0) {
    const some = names.splice(-LIMITERS_AT_ONCE)
    const results = await Promise.allSettled(some.map((name) => deleteIfOld(whole, name, claim)))
    for (const result of results) {
      if (result.status === 'rejected')
        ignore(
          result.reason,
          'delete an unused rate limiter',
          'BAD_VERSION',
          'NO_NODE',
          'NOT_EMPTY',
          INTERRUPTED,
        )
    }
    if ((await whole.exists(PERMIT_LOGS))?.version !== claim.version) return
  }
}

async function deleteIfOld(whole: Coordinator, name: string, claim: Stat): Promise<void> {
  const paths = pathsOfLog(name)
  const [main, log] = await fetchTexts(whole, [paths.main, paths.log])
  const ops = opsToDelete(paths, { main, log }, claim.mtime)
  if (ops.length > 0) await whole.multi([op.check(PERMIT_LOGS, claim.version), ...ops])
}
