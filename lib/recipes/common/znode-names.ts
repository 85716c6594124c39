/**
 * The names of the recipes' znodes. All Vivarium releases share them, and the console recognizes recipes by them
 * (lib/admin/console/recipe-znodes.ts).
 */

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
/** Holds the items that were put with the option `temporary`. */
export const TEMPORARY_ITEMS = 'temporary'
/** Holds one ephemeral lock per item in use. A lock has the name of its item. */
export const LOCKS = 'locks'
/** Holds the marks by which deaths are counted (queue-mark.ts). */
export const MARKS = 'begun'
export const DEAD_LETTERS = 'dead'

/** The beginning of an item's name. */
export const ITEM_START = 'item-'

/**
 * An item's name is `item-<priority>-<id>`, and `item-<priority>-after-<ms>-<id>` during its delay. The id is a sequence
 * number, or `<zxid>.<number>` for a temporary item. Releases without delays and temporary items ignore such names.
 */
const ITEM_NAME = /^item-(\d{1,4})-(?:after-(\d+)-)?(?:(\d{10,})|\d+\.\d+)$/

export interface ItemName {
  readonly name: string
  readonly priority: number
  /** The item is due this long after its znode was created. 0 if it can be taken. */
  readonly delayMs: number
  /** `undefined` for a temporary item. */
  readonly sequence: number | undefined
  readonly isTemporary: boolean
}

/** Returns the part of an item's name before its id. */
export function itemLabel(priority: number, delayMs: number): string {
  const label = `${ITEM_START}${String(priority).padStart(4, '0')}-`
  return delayMs === 0 ? label : `${label}after-${delayMs}-`
}

/** @returns `undefined` if the name is not that of an item. */
export function parseItemName(name: string): ItemName | undefined {
  const [, priority, delayMs = 0, digits] = ITEM_NAME.exec(name) ?? []
  if (priority === undefined) return undefined
  const sequence = digits === undefined ? undefined : Number(digits)
  const isTemporary = sequence === undefined
  return { name, priority: Number(priority), delayMs: Number(delayMs), sequence, isTemporary }
}

/** Returns the name of the queue's child that holds such an item. */
export function folderOf({ isTemporary }: Pick<ItemName, 'isTemporary'>): string {
  return isTemporary ? TEMPORARY_ITEMS : ITEMS
}
