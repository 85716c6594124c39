/**
 * The tags of a queue's items as one taker sees them. A tag is an empty znode, which one transaction creates with its item
 * and another deletes with it. It stays while the item changes its name, as at the end of a delay.
 *
 * - The tag of an id has one name for all items with that id. So the leader refuses a second one.
 * - The tag of a key gives its item a place in the *line* of that key, by its czxid. Only the first item of a line is taken.
 *
 * All tags are in one folder. So a process that sees a tag also sees the older ones that still exist. A tag that it sees
 * as the first of its line is the first, and stays so.
 */
import { SortedSet } from '../../core/base/sorted-set.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { fetchStat } from '../common/reads.js'
import { sleep } from '../common/wait-for.js'
import { TEMPORARY_ITEMS, folderOf, keyStartIn, tagsOf } from '../common/znode-names.js'
import type { ItemName, Tags } from '../common/znode-names.js'
import { fetchItems, multiInFolders, pathIn } from './queue-folders.js'
import { UNKNOWN } from './queue-names.js'

/** A tag and its item appear one after the other. If one stays alone for this time, somebody has deleted the other by hand. */
const MEND_MS = 1000
/** The time before a client repeats reads that have failed. */
const RETRY_MS = 100

interface Tag {
  readonly name: string
  readonly czxid: number
}

export interface TagsListener {
  /** `admits` or `isUndecided` may have changed for the item of that name. */
  readonly onItem: (name: string) => void
  /** Called after `onItem`, unless a call of the listener has caused that. */
  readonly onUpdate: () => void
}

export class QueueTags {
  readonly #session: Coordinator
  readonly #queue: string
  readonly #listener: TagsListener
  readonly #closing = new AbortController()
  readonly #tags = new Map<string, Tag>()
  /** The items by the names of their tags, also the delayed ones. Around a change of its name, an item is there twice. */
  readonly #items = new Map<string, ItemName[]>()
  /** By the beginning of their tags' names. */
  readonly #lines = new Map<string, SortedSet<Tag>>()
  /** The tags of keys whose czxid a client does not know yet. They are newer than those in the lines. */
  readonly #unplaced = new Set<string>()
  /** The tags that lack their item or their znode. */
  readonly #unmatched = new Set<string>()
  #isAsking = false
  #isMending = false

  constructor(session: Coordinator, queue: string, listener: TagsListener) {
    this.#session = session
    this.#queue = queue
    this.#listener = listener
  }

