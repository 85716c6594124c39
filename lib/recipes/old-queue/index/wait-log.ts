/**
 * Logs why each item of an index waits, whenever the reason changes. It exists only while the log
 * is on.
 */
import { microtask } from '../../../app/api/microtask.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { dateOf } from '../../common/date.js'
import { peekStat } from '../../common/reads.js'
import { jobLabel, logJob } from '../queue-log.js'
import {
  LOCKS,
  decodeMarker,
  isParkingLock,
  parseItemName,
  pathIn,
} from '../znodes/queue-format.js'
import { DELAYED } from './index-entry.js'
import type { IndexEntry } from './index-entry.js'
import type { MarkerIndex } from './markers.js'

/** What the log reads of a `QueueIndex`. */
interface Index {
  readonly session: Coordinator
  readonly queue: string
  readonly markers: MarkerIndex
  readonly hasLoaded: boolean
  readonly isPaused: boolean
  has(entry: IndexEntry): boolean
  isOpen(entry: IndexEntry): boolean
}

export class WaitLog {
  readonly #index: Index
  readonly #changed = new Set<IndexEntry>()
  readonly #lastReasons = new WeakMap<IndexEntry, string>()

  constructor(index: Index) {
    this.#index = index
  }

  onChange(entry: IndexEntry): void {
    // The index hands out free items in the first microtask. Only the others wait.
    if (this.#changed.size === 0) microtask(() => microtask(() => this.flush()))
    this.#changed.add(entry)
  }

  flush(): void {
    if (!this.#index.hasLoaded) return
    for (const entry of this.#changed) {
      this.#log(entry)
      // A key can have thousands of items, so only the second reports each change of the first.
      const successor = this.#index.markers.successorOf(entry)
      if (successor !== undefined) this.#log(successor)
    }
    this.#changed.clear()
  }

  #log(entry: IndexEntry): void {
    if (entry.claims > 0) return void this.#lastReasons.delete(entry)
    const { session, queue, markers } = this.#index
    if (!this.#index.has(entry)) return
    const reason = markers.admits(entry) ? this.#stateOf(entry) : this.#keyReasonOf(entry)
    if (reason === undefined || reason === this.#lastReasons.get(entry)) return
    this.#lastReasons.set(entry, reason)
    logJob({ session, queue, item: parseItemName(entry.name)! }, '%s', reason)
  }

  /**
   * @returns `undefined` if a marker or its item is missing, which `MarkerIndex` logs if it lasts.
   */
  #keyReasonOf(entry: IndexEntry): string | undefined {
    const first = this.#index.markers.firstBefore(entry)
    if (first === undefined) return undefined
    // This session is just locking or unlocking the first item, so another change follows.
    if (first.claims > 0 && this.#index.isOpen(first)) return undefined
    const key = decodeMarker(entry.key!.name).text
    const holder = jobLabel(parseItemName(first.name)!)
    return `waits for its key '${key}', held by ${holder}, which ${this.#stateOf(first)}`
  }

  #stateOf(entry: IndexEntry): string {
    const { rank, order, retry } = entry
    if (rank === DELAYED) return `is delayed until ${dateOf(order).toJSON()}`
    if (!this.#index.isOpen(entry)) return this.#lockStateOf(entry)
    if (retry !== undefined && retry.slot >= 0) {
      const until = dateOf(retry.failedAt + retry.waitMs).toJSON()
      if (retry.version === 0) return `backs off after its crashes, until ${until}`
      return `waits ${retry.waitMs} ms for its next attempt, until ${until}`
    }
    if (this.#index.isPaused) return 'waits because the queue is paused'
    return 'is ready, and waits for a free consumer'
  }

  #lockStateOf({ name }: IndexEntry): string {
    const { session, queue } = this.#index
    // A client has only the names of the locks.
    const lock = peekStat(session, pathIn(queue, LOCKS, name))
    if (!lock) return `is locked by a consumer (the owner of ${LOCKS}/${name})`
    if (isParkingLock(lock)) return `is set aside by the lock ${LOCKS}/${name}`
    return `is locked by session ${lock.ephemeralOwner} since ${dateOf(lock.ctime).toJSON()}`
  }
}
