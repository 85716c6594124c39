/** The marks and notes of a queue's items as one taker sees them. It deletes those whose item is gone. */
import type { Coordinator } from '../../app/session/coordinator.js'
import { leave } from '../common/entry.js'
import { fetchStat } from '../common/reads.js'
import { inSlices } from '../common/slices.js'
import { MARKS, RETRIES, itemOf, itemPath, parseItemName, pathIn } from './queue-format.js'

export class Attachments {
  readonly notes: Set<string> = new Set()
  /** The names of the marks, by the name of their item. */
  readonly marks: Map<string, readonly string[]> = new Map()
  readonly #session: Coordinator
  readonly #queue: string
  readonly #items: ReadonlyMap<string, unknown>
  /** The items that have a mark or a note, and that may be gone. */
  #doubtful = new Set<string>()

  constructor(session: Coordinator, queue: string, items: ReadonlyMap<string, unknown>) {
    this.#session = session
    this.#queue = queue
    this.#items = items
  }

  onMark(name: string, isThere: boolean): void {
    const item = itemOf(name)
    const names = this.marks.get(item)?.filter((other) => other !== name) ?? []
    if (isThere) names.push(name)
    if (names.length > 0) this.marks.set(item, names)
    else this.marks.delete(item)
    if (isThere) this.doubt(item)
  }

  onNote(item: string, isThere: boolean): void {
    if (!isThere) return void this.notes.delete(item)
    this.notes.add(item)
    this.doubt(item)
  }

  doubt(item: string): void {
    if (this.#isOrphan(item)) this.#doubtful.add(item)
  }

  /** Call it after the names of one change. */
  onUpdate(): void {
    const items = this.#doubtful
    if (items.size === 0) return
    this.#doubtful = new Set()
    void inSlices(this.#session, items, (item) =>
      this.#isOrphan(item) ? this.#sweep(item).catch(() => undefined) : undefined,
    )
  }

  #isOrphan(item: string): boolean {
    return (this.marks.has(item) || this.notes.has(item)) && !this.#items.has(item)
  }

  /** Reads the item again, because an index can get a mark before its item. */
  async #sweep(name: string): Promise<void> {
    const [session, queue] = [this.#session, this.#queue]
    const item = parseItemName(name)
    if (item === undefined || (await fetchStat(session, itemPath(queue, item))) !== null) return
    const paths = (this.marks.get(name) ?? []).map((mark) => pathIn(queue, MARKS, mark))
    if (this.notes.has(name)) paths.push(pathIn(queue, RETRIES, name))
    await Promise.all(paths.map((path) => leave(session, path)))
  }
}
