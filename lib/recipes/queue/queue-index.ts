/**
 * The items of a queue as one session sees them: which exist, which are locked, which this session is using, and their
 * order. The list of items may be long, so it is read once. Later the events of one recursive watch keep it up to date.
 * A client gets only names (queue-names.ts), and waits after it has lost a race for an item (queue-backoff.ts).
 *
 * All `Queue` objects of a session and path share one index. It closes itself when nobody has used it for a while. So a
 * dropped `Queue` leaves nothing behind.
 */
import { SortedSet } from '../../core/base/sorted-set.js'
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { onAbort } from '../../app/api/abort.js'
import type { TimerHandle } from '../../app/session/port.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { leave } from '../common/entry.js'
import { observe } from '../common/persistent-watch.js'
import type { WatchEvent } from '../common/persistent-watch.js'
import { PerQueue } from './per-queue.js'
import { Backoff } from './queue-backoff.js'
import { followNames } from './queue-names.js'
import { awaitDelay, forgetDelay } from './queue-delays.js'
import { pathIn } from './queue-folders.js'
import { markedItem } from './queue-mark.js'
import {
  ITEMS,
  LOCKS,
  MARKS,
  TEMPORARY_ITEMS,
  folderOf,
  parseItemName,
} from '../common/znode-names.js'
import type { ItemName } from '../common/znode-names.js'

/** An unused index is closed after this time, or up to twice as late. */
const IDLE_MS = 5000

/** Stands for the czxid of a znode of which a client has only the name. */
const UNKNOWN = 0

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
  /** Claims another item, if one is free at once. */
  readonly next: () => Claim | undefined
  /** True if a free item comes before this one by now. */
  readonly isOvertaken: () => boolean
}

interface Waiter {
  readonly take: (claim: Claim) => void
  readonly fail: (error: unknown) => void
}

const all = new PerQueue<QueueIndex>()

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
  return all.get(session, queue, (forget) => new QueueIndex(session, queue, forget)).claim(given)
}

/** Closes the index as soon as it has no claims, unless a new one is made before. */
export function releaseIndex(session: Coordinator, queue: string): void {
  all.find(session, queue)?.release()
}

class QueueIndex {
  readonly #session: Coordinator
  readonly #queue: string
  readonly #forget: () => void
  /** The items that exist, by name. */
  readonly #existing = new Map<string, Item>()
  readonly #locked = new Set<string>()
  readonly #claimed = new Set<string>()
  /** The names of the marks, by the name of their item. */
  readonly #marks = new Map<string, Set<string>>()
  readonly #free = new SortedSet<Item>(compare)
  /** In the order of the calls. */
  readonly #waiters = new SortedSet<Waiter>(() => 0)
  readonly #stop: () => void
  /** Only a client has one. */
  readonly #backoff: Backoff | undefined
  /** On a client: the marks that may have lost their item, and the greatest czxid of an item that it has asked for. */
  readonly #doubtful = new Set<string>()
  #lastCzxid = 0
  #timer: TimerHandle
  /** True if the index was used since its timer was set. */
  #wasUsed = false
  #isReleased = false
  #isClosed = false

