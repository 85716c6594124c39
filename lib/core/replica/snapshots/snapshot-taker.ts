/**
 * Takes this replica's own snapshots: fuzzy, in slices, while txns go on. Each slice is written
 * before the next one is read from the tree.
 *
 * A snapshot is taken when the log has grown by a number of bytes (or, for a large tree, by a share
 * of its size). A random part of that number differs between replicas, so that they do not all take
 * snapshots at the same time. The tree contains only committed txns, so a snapshot does too (a
 * snapshot of uncommitted state made ZooKeeper 3.8.0 diverge permanently).
 *
 * A snapshot is also taken when a burst of writes is over, so that its log does not stay in memory,
 * and so that deleted data does not stay on the disk.
 */
import { assert } from '../../base/assert.js'
import { LOG_BYTES_BEFORE_SNAPSHOT_MAX, LOG_BYTES_RETAINED } from '../../base/limits.js'
import type { Random } from '../../base/random.js'
import type { Zxid } from '../../protocol/zxid.js'
import { snapshotAfter } from '../../protocol/snapshot-number.js'
import type { SnapshotTail } from '../../tree/record.js'
import type { Tree } from '../../tree/tree.js'
import type { Walk } from '../../tree/walk.js'
import type { Txn } from '../../tree/txn.js'
import type { History } from '../../zab/history.js'
import type { JournalWriter, Ticket } from '../../zab/journal.js'
import type { Write } from '../effect.js'
import type { ReplicaBounds } from '../options.js'

/**
 * For a large tree, a snapshot is taken only when the log has grown to this share of the tree's
 * size, or to `LOG_BYTES_BEFORE_SNAPSHOT_MAX` if that is less.
 */
const TREE_SHARE = 0.5
/** A burst is over when the log has grown by less than `QUIET_BYTES` in this time. */
const QUIET_MS = 1000
const QUIET_BYTES = 64 * 1024
/**
 * After a burst, a snapshot must free at least this many bytes of log, and this share of the tree's
 * size.
 */
const FREED_BYTES_MIN = LOG_BYTES_RETAINED
const FREED_TREE_SHARE = 0.1
/**
 * A snapshot is also worthwhile once the tree has lost half of its size, and at least this much.
 */
const DELETED_BYTES_MIN = 2 * LOG_BYTES_RETAINED
/**
 * After a warm start, a snapshot waits this long, so that it does not delay the election and the
 * waiting writes.
 */
const WARM_START_MS = 1000

interface Running {
  readonly number: number
  readonly tree: Tree
  readonly walk: Walk
  readonly start: Zxid
  /** Ticket of the last slice. The next slice is read from the tree once this ticket is durable. */
  ticket: Ticket
  /** Set when all znodes are written. */
  tail?: SnapshotTail
}

export class SnapshotTaker {
  readonly #journal: JournalWriter<Write>
  readonly #random: Random
  readonly #bounds: ReplicaBounds
  #running: Running | undefined
  #next: number
  #lastStart: Zxid
  #jitter: number
  /** The time and the committed zxid from which the log's growth is measured. */
  #mark = { ms: -Infinity, zxid: 0 }
  #startedAt: number | undefined
  /** The greatest size of the tree since the stored snapshot began. */
  #peakBytes: number
  taken = 0

