/**
 * A *warm start*: an adopted replica begins with the tree of another replica in its thread, and
 * reads only the end of its own log. docs/internals/handover.md has the rules.
 */
import type { Zxid } from '../protocol/zxid.js'
import type { Txn } from '../tree/txn.js'
import type { Registry } from '../zab/entry.js'
import type { History } from '../zab/history.js'
import type { Recovered } from './load.js'
import type { SharedTree } from './shared-tree.js'

/**
 * A warm start takes at most this many entries from the other log. Each adds to the pause, and they
 * are needed only for learners that lag. A learner that lags further gets a snapshot.
 */
export const BORROWED_ENTRIES_MAX = 16_384

/**
 * Completes the end of a log with the entries that another replica has in memory.
 *
 * @param end The content of a database. Its entries may begin at the *join point*: the newest txn
 *   that the tree has applied and that the database knows to be decided.
 * @returns The input for a warm start; `undefined` if the replica must load its disk instead.
 */
export function warmStartOf(end: Recovered, shared: SharedTree): Recovered | undefined {
  const { tree, newestLog } = shared
  const joinPoint = Math.min(tree.lastZxid, end.decided ?? 0)
  const at = end.entries.findIndex(({ zxid }) => zxid === joinPoint)
  const common = end.entries[at]
  if (common === undefined || !shared.hasEntry(common)) return undefined
  if (end.meta.clusterId !== newestLog.meta.clusterId) return undefined
  const first = newestLog.indexAfter(joinPoint) - BORROWED_ENTRIES_MAX
  const base = Math.max(end.base, first > 0 ? newestLog.zxidAt(first - 1) : newestLog.base)
  const registry = registryOf(end, base, newestLog)
  // The other replica's registry may include changes that this log lacks, or that are not decided.
  if (registry !== end.meta.registry && registry.asOf > joinPoint) return undefined
  return {
    ...end,
    meta: { ...end.meta, registry },
    base,
    entries: newestLog.between(base, joinPoint).concat(end.entries.slice(at + 1)),
    warmStart: { shared, joinPoint },
  }
}

/**
 * Returns a registry that includes the registrations up to `base`, because their entries are not
 * read. A decided change of the voters is always stored at once, so the database's own list of
 * voters is right.
 */
function registryOf(
  { meta, base: storedBase }: Recovered,
  base: Zxid,
  other: History<Txn>,
): Registry {
  if (base === storedBase || meta.registry.asOf >= base) return meta.registry
  const { asOf, voters } = other.registry.snapshot(base)
  return { ...meta.registry, asOf, voters }
}
