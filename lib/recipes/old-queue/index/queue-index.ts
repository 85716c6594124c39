/**
 * A session's in-memory index of a queue, from which its consumers choose the next items. A watch
 * (folder-watcher.ts) keeps it up to date with the names of the queue's znodes, which
 * znodes/queue-format.ts describes. It holds no payloads.
 *
 * An item is *free* if it is due, unlocked, the first of its key, and not claimed by a call of this
 * session (claim.ts). The index only proposes free items: the leader decides who gets an item's
 * lock.
 *
 * All `Queue` objects of a session and path share one index. It closes itself when nobody has used
 * it for a while, so a dropped `Queue` leaves nothing behind.
 */
import { assert } from '../../../core/base/assert.js'
import { SortedSet } from '../../../core/base/sorted-set.js'
import { TransientMap } from '../../../core/base/transient.js'
import { parentOf } from '../../../core/protocol/path.js'
import { INTERRUPTED, ignoring } from '../../../app/api/ignored-errors.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { errorName } from '../../../app/api/log.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { heapBudget } from '../../common/budgets.js'
import { Users, perPath } from '../../common/per-path.js'
import { inSlices } from '../../common/slices.js'
import { ItemRecords } from './item-records.js'
import { FreeItems } from './free-items.js'
import { DELAYED } from './index-entry.js'
import type { IndexEntry } from './index-entry.js'
import { MissedFailures } from './missed-failures.js'
import { awaitPauseEnd } from './pauses.js'
import { ContentionBackoff } from './contention-backoff.js'
import { awaitDelay, forgetDelay } from './delay-scheduler.js'
import {
  ITEMS,
  ITEM_PREFIX,
  LOCKS,
  DELIVERIES,
  PAUSED,
  PAUSED_FOR,
  RETRIES,
  itemOf,
  itemPath,
  parseItemName,
  TEMPORARY_ITEMS,
  isMarker,
  rankOf,
  stateOf,
  versionOfOverride,
} from '../znodes/queue-format.js'
import type { ItemStat, ItemName, ItemState } from '../znodes/queue-format.js'
import { watchFolders, idleMsOf } from './folder-watcher.js'
import type { FolderWatcher } from './folder-watcher.js'
import { MarkerIndex } from './markers.js'
import { RetryScheduler } from './retry-scheduler.js'
import { WaitLog } from './wait-log.js'
import { log, logQueue } from '../queue-log.js'

/**
 * The estimated heap for an item, a marker or an error record. The name itself is counted by
 * `FolderWatcher.bytesPerName`.
 */
const NAME_BYTES = 180

/** A call that waits for a free item. */
export interface Waiter {
  /** Called once, with the next free item. */
  readonly onFree: (entry: IndexEntry) => void
  readonly onEnd: (error: unknown) => void
}

/**
 * Returns the session's index of the queue, and creates it if necessary. Add a user at once, or the
 * index never closes.
 *
 * @param session A session that does not resume.
 * @throws The error that ended the session.
 */
export function indexOf(session: Coordinator, queue: string): QueueIndex {
  const end = session.endReason
  if (end !== undefined) throw end
  return perPath(session, QueueIndex, 'namespace').ensure(queue, (forget) =>
    withoutContext(() => new QueueIndex(session, queue, forget)),
  )
}

export function knownIndex(session: Coordinator, queue: string): QueueIndex | undefined {
  return perPath(session, QueueIndex, 'namespace').get(queue)
}

