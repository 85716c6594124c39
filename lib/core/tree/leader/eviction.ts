/** Chooses the kept results (kept-results.ts) that must go, so that a newer write fits. */
import { EVICTED_MAX, RESULT_KEPT_MS_MIN } from '../../base/limits.js'
import { SlotHeap } from '../../base/slot-heap.js'
import type { Slotted } from '../../base/slot-heap.js'
import type { Operation } from '../../protocol/request.js'
import type { ResultFolder } from '../kept-results.js'
import { ZNODE_BYTES, payloadBytes } from '../size.js'
import type { Shortage } from '../size.js'
import type { DeleteTxn } from '../txn.js'
import type { Znode } from '../znode.js'
import type { Overlay } from './overlay.js'

/** At least this share of the results goes at once, so that few writes need an eviction. */
const EVICTED_SHARE_MIN = 1 / 128

interface Cursor extends Slotted {
  readonly znode: Znode
  readonly rest: Iterator<string>
}

/** Returns the deletions of one txn, or none if even all results would not make up the shortage. */
export function evictionFor(overlay: Overlay, shortage: Shortage, wall: number): DeleteTxn[] {
  const folders = [...overlay.tree.results.folders]
    .filter(([path]) => isWithin(shortage, path))
    .map(([, folder]) => folder)
  const total = (sizeOf: (folder: ResultFolder) => number): number =>
    folders.reduce((sum, folder) => sum + sizeOf(folder), 0)
  const kept = total(({ paths }) => paths.size)
  let { count, bytes, dataBytes } = shortage
  if (count > kept || bytes > total((each) => each.bytes)) return []
  if (dataBytes > total((each) => each.dataBytes)) return []
  count = Math.max(count, Math.floor(EVICTED_SHARE_MIN * kept))
  const deletions: DeleteTxn[] = []
  for (const { path, ctime, dataLength } of oldestFirst(overlay, folders)) {
    if (Math.max(count, bytes, dataBytes) <= 0 || deletions.length === EVICTED_MAX) break
    // A time in the future means that the clock was set back.
    if (Math.abs(wall - ctime) < RESULT_KEPT_MS_MIN) break
    deletions.push({ kind: 'delete', path })
    count -= 1
    bytes -= ZNODE_BYTES + path.length + dataLength
    dataBytes -= dataLength
  }
  return deletions
}

/** Returns what the operations add, without what they free. */
export function greatestGrowthBy(
  overlay: Overlay,
  operations: readonly Operation[],
): Omit<Shortage, 'root'> {
  let [count, bytes, dataBytes] = [0, 0, 0]
  for (const operation of operations) {
    if (operation.kind === 'delete' || operation.kind === 'check') continue
    const isNew = operation.kind === 'create'
    const oldBytes = isNew ? 0 : (overlay.get(operation.path)?.dataLength ?? 0)
    const moreBytes = Math.max((operation.data?.length ?? 0) - oldBytes, 0)
    count += Number(isNew)
    bytes += isNew ? ZNODE_BYTES + payloadBytes(operation) : moreBytes
    dataBytes += moreBytes
  }
  return { count, bytes, dataBytes }
}

/** A quota has refused one operation. Adds what the `later` ones need at least. */
export function shortageOfMulti(
  overlay: Overlay,
  shortage: Shortage,
  later: readonly Operation[],
): Shortage {
  const within = later.filter(({ path }) => isWithin(shortage, path))
  const sum = (unit: 'count' | 'dataBytes', mayFree: (operation: Operation) => boolean): number => {
    if (shortage[unit] <= 0) return 0
    const end = within.findIndex((operation) => operation.kind === 'delete' || mayFree(operation))
    // Of several writes to one znode, only the last one stays.
    const last = new Map(
      within
        .slice(0, end < 0 ? undefined : end)
        .map((each) => [each.kind === 'setData' ? each.path : each, each]),
    )
    return shortage[unit] + greatestGrowthBy(overlay, [...last.values()])[unit]
  }
  const mayShrink = (operation: Operation): boolean =>
    operation.kind === 'setData' &&
    (operation.data?.length ?? 0) < (overlay.get(operation.path)?.dataLength ?? Infinity)
  return { ...shortage, count: sum('count', () => false), dataBytes: sum('dataBytes', mayShrink) }
}

function isWithin({ root }: Shortage, path: string): boolean {
  return root === '/' || `${path}/`.startsWith(`${root}/`)
}

/** Merges the folders, without the results that a proposed txn deletes or overwrites. */
function* oldestFirst(overlay: Overlay, folders: readonly ResultFolder[]): Generator<Znode> {
  const cursors = new SlotHeap<Cursor>((left, right) => left.znode.czxid - right.znode.czxid)
  const advance = (rest: Iterator<string>): void => {
    for (let next = rest.next(); next.done !== true; next = rest.next()) {
      const znode = overlay.get(next.value)
      if (znode?.numChildren === 0 && znode.mzxid <= overlay.tree.lastZxid)
        return cursors.add({ znode, rest, slot: -1 })
    }
  }
  for (const { paths } of folders) advance(paths.values())
  for (let cursor = cursors.shift(); cursor !== undefined; cursor = cursors.shift()) {
    yield cursor.znode
    advance(cursor.rest)
  }
}
