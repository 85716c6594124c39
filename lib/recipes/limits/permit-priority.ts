/**
 * Lets a process go first that has got no permit for a whole interval. A distant process needs that, because nearer ones
 * take each free permit before its write arrives.
 *
 * Such a process creates an ephemeral below the limiter's log. The others see it in the stat that they read anyway, and
 * leave the free permits alone for a while. Earlier releases ignore it.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { joinPath } from '../../core/protocol/path.js'
import { leave } from '../common/entry.js'
import type { Rate, Stored } from './permit-znodes.js'
import { pathsOf } from './permit-znodes.js'

/** A process asks for priority when it has waited this much longer than an interval. */
const PATIENCE_MS = 1000
/** The others hold back at most this long, because that process may be blocked. */
const YIELD_MS = 2000

export class PermitPriority {
  readonly #rate: Rate
  /** Since when calls have waited for a batch, by the monotonic clock. */
  #wantedSince: number | undefined
  #own: { readonly session: Coordinator; readonly path: string } | undefined
  /** The last change of the log's children, and when this process has first held back for them. */
  #yielding: { readonly pzxid: number; readonly since: number } | undefined

  constructor(rate: Rate) {
    this.#rate = rate
  }

  /** Call it after each look while calls wait. Asks for priority if they have waited too long. */
  want(session: Coordinator, { log }: Stored): void {
    const now = session.clock.mono()
    const isLate = now - (this.#wantedSince ??= now) >= this.#rate.intervalMs + PATIENCE_MS
    if (!isLate || log === undefined || this.#own?.session === session) return
    const path = joinPath(pathsOf(session, this.#rate).log, session.uniqueId().join('-'))
    this.#own = { session, path }
    // Without the znode, this process only competes as before.
    session.whole.create(path, '', { ephemeral: true }).catch(() => undefined)
  }

  /** Call it when this process has got a batch, or no call waits any more. */
  end(): void {
    if (this.#own !== undefined)
      leave(this.#own.session.whole, this.#own.path).catch(() => undefined)
    this.#own = undefined
    this.#wantedSince = undefined
  }

  /** True if this process must leave the free permits to another one. */
  mustYield({ clock }: Coordinator, { log }: Stored): boolean {
    if (this.#own !== undefined || log === undefined || log.stat.numChildren === 0) return false
    const { pzxid } = log.stat
    if (this.#yielding?.pzxid !== pzxid) this.#yielding = { pzxid, since: clock.mono() }
    return clock.mono() - this.#yielding.since < YIELD_MS
  }
}
