/**
 * The items of a queue as one session sees them: which exist, which are locked, which this session is using, and their
 * order. An item behind another of its key is not free (queue-tags.ts). The list of items may be long, so it is read once, and events keep it up to date (queue-names.ts). A client waits after it has lost a race for an item (queue-backoff.ts).
 *
 * All `Queue` objects of a session and path share one index. It closes itself when nobody has used it for a while. So a
 * dropped `Queue` leaves nothing behind.
 */
import { SortedSet } from '../../core/base/sorted-set.js'
import { nameOf } from '../../core/protocol/path.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { leave } from '../common/entry.js'
import { PerPath, Users } from '../common/per-path.js'
import { fetchStat } from '../common/reads.js'
import { Backoff } from './queue-backoff.js'
import { awaitDelay, forgetDelay } from './queue-delays.js'
import { pathIn } from './queue-folders.js'
import { markedItem } from './queue-mark.js'
import {
  ITEMS,
  LOCKS,
  MARKS,
  TEMPORARY_ITEMS,
  folderOf,
  isTag,
  parseItemName,
} from '../common/znode-names.js'
import type { ItemName } from '../common/znode-names.js'
import { followNames, UNKNOWN } from './queue-names.js'
import { QueueTags } from './queue-tags.js'

/** An unused index is closed after this time. */
const IDLE_MS = 5000

/** An item of the queue. Items are taken by `priority`, then by `order`, lower numbers first. */
export interface Item extends ItemName {
  readonly path: string
  /** The sequence number; for a temporary item the czxid. */
  readonly order: number
  /** True while a client asks for the czxid. Until then, `order` is less than it. */
  readonly isEstimate?: boolean
}

/** An item that no other call of this session gets. */
export interface Claim {
  readonly session: Coordinator
  /** The path of the queue. */
  readonly queue: string
  readonly item: Item
  /** Returns the paths of the item's marks (queue-mark.ts). */
  readonly marks: () => string[]
  /** Tells whether this session has got the item. Otherwise another process was faster. */
  readonly report: (hasWon: boolean) => void
  /** Ends the claim. Call it once, also if the item was processed or could not be locked. */
  readonly giveBack: () => void
  /** False if an item of its key comes before this one. A claim can be early, so ask before the item is given out. */
  readonly hasTurn: () => boolean
  /**
   * Claims another item, if one is free at once.
   *
   * @param isLeaving The removal of this item was sent. So the next item of its key counts as free.
   */
  readonly next: (isLeaving: boolean) => Claim | undefined
  /** True if a free item comes before this one by now. */
  readonly isOvertaken: () => boolean
}

interface Waiter {
  readonly take: (claim: Claim) => void
  readonly fail: (error: unknown) => void
}

const all = new PerPath<QueueIndex>('namespace')

/**
 * Resolves with the first free item as soon as there is one.
 *
 * @param session A session that does not resume.
 * @throws The reason of the first signal that is aborted.
 * @throws The error that ended the session.
 */
export function claimItem(
  session: Coordinator,
  queue: string,
  signals: readonly (AbortSignal | undefined)[],
): Promise<Claim> {
  const given = signals.filter((signal) => signal !== undefined)
  for (const signal of given) signal.throwIfAborted()
  const end = session.endReason
  if (end !== undefined) throw end
  return all.ensure(session, queue, (forget) => new QueueIndex(session, queue, forget)).claim(given)
}

/** Closes the index as soon as it has no claims, unless a new one is made before. */
export function releaseIndex(session: Coordinator, queue: string): void {
  all.get(session, queue)?.release()
}

class QueueIndex {
  readonly #session: Coordinator
  readonly #queue: string
  /** The claims, and the calls that wait for one. */
  readonly #users: Users
  /** The items that exist, by name. */
  readonly #existing = new Map<string, Item>()
  readonly #locked = new Set<string>()
  readonly #claimed = new Set<string>()
  /** The names of the marks, by the name of their item. */
  readonly #marks = new Map<string, Set<string>>()
  readonly #free = new SortedSet<Item>(compare)
  readonly #tags: QueueTags
  /** In the order of the calls. */
  readonly #waiters = new SortedSet<Waiter>(() => 0)
  /** Only a client has one. */
  readonly #backoff: Backoff | undefined
  /** The marks that may have lost their item. The taker of an item removes only its own mark. */
  readonly #doubtful = new Set<string>()
  /** On a client: the greatest czxid of an item that it has asked for. */
  #lastCzxid = 0

