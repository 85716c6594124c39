/**
 * Tells a recipe that follows a subtree by a watch which znodes it must read again to be exact.
 *
 * A watch reports each txn before the next one is applied. So the recipe can lack only the txn whose watches are firing,
 * and changes that no watch reports.
 */
import type { Coordinator } from '../../app/session/coordinator.js'

export class Backlog {
  readonly #path: string
  /** While all of these stay the same, the watch reports every change. */
  #basis: readonly unknown[] = []
  /** The number of the latest txn that `take` has seen. */
  #zxid = 0

  constructor(path: string) {
    this.#path = path
  }

  /**
   * Returns the paths in the subtree that the current txn has changed, unless an earlier call has returned them.
   *
   * @returns `undefined` if any znode may have changed.
   */
  take({ scope }: Coordinator): string[] | undefined {
    const { tree, firing, unreported } = scope.core.localState
    const basis = [tree, unreported, scope.target, scope.auth]
    const isSame = basis.every((part, index) => part === this.#basis[index])
    const isNew = tree.lastZxid !== this.#zxid
    this.#basis = basis
    this.#zxid = tree.lastZxid
    if (!isSame) return undefined
    if (!isNew || firing.length === 0) return []
    const root = scope.toTreePath(this.#path)
    const below = root === '/' ? root : `${root}/`
    return firing.flatMap(({ path }) =>
      path === root || path.startsWith(below) ? scope.toClientPath(path) : [],
    )
  }

  /** Call this after a read has failed. The next `take` returns `undefined`. */
  reset(): void {
    this.#basis = []
  }
}
