/**
 * The names of the recipes' znodes. All Vivarium releases share them, and the console recognizes
 * recipes by them (lib/admin/console/recipe-znodes.ts). Those of a queue are in
 * ../queue/znodes/queue-format.ts.
 */

/**
 * For each recipe, the text that comes right before the sequence number in the names of its znodes.
 */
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
