/**
 * Warns if a new session begins in an older state than the client has seen. Servers refuse to
 * continue a session in such a state. But a new session has no past, so servers that have lost
 * their data accept it.
 */
import { warn } from '../../app/api/warning.js'
import { hexOfLong } from '../../shell/jute/long.js'
import type { Long } from '../../shell/jute/long.js'

interface ZxidSource {
  readonly lastZxid: Long
}

/**
 * What the client had seen before it asked for a session. Other sessions may see more while that
 * one opens.
 */
export interface Baseline {
  readonly zxid: Long
  readonly losses: number
}

/** One object serves a client and all sessions that are opened from it. */
export class SeenState {
  /** The links of the open sessions that began after the last loss of data. */
  readonly #links = new Set<ZxidSource>()
  /** The greatest zxid of the sessions that have ended. */
  #endedZxid: Long = 0
  #losses = 0

  baseline(): Baseline {
    const zxid = [...this.#links].map((link) => link.lastZxid).reduce(greater, this.#endedZxid)
    return { zxid, losses: this.#losses }
  }

  /** Warns once for each loss of data, however many sessions notice it. */
  onOpened(link: ZxidSource, before: Baseline): void {
    if (before.losses === this.#losses && link.lastZxid < before.zxid) {
      this.#losses += 1
      this.#links.clear()
      this.#endedZxid = 0
      warn(
        `this client goes on in an older state: it has seen zxid 0x${hexOfLong(before.zxid)}, and its new session begins at 0x${hexOfLong(link.lastZxid)}. ` +
          'The servers may have lost their data, or belong to another ensemble. Earlier writes can be missing, and new fencing tokens can be smaller than earlier ones',
      )
    }
    this.#links.add(link)
  }

  onEnded(link: ZxidSource): void {
    if (this.#links.delete(link)) this.#endedZxid = greater(this.#endedZxid, link.lastZxid)
  }
}

function greater(left: Long, right: Long): Long {
  return left > right ? left : right
}
