/**
 * Keeps the last status that a replica has reported, and calls the listeners when something has
 * changed. Used for replicas in a thread and in memory.
 */
import type { Zxid } from '../../core/protocol/zxid.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import type { ReplicaEvents, DiskRetry } from '../session/handle.js'
import { Listeners } from '../api/listeners.js'
import { stopped } from '../view/status.js'

export class ReplicaReports {
  readonly #listeners = new Listeners<ReplicaEvents>(['leader', 'quorum', 'divergence', 'retry'])
  #last: ReplicaStatus | undefined

  /** `undefined` before the first report. */
  get last(): ReplicaStatus | undefined {
    return this.#last
  }

  on<Name extends keyof ReplicaEvents>(name: Name, listener: ReplicaEvents[Name]): void {
    this.#listeners.add(name, listener, false)
  }

  off<Name extends keyof ReplicaEvents>(name: Name, listener: ReplicaEvents[Name]): void {
    this.#listeners.remove(name, listener)
  }

  onStatus(status: ReplicaStatus): void {
    const before = this.#last
    this.#last = status
    const { leader, epoch, established } = status
    // A new epoch means a new election, also if the same leader won it and no report showed a time
    // without a leader.
    const isNewEpoch = leader !== undefined && before?.epoch !== epoch
    if (before?.leader !== leader || isNewEpoch) this.#listeners.emit('leader', leader, epoch)
    // Before the first status, assume no quorum. So a first status without a quorum fires no
    // 'quorum' event.
    const hadQuorum = before?.established ?? false
    if (hadQuorum !== established) this.#listeners.emit('quorum', established)
  }

  /** Called when the replica has failed permanently. */
  onFailure(): void {
    if (this.#last !== undefined) this.onStatus(stopped(this.#last))
  }

  onDivergence(zxid: Zxid): void {
    this.#listeners.emit('divergence', zxid)
  }

  onRetry(retry: DiskRetry): void {
    this.#listeners.emit('retry', retry)
  }
}
