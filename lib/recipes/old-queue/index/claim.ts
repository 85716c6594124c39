/**
 * A claim reserves an item for one call within a session, so that the session's other calls skip
 * the item while this call locks, runs or deletes it. A claim exists only in memory: other
 * processes see just the item's lock.
 *
 * A claim also provides the paths of the item's auxiliary znodes (znodes/queue-format.ts), as the
 * session's index knows them, for the multi that finishes the item.
 */
import { onAbort } from '../../../app/api/abort.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import {
  DELIVERIES,
  RETRIES,
  itemPath,
  deliveryPath,
  parseItemName,
  pathIn,
} from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'
import type { IndexEntry } from './index-entry.js'
import type { QueueIndex, Waiter } from './queue-index.js'

/**
 * An item that a call tries to take. A new claim reserves nothing until `reserve` is called; each
 * `reserve` needs a `release`.
 */
export class Claim {
  readonly index: QueueIndex
  readonly entry: IndexEntry
  readonly session: Coordinator
  /** The path of the queue. */
  readonly queue: string
  /** The parsed name of the item. */
  readonly item: ItemName
  readonly path: string
  #release: (() => void) | undefined

  constructor(index: QueueIndex, entry: IndexEntry) {
    this.index = index
    this.entry = entry
    this.session = index.session
    this.queue = index.queue
    this.item = parseItemName(entry.name)!
    this.path = itemPath(this.queue, this.item)
  }

  /**
   * False if the queue is paused, or if an earlier item of the same key is still in the queue. A
   * batch can claim an item before its predecessor is removed, so check this before the program
   * gets the item.
   */
  get mayRun(): boolean {
    return !this.index.isPaused && this.index.markers.admits(this.entry)
  }

  /** True if the item has an error record, the znode that stores its last error. */
  get hasErrorRecord(): boolean {
    return this.index.records.errorRecords.has(this.entry.name)
  }

  /**
   * The paths of the item's backoff overrides, the znodes that replace its computed retry delay.
   */
  get overridePaths(): string[] {
    const names = this.index.records.overrides.get(this.entry.name) ?? []
    return names.map((name) => pathIn(this.queue, RETRIES, name))
  }

  /**
   * The paths of the error record and the backoff overrides, which must be deleted with the item.
   */
  get retryPaths(): string[] {
    return this.hasErrorRecord ? [this.errorRecordPath, ...this.overridePaths] : this.overridePaths
  }

  get errorRecordPath(): string {
    return pathIn(this.queue, RETRIES, this.entry.name)
  }

  /**
   * The paths of the delivery records that other sessions have left behind. Each stands for one
   * crash or expiry during this item.
   */
  get crashRecords(): string[] {
    const { session, queue, entry } = this
    const names = this.index.records.deliveries.get(entry.name)
    if (names === undefined) return []
    const own = deliveryPath(session, queue, entry.name)
    return names.map((name) => pathIn(queue, DELIVERIES, name)).filter((path) => path !== own)
  }

  /** Takes the item out of the index's free items, and keeps the index open. Idempotent. */
  reserve(): this {
    this.#release ??= this.index.reserve(this.entry)
    return this
  }

  /** Undoes `reserve`. Idempotent. */
  release(): void {
    this.#release?.()
    this.#release = undefined
  }
}

/**
 * Resolves with the first free item as soon as there is one.
 *
 * @throws The reason of the first signal that is aborted, or the error that ends the session.
 */
export function claimFirst(index: QueueIndex, signals: readonly AbortSignal[]): Promise<Claim> {
  return new Promise((resolve, reject) => {
    const end = (): void => {
      index.stopWaiting(waiter)
      for (const stop of stops) stop()
    }
    const waiter: Waiter = {
      onFree: (entry) => {
        resolve(new Claim(index, entry).reserve())
        end()
      },
      onEnd: (error) => {
        reject(error)
        end()
      },
    }
    const stops = signals.map((signal) => onAbort(signal, () => waiter.onEnd(signal.reason)))
    stops.push(index.use())
    index.wait(waiter)
  })
}
