/**
 * Loads a replica's initial state: its newest snapshot, and the part of the log that it knows to be
 * decided.
 */
import { assert, InvariantError } from '../base/assert.js'
import { DivergenceError } from '../tree/divergence-error.js'
import type { RecoveredSnapshot, SnapshotTail } from '../tree/record.js'
import { sizeOfTxn } from '../tree/size.js'
import { Tree } from '../tree/tree.js'
import type { Txn } from '../tree/txn.js'
import type { RecoveredLog } from '../zab/entry.js'
import { History } from '../zab/history.js'
import type { JournalWriter, ZabWrite } from '../zab/journal.js'
import type { Zxid } from '../protocol/zxid.js'
import { applyDecided } from './apply-decided.js'
import { SharedTree } from './shared-tree.js'
import type { TxnComparison } from './shared-tree.js'
import type { ViewInput } from './view-message.js'

/**
 * Passes a part of the state to Views before the replica loads that part, so that their threads
 * work in parallel.
 */
export type Preload = (input: ViewInput) => void

/** The txns in one `Preload` message have about this many bytes. */
const PRELOADED_BYTES = 512 * 1024
/**
 * Without a snapshot, Views are preloaded only with a log of more bytes than this. A shorter log
 * makes a small tree.
 */
const SHORT_LOG_BYTES = 512 * 1024
/**
 * Views are not preloaded with a log that has more txns than this for each znode of the snapshot.
 */
const TXNS_PER_ZNODE_MAX = 8
/** The approximate number of znodes in one batch of a snapshot, if the znodes are small. */
const BATCH_ZNODES = 1000

/** The result of opening the database. */
export interface Recovered extends RecoveredLog<Txn> {
  readonly snapshot: RecoveredSnapshot | undefined
  /** The next free snapshot number. */
  readonly nextSnapshot: number
  /**
   * Everything in the log up to this zxid is decided. Later entries may be too. Absent if unknown.
   */
  readonly decided?: Zxid | undefined
  /** The voters for which the database was created, or the newest decided ones. */
  readonly voterIds?: readonly number[]
  /**
   * Set if the replica uses another one's tree, which has the same history up to `joinPoint`
   * (warm-start.ts).
   */
  readonly warmStart?: { readonly shared: SharedTree; readonly joinPoint: Zxid } | undefined
}

/**
 * Keeps the incarnation from `before` when a running replica reloads its disk, so that peers see no
 * restart. If a new database has replaced a damaged one, the new database's lower incarnation
 * number is used.
 */
export function continued(
  recovered: Recovered,
  before: Pick<Recovered, 'incarnation' | 'incarnationKey'>,
): Recovered {
  const incarnation = Math.min(recovered.incarnation, before.incarnation)
  return { ...recovered, incarnation, incarnationKey: before.incarnationKey }
}

/**
 * Returns the log and the tree with which a replica starts. With or without a warm start, the log
 * is committed as far as the database knows it to be decided.
 *
 * @throws DivergenceError or SharingEndedError if the state cannot be used.
 */
export function loadState(
  recovered: Recovered,
  journal: JournalWriter<ZabWrite<Txn>>,
  isSameTxn: TxnComparison | undefined,
  preload: Preload | undefined,
): { readonly history: History<Txn>; readonly shared: SharedTree } {
  const { warmStart, decided = 0, snapshot } = recovered
  if (warmStart === undefined) {
    const tree = loadTree(recovered, preload)
    const history = new History(recovered, tree.lastZxid, journal, sizeOfTxn)
    return { history, shared: SharedTree.of(tree, history, isSameTxn) }
  }
  warmStart.shared.check()
  const committed = Math.max(decided, snapshot?.tail.end ?? 0)
  const history = new History(recovered, committed, journal, sizeOfTxn)
  const shared = warmStart.shared.shareWith(history, warmStart.joinPoint)
  try {
    for (const entry of history.between(warmStart.joinPoint, committed)) shared.commit(entry)
  } catch (error) {
    shared.leave()
    throw error
  }
  return { history, shared }
}

/**
 * Builds the tree from the snapshot and the log up to `recovered.decided`. Later entries are not
 * applied: only a leader can tell which of them are decided. If the replica needs a leader's
 * snapshot, nothing is loaded.
 *
 * @throws DivergenceError if snapshot and log are inconsistent, or do not give the digest that was
 *   stored with them.
 */
