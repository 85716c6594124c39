/**
 * The tags of a queue's items as one taker sees them. The tag of a key gives its item a place in the *line* of that key, by
 * its czxid. Only the first item of a line is taken.
 *
 * All tags are in one folder. So a process that sees a tag also sees the older ones that still exist. A tag that it sees
 * as the first of its line is the first, and stays so.
 */
import { assert } from '../../../core/base/assert.js'
import { SlotHeap } from '../../../core/base/slot-heap.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { fetchStat } from '../../common/reads.js'
import { SLICE_SIZE } from '../../common/slices.js'
import { sleep } from '../../common/wait-for.js'
import type { Entry, Tag } from './index-entry.js'
import { forEachItem, multiInFolders } from '../znodes/queue-folders.js'
import { TEMPORARY_ITEMS, itemPath, keyStartIn, pathIn, tagsOf } from '../znodes/queue-format.js'
import type { ItemName, Tags } from '../znodes/queue-format.js'

/** A tag and its item appear one after the other. If one stays alone for this time, somebody has deleted the other by hand. */
const MEND_MS = 1000

export class QueueTags {
  readonly byName: Map<string, Tag> = new Map()
  readonly #session: Coordinator
  readonly #queue: string
  readonly #onChange: (entry: Entry) => void
  readonly #closing = new AbortController()
  /** By the beginning of their tags' names. Most keys have one item, and need no heap. */
  readonly #lines = new Map<string, Tag | SlotHeap<Tag>>()
  /** The tags that lack their item or their znode. */
  readonly #unmatched = new Set<Tag>()
  #isMending = false

  /** @param onChange `admits` may have changed for the item. */
  constructor(session: Coordinator, queue: string, onChange: (entry: Entry) => void) {
    this.#session = session
    this.#queue = queue
    this.#onChange = onChange
  }

  /** True if the item has its tags, and no other item of its key comes before it. */
  admits({ id, key }: Entry): boolean {
    if (id !== undefined && id.czxid === undefined) return false
    return key === undefined || (key.czxid !== undefined && key.slot <= 0)
  }

  /** Returns the item that has its turn after this one. */
  successorOf({ key }: Entry): Entry | undefined {
    const line = key?.slot === 0 ? this.#lines.get(keyStartIn(key.name)!) : undefined
    return line instanceof SlotHeap ? line.second?.entry : undefined
  }

  /** @param czxid `undefined` if the znode does not exist. */
  onTag(name: string, czxid: number | undefined): void {
    const tag = this.#tagOf(name)
    const key = keyStartIn(tag.name)
    if (key === undefined) tag.czxid = czxid && 0
    else if (tag.czxid !== czxid) this.#move(key, tag, czxid)
    this.#match(tag)
    if (tag.entry !== undefined) this.#onChange(tag.entry)
  }

  link(entry: Entry, { idTag, keyTag }: Tags): void {
    if (idTag !== undefined) entry.id = this.#assign(this.#tagOf(idTag), entry)
    if (keyTag !== undefined) entry.key = this.#assign(this.#tagOf(keyTag), entry)
  }

  /** Around a change of its name, an item is there twice. The tags then belong to the later one. */
  unlink(entry: Entry): void {
    if (entry.id?.entry === entry) this.#assign(entry.id, undefined)
    if (entry.key?.entry === entry) this.#assign(entry.key, undefined)
  }

  /** Call it after the names of one change. */
  onUpdate(entries: ReadonlyMap<string, Entry>): void {
    if (this.#unmatched.size > 0 && !this.#isMending) void this.#mendLater(entries)
  }

  assertInvariants(): void {
    assert(this.#lines.size <= this.byName.size, 'each key in use has a tag')
    assert(this.#unmatched.size <= this.byName.size, 'each unmatched tag is known by its name')
  }

  close(): void {
    this.#closing.abort()
  }

  #tagOf(name: string): Tag {
    let tag = this.byName.get(name)
    if (tag === undefined) {
      tag = { name, czxid: undefined, entry: undefined, slot: -1 }
      this.byName.set(name, tag)
    }
    return tag
  }

  #assign(tag: Tag, entry: Entry | undefined): Tag {
    tag.entry = entry
    this.#match(tag)
    return tag
  }

  #match(tag: Tag): void {
    if ((tag.czxid === undefined) !== (tag.entry === undefined)) this.#unmatched.add(tag)
    else {
      this.#unmatched.delete(tag)
      if (tag.entry === undefined) this.byName.delete(tag.name)
    }
  }

  /** Gives the tag a new place in its line, or none. */
  #move(key: string, tag: Tag, czxid: number | undefined): void {
    const known = this.#lines.get(key)
    const line = known instanceof SlotHeap ? known : new SlotHeap<Tag>(byAge)
    if (known !== undefined && !(known instanceof SlotHeap)) line.add(known)
    const firstBefore = line.first
    line.delete(tag)
    tag.czxid = czxid
    if (czxid !== undefined) line.add(tag)
    const { first } = line
    if (first === undefined) this.#lines.delete(key)
    else this.#lines.set(key, line.size === 1 ? line.shift()! : line)
    if (first === firstBefore) return
    if (firstBefore?.entry !== undefined) this.#onChange(firstBefore.entry)
    if (first?.entry !== undefined) this.#onChange(first.entry)
  }

  async #mendLater(entries: ReadonlyMap<string, Entry>): Promise<void> {
    this.#isMending = true
    while (this.#unmatched.size > 0) {
      const suspects = [...this.#unmatched].slice(0, SLICE_SIZE)
      try {
        await sleep(this.#session, MEND_MS, this.#closing.signal)
      } catch {
        return
      }
      const tags = suspects.filter((tag) => this.#unmatched.has(tag)).map(({ name }) => name)
      // The next round repeats what has failed.
      if (tags.length > 0) await this.#mend(tags, entries).catch(() => undefined)
    }
    this.#isMending = false
  }

  /** Deletes a tag without an item, which would block its id or its key for ever. Gives an item its tag again. */
  async #mend(tags: readonly string[], entries: ReadonlyMap<string, Entry>): Promise<void> {
    const [session, queue] = [this.#session, this.#queue]
    const paths = tags.map((tag) => pathIn(queue, TEMPORARY_ITEMS, tag))
    const stats = await Promise.all(paths.map((path) => fetchStat(session, path)))
    // A tag is created with its item. So a later listing has the item of each of these tags, unless that item is gone.
    const owners = new Map<string, ItemName | undefined>(tags.map((tag) => [tag, undefined]))
    await forEachItem(session, queue, (item) => {
      for (const tag of tagsOf(item)) if (owners.has(tag)) owners.set(tag, item)
    })
    const writes = tags.map(async (tag, at) => {
      const [path, stat, item] = [paths[at]!, stats[at], owners.get(tag)]
      const entry = item && entries.get(item.name)
      if (stat && !item)
        await session.patient.multi([checkSameZnode(path, stat.czxid), op.delete(path)])
      else if (item && !stat) {
        const ops = [op.check(itemPath(queue, item)), op.create(path, '')]
        await multiInFolders(session, ops, item.isTemporary)
      } else if (entry !== undefined) {
        // A client has seen two names of the item in the wrong order.
        this.link(entry, item!)
        this.#onChange(entry)
      }
    })
    await Promise.allSettled(writes)
  }
}

function byAge(left: Tag, right: Tag): number {
  return left.czxid! - right.czxid!
}
