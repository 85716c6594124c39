/**
 * Watches for the death of processes that own sessions but have no link to the leader. A closed
 * link does not prove a death, because the network may be broken. Only the host (see effect.ts) can
 * see whether a process has ended, and only on its own machine. In other cases the sessions end by
 * their timeout.
 */
import type { ProcessIdentity } from '../../protocol/member.js'
import type { Links } from '../../zab/links.js'
import type { Effect } from '../effect.js'

interface Owner {
  readonly replica: number
  readonly incarnationKey: number
  readonly process: ProcessIdentity | undefined
}

export class DeathWatch {
  readonly #self: number
  /** The incarnation keys of the watched processes, by replica id. */
  readonly #watched = new Map<number, number>()

  constructor(self: number) {
    this.#self = self
  }

  watch(owners: readonly Owner[], links: Links): Effect[] {
    const effects: Effect[] = []
    for (const owner of owners) {
      const { replica, incarnationKey } = owner
      if (replica === this.#self || this.#watched.get(replica) === incarnationKey) continue
      // A replica with a link has been started again or never died. If it was started again, its
      // registration ends the sessions of its previous process.
      if (links.of(replica) !== undefined) continue
      this.#watched.set(replica, incarnationKey)
      effects.push({ kind: 'watchProcess', ...owner })
    }
    return effects
  }

  linkUp(replica: number): Effect[] {
    return this.#watched.delete(replica) ? [{ kind: 'unwatchProcess', replica }] : []
  }

  stop(): Effect[] {
    const effects = [...this.#watched.keys()].map((replica): Effect => ({
      kind: 'unwatchProcess',
      replica,
    }))
    this.#watched.clear()
    return effects
  }
}
