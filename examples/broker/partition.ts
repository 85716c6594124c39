/**
 * The work of a partition's leader: it copies its log to the other replicas, and keeps the list of
 * those in sync.
 */
import type { Session } from 'vivarium'
import type { GroupMembership } from 'vivarium/recipes'
import { call } from './calls.js'
import type { Log } from './log.js'
import { pathOf, portOf, stateOf } from './metadata.js'

export interface Place {
  readonly zk: Session
  readonly group: GroupMembership
  readonly name: string
  readonly partition: number
  readonly log: Log
}

export class Partition {
  readonly #place: Place
  /**
   * How many messages a replica has confirmed, by leader epoch and name. A new leader sends its
   * whole log.
   */
  readonly #copied = new Map<string, number>()
  #last: Promise<unknown> = Promise.resolve()
  /** True while a change of the list may have taken effect without this process knowing it. */
  #isUnsure = false

  constructor(place: Place) {
    this.#place = place
  }

  /**
   * Appends the messages, and resolves with the length of the log once every in-sync replica has
   * all of it.
   */
  commit(messages: readonly string[]): Promise<number> {
    // One at a time, so that no message is acknowledged while a replica enters the list.
    const result = this.#last.then(() => this.#commit(messages))
    this.#last = result.catch(() => {})
    return result
  }

  async #commit(messages: readonly string[]): Promise<number> {
    const { zk, name, partition, log } = this.#place
    if (this.#isUnsure) await zk.sync()
    this.#isUnsure = false
    const [state, version] = stateOf(zk, partition)
    const { leader, leaderEpoch, replicas } = state
    if (leader !== name) throw new Error(`broker ${name} does not lead partition ${partition}`)

    log.write({ leaderEpoch, from: log.messages.length, messages })
    const hasAll = await Promise.all(replicas.map((replica) => this.#copy(replica, leaderEpoch)))
    const inSync = replicas.filter((_, index) => hasAll[index])
    if (inSync.join() !== state.inSync.join()) {
      // A leader that was replaced fails here with BAD_VERSION, so it cannot drop the replicas that
      // refuse it.
      this.#isUnsure = true
      await zk.setData(pathOf(partition), JSON.stringify({ ...state, inSync }), version)
      this.#isUnsure = false
    }
    return log.messages.length
  }

  /** Resolves with `true` if the replica has the whole log. */
  async #copy(replica: string, leaderEpoch: number): Promise<boolean> {
    const { group, name, partition, log } = this.#place
    if (replica === name) return true
    const key = `${leaderEpoch} ${replica}`
    const from = this.#copied.get(key) ?? 0
    const batch = { leaderEpoch, from, messages: log.messages.slice(from) }
    try {
      await call(portOf(group, replica), { kind: 'copy', partition, batch })
    } catch {
      return false
    }
    this.#copied.set(key, from + batch.messages.length)
    return true
  }
}
