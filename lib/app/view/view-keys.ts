/** Counts the keys of a View's watches (core/protocol/watch-keys.ts). */
import { parentOf } from '../../core/protocol/path.js'
import { KeyCounts, keyOfWatch } from '../../core/protocol/watch-keys.js'
import type { WatchScope } from '../../core/protocol/watch-keys.js'

/**
 * A new key costs a message to the leader. So the watch of a znode in a watched subtree, such as
 * the lock of a job, uses the key of that subtree.
 */
export class ViewKeys extends KeyCounts {
  /** The number of watches of each subtree. */
  readonly #subtrees = new Map<string, number>()
  /** The znodes that use the key of a subtree. The key stays until their watches end. */
  readonly #borrowed = new Map<string, number>()

  /** Takes the calls of `WatchTable.onScope`. Returns true if the View has a new key. */
  countWatch(path: string, scope: WatchScope, by: 1 | -1): boolean {
    if (scope === 'descendants') {
      const count = (this.#subtrees.get(path) ?? 0) + by
      if (count === 0) this.#subtrees.delete(path)
      else this.#subtrees.set(path, count)
    }
    const borrowed = scope !== 'znode' ? undefined : by === 1 ? this.#borrow(path) : this.#end(path)
    return this.count(borrowed ?? keyOfWatch(path, scope), by)
  }

  #borrow(path: string): number | undefined {
    for (let above = path; above !== '/' && this.#subtrees.size > 0;) {
      above = parentOf(above)
      if (!this.#subtrees.has(above)) continue
      const key = keyOfWatch(above, 'descendants')
      this.#borrowed.set(path, key)
      return key
    }
    return undefined
  }

  #end(path: string): number | undefined {
    const key = this.#borrowed.get(path)
    this.#borrowed.delete(path)
    return key
  }
}