export class QueueIndex {
  readonly session: Coordinator
  readonly queue: string
  /** The reference count that keeps the index open. */
  readonly users: Users
  readonly markers: MarkerIndex
  readonly retries: RetryScheduler
  readonly records: ItemRecords
  readonly free: FreeItems
  /** The estimated size of this index, as charged to the thread's heap budget. */
  heapBytes = 0
  /**
   * True if a quota covers the queue. New error records and stack traces are then omitted, to leave
   * the quota for items.
   */
  hasQuota = false
  /** False until the first load of all names is complete. */
  hasLoaded = false
  /** For the items that this session holds: called if one is deleted. */
  readonly onRemoval: TransientMap<IndexEntry, () => void> = new TransientMap()
  readonly #entries = new Map<string, IndexEntry>()
  /** The names in `LOCKS`: the locked items, and the pauses. */
  readonly #locked = new Set<string>()
  /** In the order of the calls. */
  readonly #waiters = new SortedSet<Waiter>(() => 0)
  readonly #watcher: FolderWatcher
  /** Only a client has this field and the next. */
  readonly #backoff: ContentionBackoff | undefined
  readonly #missed: MissedFailures | undefined
  readonly #waitLog: WaitLog | undefined = log.isEnabled ? new WaitLog(this) : undefined
  /** True while waiters are served at the end of a contention backoff. */
  #hasWaited = false
  #endReason: Error | undefined

