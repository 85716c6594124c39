/** The hold of one call on an item of its session's index. */
import type { Coordinator } from '../../../app/session/coordinator.js'
import {
  MARKS,
  RETRIES,
  itemPath,
  markPath,
  parseItemName,
  pathIn,
} from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'
import type { Entry } from './index-entry.js'
import type { QueueIndex } from './queue-index.js'

/** An item that a call tries to take. After `keep`, it is not free for other calls of the session. */
export class Claim {
  readonly index: QueueIndex
  readonly entry: Entry
  readonly session: Coordinator
  /** The path of the queue. */
  readonly queue: string
  readonly item: ItemName
  readonly path: string
  #endUse: (() => void) | undefined

  constructor(index: QueueIndex, entry: Entry) {
    this.index = index
    this.entry = entry
    this.session = index.session
    this.queue = index.queue
    this.item = parseItemName(entry.name)!
    this.path = itemPath(this.queue, this.item)
  }

  /** False if the queue is paused, or an item of its key comes first. A claim can be early, so ask before the item is given out. */
  get hasTurn(): boolean {
    return !this.index.isPaused && this.index.tags.admits(this.entry)
  }

  get hasNote(): boolean {
    return this.index.attachments.notes.has(this.entry.name)
  }

  get waitPaths(): string[] {
    const names = this.index.attachments.waits.get(this.entry.name) ?? []
    return names.map((name) => pathIn(this.queue, RETRIES, name))
  }

  /** The note and the waits, which go with the item. */
  get retryPaths(): string[] {
    return this.hasNote ? [this.notePath, ...this.waitPaths] : this.waitPaths
  }

  get notePath(): string {
    return pathIn(this.queue, RETRIES, this.entry.name)
  }

  /** The paths of the marks that other sessions have left. */
  get deaths(): string[] {
    const { session, queue, entry } = this
    const names = this.index.attachments.marks.get(entry.name)
    if (names === undefined) return []
    const own = markPath(session, queue, entry.name)
    return names.map((name) => pathIn(queue, MARKS, name)).filter((path) => path !== own)
  }

  /** Idempotent, like `giveBack`. */
  keep(): this {
    if (this.#endUse !== undefined) return this
    this.#endUse = this.index.users.add()
    this.entry.claims += 1
    this.index.place(this.entry)
    return this
  }

  giveBack(): void {
    if (this.#endUse === undefined) return
    this.entry.claims -= 1
    this.index.place(this.entry)
    this.#endUse()
    this.#endUse = undefined
  }
}
