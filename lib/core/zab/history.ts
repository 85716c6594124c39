/**
 * A member's history: its log in memory, its durable variables, and how much of both is on disk.
 *
 * The logs in memory and on disk are always appended, truncated and trimmed together. So a member
 * votes with, sends and recovers the same log (ZOOKEEPER-2845, -4882). Only after a warm start may
 * the log on disk begin earlier.
 */
import { assert } from '../base/assert.js'
import { EPOCH_ENDS_MAX } from '../base/limits.js'
import { COUNTER_MAX, counterOf, epochOf, follows } from '../protocol/zxid.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Entry, Meta, RecoveredLog } from './entry.js'
import type { JournalWriter, Ticket, ZabWrite } from './journal.js'
import { RegistryLog } from './registry-log.js'

export class History<T> {
  readonly #journal: JournalWriter<ZabWrite<T>>
  readonly #sizeOf: (txn: T) => number
  #meta: Meta
  #voterTicket: Ticket = 0
  #base: Zxid
  #entries: Entry<T>[]
  /**
   * Running total of the entries' bytes, one value per entry. Only differences between two totals
   * are used.
   */
  #bytes: number[] = []
  #committed: Zxid
  #durable: Zxid
  /**
   * Appends that are not on disk yet, oldest first. `last` is the newest zxid of each; a truncation
   * lowers it.
   */
  #pending: { readonly ticket: Ticket; last: Zxid }[] = []
  readonly #isDamaged: boolean
  #needsSnapshot: boolean
  readonly registry: RegistryLog

  /**
   * @param committed zxid of the state with which the member starts (the end of its snapshot), or
   *   0.
   */
  constructor(
    recovered: RecoveredLog<T>,
    committed: Zxid,
    journal: JournalWriter<ZabWrite<T>>,
    sizeOf: (txn: T) => number,
  ) {
    this.#journal = journal
    this.#sizeOf = sizeOf
    this.#meta = recovered.meta
    this.#isDamaged = recovered.damage !== undefined
    this.#needsSnapshot = recovered.needsSnapshot === true
    this.#base = recovered.base
    this.#entries = []
    this.registry = new RegistryLog(recovered.meta.registry)
    this.#push(recovered.entries)
    assert(committed <= this.lastZxid, 'a snapshot must not end after the last logged zxid')
    assert(
      committed >= this.#base || this.#needsSnapshot,
      'the log must reach back to the snapshot',
    )
    this.#committed = committed
    this.#durable = this.lastZxid
    assert(
      epochOf(this.lastZxid) <= this.#meta.currentEpoch,
      'the epoch of the last logged txn must not exceed currentEpoch',
    )
    assert(
      this.#meta.currentEpoch <= this.#meta.acceptedEpoch,
      'currentEpoch must not exceed acceptedEpoch',
    )
  }

  get meta(): Meta {
    return this.#meta
  }

  /** The last log entry; `undefined` if the log has no entries, as after a complete trim. */
  get newest(): Entry<T> | undefined {
    return this.#entries.at(-1)
  }

  /** Newest zxid in the log, even if it is not on disk yet. */
  get lastZxid(): Zxid {
    return this.newest?.zxid ?? this.#base
  }

  /** Newest zxid up to which the log is on disk. */
  get durableZxid(): Zxid {
    return this.#durable
  }

  /** Everything up to this zxid is decided, and has been delivered. */
  get committed(): Zxid {
    return this.#committed
  }

  /** The log begins after this zxid. */
  get base(): Zxid {
    return this.#base
  }

  get length(): number {
    return this.#entries.length
  }

