/**
 * Finds out which items have failed in other processes. A failure changes only the version of the
 * item's znode, and a client watches only the names of a queue's znodes. So a client's index reads
 * an item's stat again when related names change. A replica does not need this, because it gets an
 * event for each failure.
 */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { inSlices } from '../../common/slices.js'
import { versionOfOverride } from '../znodes/queue-format.js'
import type { ItemStat } from '../znodes/queue-format.js'
import type { IndexEntry } from './index-entry.js'
import type { ItemRecords } from './item-records.js'
import type { RetryScheduler } from './retry-scheduler.js'

/** What this class uses of a `QueueIndex`. */
interface Index {
  readonly session: Coordinator
  readonly records: ItemRecords
  readonly retries: RetryScheduler
  has(entry: IndexEntry): boolean
  reread(entry: IndexEntry): Promise<void>
}

export class MissedFailures {
  readonly #index: Index
  readonly #entries: ReadonlyMap<string, IndexEntry>
  /** The items that may have failed since they were last read. */
  readonly #suspects = new Set<IndexEntry>()
  #hasReadAll = false

  constructor(index: Index, entries: ReadonlyMap<string, IndexEntry>) {
    this.#index = index
    this.#entries = entries
  }

  /** Updates an item's failure count from a stat that a call has read anyway. */
  learn(entry: IndexEntry, stat: ItemStat): void {
    if (this.#index.has(entry)) this.#index.retries.onStat(entry, stat)
  }

  /**
   * Call it when the item's lock, one of its records or a backoff override was created or deleted.
   *
   * An item with a delivery record is read too. The end of a session may have deleted that record
   * with the lock, and a client can see the lock's deletion first. It has seen both after the read.
   */
  onRecordChange(entry: IndexEntry): void {
    const { records } = this.#index
    if (entry.claims > 0) return
    if (records.showsFailure(entry.name) || records.deliveries.has(entry.name))
      this.#suspects.add(entry)
  }

  readSuspects(): void {
    for (const entry of this.#suspects) void this.#index.reread(entry)
    if (this.#suspects.size > 0) this.#suspects.clear()
  }

  /**
   * Call it after a persistent item was read again. If the item has failed without an error record,
   * there are probably more such items, and each would cost a refused lock request. So all items
   * are then read once.
   *
   * @returns `undefined` if nothing needs to be read.
   */
  afterReread(entry: IndexEntry): Promise<void> | undefined {
    const index = this.#index
    if (this.#hasReadAll) return undefined
    this.#hasReadAll = entry.retry !== undefined && !index.records.showsFailure(entry.name)
    if (!this.#hasReadAll) return undefined
    return inSlices(index.session, [...this.#entries.values()], (each) => index.reread(each))
  }

  /**
   * True if one of an item's backoff overrides is for a later version than `version`, so the item
   * has changed since.
   */
  isOutdated(overrides: readonly string[], version: number): boolean {
    return overrides.some((name) => versionOfOverride(name) > version)
  }
}