  constructor(session: Coordinator, queue: string, forget: () => void) {
    const { hasWholeTree } = session
    this.#session = session
    this.#queue = queue
    this.#backoff = hasWholeTree ? undefined : new Backoff(session, () => this.#serve(true))
    this.#tags = new QueueTags(session, queue, {
      onItem: (name) => this.#place(name),
      onUpdate: () => this.#serve(),
    })
    this.#users = new Users(session, () => {
      forget()
      stop()
      this.#tags.close()
      this.#backoff?.cancel()
    })
    const stop = followNames(session, queue, {
      onName: (folder, name, czxid) => this.#record(folder, name, czxid),
      known: () => [
        ...Array.from(this.#existing.values(), (item) => [folderOf(item), item.name] as const),
        ...this.#tags.known(),
        ...Array.from(this.#locked, (name) => [LOCKS, name] as const),
        ...[...this.#marks.values()].flatMap((names) =>
          Array.from(names, (name) => [MARKS, name] as const),
        ),
      ],
      onUpdate: () => this.#onUpdate(),
      onEnd: (error) => {
        this.#users.end()
        while (this.#waiters.size > 0) this.#waiters.shift()?.fail(error)
      },
    })
  }

  claim(signals: readonly AbortSignal[]): Promise<Claim> {
    this.#users.lingerMs = IDLE_MS
    return new Promise((resolve, reject) => {
      const abort = ({ reason }: AbortSignal): void => {
        this.#waiters.delete(waiter)
        waiter.fail(reason)
      }
      const stops = [
        this.#users.add(),
        ...signals.map((signal) => onAbort(signal, () => abort(signal))),
      ]
      const waiter: Waiter = {
        take: (claim) => {
          for (const stop of stops) stop()
          resolve(claim)
        },
        fail: (error) => {
          for (const stop of stops) stop()
          reject(error)
        },
      }
      this.#waiters.add(waiter)
      this.#serve()
    })
  }

  release(): void {
    this.#users.lingerMs = 0
    if (this.#users.count === 0) this.#users.end()
  }

  /** @param czxid `undefined` if the znode does not exist. */
  #record(folder: string, name: string, czxid: number | undefined): void {
    if (folder === LOCKS) this.#setLocked(name, czxid !== undefined)
    else if (folder === MARKS) this.#setMarked(name, czxid !== undefined)
    else if (folder !== ITEMS && folder !== TEMPORARY_ITEMS) return
    else if (folder === TEMPORARY_ITEMS && isTag(name)) this.#tags.onTag(name, czxid)
    else if (czxid === undefined) this.#remove(name)
    else if (!this.#existing.has(name)) this.#add(folder, name, czxid)
  }

  #add(folder: string, name: string, czxid: number): void {
    const item = parseItemName(name)
    if (item === undefined || folderOf(item) !== folder) return
    this.#tags.onItem(item, true)
    if (item.delayMs > 0) return awaitDelay(this.#session, this.#queue, item)
    const path = pathIn(this.#queue, folder, name)
    const added = Object.assign(item, { path, order: item.sequence ?? czxid })
    this.#existing.set(name, item.isTemporary && czxid === UNKNOWN ? this.#estimate(added) : added)
    this.#place(name)
  }

  /** Asks the server for the czxid. The item is newer than all whose czxid is known, so it need not hold those up. */
  #estimate(item: Item): Item {
    const estimate = { ...item, order: this.#lastCzxid + 0.5, isEstimate: true }
    const replace = (order: number): void => {
      if (this.#users.isOver || this.#existing.get(item.name) !== estimate) return
      this.#lastCzxid = Math.max(this.#lastCzxid, order)
      this.#free.delete(estimate)
      this.#existing.set(item.name, { ...item, order })
      this.#place(item.name)
      this.#serve()
    }
    // The attempt to take the item reports an error, or that it is gone.
    const keep = (): void => replace(estimate.order)
    this.#session.patient
      .exists(item.path)
      .then((stat) => (stat ? replace(stat.czxid) : keep()), keep)
    return estimate
  }

  #onUpdate(): void {
    for (const mark of this.#doubtful) {
      const name = markedItem(nameOf(mark))
      if (!this.#existing.has(name) && this.#marks.get(name)?.has(nameOf(mark)) === true)
        sweep(this.#session, this.#queue, mark).catch(() => undefined)
    }
    this.#doubtful.clear()
    this.#tags.onUpdate()
    this.#serve()
  }

  #remove(name: string): void {
    const item = this.#existing.get(name)
    const parsed = item ?? parseItemName(name)
    if (parsed !== undefined) this.#tags.onItem(parsed, false)
    if (item === undefined) return forgetDelay(this.#session, this.#queue, name)
    this.#existing.delete(name)
    this.#free.delete(item)
    for (const mark of this.#marksOf(name)) this.#doubtful.add(mark)
  }

  #setLocked(name: string, isLocked: boolean): void {
    if (isLocked) this.#locked.add(name)
    else this.#locked.delete(name)
    this.#place(name)
  }

  #setMarked(name: string, isThere: boolean): void {
    const item = parseItemName(markedItem(name))
    if (item === undefined) return
    const names = this.#marks.get(item.name) ?? new Set<string>()
    if (isThere) names.add(name)
    else names.delete(name)
    if (names.size > 0) this.#marks.set(item.name, names)
    else this.#marks.delete(item.name)
    if (isThere) this.#doubtful.add(pathIn(this.#queue, MARKS, name))
  }

  #marksOf(item: string): string[] {
    return [...(this.#marks.get(item) ?? [])].map((name) => pathIn(this.#queue, MARKS, name))
  }

  /** Adds the item to the free ones, or takes it out of them. */
  #place(name: string): void {
    const item = this.#existing.get(name)
    if (item === undefined) return
    const mayBeFirst = this.#tags.admits(item) || this.#tags.isUndecided(item)
    if (mayBeFirst && !this.#isInUse(name)) this.#free.add(item)
    else this.#free.delete(item)
  }

  #isInUse(name: string): boolean {
    return this.#locked.has(name) || this.#claimed.has(name)
  }

  /** Gives the first free items to the waiting claims. The claim that has waited longest comes first. */
  #serve(hasWaited = false): void {
    if (this.#backoff?.isNeeded === true && !hasWaited) {
      if (this.#waiters.size > 0 && this.#free.size > 0) this.#backoff.begin()
      else this.#backoff.cancel()
      return
    }
    while (this.#waiters.size > 0) {
      const claim = this.#claimFirst()
      if (claim === undefined) return
      this.#waiters.shift()?.take(claim)
    }
  }

  #claimFirst(): Claim | undefined {
    const item = this.#free.first()
    // A client waits until its server has told the item's place.
    if (item === undefined || item.isEstimate === true || !this.#tags.admits(item)) return undefined
    this.#free.shift()
    return this.#claim(item)
  }

  #claim(item: Item): Claim {
    this.#claimed.add(item.name)
    this.#backoff?.onAttempt()
    const release = this.#users.add()
    return {
      session: this.#session,
      queue: this.#queue,
      item,
      marks: () => this.#marksOf(item.name),
      report: this.#report,
      giveBack: () => {
        this.#claimed.delete(item.name)
        this.#place(item.name)
        this.#serve()
        release()
      },
      hasTurn: () => this.#tags.admits(item),
      next: (isLeaving) => this.#next(isLeaving ? item : undefined),
      isOvertaken: () => this.#isOvertaken(item),
    }
  }

  #isOvertaken(item: Item): boolean {
    const first = this.#free.first()
    if (first === undefined) return false
    // A client's copy may still show an older item as free that another process has taken.
    return this.#backoff === undefined ? compare(first, item) < 0 : first.priority < item.priority
  }

  /** This takes no item from a waiting call, because calls wait only while no item is free. */
  #next(leaving: Item | undefined): Claim | undefined {
    if (this.#users.isOver || this.#backoff?.isNeeded === true) return undefined
    const name = leaving && this.#tags.successorOf(leaving)
    const successor =
      name === undefined || this.#isInUse(name) ? undefined : this.#existing.get(name)
    if (successor === undefined || successor.isEstimate === true) return this.#claimFirst()
    const first = this.#free.first()
    return first && compare(first, successor) <= 0 ? this.#claimFirst() : this.#claim(successor)
  }

  readonly #report = (hasWon: boolean): void => {
    if (this.#backoff === undefined) return
    this.#backoff.report(hasWon)
    if (hasWon) this.#serve()
  }
}

/** Deletes a mark whose item is gone. It reads both again, because an index can get a mark before its item. */
async function sweep(session: Coordinator, queue: string, mark: string): Promise<void> {
  const item = parseItemName(markedItem(nameOf(mark)))
  if (item === undefined) return
  const paths = [pathIn(queue, folderOf(item), item.name), mark]
  const [itemStat, markStat] = await Promise.all(paths.map((path) => fetchStat(session, path)))
  if (itemStat === null && markStat !== null) await leave(session, mark)
}

function compare(left: Item, right: Item): number {
  return left.priority - right.priority || left.order - right.order
}
