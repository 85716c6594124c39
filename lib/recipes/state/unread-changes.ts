/**
 * Tells a recipe that follows a subtree by a watch which znodes it must read again to be exact.
 *
 * A watch reports each txn before the next one is applied. So the recipe can lack only the txn whose watches are firing,
 * and changes that no watch reports. On a client, an update of the copy takes the place of a txn.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Firing, Mirror } from '../../app/session/mirror.js'

export class UnreadChanges {
  readonly #path: string
  /** While all of these stay the same, the watch reports every change. */
  #basis: readonly unknown[] = []
  /** The changes of the latest txn that `take` has seen. */
  #firing: Firing | undefined

  constructor(path: string) {
    this.#path = path
  }

  /**
   * Returns the paths in the subtree that the current txn has changed, unless an earlier call has returned them.
   *
   * @returns `undefined` if any znode may have changed.
   */
  take({ scope }: Coordinator, { firing }: Mirror): string[] | undefined {
    const basis = [scope.state.generation, scope.state.unreported, scope.target, scope.auth]
    const isSame = basis.every((part, index) => part === this.#basis[index])
    const isNew = firing !== undefined && firing !== this.#firing
    this.#basis = basis
    if (isNew) this.#firing = firing
    if (!isSame) return undefined
    if (!isNew) return []
    const root = scope.toTreePath(this.#path)
    const below = root === '/' ? root : `${root}/`
    return firing.flatMap(({ path }) =>
      path === root || path.startsWith(below) ? scope.toClientPath(path) : [],
    )
  }

  /** True if a read has failed since the last `take`. */
  get isReset(): boolean {
    return this.#basis.length === 0
  }

  /** Call this after a read has failed. The next `take` returns `undefined`. */
  reset(): void {
    this.#basis = []
  }
}
