/**
 * The part of a consumer's index that tracks the auxiliary znodes of items: delivery records (which
 * count crashes), error records (the last error) and backoff overrides. These are not children of
 * their item and can outlive it, so this class also deletes the orphans.
 */
import { INTERRUPTED, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { fetchStat } from '../../common/reads.js'
import { inSlices } from '../../common/slices.js'
import {
  DELIVERIES,
  RETRIES,
  itemOf,
  itemPath,
  parseItemName,
  pathIn,
} from '../znodes/queue-format.js'

export class ItemRecords {
  /** The names of the items that have an error record. */
  readonly errorRecords: Set<string> = new Set()
  /**
   * This map and the next have the names of the delivery records and of the backoff overrides, by
   * the name of their item.
   */
  readonly deliveries: Map<string, readonly string[]> = new Map()
  readonly overrides: Map<string, readonly string[]> = new Map()
  readonly #session: Coordinator
  readonly #queue: string
  readonly #items: ReadonlyMap<string, unknown>
  /** The items that may be gone, but still have auxiliary znodes. */
  #maybeOrphaned = new Set<string>()

  constructor(session: Coordinator, queue: string, items: ReadonlyMap<string, unknown>) {
    this.#session = session
    this.#queue = queue
    this.#items = items
  }

  onName(folder: string, name: string, isThere: boolean): void {
    const item = itemOf(name)
    if (folder === DELIVERIES || item !== name) {
      const all = folder === DELIVERIES ? this.deliveries : this.overrides
      const names = all.get(item)?.filter((other) => other !== name) ?? []
      if (isThere || names.length > 0) all.set(item, isThere ? names.concat(name) : names)
      else all.delete(item)
    } else if (isThere) this.errorRecords.add(item)
    else this.errorRecords.delete(item)
    if (isThere) this.checkOrphan(item)
  }

  /**
   * True if an error record or a backoff override shows that the item has failed or was replaced.
   */
  showsFailure(item: string): boolean {
    return this.errorRecords.has(item) || this.overrides.has(item)
  }

  /** If the item seems to be gone, schedules the cleanup of its znodes for the next `onUpdate`. */
  checkOrphan(item: string): void {
    if (this.#isOrphan(item)) this.#maybeOrphaned.add(item)
  }

  /** Deletes the orphans. Call it after all names of one change were reported. */
  onUpdate(): void {
    const items = this.#maybeOrphaned
    if (items.size === 0) return
    this.#maybeOrphaned = new Set()
    void inSlices(this.#session, items, (item) =>
      this.#isOrphan(item)
        ? this.#sweep(item).catch(ignoring('delete the records of a removed job', INTERRUPTED))
        : undefined,
    )
  }

  #isOrphan(item: string): boolean {
    return (this.deliveries.has(item) || this.showsFailure(item)) && !this.#items.has(item)
  }

  /**
   * Deletes an item's auxiliary znodes. It first checks that the item is gone, because an index can
   * see a record before its item.
   */
  async #sweep(name: string): Promise<void> {
    const [session, queue] = [this.#session, this.#queue]
    const item = parseItemName(name)
    if (item === undefined) return
    const path = itemPath(queue, item)
    if (session.access.has(path) ?? (await fetchStat(session, path))) return
    const paths = (this.deliveries.get(name) ?? []).map((delivery) =>
      pathIn(queue, DELIVERIES, delivery),
    )
    if (this.errorRecords.has(name)) paths.push(pathIn(queue, RETRIES, name))
    for (const override of this.overrides.get(name) ?? [])
      paths.push(pathIn(queue, RETRIES, override))
    await Promise.all(paths.map((one) => deleteOwn(session, one)))
  }
}
