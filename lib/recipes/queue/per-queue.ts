/**
 * State that all `Queue` objects of one session and path share. The values contain paths of a namespace, so only
 * namespaces with the same root share them.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { PerPath } from '../common/per-path.js'

export class PerQueue<T> {
  readonly #values = new PerPath<T>()

  find(session: Coordinator, path: string): T | undefined {
    return this.#values.get(session, path, kindOf(path))
  }

  /** @param make Called if there is no value. The value calls `forget` later, when it is no longer in use. */
  get(session: Coordinator, path: string, make: (forget: () => void) => T): T {
    const known = this.find(session, path)
    if (known !== undefined) return known
    const made = make(() => forget())
    const forget = this.#values.set(session, path, made, kindOf(path))
    return made
  }
}

/** No path contains the character 0. */
function kindOf(path: string): string {
  return `${path}\0`
}
