/**
 * Integrity: every delivered txn equals one that the leader of its epoch has proposed. No zxid is
 * proposed for two different txns, unless a leader that keeps its epoch has lost the first one, and
 * no other replica has ever logged it. No replica delivers a txn twice between two loads from its
 * disk.
 */
import type { Epoch, Zxid } from '../../../../../lib/core/protocol/zxid.js'
import { epochOf, formatZxid, makeZxid } from '../../../../../lib/core/protocol/zxid.js'
import type { Txn } from '../../../../../lib/core/tree/txn.js'
import type { Entry } from '../../../../../lib/core/zab/entry.js'
import type { Appended, EpochKept } from '../../inside.js'
import { demand } from '../../observation.js'
import type { Checker, Observation } from '../../observation.js'
import { isSame } from './prefix.js'

export class Integrity implements Checker {
  readonly name = 'integrity'
  readonly sees = ['appended', 'established', 'epochKept', 'loaded', 'applied', 'decided'] as const
  readonly #proposed = new Map<Zxid, Entry<Txn>>()
  /** The txns that a replica has delivered, or that a second replica has logged. */
  readonly #shared = new Set<Zxid>()
  /** The replica that has proposed each txn. */
  readonly #authors = new Map<Zxid, number>()
  /** The proposer of each epoch. It must be the same incarnation as the established leader. */
  readonly #proposers = new Map<Epoch, string>()
  readonly #leaders = new Map<Epoch, string>()
  /** Newest txn that each replica has delivered. */
  readonly #delivered = new Map<number, Zxid>()

  observe(observation: Observation): void {
    switch (observation.kind) {
      case 'appended':
        return this.#onAppended(observation)
      case 'established': {
        const { epoch, replica, incarnationKey } = observation
        this.#leaders.set(epoch, `${replica} (${incarnationKey})`)
        return
      }
      case 'epochKept':
        return this.#onEpochKept(observation)
      case 'loaded':
        this.#delivered.set(observation.replica, observation.position)
        return
      case 'applied':
        return this.#onDelivered(observation.replica, observation.entry)
      case 'decided':
        return this.#onDecided(observation.entry.zxid)
      default:
    }
  }

  #onAppended({ replica, incarnationKey, entries }: Appended): void {
    for (const entry of entries) {
      const { zxid } = entry
      const known = this.#proposed.get(zxid)
      if (known !== undefined) {
        demand(
          isSame(known, entry),
          this.name,
          () => `replica ${replica} logs another txn at ${formatZxid(zxid)} than was proposed`,
        )
        if (this.#authors.get(zxid) !== replica) this.#shared.add(zxid)
        continue
      }
      this.#proposed.set(zxid, entry)
      this.#authors.set(zxid, replica)
      const me = `${replica} (${incarnationKey})`
      const proposer = this.#proposers.get(epochOf(zxid)) ?? me
      demand(
        proposer === me,
        this.name,
        () => `${me} proposes ${formatZxid(zxid)} in the epoch of ${proposer}`,
      )
      this.#proposers.set(epochOf(zxid), me)
    }
  }

  #onEpochKept({ replica, incarnationKey, epoch, lastZxid }: EpochKept): void {
    const first = Math.max(lastZxid, makeZxid(epoch, 0)) + 1
    for (let zxid = first; this.#proposed.delete(zxid); zxid++) {
      demand(!this.#shared.has(zxid), this.name, () => {
        return `replica ${replica} keeps epoch ${epoch} without ${formatZxid(zxid)}, which others have seen`
      })
    }
    for (const byEpoch of [this.#proposers, this.#leaders])
      byEpoch.set(epoch, `${replica} (${incarnationKey})`)
  }

  #onDelivered(replica: number, entry: Entry<Txn>): void {
    const { zxid } = entry
    const proposed = this.#proposed.get(zxid)
    demand(
      proposed !== undefined && isSame(proposed, entry),
      this.name,
      () => `replica ${replica} delivers ${formatZxid(zxid)}, which was not proposed so`,
    )
    demand(
      zxid > (this.#delivered.get(replica) ?? 0),
      this.name,
      () => `replica ${replica} delivers ${formatZxid(zxid)} again`,
    )
    this.#delivered.set(replica, zxid)
    this.#shared.add(zxid)
  }

  #onDecided(zxid: Zxid): void {
    const [proposer, leader] = [this.#proposers, this.#leaders].map((by) => by.get(epochOf(zxid)))
    demand(
      leader === undefined || proposer === leader,
      this.name,
      () => `${formatZxid(zxid)} was proposed by ${proposer}, and ${leader} leads that epoch`,
    )
  }
}