  /** The folders and names of all tags and of their items. */
  known(): (readonly [folder: string, name: string])[] {
    return [
      ...Array.from(this.#tags.keys(), (name) => [TEMPORARY_ITEMS, name] as const),
      ...[...this.#items.values()].flat().map((item) => [folderOf(item), item.name] as const),
    ]
  }

  /** True if the item has its tags, and no other item of its key comes before it. */
  admits({ idTag, keyTag }: Tags): boolean {
    if (idTag !== undefined && !this.#tags.has(idTag)) return false
    return keyTag === undefined || this.#lineOf(keyTag)?.first()?.name === keyTag
  }

  /** True while a client does not know whether the item is the first of its key. */
  isUndecided({ keyTag }: Tags): boolean {
    return keyTag !== undefined && this.#unplaced.has(keyTag) && this.#lineOf(keyTag) === undefined
  }

  /** Returns the name of the item that has its turn after this one. */
  successorOf({ keyTag }: Tags): string | undefined {
    const line = keyTag === undefined ? undefined : this.#lineOf(keyTag)
    if (line === undefined || line.first()?.name !== keyTag) return undefined
    const first = line.shift()!
    const second = line.first()
    line.add(first)
    return second && this.#items.get(second.name)?.[0]?.name
  }

  /** @param czxid `undefined` if the znode does not exist. */
  onTag(name: string, czxid: number | undefined): void {
    if (this.#tags.get(name)?.czxid === czxid && !this.#unplaced.has(name)) return
    const firstBefore = this.#lineOf(name)?.first()
    this.#remove(name)
    if (czxid === UNKNOWN && keyStartIn(name) !== undefined) this.#unplaced.add(name)
    else if (czxid !== undefined) this.#add({ name, czxid })
    this.#match(name)
    for (const tag of new Set([name, firstBefore?.name, this.#lineOf(name)?.first()?.name]))
      for (const item of this.#items.get(tag ?? '') ?? []) this.#listener.onItem(item.name)
  }

  onItem(item: ItemName, isThere: boolean): void {
    for (const tag of tagsOf(item)) {
      const items = (this.#items.get(tag) ?? []).filter(({ name }) => name !== item.name)
      if (isThere) items.push(item)
      if (items.length > 0) this.#items.set(tag, items)
      else this.#items.delete(tag)
      this.#match(tag)
    }
  }

  /** Call it after the names of one change. */
  onUpdate(): void {
    if (this.#unplaced.size > 0 && !this.#isAsking) void this.#askForPlaces()
    if (this.#unmatched.size > 0 && !this.#isMending) void this.#mendLater()
  }

  close(): void {
    this.#closing.abort()
  }

  #lineOf(tag: string): SortedSet<Tag> | undefined {
    return this.#lines.get(keyStartIn(tag) ?? '')
  }

  #add(tag: Tag): void {
    this.#tags.set(tag.name, tag)
    const key = keyStartIn(tag.name)
    if (key === undefined) return
    const line = this.#lines.get(key) ?? new SortedSet<Tag>(byAge)
    this.#lines.set(key, line)
    line.add(tag)
  }

  #remove(name: string): void {
    const [tag, line] = [this.#tags.get(name), this.#lineOf(name)]
    this.#unplaced.delete(name)
    this.#tags.delete(name)
    if (tag !== undefined) line?.delete(tag)
    if (line?.size === 0) this.#lines.delete(keyStartIn(name)!)
  }

  #match(tag: string): void {
    const hasZnode = this.#tags.has(tag) || this.#unplaced.has(tag)
    if (hasZnode === this.#items.has(tag)) this.#unmatched.delete(tag)
    else this.#unmatched.add(tag)
  }

  /** The events of one update have no order. So the tags enter their lines together, when all their czxids are known. */
  async #askForPlaces(): Promise<void> {
    this.#isAsking = true
    while (this.#unplaced.size > 0 && !this.#closing.signal.aborted) {
      const names = [...this.#unplaced]
      const reads = names.map((name) => fetchStat(this.#session, this.#pathOf(name)))
      const stats = await Promise.all(reads).catch(() => undefined)
      if (stats === undefined) {
        if (await this.#pause(RETRY_MS)) continue
        return
      }
      for (const [index, name] of names.entries())
        if (this.#unplaced.has(name)) this.onTag(name, stats[index]?.czxid)
      this.#listener.onUpdate()
    }
    this.#isAsking = false
  }

  async #mendLater(): Promise<void> {
    this.#isMending = true
    while (this.#unmatched.size > 0) {
      const suspects = [...this.#unmatched]
      if (!(await this.#pause(MEND_MS))) return
      const tags = suspects.filter((tag) => this.#unmatched.has(tag))
      // The next round repeats what has failed.
      if (tags.length > 0) await this.#mend(tags).catch(() => undefined)
    }
    this.#isMending = false
  }

  /** Deletes a tag without an item, which would block its id or its key for ever. Gives an item its tag again. */
  async #mend(tags: readonly string[]): Promise<void> {
    const session = this.#session
    const stats = await Promise.all(tags.map((tag) => fetchStat(session, this.#pathOf(tag))))
    // A tag is created with its item. So a later listing has the item of each of these tags, unless that item is gone.
    const items = await fetchItems(session, this.#queue)
    const owners = new Map(items.flatMap((item) => tagsOf(item).map((tag) => [tag, item] as const)))
    const writes = tags.map(async (tag, index) => {
      const [path, stat, item] = [this.#pathOf(tag), stats[index], owners.get(tag)]
      if (stat && !item)
        await session.patient.multi([checkSameZnode(path, stat.czxid), op.delete(path)])
      if (stat || !item) return
      const check = op.check(pathIn(this.#queue, folderOf(item), item.name))
      await multiInFolders(session, [check, op.create(path, '')], item.isTemporary)
    })
    await Promise.allSettled(writes)
  }

  /** @returns false if this object or its session has ended. */
  #pause(ms: number): Promise<boolean> {
    return sleep(this.#session, ms, this.#closing.signal).then(
      () => true,
      () => false,
    )
  }

  #pathOf(tag: string): string {
    return pathIn(this.#queue, TEMPORARY_ITEMS, tag)
  }
}

function byAge(left: Tag, right: Tag): number {
  return left.czxid - right.czxid
}