  /** Approximate bytes of the log. */
  get logBytes(): number {
    return this.bytesBetween(this.#base, this.lastZxid)
  }

  /**
   * True if the database has the right to vote, and the write that recorded this right is durable.
   */
  get isVoter(): boolean {
    return this.#meta.voter && this.#journal.isDurable(this.#voterTicket)
  }

  /**
   * True if the database has no txn and no snapshot, and has never lost any. Then it may help to
   * form the cluster. A database that belongs to a cluster but has no vote has lost its data, and
   * waits for a leader instead.
   */
  get isEmpty(): boolean {
    if (this.lastZxid !== 0 || this.#isDamaged) return false
    return this.#meta.clusterId === '' || this.#meta.voter
  }

  /** True if the database had lost its txns to damage when it was opened. */
  get isDamaged(): boolean {
    return this.#isDamaged
  }

  /**
   * True if the content of the log is wrong, although its last zxid is right. Until a leader's
   * snapshot replaces the log, no entry is delivered, trimmed or sent.
   */
  get needsSnapshot(): boolean {
    return this.#needsSnapshot
  }

  /**
   * Called when the member has dropped the state that this log leads to, because a leader's
   * snapshot is arriving.
   */
  awaitSnapshot(): void {
    this.#needsSnapshot = true
  }

  setMeta(change: Partial<Meta>): Ticket {
    const ticket = this.#storeMeta(change)
    if (change.registry !== undefined) this.registry.replace(change.registry)
    return ticket
  }

  /**
   * Copies the decided voters into `meta`. Even with a damaged log, a member must know if it is the
   * only voter.
   */
  storeDecidedRegistry(): void {
    this.#storeMeta({ registry: this.registry.snapshot(this.#committed) })
  }

  #storeMeta(change: Partial<Meta>): Ticket {
    const meta = { ...this.#meta, ...change }
    assert(meta.currentEpoch <= meta.acceptedEpoch, 'currentEpoch must not exceed acceptedEpoch')
    const ticket = this.#journal.write({ kind: 'meta', meta })
    if (meta.voter && !this.#meta.voter) this.#voterTicket = ticket
    this.#meta = meta
    return ticket
  }

  append(entries: readonly Entry<T>[]): Ticket {
    assert(entries.length > 0, 'an append to the log must have at least one entry')
    this.#push(entries)
    const ticket = this.#journal.write({ kind: 'append', entries, decided: this.#committed })
    const newest = this.#pending.at(-1)
    if (newest?.ticket === ticket) newest.last = this.lastZxid
    else this.#pending.push({ ticket, last: this.lastZxid })
    return ticket
  }

  /** Drops every entry above `after`, in memory and on disk. Such entries must not be decided. */
  truncate(after: Zxid): void {
    assert(after >= this.#committed, 'a decided txn must not be truncated')
    assert(after >= this.#base, 'the log must not be truncated below its base zxid')
    if (after === this.lastZxid) return
    const length = this.indexAfter(after)
    assert(
      after === this.#base || this.#entries[length - 1]?.zxid === after,
      'the log must be truncated at a zxid that it contains',
    )
    this.#entries.length = length
    this.#bytes.length = length
    this.registry.truncate(after)
    this.#journal.write({ kind: 'truncate', after })
    this.#durable = Math.min(this.#durable, after)
    for (const pending of this.#pending) pending.last = Math.min(pending.last, after)
  }

  /** Replaces the whole log after a snapshot from the leader. */
  reset(base: Zxid, entries: readonly Entry<T>[], committed: Zxid): void {
    assert(committed >= this.#committed, 'a snapshot must contain all decided txns')
    this.#needsSnapshot = false
    this.#base = base
    this.#entries = []
    this.#bytes = []
    this.registry.truncate(0)
    const ticket = this.#journal.write({ kind: 'resetLog', base })
    this.#durable = Math.min(this.#durable, base)
    for (const pending of this.#pending) pending.last = Math.min(pending.last, base)
    // Once the reset is on disk, `durableZxid` must reach `base`. Without this line, a snapshot
    // that no entry follows would never be acknowledged.
    this.#pending.push({ ticket, last: base })
    if (entries.length > 0) this.append(entries)
    assert(committed <= this.lastZxid, 'the log must reach the end of the snapshot')
    this.#committed = committed
  }

  /**
   * Drops entries up to `upTo`, which a durable snapshot covers. The caller trims the log on disk.
   */
  trim(upTo: Zxid): void {
    assert(!this.#needsSnapshot, 'a corrupt log must not be trimmed')
    assert(upTo <= this.#committed, 'only decided log entries may be trimmed')
    if (upTo <= this.#base) return
    const count = this.indexAfter(upTo)
    this.registry.fold(upTo)
    // The trimmed entries may contain changes of the registry. So the newest decided registry is
    // stored in the same batch that trims the log on disk.
    this.storeDecidedRegistry()
    this.#entries.splice(0, count)
    this.#bytes.splice(0, count)
    this.#base = upTo
  }

  /** Marks everything up to `zxid` as decided. Returns the newly decided entries, oldest first. */
  commit(zxid: Zxid): readonly Entry<T>[] {
    assert(!this.#needsSnapshot, 'txns must not be committed from a corrupt log')
    assert(zxid <= this.lastZxid, 'a txn must be in the log before it is committed')
    if (zxid <= this.#committed) return []
    const entries = this.between(this.#committed, zxid)
    this.#committed = zxid
    return entries
  }

  /** Called when everything up to this ticket is on disk. */
  persisted(ticket: Ticket): void {
    while (true) {
      const oldest = this.#pending[0]
      if (oldest === undefined || oldest.ticket > ticket) break
      this.#durable = oldest.last
      this.#pending.shift()
    }
    assert(this.#durable <= this.lastZxid, 'the durable zxid must not exceed the last logged zxid')
  }

  /** Entries above `after`, up to and including `upTo`. */
  between(after: Zxid, upTo: Zxid): readonly Entry<T>[] {
    assert(after >= this.#base, 'a read of the log must not start below its base zxid')
    return this.#entries.slice(this.indexAfter(after), this.indexAfter(upTo))
  }

  /**
   * Entries above `after`, up to `upTo`, as many as fit into `bytesMax`. The first one may exceed
   * that limit.
   */
  chunk(after: Zxid, bytesMax: number, upTo: Zxid = this.lastZxid): readonly Entry<T>[] {
    assert(after >= this.#base, 'a read of the log must not start below its base zxid')
    const first = this.indexAfter(after)
    const last = this.indexAfter(upTo)
    const sumBefore = this.#bytes[first - 1] ?? (this.#bytes[first] ?? 0) - this.#sizeAt(first)
    let end = first
    while (end < last && (end === first || (this.#bytes[end] ?? 0) - sumBefore <= bytesMax)) {
      end += 1
    }
    return this.#entries.slice(first, end)
  }

  bytesBetween(after: Zxid, upTo: Zxid): number {
    const first = this.indexAfter(after)
    const last = this.indexAfter(upTo) - 1
    if (last < first) return 0
    return (this.#bytes[last] ?? 0) - (this.#bytes[first] ?? 0) + this.#sizeAt(first)
  }

  has(zxid: Zxid): boolean {
    return zxid === this.#base || this.get(zxid) !== undefined
  }

  /** The entry with that zxid; `undefined` if the log does not have it. */
  get(zxid: Zxid): Entry<T> | undefined {
    const entry = this.#entries[this.indexAfter(zxid) - 1]
    return entry?.zxid === zxid ? entry : undefined
  }

  /** @param index  0-based, below `length`. */
  zxidAt(index: number): Zxid {
    const entry = this.#entries[index]
    assert(entry !== undefined, 'the index of an entry must be inside the log')
    return entry.zxid
  }

  /** Number of entries at or below `zxid`: the index of the first one above it. */
  indexAfter(zxid: Zxid): number {
    const { length, lastZxid } = this
    if (zxid >= lastZxid) return length
    if (zxid <= this.#base) return 0
    // The zxids of one epoch are consecutive, so the newest epoch needs no search.
    if (epochOf(zxid) === epochOf(lastZxid)) return length - ((lastZxid - zxid) | 0)
    let low = 0
    let high = length
    while (low < high) {
      const middle = (low + high) >>> 1
      const entry = this.#entries[middle]
      assert(entry !== undefined, 'a binary search must stay inside the log')
      if (entry.zxid <= zxid) low = middle + 1
      else high = middle
    }
    return low
  }

  /**
   * The last zxid of each epoch in the log, ascending, beginning with the log's base. If there are
   * more than {@link EPOCH_ENDS_MAX}, only the newest.
   */
  epochEnds(): Zxid[] {
    const ends: Zxid[] = []
    let zxid = this.lastZxid
    while (zxid > this.#base && ends.length < EPOCH_ENDS_MAX) {
      ends.push(zxid)
      const index = this.indexAfter(zxid - counterOf(zxid))
      zxid = this.#entries[index - 1]?.zxid ?? this.#base
    }
    if (ends.length < EPOCH_ENDS_MAX) ends.push(this.#base)
    return ends.reverse()
  }

  #push(entries: readonly Entry<T>[]): void {
    let last = this.lastZxid
    let bytes = this.#bytes.at(-1) ?? 0
    for (const entry of entries) {
      assert(follows(last, entry.zxid), 'the log must not skip a zxid')
      assert(
        counterOf(entry.zxid) > 0 && counterOf(entry.zxid) <= COUNTER_MAX,
        'the counter of a zxid must be between 1 and COUNTER_MAX',
      )
      this.#entries.push(entry)
      bytes += this.#sizeOf(entry.txn)
      this.#bytes.push(bytes)
      if (entry.registration !== undefined) this.registry.add(entry.zxid, entry.registration)
      last = entry.zxid
    }
  }

  #sizeAt(index: number): number {
    const entry = this.#entries[index]
    return entry === undefined ? 0 : this.#sizeOf(entry.txn)
  }
}
