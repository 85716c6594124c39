/** Chooses the kept results (kept-results.ts) that must go, so that a newer write fits. */
import { EVICTED_MAX, RESULT_KEPT_MS_MIN } from '../../base/limits.js'
import { SlotHeap } from '../../base/slot-heap.js'
import type { Slotted } from '../../base/slot-heap.js'
import type { Operation } from '../../protocol/request.js'
import { isProtected } from '../kept-results.js'
import type { ResultFolder } from '../kept-results.js'
import { ZNODE_BYTES, payloadBytes } from '../size.js'
import type { StateSize } from '../size.js'
import type { DeleteTxn } from '../txn.js'
import type { Znode } from '../znode.js'
import type { Overlay } from './overlay.js'

/** At least this share of the results goes at once, so that few writes need an eviction. */
const EVICTED_SHARE_MIN = 1 / 128

interface Cursor extends Slotted {
  readonly znode: Znode
  readonly rest: Iterator<string>
}

/** Returns the deletions of one txn, or none if the results that may go would not be enough. */
export function evictionFor(overlay: Overlay, missingBytes: number, wall: number): DeleteTxn[] {
  const { results, lastZxid } = overlay.tree
  const folders = [...results.folders]
    .filter(([path]) => !isProtected(overlay.get(path)))
    .map(([, folder]) => folder)
  let bytes = missingBytes
  let leftBytes = folders.reduce((sum, folder) => sum + folder.bytes, 0)
  const kept = folders.reduce((sum, { paths }) => sum + paths.size, 0)
  const count = Math.floor(EVICTED_SHARE_MIN * kept)
  const deletions: DeleteTxn[] = []
  for (const { path, ctime, dataLength } of oldestFirst(overlay, folders)) {
    if (bytes > leftBytes) break
    if (deletions.length === EVICTED_MAX || (bytes <= 0 && deletions.length >= count)) break
    // A time in the future means that the clock was set back.
    if (Math.abs(wall - ctime) < RESULT_KEPT_MS_MIN) break
    const proposed = overlay.get(path)
    if (proposed !== undefined && proposed.numChildren > 0) continue
    const ownBytes = ZNODE_BYTES + path.length + dataLength
    leftBytes -= ownBytes
    // A proposed txn deletes or overwrites it already.
    if (proposed === undefined || proposed.mzxid > lastZxid) continue
    deletions.push({ kind: 'delete', path })
    bytes -= ownBytes
  }
  return deletions
}

/** Returns what the operations add, without what they free. */
export function greatestGrowthBy(overlay: Overlay, operations: readonly Operation[]): StateSize {
  let [bytes, dataBytes] = [0, 0]
  for (const operation of operations) {
    if (operation.kind === 'delete' || operation.kind === 'check') continue
    const isNew = operation.kind === 'create'
    const oldBytes = isNew ? 0 : (overlay.get(operation.path)?.dataLength ?? 0)
    const moreBytes = Math.max((operation.data?.length ?? 0) - oldBytes, 0)
    bytes += isNew ? ZNODE_BYTES + payloadBytes(operation) : moreBytes
    dataBytes += moreBytes
  }
  return { bytes, dataBytes }
}

/** Merges the folders. */
function* oldestFirst({ tree }: Overlay, folders: readonly ResultFolder[]): Generator<Znode> {
  const cursors = new SlotHeap<Cursor>((left, right) => left.znode.czxid - right.znode.czxid)
  const advance = (rest: Iterator<string>): void => {
    const next = rest.next()
    const znode = next.done === true ? undefined : tree.get(next.value)
    if (znode !== undefined) cursors.add({ znode, rest, slot: -1 })
  }
  for (const { paths } of folders) advance(paths.values())
  for (let cursor = cursors.shift(); cursor !== undefined; cursor = cursors.shift()) {
    yield cursor.znode
    advance(cursor.rest)
  }
}
