/**
 * The names of the recipes' znodes. All Vivarium releases share them, and the console recognizes recipes by them
 * (lib/admin/recipe-znodes.ts).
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

/** The children of a queue's znode. They hold the items, one ephemeral lock per item in use, and the dead letters. */
export const ITEMS = 'items'
export const LOCKS = 'locks'
export const DEAD_LETTERS = 'dead'

/** The beginning of an item's name. Its priority and its sequence number follow. */
export const ITEM_START = 'item-'
/** Matches the label of an item: the part of its name before the sequence number. */
export const ITEM_LABEL: RegExp = /^item-(\d{1,4})-/

export function itemLabel(priority: number): string {
  return `${ITEM_START}${String(priority).padStart(4, '0')}-`
}

/** @returns `undefined` if the label is not that of an item. */
export function priorityOf(label: string): number | undefined {
  const [whole, priority] = ITEM_LABEL.exec(label) ?? []
  return whole === label ? Number(priority) : undefined
}
