/**
 * Builds the state from the snapshot and the log of a backup, part by part, and makes it the
 * beginning of a new ensemble.
 */
import { assert } from '../base/assert.js'
import { CONFIG_PATH } from '../protocol/voter-list.js'
import { makeZxid } from '../protocol/zxid.js'
import type { Epoch, Zxid } from '../protocol/zxid.js'
import { applyBody, nextVersion } from '../tree/apply.js'
import { Overlay } from '../tree/leader/overlay.js'
import { prepareEnd } from '../tree/leader/wills.js'
import type { SnapshotTail, ZnodeRecord } from '../tree/record.js'
import { Tree } from '../tree/tree.js'
import type { Positioned } from '../tree/tree.js'

export class Restoration {
  readonly tree: Tree = new Tree()
  /** The time of the newest txn, in ms since 1970; `undefined` if the log is empty. */
  lastTime: number | undefined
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
      this.lastTime = entry.txn.time
    }
  }

  /**
   * Ends all sessions as if they had expired, because their processes belong to the old
   * ensemble. Also empties the list of voters in `/zookeeper/config`.
   *
   * @param wall Now, ms since 1970.
   * @param epoch The epoch that the new ensemble adopts.
   */
  endSessions(wall: number, epoch: Epoch): void {
    const { tree } = this
    assert(!tree.isFuzzy, 'the log of a backup must reach the end of its snapshot')
    const overlay = new Overlay(tree)
    // A backup from the last of all epochs is restored into that epoch.
    let zxid: Zxid = Math.max(makeZxid(epoch, 0), tree.lastZxid)
    for (const session of tree.sessions.keys()) {
      while (tree.hasSession(session)) {
        zxid += 1
        const txn = prepareEnd(overlay, session, zxid, wall)
        tree.apply({ zxid, txn }, 'strict')
        overlay.prune(zxid)
      }
    }
    this.#forgetVoters(overlay, zxid + 1, wall)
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
