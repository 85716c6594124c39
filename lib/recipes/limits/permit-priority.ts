/**
 * Lets a process go first that has got no permit for more than an interval. A distant process needs that, because nearer
 * ones take each free permit before its write arrives.
 *
 * Such a process creates an ephemeral, which the others read together with the limiter's znodes. They then leave the free
 * permits alone for a while. Earlier releases ignore it.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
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
  /** The latest request for the ephemeral. It resolves with the czxid if it has succeeded. */
  #own: { readonly session: Coordinator; readonly made: Promise<number | undefined> } | undefined
  #isAsking = false
  /** The czxid of another process's ephemeral, and when this process has first held back for it. */
  #yielding: { readonly czxid: number; readonly since: number } | undefined

  constructor(rate: Rate) {
    this.#rate = rate
  }

  /** Call it after each reading while calls wait. Asks for priority if they have waited too long, and nobody has it. */
  want(session: Coordinator, { log, first }: Stored): void {
    const now = session.clock.mono()
    const isLate = now - (this.#wantedSince ??= now) >= this.#rate.intervalMs + PATIENCE_MS
    if (!isLate || log === undefined || first !== undefined || this.#isAsking) return
    this.#isAsking = true
    // Without the znode, this process only competes as before.
    const made = session.whole
      .create(pathsOf(session, this.#rate).first, '', { ephemeral: true, stat: true })
      .then(
        ({ stat }) => stat.czxid,
        () => undefined,
      )
      .finally(() => (this.#isAsking = false))
    this.#own = { session, made }
  }

  /** Call it when this process has got a batch, or no call waits any more. */
  end(): void {
    if (this.#own !== undefined) {
      const { session, made } = this.#own
      const { first } = pathsOf(session, this.#rate)
      made
        .then((czxid) => (czxid === undefined ? undefined : leave(session.whole, first, czxid)))
        .catch(() => undefined)
    }
    this.#own = undefined
    this.#wantedSince = undefined
  }

  /** True if this process must leave the free permits to another one. */
  mustYield({ clock, id }: Coordinator, { first }: Stored): boolean {
    if (first === undefined || first.ephemeralOwner === id) return false
    const { czxid } = first
    if (this.#yielding?.czxid !== czxid) this.#yielding = { czxid, since: clock.mono() }
    return clock.mono() - this.#yielding.since < YIELD_MS
  }
}
