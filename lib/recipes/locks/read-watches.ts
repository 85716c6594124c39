/**
 * Manages the one-shot watches that a recipe on a client sets with its reads, at most one per path.
 * Watching a whole wait queue would cause an event for each contender, so recipes with many waiting
 * processes watch single znodes.
 */
import type { WatchListener } from '../../app/api/arguments.js'
import { SESSION_ENDED, ignoring } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { WatchEvent } from '../common/persistent-watch.js'

export class ReadWatches {
  readonly #session: Coordinator
  readonly #onEvent: (event: WatchEvent) => void
  readonly #listeners = new Map<string, WatchListener>()

  /**
   * @param onEvent Also called if the application removes the watch. The path is not watched any
   *   more then.
   */
  constructor(session: Coordinator, onEvent: (event: WatchEvent) => void) {
    this.#session = session.patient
    this.#onEvent = onEvent
  }

  has(path: string): boolean {
    return this.#listeners.has(path)
  }

  /**
   * Replaces the watch of the path by the one that `read` sets. The path is not watched if `read`
   * rejects.
   */
  async set<T>(
    path: string,
    read: (session: Coordinator, options: { readonly watch: WatchListener }) => Promise<T>,
  ): Promise<T> {
    const isWanted = (): boolean => this.#listeners.get(path) === watch
    const watch = (event: WatchEvent): void => {
      if (!isWanted()) return
      this.#listeners.delete(path)
      this.#onEvent(event)
    }
    this.delete(path)
    this.#listeners.set(path, watch)
    try {
      const result = await read(this.#session, { watch })
      // A watch is registered only when the response arrives, so an earlier `delete` could not
      // remove it.
      if (!isWanted()) this.#remove(path, watch)
      return result
    } catch (error) {
      if (isWanted()) this.#listeners.delete(path)
      throw error
    }
  }

  delete(path: string): void {
    const watch = this.#listeners.get(path)
    this.#listeners.delete(path)
    if (watch !== undefined) this.#remove(path, watch)
  }

  clear(): void {
    for (const path of this.#listeners.keys()) this.delete(path)
  }

  #remove(path: string, watch: WatchListener): void {
    this.#session
      .removeWatches(path, watch)
      .catch(ignoring('remove a watch', 'NO_WATCHER', SESSION_ENDED))
  }
}