  constructor(
    journal: JournalWriter<Write>,
    random: Random,
    bounds: ReplicaBounds,
    next: number,
    last: Zxid,
    lastBatches: number = 0,
  ) {
    this.#peakBytes = lastBatches * bounds.snapshotSliceBytes
    this.#journal = journal
    this.#random = random
    this.#bounds = bounds
    this.#next = next
    this.#lastStart = last
    this.#jitter = 1 + random.next() / 2
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** Reserves a number for a snapshot that a leader sends. */
  reserve(): number {
    const number = this.#next
    this.#next = snapshotAfter(number)
    return number
  }

  /** Called when another tree has replaced the old one. Drops a running snapshot of the old one. */
  abandon(start: Zxid): void {
    if (this.#running !== undefined) {
      this.#journal.write({ kind: 'snapshotAbort', snapshot: this.#running.number })
    }
    this.#running = undefined
    this.#lastStart = start
  }

  /**
   * Begins a snapshot if it is due, or continues the running one.
   *
   * @param pinned The log after this zxid must be kept for learners and Views.
   * @param sent The slowest View lacks the txns after this zxid.
   */
  advance(nowMs: number, tree: Tree, history: History<Txn>, pinned: Zxid, sent: Zxid): void {
    this.#peakBytes = Math.max(this.#peakBytes, tree.bytes)
    const begins =
      !this.isRunning &&
      (this.#isDue(tree, history) ||
        this.#isAfterWarmStart(nowMs, history) ||
        this.#isAfterBurst(nowMs, tree, history, sent))
    if (begins) this.#begin(tree)
    const running = this.#running
    // Between snapshots, trims the log entries that learners or Views still needed when the last
    // snapshot ended.
    if (running === undefined) return this.#trim(history, Math.min(this.#lastStart, pinned))
    if (!this.#journal.isDurable(running.ticket)) return
    assert(running.tree === tree, 'the tree must not be replaced while a snapshot is taken')
    const nodes = running.walk.next(this.#bounds.snapshotSliceBytes)
    if (nodes.length > 0) {
      running.ticket = this.#journal.write({
        kind: 'snapshotNodes',
        snapshot: running.number,
        nodes,
      })
      return
    }
    assert(running.walk.done, 'a tree walk that returns no znodes must be finished')
    running.tail ??= tree.tail(running.start)
    // A replica that is behind a shared tree lacks the last txns of the snapshot.
    if (running.tail.end > history.committed) return
    this.#complete(running.number, running.tail, history, pinned)
  }

  #isDue(tree: Tree, history: History<Txn>): boolean {
    const from = Math.max(this.#lastStart, history.base)
    const share = Math.min(
      (tree.bytes - tree.acls.bytes) * TREE_SHARE,
      LOG_BYTES_BEFORE_SNAPSHOT_MAX,
    )
    const limit = Math.max(this.#bounds.logBytesBeforeSnapshot, share)
    return history.bytesBetween(from, history.committed) > limit * this.#jitter
  }

  /**
   * True if the last snapshot is older than the log in memory, as after a warm start. The size of
   * the log on disk is unknown then, and it could grow without limit from one handover to the next.
   */
  #isAfterWarmStart(nowMs: number, history: History<Txn>): boolean {
    this.#startedAt ??= nowMs
    return this.#lastStart < history.base && nowMs >= this.#startedAt + WARM_START_MS
  }

  #isAfterBurst(nowMs: number, tree: Tree, history: History<Txn>, sent: Zxid): boolean {
    const { ms, zxid } = this.#mark
    if (nowMs < ms + QUIET_MS * this.#jitter) return false
    const { base, committed } = history
    this.#mark = { ms: nowMs, zxid: committed }
    if (history.bytesBetween(zxid, committed) >= QUIET_BYTES) return false
    // The burst is not over for a blocked View. If the View got a snapshot instead of the txns, its
    // watches would miss changes.
    if (history.bytesBetween(sent, committed) >= QUIET_BYTES) return false
    if (this.#peakBytes - tree.bytes > Math.max(DELETED_BYTES_MIN, tree.bytes)) return true
    // A log that a learner or a View pins stays long after a snapshot. A further snapshot would not
    // shorten it.
    if (history.bytesBetween(this.#lastStart, committed) < QUIET_BYTES) return false
    const freedBytes = history.bytesBetween(base, committed) - this.#bounds.logBytesRetained
    return freedBytes > Math.max(FREED_BYTES_MIN, tree.bytes * FREED_TREE_SHARE)
  }

  #begin(tree: Tree): void {
    const start = tree.lastZxid
    this.#peakBytes = tree.bytes
    this.#running = { number: this.reserve(), tree, walk: tree.walk(start), start, ticket: 0 }
    this.#jitter = 1 + this.#random.next() / 2
  }

  /**
   * Completes the snapshot, and trims the log. Some entries before the snapshot are kept, for
   * members that were away for a short time.
   */
  #complete(number: number, tail: SnapshotTail, history: History<Txn>, pinned: Zxid): void {
    const { start } = tail
    this.#journal.write({ kind: 'snapshotComplete', snapshot: number, tail })
    if (this.#lastStart < history.base) {
      history.storeDecidedRegistry()
      this.#journal.write({ kind: 'trim', upTo: history.base })
    }
    this.#running = undefined
    this.#lastStart = start
    this.taken += 1
    this.#trim(history, Math.min(start, pinned))
  }

  /**
   * Trims the log, but keeps `logBytesRetained` before `newest`. Waits until there is more than
   * twice as much.
   */
  #trim(history: History<Txn>, newest: Zxid): void {
    const retained = this.#bounds.logBytesRetained
    if (newest <= history.base || history.bytesBetween(history.base, newest) <= 2 * retained) return
    const upTo = this.#trimPoint(history, newest)
    if (upTo <= history.base) return
    history.trim(upTo)
    this.#journal.write({ kind: 'trim', upTo })
  }

  /**
   * The newest zxid up to which the log can be trimmed so that `logBytesRetained` bytes remain
   * before `newest`.
   */
  #trimPoint(history: History<Txn>, newest: Zxid): Zxid {
    const retained = this.#bounds.logBytesRetained
    let low = history.indexAfter(history.base)
    let high = history.indexAfter(newest)
    if (high === 0) return history.base
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      const zxid = history.zxidAt(middle - 1)
      if (history.bytesBetween(zxid, newest) >= retained) low = middle
      else high = middle - 1
    }
    return low === 0 ? history.base : history.zxidAt(low - 1)
  }
}
