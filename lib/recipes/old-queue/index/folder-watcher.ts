/**
 * Watches the children of a queue's *folders* (`items`, `locks` and so on), and reports each name
 * to a listener: first all that exist, and then each creation and deletion. This feeds the
 * in-memory index without loading any payload.
 *
 * A replica reads its local tree. A client caches only the lists of children, and reads the stats
 * that decide the items' order. Both load long lists in *slices*, between which the event loop
 * runs, so events can arrive during a load.
 *
 * Items are in two folders, `ITEMS` and `TEMPORARY_ITEMS`. The latter also has the markers, which
 * index ids and keys. An item's *rank* is its first sort key, derived from its priority
 * (znodes/queue-format.ts).
 *
 * Loads run one after another, on the promise chain `work`. A client passes through these steps:
 *
 * 1. It waits until it has cached the children of all folders (`#isListed`), and then goes through
 *    those lists.
 * 2. Names that may need a stat, from the lists or from later events, collect in the group `#next`.
 * 3. That group becomes `#reading`: its stats are fetched, and then its names are reported, with
 *    `isLoading` set. Steps 2 and 3 repeat.
 */
import { joinPath } from '../../../core/protocol/path.js'
import { codeOf } from '../../../core/base/kind.js'
import { microtask } from '../../../app/api/microtask.js'
import { INTERRUPTED, SESSION_ENDED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { listingOf, peekPartialStat } from '../../../app/session/replica-access.js'
import type { StatReader } from '../../../app/session/calls/tree-access.js'
import { persistentWatch } from '../../common/persistent-watch.js'
import type { WatchEvent } from '../../common/persistent-watch.js'
import { childrenOf } from '../../common/reads.js'
import { inSlices } from '../../common/slices.js'
import type { Pacing } from '../../common/slices.js'
import { sleep } from '../../common/wait-for.js'
import {
  ITEMS,
  TEMPORARY_ITEMS,
  folderOf,
  isKeyMarker,
  parseItemName,
  pathIn,
  rankOf,
} from '../znodes/queue-format.js'
import type { ItemStat, ItemName } from '../znodes/queue-format.js'

/** The time before a client repeats reads that have failed. */
const RETRY_MS = 100
/**
 * A client's load pauses between two slices while `urgentCalls` is above 0. The pauses are limited,
 * so polling cannot stall it.
 */
const PAUSE_MS = 100
const PAUSES_MAX = 100
/**
 * A free item waits for at most this many consecutive groups with more urgent names. Such names may
 * keep arriving although this client can take none of their items. Two groups cover all names that
 * were known when the wait began.
 */
const STALLED_GROUPS_MAX = 2

export interface FolderListener {
  /**
   * The folders to watch, in the order in which they are loaded. The folders with items must come
   * last.
   */
  readonly folders: readonly string[]
  /** Called for each item that exists at the start, and then for each change. */
  readonly onItem: (item: ItemName, isThere: boolean, stat?: ItemStat) => void
  /** Like `onItem`, for all names that are not items. A key marker comes with its stat. */
  readonly onName?: (folder: string, name: string, isThere: boolean, stat?: ItemStat) => void
  /**
   * Tells whether a client must read the item's stat. A replica always has it. Without this
   * function, a client reads no stats.
   */
  readonly needsStat?: (item: ItemName) => boolean
  /**
   * Returns the names that the listener has from that folder, so that a reload can detect
   * deletions. For a folder with items, it may return the items of both such folders.
   */
  readonly known: (folder: string) => Iterable<string>
  /**
   * Called after the names of one or more changes were reported, but not while further names are
   * being loaded.
   */
  readonly onUpdate?: () => void
  /** The session has ended, or it cannot list a folder. */
  readonly onEnd: (error: Error) => void
}

/**
 * Returns how long an unused index or lookup of that many items stays open. The time grows with the
 * cost of loading it again.
 */
export function idleMsOf(items: number): number {
  return Math.min(Math.max(5000, 10 * items), 600_000)
}

/** Starts to watch. The listener is never called synchronously from this function. */
export function watchFolders(
  session: Coordinator,
  queue: string,
  listener: FolderListener,
): FolderWatcher {
  return new (session.hasWholeTree ? ReplicaWatcher : ClientWatcher)(session, queue, listener)
}

export abstract class FolderWatcher {
  /** The heap that this object needs for each name, besides what the listener needs. */
  abstract readonly bytesPerName: number
  /**
   * True if the names that were already reported are kept up to date even during the first load.
   */
  abstract readonly isUpToDateWhileLoading: boolean
  /**
   * The number of calls that are scanning the queue themselves during the first load. They have a
   * timeout, so they get priority. The users of the watcher maintain this count.
   */
  urgentCalls = 0
  protected readonly session: Coordinator
  protected readonly queue: string
  protected readonly listener: FolderListener
  /** The functions that remove the watches. */
  protected readonly stops: (() => void)[] = []
  protected isOpen = true
  /**
   * True during a load, and while a client reports a group: the listener then has only some of the
   * names.
   */
  protected isLoading = true
  /**
   * The tail of the chain of loads. It resolves when the loads that were scheduled so far have
   * reported their names.
   */
  protected work: Promise<void> | undefined
  readonly #onLoad: (() => void)[] = []
  #isUpdateDue = false

  constructor(session: Coordinator, queue: string, listener: FolderListener) {
    this.session = session
    this.queue = queue
    this.listener = listener
  }

  /**
   * True if no unreported item can come before the reported items of that rank, so that the first
   * of those may be taken. Also true once a client has waited for `STALLED_GROUPS_MAX` groups.
   */
  isCompleteUpTo(_rank: number): boolean {
    return !this.isLoading
  }

  /** Resolves when the listener has all names that this process knew at the time of the call. */
  async caughtUp(): Promise<void> {
    await this.work
    if (this.isLoading && this.isOpen) await new Promise<void>((done) => this.#onLoad.push(done))
  }

  stop(): void {
    this.isOpen = false
    for (const stop of [...this.stops, ...this.#onLoad.splice(0)]) stop()
  }

  /** Calls `onUpdate` in a microtask, unless a load is in progress. */
  update(): void {
    if (this.#isUpdateDue) return
    this.#isUpdateDue = true
    microtask(() => {
      this.#isUpdateDue = false
      if (!this.isOpen || this.isLoading) return
      while (this.#onLoad.length > 0) this.#onLoad.pop()!()
      this.listener.onUpdate?.()
    })
  }

  protected report(folder: string, name: string, isThere: boolean, stat?: ItemStat): void {
    if (!this.isOpen) return
    const item = hasItems(folder) ? parseItemName(name) : undefined
    if (item === undefined) this.listener.onName?.(folder, name, isThere, stat)
    else if (folderOf(item) === folder) this.listener.onItem(item, isThere, stat)
  }

  /** Passes on the events of the watched folders' direct children, and ignores all others. */
  protected readonly onEvent = (event: WatchEvent): void => {
    const { path } = event
    const start = this.queue === '/' ? 1 : this.queue.length + 1
    const slash = path.indexOf('/', start)
    if (slash < 0 || path.includes('/', slash + 1)) return
    const name = path.slice(start, slash)
    const folder = this.listener.folders.find((each) => each === name)
    if (folder === undefined) return
    this.onChange(folder, path.slice(slash + 1), event)
    this.update()
  }

  protected abstract onChange(folder: string, name: string, event: WatchEvent): void
}

/** The watcher of a replica, which reads names and stats synchronously from its local tree. */
class ReplicaWatcher extends FolderWatcher {
  /** The names are shared with the replica's tree. */
  readonly bytesPerName = 0
  readonly isUpToDateWhileLoading = true
  /**
   * The generation of the tree that was loaded. A snapshot that repairs a diverged replica starts a
   * new generation, and can change names without an event, so everything is then loaded again.
   */
  #generation: number | undefined

  constructor(session: Coordinator, queue: string, listener: FolderListener) {
    super(session, queue, listener)
    const onState = (): void =>
      void (this.work = Promise.resolve(this.work).then(() => this.#load()))
    const { folders, onEnd } = listener
    const root = folders.length === 1 ? joinPath(queue, folders[0]!) : queue
    this.stops.push(
      persistentWatch(session, root, 'subtree', { onEvent: this.onEvent, onState, onEnd }),
    )
    onState()
  }

  protected onChange(folder: string, name: string, { type, path }: WatchEvent): void {
    if (!this.session.scope.isReadable) this.#generation = undefined
    else if (type === 'NodeDeleted') this.report(folder, name, false)
    else if (hasItems(folder)) this.#read(folder, name, path)
    else if (type === 'NodeCreated') this.report(folder, name, true)
  }

  #read(folder: string, name: string, path = pathIn(this.queue, folder, name)): void {
    const stat = peekPartialStat(this.session, path)
    this.report(folder, name, stat !== undefined, stat)
  }

  /**
   * Loads all folders, unless this generation is loaded. Each name is looked up in its slice, so it
   * cannot undo an earlier event.
   */
  async #load(): Promise<void> {
    const { session, queue, listener } = this
    if (!this.isOpen || this.#generation === session.scope.state.generation) return
    this.#generation = session.scope.state.generation
    this.isLoading = true
    try {
      for (const folder of listener.folders) {
        const read = (name: string): void => this.#read(folder, name)
        // Skip the items of the other folder. Joined with this folder, their path could exceed the
        // length limit.
        const reread = (name: string): void =>
          hasItems(folder) && folderOfName(name) !== folder ? undefined : read(name)
        await inSlices(session, listener.known(folder), reread)
        const path = joinPath(queue, folder)
        session.scope.checkReadable()
        if (peekPartialStat(session, path)) await inSlices(session, listingOf(session, path), read)
      }
      this.isLoading = false
      this.update()
    } catch (error) {
      // The queue's path is so long that the path of a folder exceeds the limit.
      if (codeOf(error) === 'BAD_ARGUMENTS') return listener.onEnd(error as Error)
      // Reads fail while the replica has diverged or the session is ending. A `state` event follows
      // in both cases.
      ignore(error, 'load a queue', 'CONNECTION_LOSS', SESSION_ENDED)
      this.#generation = undefined
    }
  }
}

/**
 * New items and markers whose stats a client reads together. The events of one update of its cache
 * are unordered, so the listener gets the whole group before its next `onUpdate`.
 */
interface NameGroup {
  readonly names: Map<string, ItemStat | undefined>
  /** The lowest rank among the group's undelayed items. */
  rank: number
}

/**
 * The watcher of a client. New names collect in `#next`, while the stats of the previous group,
 * `#reading`, are being read. Deletions, and names in folders without items, are reported at once.
 */
class ClientWatcher extends FolderWatcher {
  readonly bytesPerName = 150
  readonly isUpToDateWhileLoading = false
  /**
   * True once the client has cached all folders and the first load has started. Earlier events are
   * part of that listing.
   */
  #isListed = false
  #pauses = 0
  readonly #pacing: Pacing = {
    slicesAhead: 1,
    pause: () => {
      if (this.urgentCalls === 0 || ++this.#pauses > PAUSES_MAX) return undefined
      return sleep(this.session, PAUSE_MS, undefined).catch(
        ignoring('pause the load of a queue', SESSION_ENDED),
      )
    },
  }
  #reading: NameGroup | undefined
  #next: NameGroup | undefined
  /** Set while unread names come before a free item: its rank, and the groups read since then. */
  #stall: { readonly rank: number; groups: number } | undefined
  /**
   * During the first load: the names that were deleted since the listing, by folder. The load skips
   * them.
   */
  #deleted: Map<string, Set<string>> | undefined

  constructor(session: Coordinator, queue: string, listener: FolderListener) {
    super(session, queue, listener)
    this.#deleted = new Map(listener.folders.map((folder) => [folder, new Set()]))
    const callbacks = { onEvent: this.onEvent, onState: () => this.#list(), onEnd: listener.onEnd }
    for (const folder of listener.folders)
      this.stops.push(persistentWatch(session, joinPath(queue, folder), 'children', callbacks))
    // The client may have cached the folders already, in which case no state event follows.
    microtask(callbacks.onState)
  }

  override isCompleteUpTo(rank: number): boolean {
    const unknown = Math.min(this.#reading?.rank ?? Infinity, this.#next?.rank ?? Infinity)
    if (this.isLoading) return false
    if (rank <= unknown) return true
    this.#stall ??= { rank, groups: 0 }
    return this.#stall.groups >= STALLED_GROUPS_MAX
  }

  protected onChange(folder: string, name: string, { type }: WatchEvent): void {
    if (!this.#isListed) return
    if (type === 'NodeCreated') this.#add(folder, name)
    if (type !== 'NodeDeleted') return
    this.#deleted?.get(folder)?.add(name)
    if (hasItems(folder)) for (const some of [this.#reading, this.#next]) some?.names.delete(name)
    this.report(folder, name, false)
  }

  /** Starts the first load, as soon as the client has cached the children of all folders. */
  #list(): void {
    if (this.#isListed || !this.isOpen) return
    const { session, queue, listener } = this
    try {
      const listings = listener.folders.map((folder) =>
        childrenOf(session, joinPath(queue, folder)),
      )
      this.#isListed = true
      this.work = Promise.resolve().then(() => this.#load(listings))
      // Only the read of a group clears `isLoading`, so an empty queue needs a group too.
      this.#ensureNextGroup()
    } catch (error) {
      // CONNECTION_LOSS: a folder is still being loaded.
      if (codeOf(error) !== 'CONNECTION_LOSS') listener.onEnd(error as Error)
    }
  }

  async #load(listings: readonly (readonly string[])[]): Promise<void> {
    for (const [at, folder] of this.listener.folders.entries()) {
      const deleted = this.#deleted!.get(folder)!
      const add = (name: string): void => (deleted.has(name) ? undefined : this.#add(folder, name))
      await inSlices(this.session, listings[at]!, add, this.#pacing)
    }
    this.#deleted = undefined
  }

  #add(folder: string, name: string): void {
    if (!hasItems(folder) || !this.listener.needsStat) return this.report(folder, name, true)
    const item = parseItemName(name)
    if (folder !== (item ? folderOf(item) : TEMPORARY_ITEMS)) return
    const group = this.#ensureNextGroup()
    group.names.set(name, undefined)
    if (item?.delayMs === 0) group.rank = Math.min(group.rank, rankOf(item))
  }

  /**
   * Returns the group that collects new names. A new group is scheduled to be read after the
   * earlier loads.
   */
  #ensureNextGroup(): NameGroup {
    if (this.#next === undefined) this.work = this.work!.then(() => this.#read())
    return (this.#next ??= { names: new Map(), rank: Infinity })
  }

  /** Reads the stats of the next group, and then reports its names. */
  async #read(): Promise<void> {
    const { session } = this
    this.#reading = this.#next!
    this.#next = undefined
    const { names } = this.#reading
    const reader = session.access.bulkReader()
    await inSlices(
      session,
      names.keys(),
      (name) => this.#fetchStat(reader, names, name),
      this.#pacing,
    )
    this.isLoading = true
    await inSlices(
      session,
      names,
      ([name, stat]) => this.report(folderOfName(name), name, true, stat),
      this.#pacing,
    )
    this.isLoading = false
    this.#reading = undefined
    this.#countOrEndStall()
    this.update()
  }

  #countOrEndStall(): void {
    if (this.#stall && this.#next && this.#next.rank < this.#stall.rank) this.#stall.groups += 1
    else this.#stall = undefined
  }

  /**
   * Stores one name's stat in `names` if the listener needs it, or drops the name if its znode is
   * gone. Retries after errors.
   */
  #fetchStat(reader: StatReader, names: NameGroup['names'], name: string): Promise<void> | void {
    const { session, listener } = this
    const item = parseItemName(name)
    const isNeeded = item ? listener.needsStat?.(item) : isKeyMarker(name)
    if (isNeeded !== true || !this.isOpen) return
    const reading = reader.withStat(pathIn(this.queue, folderOfName(name), name), (stat) => {
      if (stat === undefined || !names.has(name)) return void names.delete(name)
      const { czxid, ctime, mtime, version } = stat
      names.set(name, { czxid, ctime, mtime, version })
    })
    return reading?.catch(async (error: unknown) => {
      // An ACL hides the item. The attempt to take it will report that error.
      if (codeOf(error) === 'NO_AUTH') return
      ignore(error, 'read the stat of a job', INTERRUPTED)
      await sleep(session, RETRY_MS, undefined).catch(
        ignoring('wait to read a job again', SESSION_ENDED),
      )
      if (session.endReason === undefined) await this.#fetchStat(reader, names, name)
    })
  }
}

function hasItems(folder: string): boolean {
  return folder === ITEMS || folder === TEMPORARY_ITEMS
}

function folderOfName(name: string): string {
  return parseItemName(name)?.isTemporary === false ? ITEMS : TEMPORARY_ITEMS
}
