/**
 * Decides what the only voter publishes for the syncs of other threads (app/view/sync-rounds.ts). Each publication costs a
 * system call. So it withdraws its zxid while txns come and no sync asks for one.
 */
import type { Zxid } from '../../protocol/zxid.js'
import type { Effect } from '../effect.js'

/** The number of zxids that are published after a question. */
const ZXIDS_MAX = 64

export class Publication {
  /** `null` before the first effect. */
  #published: Zxid | undefined | null = null
  #left = ZXIDS_MAX

  onQuestion(): void {
    this.#left = ZXIDS_MAX
  }

  /** @param committed `undefined` unless this replica is the established leader and the only voter. */
  take(committed: Zxid | undefined): Effect | undefined {
    const zxid = this.#left > 0 || committed === this.#published ? committed : undefined
    if (zxid === this.#published) return undefined
    this.#published = zxid
    this.#left -= 1
    return { kind: 'publish', zxid }
  }
}