  constructor(session: Coordinator, queue: string, forget: () => void) {
    this.session = session
    this.queue = queue
    if (!session.hasWholeTree) {
      this.#backoff = new ContentionBackoff(session, () => this.#serve(true))
      this.#missed = new MissedFailures(this, this.#entries)
    }
    this.markers = new MarkerIndex(session, queue, this.refresh, this.#locked)
    this.records = new ItemRecords(session, queue, this.#entries)
    this.free = new FreeItems(session.clock, ({ name }) => this.records.errorRecords.has(name))
    this.retries = new RetryScheduler(session, queue, {
      overrides: this.records.overrides,
      showsFailure: (name) => this.records.showsFailure(name),
      isOutdated: (waits, version) => this.#missed?.isOutdated(waits, version) === true,
      onDue: this.refresh,
      onShorter: () => void inSlices(session, this.#entries.values(), this.refresh),
    })
    this.users = new Users(session, () => {
      forget()
      this.#watcher.stop()
      this.markers.close()
      this.retries.close()
      this.#backoff?.cancel()
      this.#entries.clear()
      heapBudget.usedBytes -= this.heapBytes
    })
    this.#watcher = watchFolders(session, queue, {
      folders: [LOCKS, DELIVERIES, RETRIES, ITEMS, TEMPORARY_ITEMS],
      onItem: (item, isThere, stat) => (isThere ? this.#add(item, stat) : this.#remove(item.name)),
      onName: (folder, name, isThere, stat) => this.#onName(folder, name, isThere, stat),
      needsStat: ({ name, isTemporary, delayMs }) =>
        isTemporary || delayMs > 0 || this.records.showsFailure(name),
      known: (folder) => this.#known(folder),
      onUpdate: () => this.#onUpdate(),
      onEnd: (error) => this.#end(error),
    })
  }

  /**
   * The number of free items that one call may take, so that the other waiting calls get some too.
   */
  get share(): number {
    return this.#waiters.size === 0
      ? Infinity
      : Math.ceil(this.free.size / (this.#waiters.size + 1)) || 1
  }

  /**
   * True if the names that the index has are up to date. Before `hasLoaded`, it may still lack
   * other names.
   */
  get isUpToDate(): boolean {
    return this.hasLoaded || this.#watcher.isUpToDateWhileLoading
  }

  get isPaused(): boolean {
    return this.#locked.has(PAUSED) || this.#locked.has(PAUSED_FOR)
  }

  get hasLocks(): boolean {
    return this.#locked.size > 0
  }

  /** Keeps the index open until the returned function is called. */
  use(): () => void {
    this.users.lingerMs = idleMsOf(this.#entries.size)
    return this.users.add()
  }

  wait(waiter: Waiter): void {
    if (this.#endReason !== undefined) return waiter.onEnd(this.#endReason)
    this.#waiters.add(waiter)
    if (this.free.size > 0) this.#watcher.update()
  }

  stopWaiting(waiter: Waiter): void {
    this.#waiters.delete(waiter)
  }

  /**
   * Takes the item out of the free items, and keeps the index open, until the returned function is
   * called.
   */
  reserve(entry: IndexEntry): () => void {
    const endUse = this.users.add()
    entry.claims += 1
    this.refresh(entry)
    return () => {
      entry.claims -= 1
      this.refresh(entry)
      endUse()
    }
  }

  /**
   * Returns up to `count` free items in the order in which they should run, without claiming them.
   *
   * @param leaving The items that the same batch removes first. The next item of each of their keys
   *   counts as free.
   */
  firstFree(count: number, leaving: readonly IndexEntry[] = []): IndexEntry[] {
    if (this.users.isOver || (this.#backoff?.isNeeded === true && !this.#hasWaited)) return []
    const successors = leaving.flatMap((entry) => this.markers.successorOf(entry) ?? [])
    for (const entry of successors)
      if (entry.claims === 0 && this.isOpen(entry)) this.free.add(entry)
    const entries: IndexEntry[] = []
    for (let entry; entries.length < count && (entry = this.#nextFree(entries.at(-1)));) {
      entries.push(entry)
      this.free.delete(entry)
    }
    for (const entry of entries) this.free.add(entry)
    for (const entry of successors) this.free.delete(entry)
    return entries
  }

  has(entry: IndexEntry): boolean {
    return this.#entries.get(entry.name) === entry
  }

  /** True if the item exists, and has neither a delay nor a lock. */
  isOpen(entry: IndexEntry): boolean {
    return entry.rank !== DELAYED && this.has(entry) && !this.#locked.has(entry.name)
  }

  /**
   * Adds the item to the free items or removes it from them. Call it whenever one of the conditions
   * may have changed.
   */
  readonly refresh = (entry: IndexEntry): void => {
    this.#waitLog?.onChange(entry)
    const isReady = entry.claims === 0 && this.markers.admits(entry) && this.isOpen(entry)
    if (!isReady || this.retries.holdsBack(entry)) return this.free.delete(entry)
    this.free.add(entry)
    if (this.#waiters.size > 0) this.#watcher.update()
  }

  /**
   * Updates an item's failure count from a stat that a call has read. Does nothing on a replica,
   * whose events are newer.
   */
  learn(entry: IndexEntry, stat: ItemStat): void {
    this.#missed?.learn(entry, stat)
  }

  /** Reads an item's stat again. The item is not free meanwhile. Never rejects. */
  async reread(entry: IndexEntry): Promise<void> {
    if (!this.isOpen(entry)) return
    const item = parseItemName(entry.name)!
    const release = this.reserve(entry)
    await this.session.access
      .withStat(itemPath(this.queue, item), (stat) => {
        if (!this.has(entry)) return
        if (stat === undefined) this.#remove(entry.name)
        else this.retries.onStat(entry, stat)
      })
      ?.catch(ignoring('read the stat of a job', INTERRUPTED))
    release()
    const rereading = item.isTemporary ? undefined : this.#missed?.afterReread(entry)
    if (rereading !== undefined) await rereading
  }

  /**
   * Reports whether an attempt to take items has got any, or has lost the race. `begunAt` is the
   * attempt's monotonic start time.
   */
  report(hasWon: boolean, begunAt: number): void {
    this.#backoff?.report(hasWon, begunAt)
    if (this.#waiters.size > 0) this.#watcher.update()
  }

  /** Sets `hasQuota` from the queue's znode and its ancestors. Never rejects. */
  async lookUpQuota(): Promise<void> {
    const { whole, scope } = this.session
    const paths = [scope.toTreePath(this.queue)]
    while (parentOf(paths[0]!) !== '/') paths.unshift(parentOf(paths[0]!))
    const quotas = await Promise.all(
      paths.map((path) =>
        whole.getQuota(path).catch(ignoring('read the quota of a queue', INTERRUPTED)),
      ),
    )
    this.hasQuota = quotas.some((quota) => quota !== undefined)
  }

  get size(): number {
    return this.#entries.size
  }

  /**
   * Adds the unlocked items to `counts`, and returns the names of the locked ones; `undefined` if
   * the index has closed.
   */
  async tally(counts: Record<ItemState, number>): Promise<string[] | undefined> {
    await this.#watcher.caughtUp()
    if (this.users.isOver) return undefined
    const now = this.session.clock.wall()
    const count = (entry: IndexEntry, change: number): void => {
      const dueAt = entry.rank === DELAYED ? entry.order : this.retries.dueAtOf(entry)
      counts[stateOf(undefined, dueAt, now)] += change
    }
    for (const entry of this.#entries.values()) count(entry, 1)
    const locked = [...this.#locked].flatMap((name) => this.#entries.get(name) ?? [])
    for (const entry of locked) count(entry, -1)
    return locked.map(({ name }) => name)
  }

  /**
   * Gives a call priority over the first load of this index, because both would compete for the
   * thread and the connection.
   */
  prioritize<T>(call: Promise<T>): Promise<T> {
    if (this.hasLoaded) return call
    this.#watcher.urgentCalls += 1
    return call.finally(() => (this.#watcher.urgentCalls -= 1))
  }

  async nameOfId(idMarker: string): Promise<string | undefined> {
    await this.#watcher.caughtUp()
    return this.markers.byName.get(idMarker)?.entry?.name
  }

  /**
   * Returns the names of an item's delivery records or backoff overrides, depending on `folder`.
   * For `''`: the registrations.
   */
  namesOf(folder: string, item: string): readonly string[] {
    if (item === '') return [...this.retries.registrations.keys()]
    return (
      (folder === DELIVERIES ? this.records.deliveries : this.records.overrides).get(item) ?? []
    )
  }

  #add(item: ItemName, stat: ItemStat | undefined): void {
    const { name, delayMs, sequence } = item
    let entry = this.#entries.get(name)
    if (entry === undefined) {
      const rank = delayMs > 0 ? DELAYED : rankOf(item)
      const order = delayMs > 0 ? (stat?.ctime ?? 0) + delayMs : (sequence ?? stat?.czxid ?? 0)
      entry = {
        name,
        rank,
        order,
        slot: -1,
        claims: 0,
        id: undefined,
        key: undefined,
        retry: undefined,
        waitsSince: this.free.now,
        repeat: undefined,
      }
      if (delayMs > 0) awaitDelay(this.session, this.queue, item, stat)
      this.#entries.set(name, entry)
      this.markers.link(entry, item)
    }
    if (stat !== undefined && delayMs === 0) this.retries.onStat(entry, stat)
    this.#noticeCrashBackoff(entry)
    this.refresh(entry)
  }

  #noticeCrashBackoff(entry: IndexEntry): void {
    const { overrides } = this.records
    if (
      overrides.size > 0 &&
      overrides.get(entry.name)?.some((one) => versionOfOverride(one) === 0)
    )
      this.retries.onCrashBackoff(entry)
  }

  #remove(name: string): void {
    const entry = this.#entries.get(name)
    if (entry?.rank === DELAYED) forgetDelay(this.session, this.queue, name)
    if (entry !== undefined) {
      this.#entries.delete(name)
      this.free.delete(entry)
      this.markers.unlink(entry)
      this.retries.forget(entry, this.#locked.has(name))
      this.onRemoval.get(entry)?.()
    }
    // The holder of a lock removes its own delivery record.
    if (!this.#locked.has(name)) this.records.checkOrphan(name)
  }

  #onName(folder: string, name: string, isThere: boolean, stat: ItemStat | undefined): void {
    if (folder === TEMPORARY_ITEMS && isMarker(name))
      this.markers.onMarker(name, isThere ? (stat?.czxid ?? 0) : undefined)
    else if (folder === RETRIES && !name.startsWith(ITEM_PREFIX))
      this.retries.onRegistration(name, isThere)
    else if (folder === RETRIES || folder === LOCKS || folder === DELIVERIES) {
      if (folder !== LOCKS) this.records.onName(folder, name, isThere)
      else if (isThere) this.#locked.add(name)
      else this.#locked.delete(name)
      if (name === PAUSED || name === PAUSED_FOR) this.#logPause()
      if (name === PAUSED_FOR && isThere)
        awaitPauseEnd(this.session, this.queue, () => !this.users.isOver && this.#locked.has(name))
      const entry = this.#entries.get(itemOf(name))
      if (entry === undefined) return this.records.checkOrphan(name)
      if (folder === RETRIES) this.#noticeCrashBackoff(entry)
      this.refresh(entry)
      this.#missed?.onRecordChange(entry)
    }
  }

  #logPause(): void {
    const { session, queue } = this
    if (this.#locked.has(PAUSED)) logQueue(session, queue, 'is paused until resume() is called')
    else if (this.isPaused) logQueue(session, queue, 'is paused for a duration')
    else logQueue(session, queue, 'is no longer paused')
  }

  *#known(folder: string): Iterable<string> {
    if (folder === LOCKS) yield* this.#locked
    else if (folder === DELIVERIES) yield* [...this.records.deliveries.values()].flat()
    else if (folder === RETRIES)
      yield* [...this.retries.registrations.keys(), ...this.records.errorRecords]
    else yield* this.#entries.keys()
    if (folder === RETRIES) yield* [...this.records.overrides.values()].flat()
    if (folder === TEMPORARY_ITEMS) yield* this.markers.byName.keys()
  }

  #onUpdate(): void {
    if (!this.hasLoaded)
      logQueue(this.session, this.queue, 'loaded the names of %d jobs', this.size)
    this.hasLoaded = true
    this.#missed?.readSuspects()
    this.records.onUpdate()
    this.markers.onUpdate(this.#entries)
    const names = this.#entries.size + this.markers.byName.size + this.records.errorRecords.size
    const heapBytes = names * (NAME_BYTES + this.#watcher.bytesPerName)
    heapBudget.usedBytes += heapBytes - this.heapBytes
    this.heapBytes = heapBytes
    this.users.lingerMs &&= idleMsOf(this.#entries.size)
    if (this.#checkInvariants()) this.#serve()
    this.#waitLog?.flush()
  }

  /**
   * Returns the next free item. It checks the backoff again, because the retry delay may have grown
   * since the item became free.
   */
  #nextFree(previous?: IndexEntry): IndexEntry | undefined {
    if (this.isPaused) return undefined
    let entry
    while ((entry = this.free.next(previous)) && this.retries.holdsBack(entry))
      this.free.delete(entry)
    return entry && this.#checkInvariants(entry) && this.#watcher.isCompleteUpTo(entry.rank)
      ? entry
      : undefined
  }

  /**
   * Checks the invariants. A violation closes the index and rejects the waiting calls. The next
   * call loads a new index.
   */
  #checkInvariants(free?: IndexEntry): boolean {
    try {
      assert(this.free.size <= this.#entries.size, 'each free item is in the index')
      assert(!free || this.isOpen(free), 'a free item exists, and has no lock and no delay')
      assert(!free || free.claims === 0, 'a free item has no claim')
      this.free.assertInvariants()
      this.markers.assertInvariants()
      this.retries.assertInvariants(this.#entries.size)
      return true
    } catch (error) {
      this.#end(error as Error)
      return false
    }
  }

  #end(error: Error): void {
    if (this.#endReason === undefined)
      logQueue(this.session, this.queue, 'stopped watching the jobs: %s', errorName(error))
    this.#endReason ??= error
    this.users.end()
    while (this.#waiters.size > 0) this.#waiters.shift()?.onEnd(error)
  }

  /**
   * Hands free items to the waiting calls, the oldest call first. A client that has lost a race
   * backs off before that.
   */
  #serve(hasWaited = false): void {
    if (this.#backoff?.isNeeded === true && !hasWaited) {
      if (this.#waiters.size > 0 && this.free.size > 0 && !this.isPaused) this.#backoff.begin()
      else this.#backoff.cancel()
      return
    }
    this.#hasWaited = hasWaited
    for (let entry; this.#waiters.size > 0 && (entry = this.#nextFree());)
      this.#waiters.shift()!.onFree(entry)
    this.#hasWaited = false
  }
}
