/**
 * Warns once for each incident in which no leader can be elected any more. A process whose `join`
 * has resolved would otherwise only see its writes wait.
 */
import { RECOVERY, isQuorumLost } from '../../core/protocol/lost-quorum.js'
import type { ReplicaStatus } from '../../core/replica/view-message.js'
import { warn } from '../api/warning.js'

/** For a moment, a member may not know yet that another one has got its vote back. */
const WARN_AFTER_MS = 5000

export class LostQuorumWarning {
  readonly #dir: string
  #since: number | undefined
  /** Whether the last warning advised a recovery; `undefined` if there was none. */
  #hasAdvised: boolean | undefined

  constructor(dir: string) {
    this.#dir = dir
  }

  /** A replica without a leader repeats its status, so no timer is needed. */
  onStatus(now: number, { established, isSettled, waitingFor = '' }: ReplicaStatus): void {
    // Only an instance has `isSettled`, and it has its own warning.
    if (isSettled !== undefined) return
    if (established) this.#hasAdvised = undefined
    this.#since = isQuorumLost(waitingFor) ? (this.#since ?? now) : undefined
    if (this.#since === undefined || now - this.#since < WARN_AFTER_MS) return
    const advises = waitingFor.includes(RECOVERY)
    if (advises === this.#hasAdvised) return
    this.#hasAdvised = advises
    warn(`the replica in ${this.#dir} has lost its quorum: it waits for ${waitingFor}`)
  }
}
