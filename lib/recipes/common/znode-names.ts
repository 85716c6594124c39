/**
 * The names of the recipes' znodes. All Vivarium releases share them, and the console recognizes recipes by them
 * (lib/admin/console/recipe-znodes.ts).
 */
import { decodeName } from '../../app/api/names.js'
import { shortName } from '../../app/api/short-name.js'

/** For each recipe, the text that comes right before the sequence number in the names of its znodes. */
export const LABEL = {
  lock: 'lock-',
  reader: '__READ__',
  writer: '__WRIT__',
  candidate: 'latch-',
  permit: 'permit-',
  member: 'member-',
  addition: 'add-',
} as const

/** The labels of kazoo's contenders. Its `Lock`, `WriteLock` and `Election` all use `lock`. */
export const KAZOO_LABEL = { lock: '__lock__', reader: '__rlock__' } as const

/** The child of a topic's znode that holds the latest messages (topic-messages.ts). */
export const MESSAGES = 'topic-messages'

/** The child of a queue's znode that holds the items. It is never deleted (queue-folders.ts). */
export const ITEMS = 'items'
/** Holds the items that were put with the option `temporary`, and the tags of all items. It goes away when it is empty. */
export const TEMPORARY_ITEMS = 'temporary'
/** Holds one ephemeral lock per item in use. A lock has the name of its item. */
export const LOCKS = 'locks'
/** Holds the marks by which deaths are counted (queue-mark.ts). */
export const MARKS = 'begun'
export const DEAD_LETTERS = 'dead'

/** The beginning of an item's name. */
export const ITEM_START = 'item-'

/**
 * An item's name is `item-<priority>-<tags><number>`, and `item-<priority>-after-<ms>-<tags><number>` during its delay. The
 * number is a sequence number, or `<zxid>.<count>` for a temporary item. The tags are `id=<id>,` and
 * `key=<key>,<zxid>.<count>,`, if the item has an id or a key (queue-tags.ts). A release ignores names with a part that it lacks.
 */
const ITEM_NAME =
  /^item-(\d{1,4})-(?:after-(\d+)-)?(id=[^,@]+,)?(key=[^,@]+,\d+\.\d+,)?(?:(\d{10,})|\d+\.\d+)$/
/** A longer id or key appears as its hash. */
const TAG_TEXT_BYTES_MAX = 64
const TAG_NAME = /^(?:id=[^,@]+|key=[^,@]+,\d+\.\d+),$/

/** An item's tags. Each is also the name of a znode in the folder of the temporary items. */
export interface Tags {
  readonly idTag?: string | undefined
  readonly keyTag?: string | undefined
}

export interface ItemName extends Tags {
  readonly name: string
  readonly priority: number
  /** The item is due this long after its znode was created. 0 if it can be taken. */
  readonly delayMs: number
  /** `undefined` for a temporary item. */
  readonly sequence: number | undefined
  readonly isTemporary: boolean
}

/** Returns the part of an item's name before its number. */
export function itemLabel(priority: number, delayMs: number, tags: Tags): string {
  const label = `${ITEM_START}${String(priority).padStart(4, '0')}-`
  return (delayMs === 0 ? label : `${label}after-${delayMs}-`) + tagsOf(tags).join('')
}

/** @returns `undefined` if the name is not that of an item. */
export function parseItemName(name: string): ItemName | undefined {
  const [, priority, delayMs = 0, idTag, keyTag, digits] = ITEM_NAME.exec(name) ?? []
  if (priority === undefined) return undefined
  const sequence = digits === undefined ? undefined : Number(digits)
  const isTemporary = sequence === undefined
  return {
    name,
    priority: Number(priority),
    delayMs: Number(delayMs),
    sequence,
    isTemporary,
    idTag,
    keyTag,
  }
}

export function tagsOf({ idTag, keyTag }: Tags): string[] {
  return [idTag, keyTag].filter((tag) => tag !== undefined)
}

export function isTag(name: string): boolean {
  return TAG_NAME.test(name)
}

export function idTagOf(id: string): string {
  return `id=${tagText(id)},`
}

/** Returns the beginning that the tags of all items with that key share. */
export function keyStartOf(key: string): string {
  return `key=${tagText(key)},`
}

/** Like `keyStartOf`, for a tag. Returns `undefined` for the tag of an id. */
export function keyStartIn(tag: string): string | undefined {
  return tag.startsWith('key=') ? tag.slice(0, tag.indexOf(',') + 1) : undefined
}

/** Returns the id and the key of an item, except for one that is stored as its hash. */
export function textsIn(tags: Tags): { id?: string; key?: string } {
  const texts: { id?: string; key?: string } = {}
  for (const tag of tagsOf(tags)) {
    const name = tag.slice(tag.indexOf('=') + 1, tag.indexOf(','))
    try {
      const text = decodeName(name.replaceAll('%2C', ',').replaceAll('%40', '@'))
      texts[tag === tags.idTag ? 'id' : 'key'] = text
    } catch {
      // It is a hash.
    }
  }
  return texts
}

/** A comma ends the text, and an `@` ends the item's name in that of a mark. */
function tagText(text: string): string {
  return shortName(text, TAG_TEXT_BYTES_MAX).replaceAll(',', '%2C').replaceAll('@', '%40')
}

/** Returns the name of the queue's child that holds such an item. */
export function folderOf({ isTemporary }: Pick<ItemName, 'isTemporary'>): string {
  return isTemporary ? TEMPORARY_ITEMS : ITEMS
}
