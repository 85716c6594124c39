/**
 * The part of a consumer's index that orders the items of each key. An item with an id or a key has
 * a *marker* for each: a znode that is created and deleted with the item, like an entry of a
 * database index. The key markers of one key form its wait queue, ordered by czxid, and only the
 * first item of a wait queue may be taken.
 *
 * All markers have the same parent znode, so a process that sees a marker also sees the older ones
 * that still exist. A marker that it sees as the first of its key therefore really is the first,
 * and stays so.
 *
 * This class also repairs the queue after somebody has deleted an item or a marker by hand.
 */
import { assert } from '../../../core/base/assert.js'
import { SlotHeap } from '../../../core/base/slot-heap.js'
import { TransientSet } from '../../../core/base/transient.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import { INTERRUPTED, SESSION_ENDED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchStat } from '../../common/reads.js'
import { SLICE_SIZE } from '../../common/slices.js'
import { sleep } from '../../common/wait-for.js'
import type { IndexEntry, Marker } from './index-entry.js'
import { forEachItem, multiInFolders } from '../znodes/queue-folders.js'
import {
  LOCKS,
  TEMPORARY_ITEMS,
  parseItemName,
  itemPath,
  keyPrefixIn,
  pathIn,
  markersOf,
} from '../znodes/queue-format.js'
import type { ItemName, Markers } from '../znodes/queue-format.js'
import { logJob, logQueue } from '../queue-log.js'
import { fetchIsCancelled } from '../znodes/outcome-format.js'

/**
 * An index sees a marker and its item in quick succession. If one stays alone for this long, the
 * other was deleted by hand.
 */
const REPAIR_MS = 1000

export class MarkerIndex {
  readonly byName: Map<string, Marker> = new Map()
  readonly #session: Coordinator
  readonly #queue: string
  readonly #onChange: (entry: IndexEntry) => void
  readonly #locked: ReadonlySet<string>
  readonly #closing = new AbortController()
  /**
   * The wait queues, by key prefix. Most keys have one item, whose marker is stored without a heap.
   */
  readonly #waitQueues = new Map<string, Marker | SlotHeap<Marker>>()
  /** The markers that lack their item, or that an item names but whose znode is missing. */
  readonly #unmatched = new TransientSet<Marker>()
  #isRepairing = false

  /**
   * @param onChange Called when the result of `admits` may have changed for an item.
   * @param locked The names of the locks.
   */
  constructor(
    session: Coordinator,
    queue: string,
    onChange: (entry: IndexEntry) => void,
    locked: ReadonlySet<string>,
  ) {
    this.#locked = locked
    this.#session = session
    this.#queue = queue
    this.#onChange = onChange
  }

  /** True if the item's markers exist, and no other item of its key comes before it. */
  admits({ id, key }: IndexEntry): boolean {
    if (id !== undefined && id.czxid === undefined) return false
    return key === undefined || (key.czxid !== undefined && key.slot <= 0)
  }

  /** Returns the second item of the key, if the given item is the first. */
  successorOf({ key }: IndexEntry): IndexEntry | undefined {
    const waitQueue = key?.slot === 0 ? this.#waitQueues.get(keyPrefixIn(key.name)!) : undefined
    return waitQueue instanceof SlotHeap ? waitQueue.second?.entry : undefined
  }

  /** Returns the first item of the key, if the given item is a later one. */
  firstBefore({ key }: IndexEntry): IndexEntry | undefined {
    const waitQueue = key && key.slot > 0 ? this.#waitQueues.get(keyPrefixIn(key.name)!) : undefined
    return waitQueue instanceof SlotHeap ? waitQueue.first?.entry : undefined
  }

  /** @param czxid `undefined` if the marker's znode does not exist. */
  onMarker(name: string, czxid: number | undefined): void {
    const marker = this.#markerOf(name)
    const key = keyPrefixIn(marker.name)
    if (key === undefined) marker.czxid = czxid && 0
    else if (marker.czxid !== czxid) this.#move(key, marker, czxid)
    this.#match(marker)
    if (marker.entry !== undefined) this.#onChange(marker.entry)
  }

  link(entry: IndexEntry, { idMarker, keyMarker }: Markers): void {
    if (idMarker !== undefined) entry.id = this.#assign(this.#markerOf(idMarker), entry)
    if (keyMarker !== undefined) entry.key = this.#assign(this.#markerOf(keyMarker), entry)
  }

  /**
   * While an item is being renamed, the index can have both names. The markers then stay with the
   * entry that was added later.
   */
  unlink(entry: IndexEntry): void {
    if (entry.id?.entry === entry) this.#assign(entry.id, undefined)
    if (entry.key?.entry === entry) this.#assign(entry.key, undefined)
  }

