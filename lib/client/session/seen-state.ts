/**
 * Detects a new session that begins in an older state than the client has seen. Servers refuse to
 * continue a session in such a state. But a new session has no past, so servers that have lost
 * their data accept it.
 */
import type { Refusal } from '../../app/api/refusal.js'
import { hexOfLong } from '../../shell/jute/long.js'
import type { Long } from '../../shell/jute/long.js'

interface ZxidSource {
  readonly lastZxid: Long
}

/** One object serves a client and all sessions that are opened from it. */
export class SeenState {
  /** The links of the open sessions. */
  readonly #links = new Set<ZxidSource>()
  /** The greatest zxid of the sessions that have ended. */
  #endedZxid: Long = 0

  /** The greatest zxid that any session has seen. */
  get zxid(): Long {
    return [...this.#links].map((link) => link.lastZxid).reduce(greater, this.#endedZxid)
  }

  /**
   * Accepts the link of a new session, or returns why that session must fail.
   *
   * @param seenZxid  The value of `zxid` when the client asked for the session. Other sessions may
   *   have seen more since then.
   */
  admit(link: ZxidSource, seenZxid: Long): Refusal | undefined {
    if (link.lastZxid >= seenZxid) return void this.#links.add(link)
    return {
      code: 'DAMAGED',
      message:
        `the servers have older data than this client has seen (zxid 0x${hexOfLong(link.lastZxid)} after 0x${hexOfLong(seenZxid)}). ` +
        'They have lost data, or belong to another ensemble. Check their addresses and their data before you restart this process',
    }
  }

  onEnded(link: ZxidSource): void {
    if (this.#links.delete(link)) this.#endedZxid = greater(this.#endedZxid, link.lastZxid)
  }
}

function greater(left: Long, right: Long): Long {
  return left > right ? left : right
}
