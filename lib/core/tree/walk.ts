/**
 * Walks over a tree that keeps changing, and yields the znodes of a fuzzy snapshot in slices. The
 * order is that of creation. The walk skips znodes that are deleted before it reaches them and
 * znodes created after its start. It copies each znode's state on reaching that znode. Replaying
 * the txns that were applied during the walk makes the snapshot consistent (replay.ts).
 */
import { OPEN_ACL } from '../protocol/acl.js'
import type { Zxid } from '../protocol/zxid.js'
import { bytesOfAcl } from './access.js'
import type { ZnodeRecord } from './record.js'
import type { Znode } from './znode.js'

/** Approximate bytes of a row besides its path and data. */
const RECORD_BYTES = 100

export class Walk {
  /** The tree's last zxid when the walk began. */
  readonly start: Zxid
  readonly #znodes: Iterator<[string, Znode]>
  #done: boolean = false

  /** @param znodes The tree's own map, in order of creation. */
  constructor(start: Zxid, znodes: Iterable<[string, Znode]>) {
    this.start = start
    this.#znodes = znodes[Symbol.iterator]()
  }

  /** True once every znode of the snapshot was returned. */
  get done(): boolean {
    return this.#done
  }

  /**
   * Returns the next rows, parents first, up to about `bytesMax` but at least one row. An empty
   * array means the end. The data is shared with the tree, not copied.
   *
   * @throws DivergenceError if a bit of a znode has flipped in memory. The snapshot would then be
   *   wrong.
   */
  next(bytesMax: number): ZnodeRecord[] {
    const records: ZnodeRecord[] = []
    let bytes = 0
    while (!this.#done && bytes < bytesMax) {
      const step = this.#znodes.next()
      // The map is ordered by czxid, so the walk can stop at the first znode that was created after
      // `start`.
      if (step.done === true || step.value[1].czxid > this.start) {
        this.#done = true
        break
      }
      const [path, znode] = step.value
      znode.prove(path, this.start)
      records.push(znode.toRecord(path))
      bytes += RECORD_BYTES + path.length + znode.dataLength + sizeOfAcl(znode)
    }
    return records
  }
}

/** Bytes of the ACL in the znode's row. The open ACL, which most znodes have, is not stored. */
function sizeOfAcl({ acl }: Znode): number {
  return acl === OPEN_ACL ? 0 : bytesOfAcl(acl)
}