  constructor(session: Coordinator, queue: string, forget: () => void) {
    this.#session = session
    this.#queue = queue
    this.#forget = forget
    if (!session.hasWholeTree) {
      this.#backoff = new Backoff(session, () => this.#serve(true))
      this.#stop = followNames(session, queue, {
        onName: (folder, name, exists) => this.#record(folder, name, exists ? UNKNOWN : undefined),
        onUpdate: () => this.#onUpdate(),
        onEnd: (error) => this.#close(error),
      })
      return
    }
    this.#load()
    this.#stop = observe(session, queue, 'persistentRecursive', {
      onEvent: (event) => this.#onEvent(event),
      onState: () => this.#load(),
      onEnd: (error) => this.#close(error),
    })
  }

  claim(signals: readonly AbortSignal[]): Promise<Claim> {
    this.#isReleased = false
    return new Promise((resolve, reject) => {
      const stops = signals.map((signal) => onAbort(signal, () => this.#abort(waiter, signal)))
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
    this.#isReleased = true
    this.#afterUse()
  }

  get #isIdle(): boolean {
    return this.#waiters.size === 0 && this.#claimed.size === 0
  }

  #afterUse(): void {
    if (this.#isClosed || !this.#isIdle) return
    if (this.#isReleased) this.#close(undefined)
    else if (this.#timer !== undefined) this.#wasUsed = true
    else this.#timer = this.#session.clock.setTimer(IDLE_MS, () => this.#onTimer())
  }

  #onTimer(): void {
    this.#timer = undefined
    if (this.#isIdle && !this.#wasUsed) this.#close(undefined)
    this.#wasUsed = false
    this.#afterUse()
  }

  /** @param error For the waiting claims. */
  #close(error: Error | undefined): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#forget()
    this.#stop()
    this.#backoff?.cancel()
    if (this.#timer !== undefined) this.#session.clock.clearTimer(this.#timer)
    while (this.#waiters.size > 0) this.#waiters.shift()?.fail(error)
  }

  #abort(waiter: Waiter, { reason }: AbortSignal): void {
    this.#waiters.delete(waiter)
    waiter.fail(reason)
    this.#afterUse()
  }

  #onEvent({ path }: WatchEvent): void {
    if (path === this.#queue) return
    const parent = parentOf(path)
    if (parent === this.#queue || parentOf(parent) !== this.#queue) return
    try {
      this.#update(nameOf(parent), nameOf(path))
      this.#serve()
    } catch {
      // Reads fail while the replica has diverged or the session is ending. A `state` event follows in both cases.
    }
  }

  /** Reads the whole list of items: at the start, and whenever a snapshot may have repaired a diverged replica. */
  #load(): void {
    try {
      for (const item of this.#existing.values()) this.#update(folderOf(item), item.name)
      for (const name of this.#locked) this.#update(LOCKS, name)
      for (const names of this.#marks.values()) for (const name of names) this.#update(MARKS, name)
      for (const folder of [LOCKS, ITEMS, TEMPORARY_ITEMS, MARKS]) {
        const path = joinPath(this.#queue, folder)
        if (this.#session.local.existsSync(path) === null) continue
        for (const name of this.#session.local.getChildrenSync(path).children)
          this.#update(folder, name)
      }
      this.#serve()
    } catch {
      // Reads fail while the replica has diverged from the leader or the session is ending.
    }
  }

  /** Reads whether the znode of that name exists in that folder, and records it. */
  #update(folder: string, name: string): void {
    const path = pathIn(this.#queue, folder, name)
    this.#record(folder, name, this.#session.local.existsSync(path)?.czxid)
  }

  /** @param czxid `undefined` if the znode does not exist. */
  #record(folder: string, name: string, czxid: number | undefined): void {
    if (folder === LOCKS) this.#setLocked(name, czxid !== undefined)
    else if (folder === MARKS) this.#setMarked(name, czxid !== undefined)
    else if (folder !== ITEMS && folder !== TEMPORARY_ITEMS) return
    else if (czxid === undefined) this.#remove(name)
    else if (!this.#existing.has(name)) this.#add(folder, name, czxid)
  }

  #add(folder: string, name: string, czxid: number): void {
    const item = parseItemName(name)
    if (item === undefined || folderOf(item) !== folder) return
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
      if (this.#isClosed || this.#existing.get(item.name) !== estimate) return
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
        sweepAsClient(this.#session, this.#queue, mark).catch(() => undefined)
    }
    this.#doubtful.clear()
    this.#serve()
  }

  #remove(name: string): void {
    const item = this.#existing.get(name)
    if (item === undefined) return forgetDelay(this.#session, this.#queue, name)
    this.#existing.delete(name)
    this.#free.delete(item)
    for (const mark of this.#marksOf(name)) this.#sweep(mark)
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
    const { hasWholeTree, local } = this.#session
    const path = pathIn(this.#queue, folderOf(item), item.name)
    if (isThere && !(hasWholeTree && local.existsSync(path)))
      this.#sweep(pathIn(this.#queue, MARKS, name))
  }

  #marksOf(item: string): string[] {
    return [...(this.#marks.get(item) ?? [])].map((name) => pathIn(this.#queue, MARKS, name))
  }

  /** Deletes a mark whose item is gone. The taker of the item removes only its own mark. */
  #sweep(mark: string): void {
    if (!this.#session.hasWholeTree) this.#doubtful.add(mark)
    else if (this.#session.local.existsSync(mark) !== null)
      leave(this.#session, mark).catch(() => undefined)
  }

  /** Adds the item to the free ones, or takes it out of them. */
  #place(name: string): void {
    const item = this.#existing.get(name)
    if (item === undefined) return
    if (this.#locked.has(name) || this.#claimed.has(name)) this.#free.delete(item)
    else this.#free.add(item)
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
    const item = this.#free.first()?.isEstimate === true ? undefined : this.#free.shift()
    if (item === undefined) return undefined
    this.#claimed.add(item.name)
    this.#backoff?.onAttempt()
    return {
      session: this.#session,
      queue: this.#queue,
      item,
      marks: () => this.#marksOf(item.name),
      report: this.#report,
      giveBack: () => this.#giveBack(item.name),
      next: this.#next,
      isOvertaken: () => this.#isOvertaken(item),
    }
  }

  #isOvertaken(item: Item): boolean {
    const first = this.#free.first()
    if (first === undefined) return false
    // A client's copy may still show an older item as free that another process has taken.
    return this.#session.hasWholeTree ? compare(first, item) < 0 : first.priority < item.priority
  }

  /** It overtakes nobody, because claims wait only while no item is free. */
  readonly #next = (): Claim | undefined =>
    this.#isClosed || this.#backoff?.isNeeded === true ? undefined : this.#claimFirst()

  readonly #report = (hasWon: boolean): void => {
    if (this.#backoff === undefined) return
    this.#backoff.report(hasWon)
    if (hasWon) this.#serve()
  }

  #giveBack(name: string): void {
    this.#claimed.delete(name)
    this.#place(name)
    this.#serve()
    this.#afterUse()
  }
}

/** A client's copy can show a mark before its item. So the server must confirm that the item is gone. */
async function sweepAsClient(session: Coordinator, queue: string, mark: string): Promise<void> {
  const item = parseItemName(markedItem(nameOf(mark)))
  if (item === undefined) return
  const paths = [pathIn(queue, folderOf(item), item.name), mark]
  const [itemStat, markStat] = await Promise.all(paths.map((path) => session.patient.exists(path)))
  if (itemStat === null && markStat !== null) await leave(session, mark)
}

function compare(left: Item, right: Item): number {
  return left.priority - right.priority || left.order - right.order
}
