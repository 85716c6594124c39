/**
 * Builds the state from the snapshot and the log of a backup, part by part, and makes it the beginning of a new
 * ensemble.
 */
import { assert } from '../base/assert.js'
import { CONFIG_PATH } from '../protocol/voter-list.js'
import { epochOf, makeZxid } from '../protocol/zxid.js'
import type { Epoch, Zxid } from '../protocol/zxid.js'
import { applyBody, nextVersion } from '../tree/apply.js'
import { Overlay } from '../tree/overlay.js'
import { prepareCloseSession } from '../tree/prepare.js'
import type { SnapshotTail, ZnodeRecord } from '../tree/record.js'
import { Tree } from '../tree/tree.js'
import type { Positioned } from '../tree/tree.js'

/**
 * A new ensemble begins this many epochs after the backup. So its zxids, which clients may use as fencing tokens, are
 * greater than those of the old ensemble, unless the old ensemble used even more epochs after the backup.
 */
const EPOCHS_SKIPPED = 1000
/**
 * The new ensemble skips one more epoch for each minute since the backup, up to a year. So if the same backup is
 * restored twice, the second ensemble has greater zxids than the first.
 */
const MINUTE_MS = 60_000
const MINUTES_MAX = 365 * 24 * 60

export class Restoration {
  readonly tree: Tree = new Tree()
  #tail: SnapshotTail | undefined

  znodes(nodes: readonly ZnodeRecord[]): void {
    this.tree.load(nodes)
  }

  tail(tail: SnapshotTail): void {
    this.#tail = tail
    this.tree.loadTail(tail)
  }

  /**
   * Adds entries of the log, in order. The snapshot may already contain some of them.
   *
   * @throws DivergenceError if a txn does not give the digest that it contains.
   */
  log(entries: readonly Positioned[]): void {
    const { start, end } = this.#tail ?? { start: 0, end: 0 }
    for (const entry of entries) {
      if (entry.zxid > start) this.tree.apply(entry, entry.zxid <= end ? 'fuzzy' : 'strict')
    }
  }

  /**
   * Ends all sessions and deletes their ephemerals, because their processes belong to the old ensemble. Also empties
   * the list of voters in `/zookeeper/config`.
   *
   * @param wall Now, ms since 1970.
   * @param taken The time of the backup.
   * @returns The epoch that the new ensemble has adopted.
   */
  endSessions(wall: number, taken: number): Epoch {
    const { tree } = this
    assert(!tree.isFuzzy, 'the log of a backup must reach the end of its snapshot')
    const minutes = Math.min(Math.max(0, Math.floor((wall - taken) / MINUTE_MS)), MINUTES_MAX)
    const epoch = epochOf(tree.lastZxid) + EPOCHS_SKIPPED + minutes
    const overlay = new Overlay(tree)
    let zxid: Zxid = makeZxid(epoch, 0)
    for (const session of tree.sessions.keys()) {
      zxid += 1
      const txn = prepareCloseSession(overlay, session, zxid, wall)
      tree.apply({ zxid, txn }, 'strict')
      overlay.prune(zxid)
    }
    this.#forgetVoters(overlay, zxid + 1, wall)
    return epoch
  }

  /** Empties the list of voters, because the list describes the old ensemble. */
  #forgetVoters(overlay: Overlay, zxid: Zxid, wall: number): void {
    const config = overlay.get(CONFIG_PATH)
    if (config === undefined || (config.data?.length ?? 0) === 0) return
    const version = nextVersion(config.version)
    const body = { kind: 'setData', path: CONFIG_PATH, data: new Uint8Array(0), version } as const
    overlay.begin(zxid)
    applyBody(overlay, zxid, wall, body)
    overlay.end()
    const txn = { time: wall, origin: undefined, digest: overlay.digest, body }
    this.tree.apply({ zxid, txn }, 'strict')
  }
}
