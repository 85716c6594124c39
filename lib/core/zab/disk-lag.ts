/**
 * Decides when a leader hands over because of its slow disk. Such a disk usually delays nobody,
 * because the other voters make a quorum. The leader also needs proof that their disks are quicker,
 * so the leadership cannot move in a circle.
 */
import { LOG_BYTES_PINNED_MAX } from '../base/limits.js'
import type { History } from './history.js'

/** One such write may be chance. */
const WRITES_BEHIND_MIN = 2

export class DiskLag {
  /** The number of writes in a row during which a quorum has committed later txns. */
  #writesBehind = 0

  /**
   * Records a slow write, and returns true if another voter should lead.
   *
   * @param wasInBackground True if acknowledgements could arrive during the write.
   */
  record<T>(history: History<T>, wasInBackground: boolean, hasBlocked: boolean): boolean {
    const { committed, durableZxid, logBytes } = history
    if (wasInBackground) this.#writesBehind = committed > durableZxid ? this.#writesBehind + 1 : 0
    // A snapshot needs one write for each slice. Until it ends, the log grows towards its limit.
    const isHarmful = hasBlocked || logBytes > LOG_BYTES_PINNED_MAX
    return isHarmful && this.#writesBehind >= WRITES_BEHIND_MIN
  }
}
