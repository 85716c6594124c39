/**
 * A compact summary of watches, by which a leader knows who waits for a txn.
 *
 * Each watch has a *key*: a hash of its path and its scope. A change that fires a watch has that
 * watch's key among its own keys. Unrelated paths may share a key, which only costs a message.
 * Members compare their keys, so the hash is a part of their protocol.
 *
 * Sequential znodes of one parent share a key. So the waiters of a lock, which each watch a
 * different sibling, need no new key.
 */

/** Keys are the integers below this number. It limits the size of a summary. */
export const WATCH_KEYS: number = 2 ** 16

/**
 * The changes that a watch sees: those of its znode, of the list of its children, or of all its
 * descendants.
 */
export type WatchScope = 'znode' | 'children' | 'descendants'

/** A change of a set of keys. `added` applies first. */
export interface KeyChange {
  readonly added: readonly number[]
  readonly removed: readonly number[]
}

const ZNODE = 1
const SEQUENTIAL_CHILD = 2
const CHILDREN = 3
const DESCENDANTS = 4

const SEQUENCE_DIGITS = 10
const SLASH = 0x2f
const ZERO = 0x30
const NINE = 0x39
/** The constants of the hash FNV-1a. */
const OFFSET_BASIS = 0x811c9dc5 | 0
const PRIME = 0x01000193

export function keyOfWatch(path: string, scope: WatchScope): number {
  if (scope === 'znode' && isSequential(path))
    return keyOf(hashOf(path, path.lastIndexOf('/')), SEQUENTIAL_CHILD)
  const hash = hashOf(path, path === '/' ? 0 : path.length)
  if (scope === 'znode') return keyOf(hash, ZNODE)
  return keyOf(hash, scope === 'children' ? CHILDREN : DESCENDANTS)
}

/** Appends the keys of all watches that a change of the znode at `path` can fire. */
export function addKeysOfChange(
  keys: number[],
  path: string,
  kind: 'created' | 'deleted' | 'data',
): void {
  const length = path === '/' ? 0 : path.length
  let hash = OFFSET_BASIS
  let parent = hash
  for (let at = 0; at < length; at++) {
    const code = path.charCodeAt(at)
    if (code === SLASH) {
      parent = hash
      keys.push(keyOf(parent, DESCENDANTS))
    }
    hash = Math.imul(hash ^ code, PRIME)
  }
  keys.push(isSequential(path) ? keyOf(parent, SEQUENTIAL_CHILD) : keyOf(hash, ZNODE))
  if (kind !== 'data') keys.push(keyOf(parent, CHILDREN))
  if (kind === 'deleted') keys.push(keyOf(hash, CHILDREN))
}

export function applyKeyChange(keys: Set<number>, { added, removed }: KeyChange): void {
  for (const key of added) keys.add(key)
  for (const key of removed) keys.delete(key)
}

/**
 * Counts the users of each key, and collects the added and removed keys that still have to be
 * reported.
 */
export class KeyCounts {
  /**
   * A key without users stays here until it is reported as removed. Until then it can be used again
   * for free.
   */
  readonly #counts = new Map<number, number>()
  readonly #unused = new Set<number>()
  #added: number[] = []

  /** All keys that were added and not yet reported as removed. */
  get keys(): readonly number[] {
    return [...this.#counts.keys()]
  }

  has(key: number): boolean {
    return this.#counts.has(key)
  }

  /** Returns true if the key is new. */
  count(key: number, by: 1 | -1): boolean {
    const before = this.#counts.get(key)
    const count = (before ?? 0) + by
    this.#counts.set(key, count)
    if (before === undefined) this.#added.push(key)
    if (before === 0) this.#unused.delete(key)
    if (count === 0) this.#unused.add(key)
    return before === undefined
  }

  /** Returns the new keys; `undefined` if there are none. */
  takeAdded(): KeyChange | undefined {
    if (this.#added.length === 0) return undefined
    const added = this.#added
    this.#added = []
    return { added, removed: [] }
  }

  /** Returns the new keys and those without users; `undefined` if there are none. */
  take(): KeyChange | undefined {
    const change = this.takeAdded()
    if (this.#unused.size === 0) return change
    const removed = [...this.#unused]
    this.#unused.clear()
    for (const key of removed) this.#counts.delete(key)
    return { added: change?.added ?? [], removed }
  }
}

function isSequential(path: string): boolean {
  if (path.length <= SEQUENCE_DIGITS) return false
  for (let at = path.length - SEQUENCE_DIGITS; at < path.length; at++) {
    const code = path.charCodeAt(at)
    if (code < ZERO || code > NINE) return false
  }
  return true
}

function hashOf(path: string, length: number): number {
  let hash = OFFSET_BASIS
  for (let at = 0; at < length; at++) hash = Math.imul(hash ^ path.charCodeAt(at), PRIME)
  return hash
}

function keyOf(hash: number, salt: number): number {
  // The high bits of a product depend on all bits of its factors.
  return Math.imul(hash ^ (hash >>> 15) ^ salt, 0x9e3779b1) >>> 16
}
