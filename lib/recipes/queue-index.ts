/**
 * The items of a queue as one process sees them: which exist, which are locked, which this process is using, and their
 * order. The list of items may be long, so it is read once. Later the events of one recursive watch keep it up to date.
 */
import { Heap } from '../base/heap.js'
import { joinPath, nameOf, parentOf } from '../protocol/path.js'
import { onAbort } from '../session/abort.js'
import type { Session } from '../session/session.js'
import { parseContender } from './contenders.js'
import { endOf } from './life.js'
import { observe } from './observe.js'
import type { WatchEvent } from './observe.js'
import { childrenOf } from './requests.js'
import { ITEMS, LOCKS, priorityOf } from './znode-names.js'

/** An item of the queue. The order is by priority, lower numbers first, then by sequence number. */
export interface Item {
  readonly name: string
  readonly priority: number
  readonly sequence: number
}

interface Waiter {
  readonly take: (item: Item) => void
  readonly fail: (error: unknown) => void
}

export class QueueIndex {
  readonly #session: Session
  readonly #items: string
  readonly #locks: string
  /** The items that exist, by name. */
  readonly #existing = new Map<string, Item>()
  readonly #locked = new Set<string>()
  /** The names of the items that `claim` has returned and `giveBack` has not released yet. */
  readonly #claimed = new Set<string>()
  /** The free items in their order. Some may have been deleted or taken since; `#serve` skips those. */
  readonly #heap = new Heap<Item>(compare)
  /** The names in the heap, so that no item is added twice. */
  readonly #queued = new Set<string>()
  readonly #waiters: Waiter[] = []
  readonly #stop: () => void
  #end: Error | undefined

  /** @throws The error that ended the session, if it has ended. */
  constructor(session: Session, path: string) {
    this.#session = session
    this.#items = joinPath(path, ITEMS)
    this.#locks = joinPath(path, LOCKS)
    const end = endOf(session)
    if (end !== undefined) throw end
    this.#load()
    this.#stop = observe(session, path, 'persistentRecursive', {
      onEvent: (event) => this.#onEvent(event),
      onState: () => this.#load(),
      onEnd: (error) => this.close(error),
    })
  }

  /**
   * Resolves with the first free item as soon as there is one. No other claim in this process gets that item until it
   * is given back.
   *
   * @throws `signal.reason` if the signal is aborted.
   * @throws The error given to `close`, if the index is closed first.
   */
  claim(signal: AbortSignal | undefined): Promise<Item> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      if (this.#end !== undefined) throw this.#end
      const stopListening = signal && onAbort(signal, () => this.#abort(waiter, signal.reason))
      const waiter: Waiter = {
        take: (item) => {
          stopListening?.()
          resolve(item)
        },
        fail: (error) => {
          stopListening?.()
          reject(error)
        },
      }
      this.#waiters.push(waiter)
      this.#serve()
    })
  }

  /** Ends a claim. Call it for every claimed item, also if the item was processed or could not be locked. */
  giveBack({ name }: Item): void {
    this.#claimed.delete(name)
    this.#offer(name)
    this.#serve()
  }

  /** Rejects the waiting claims with the error. Idempotent. */
  close(error: Error): void {
    if (this.#end !== undefined) return
    this.#end = error
    this.#stop()
    for (const waiter of this.#waiters.splice(0)) waiter.fail(error)
  }

  #abort(waiter: Waiter, reason: unknown): void {
    const index = this.#waiters.indexOf(waiter)
    if (index >= 0) this.#waiters.splice(index, 1)
    waiter.fail(reason)
  }

  #onEvent({ path }: WatchEvent): void {
    const parent = parentOf(path)
    if (parent !== this.#items && parent !== this.#locks) return
    const name = nameOf(path)
    try {
      const isThere = this.#session.existsSync(path) !== null
      if (parent === this.#locks) this.#setLocked(name, isThere)
      else if (isThere) this.#add(name)
      else this.#existing.delete(name)
      this.#serve()
    } catch {
      // Reads fail while the replica has diverged or the session is ending. A `state` event follows in both cases.
    }
  }

  /** Reads the whole list of items: at the start, and whenever a snapshot may have repaired a diverged replica. */
  #load(): void {
    try {
      const items = new Set(childrenOf(this.#session, this.#items))
      const locks = new Set(childrenOf(this.#session, this.#locks))
      for (const name of this.#existing.keys()) if (!items.has(name)) this.#existing.delete(name)
      for (const name of this.#locked) if (!locks.has(name)) this.#setLocked(name, false)
      for (const name of locks) this.#setLocked(name, true)
      for (const name of items) this.#add(name)
      this.#serve()
    } catch {
      // Reads fail while the replica has diverged from the leader or the session is ending.
    }
  }

  #add(name: string): void {
    if (this.#existing.has(name)) return
    const item = parseItem(this.#items, name)
    if (item === undefined) return
    this.#existing.set(name, item)
    this.#offer(name)
  }

  #setLocked(name: string, isLocked: boolean): void {
    if (isLocked) this.#locked.add(name)
    else if (this.#locked.delete(name)) this.#offer(name)
  }

  #offer(name: string): void {
    const item = this.#existing.get(name)
    if (item === undefined || !this.#isFree(name) || this.#queued.has(name)) return
    this.#queued.add(name)
    this.#heap.push(item)
  }

  #isFree(name: string): boolean {
    return this.#existing.has(name) && !this.#locked.has(name) && !this.#claimed.has(name)
  }

  /** Gives the first free items to the waiting claims. The claim that has waited longest comes first. */
  #serve(): void {
    while (this.#waiters.length > 0) {
      const item = this.#heap.pop()
      if (item === undefined) return
      this.#queued.delete(item.name)
      if (!this.#isFree(item.name)) continue
      this.#claimed.add(item.name)
      this.#waiters.shift()?.take(item)
    }
  }
}

function compare(left: Item, right: Item): number {
  return left.priority - right.priority || left.sequence - right.sequence
}

/** @returns `undefined` if the znode is not an item. */
function parseItem(parent: string, name: string): Item | undefined {
  const contender = parseContender(parent, name)
  const priority = priorityOf(contender?.label ?? '')
  if (contender === undefined || priority === undefined) return undefined
  return { name, priority, sequence: contender.sequence }
}