export function loadTree(recovered: Recovered, preload?: Preload): Tree {
  return treeOf(
    recovered,
    preload !== undefined && isPreloadQuicker(recovered) ? preload : undefined,
  )
}

/**
 * True if Views should load the snapshot and the log while the replica does. Otherwise they get a
 * snapshot of the finished tree, which takes less processor time if the log is long and the tree is
 * small, but only begins afterwards.
 */
function isPreloadQuicker({ snapshot, entries, decided = 0 }: Recovered): boolean {
  const txns = between(entries, snapshot?.tail.start ?? 0, decided)
  if (snapshot !== undefined)
    return txns.length <= (snapshot.batches ?? 0) * BATCH_ZNODES * TXNS_PER_ZNODE_MAX
  let bytes = 0
  for (const { txn } of txns) bytes += sizeOfTxn(txn)
  return bytes > SHORT_LOG_BYTES
}

function treeOf(recovered: Recovered, preload: Preload | undefined): Tree {
  const { snapshot, base, entries, needsSnapshot, decided = 0 } = recovered
  const tree = new Tree()
  if (needsSnapshot === true) return tree
  if (snapshot === undefined) {
    assert(base === 0, 'a log without a snapshot must begin with the first txn')
    preload?.({ kind: 'snapshotBegin' })
    preload?.({ kind: 'snapshotNodes', nodes: tree.walk(0).next(Infinity) })
    preload?.({ kind: 'snapshotEnd', tail: tree.tail(0), entries: [] })
  } else loadSnapshot(tree, base, snapshot, entries, preload)
  const rest = between(entries, tree.lastZxid, decided)
  for (const part of partsOf(rest)) {
    preload?.({ kind: 'txns', entries: part })
    for (const entry of part) applyDecided(tree, entry)
  }
  return tree
}

/**
 * Splits a log into parts for `Preload`. In one piece it would need several times its size on the
 * way to a View.
 */
function partsOf(entries: Recovered['entries']): Recovered['entries'][] {
  const parts = []
  let first = 0
  let bytes = 0
  for (let end = 1; end <= entries.length; end++) {
    bytes += sizeOfTxn(entries[end - 1]!.txn)
    if (bytes < PRELOADED_BYTES && end < entries.length) continue
    parts.push(entries.slice(first, end))
    first = end
    bytes = 0
  }
  return parts
}

/**
 * Replays the log (tail.start, tail.end] over a tree that has loaded the snapshot, and ends that
 * snapshot in the Views.
 */
export function replayFuzzy(
  tree: Tree,
  tail: SnapshotTail,
  entries: Recovered['entries'],
  preload: Preload | undefined,
): void {
  const parts = partsOf(entries)
  const last = parts.pop() ?? []
  for (const part of parts) {
    preload?.({ kind: 'snapshotTxns', tail: part === parts[0] ? tail : undefined, entries: part })
    for (const entry of part) tree.apply(entry, 'fuzzy')
  }
  preload?.({ kind: 'snapshotEnd', tail, entries: last })
  for (const entry of last) tree.apply(entry, 'fuzzy')
}

/** Entries above `after`, up to and including `upTo`. */
function between(entries: Recovered['entries'], after: Zxid, upTo: Zxid): Recovered['entries'] {
  return entries.filter(({ zxid }) => zxid > after && zxid <= upTo)
}

function loadSnapshot(
  tree: Tree,
  base: Zxid,
  snapshot: RecoveredSnapshot,
  entries: Recovered['entries'],
  preload?: Preload,
): void {
  const { tail } = snapshot
  assert(tail.start >= base, 'the log must reach back to the start of the snapshot')
  try {
    load(tree, snapshot, between(entries, tail.start, tail.end), preload)
  } catch (error) {
    if (!(error instanceof InvariantError)) throw error
    throw new DivergenceError(tail.end, tail.digest, tree.digest)
  }
  assert(tree.lastZxid === tail.end, 'the log must reach the end of the snapshot')
}

function load(
  tree: Tree,
  { tail, nodes }: RecoveredSnapshot,
  entries: Recovered['entries'],
  preload?: Preload,
): void {
  preload?.({ kind: 'snapshotBegin' })
  for (const batch of nodes) {
    preload?.({ kind: 'snapshotNodes', nodes: batch })
    tree.load(batch)
  }
  tree.loadTail(tail)
  replayFuzzy(tree, tail, entries, preload)
}
