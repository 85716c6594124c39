/**
 * State that all `Queue` objects of one session and path share. The values contain paths of a namespace, so only
 * namespaces with the same root share them.
 */
import type { Session } from '../../app/session/session.js'
import { PerPath } from '../common/per-path.js'

export class PerQueue<T> {
  readonly #values = new PerPath<T>()

  find(session: Session, path: string): T | undefined {
    return this.#values.get(session, path, kindOf(path))
  }

  /** @param make Called if there is no value. The value calls `forget` later, when it is no longer in use. */
  get(session: Session, path: string, make: (forget: () => void) => T): T {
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