  /** Schedules a repair if one is needed. Call it after all names of one change were reported. */
  onUpdate(entries: ReadonlyMap<string, IndexEntry>): void {
    if (this.#unmatched.size > 0 && !this.#isRepairing) void this.#repairLater(entries)
  }

  assertInvariants(): void {
    assert(this.#waitQueues.size <= this.byName.size, 'each key in use has a marker')
    assert(this.#unmatched.size <= this.byName.size, 'each unmatched marker is known by its name')
  }

  close(): void {
    this.#closing.abort()
  }

  #markerOf(name: string): Marker {
    let marker = this.byName.get(name)
    if (marker === undefined) {
      marker = { name, czxid: undefined, entry: undefined, slot: -1 }
      this.byName.set(name, marker)
    }
    return marker
  }

  #assign(marker: Marker, entry: IndexEntry | undefined): Marker {
    marker.entry = entry
    this.#match(marker)
    return marker
  }

  /** Updates `#unmatched`, and forgets a marker that has neither a znode nor an item. */
  #match(marker: Marker): void {
    if ((marker.czxid === undefined) !== (marker.entry === undefined)) this.#unmatched.add(marker)
    else {
      this.#unmatched.delete(marker)
      if (marker.entry === undefined) this.byName.delete(marker.name)
    }
  }

  /**
   * Inserts, moves or removes a marker in its key's wait queue, and reports a change of the first
   * item.
   */
  #move(key: string, marker: Marker, czxid: number | undefined): void {
    const known = this.#waitQueues.get(key)
    const waitQueue = known instanceof SlotHeap ? known : new SlotHeap<Marker>(byAge)
    if (known !== undefined && !(known instanceof SlotHeap)) waitQueue.add(known)
    const firstBefore = waitQueue.first
    waitQueue.delete(marker)
    marker.czxid = czxid
    if (czxid !== undefined) waitQueue.add(marker)
    const { first } = waitQueue
    if (first === undefined) this.#waitQueues.delete(key)
    else this.#waitQueues.set(key, waitQueue.size === 1 ? waitQueue.shift()! : waitQueue)
    if (first === firstBefore) return
    if (firstBefore?.entry !== undefined) this.#onChange(firstBefore.entry)
    if (first?.entry !== undefined) this.#onChange(first.entry)
  }

  async #repairLater(entries: ReadonlyMap<string, IndexEntry>): Promise<void> {
    this.#isRepairing = true
    while (this.#unmatched.size > 0) {
      const suspects = [...this.#unmatched].slice(0, SLICE_SIZE)
      try {
        await sleep(this.#session, REPAIR_MS, this.#closing.signal)
      } catch (error) {
        return ignore(error, 'wait to repair a queue', SESSION_ENDED, this.#closing.signal)
      }
      const markers = suspects
        .filter((marker) => this.#unmatched.has(marker))
        .map(({ name }) => name)
      // The next round repeats what has failed.
      if (markers.length > 0)
        await this.#repair(markers, entries).catch(
          ignoring('check the markers of a queue', INTERRUPTED),
        )
    }
    this.#isRepairing = false
  }

  /** Returns the key markers of the cancelled items that are still running. */
  async #fetchCancelledKeys(entries: ReadonlyMap<string, IndexEntry>): Promise<Set<unknown>> {
    const reads = [...this.#locked]
      .filter((name) => !entries.has(name))
      .map(async (name) => {
        const marker = parseItemName(name)?.keyMarker
        const lock = pathIn(this.#queue, LOCKS, name)
        return marker && (await fetchIsCancelled(this.#session, lock)) ? marker : undefined
      })
    return new Set(await Promise.all(reads))
  }

  /**
   * Deletes each marker without an item, which would block its id or key forever, and recreates
   * each marker that an item lacks.
   */
  async #repair(
    suspects: readonly string[],
    entries: ReadonlyMap<string, IndexEntry>,
  ): Promise<void> {
    const [session, queue] = [this.#session, this.#queue]
    const held = await this.#fetchCancelledKeys(entries)
    const markers = suspects.filter((marker) => !held.has(marker))
    if (markers.length === 0) return
    const paths = markers.map((marker) => pathIn(queue, TEMPORARY_ITEMS, marker))
    const stats = await Promise.all(paths.map((path) => fetchStat(session, path)))
    // A marker is created with its item. So a later listing has the item of each of these markers,
    // unless that item is gone.
    const owners = new Map<string, ItemName | undefined>(
      markers.map((marker) => [marker, undefined]),
    )
    await forEachItem(session, queue, (item) => {
      for (const marker of markersOf(item)) if (owners.has(marker)) owners.set(marker, item)
    })
    const writes = markers.map(async (marker, at) => {
      const [path, stat, item] = [paths[at]!, stats[at], owners.get(marker)]
      const entry = item && entries.get(item.name)
      if (stat && !item) {
        logQueue(session, queue, 'deleting the marker %s, whose job is gone', marker)
        await session.patient.multi([checkSameZnode(path, stat.czxid), op.delete(path)])
      } else if (item && !stat) {
        logJob({ session, queue, item }, 'waits until its marker %s is created again', marker)
        const ops = [op.check(itemPath(queue, item)), op.create(path, '')]
        await multiInFolders(session, ops, item.isTemporary)
      } else if (entry !== undefined) {
        // A client has seen two names of the item in the wrong order.
        this.link(entry, item!)
        this.#onChange(entry)
      }
    })
    for (const result of await Promise.allSettled(writes))
      if (result.status === 'rejected')
        ignore(result.reason, 'repair a marker', 'NO_NODE', 'NODE_EXISTS', INTERRUPTED)
  }
}

function byAge(left: Marker, right: Marker): number {
  return left.czxid! - right.czxid!
}
