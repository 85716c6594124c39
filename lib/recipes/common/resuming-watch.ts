/**
 * The watch of a recipe object that continues after an expiry. A session that resumes keeps the watch by itself. For
 * another session, the watch is set again in the next one.
 */
import { codeOf } from '../../core/base/kind.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Extent, Mirror } from '../../app/session/mirror.js'
import type { WatchMode } from '../../app/session/session-watches.js'
import { inSessions } from './session-life.js'
import { extentOf, observe } from './persistent-watch.js'
import type { WatchCallbacks } from './persistent-watch.js'
import { identityOf, ResumableObject } from './resumable-object.js'
import type { RecipeIdentity } from './resumable-object.js'

export interface ResumingWatchOptions extends Omit<WatchCallbacks, 'onEnd'> {
  /** The name of the recipe. After an expiry, only a new object of the same recipe can replace the watch's owner. */
  readonly kind: string
  /** What a client copies. Default: as for `observe`. */
  readonly extent?: Extent | undefined
  /**
   * The session has ended. After an expiry, `onResume` follows. If there is no next session, `onEnd` is called again.
   *
   * @returns true if the application has an `end` listener on the recipe object.
   */
  readonly onEnd: (error: Error) => boolean
  /** Called after an expiry, with the session to use from now on. That is the first one if it resumes. */
  readonly onResume: (session: Coordinator) => void
  /** Closes the recipe object that owns this watch. Called when the application has created a replacement. */
  readonly close: () => void
}

export class ResumingWatch {
  /** It keeps a client's copy also between two sessions. */
  readonly mirror: Mirror
  readonly #first: Coordinator
  readonly #path: string
  readonly #mode: WatchMode
  readonly #options: ResumingWatchOptions
  readonly #place: RecipeIdentity
  #object: ResumableObject | undefined
  #stop: (() => void) | undefined

  /** Registers the watch before it returns. */
  constructor(session: Coordinator, path: string, mode: WatchMode, options: ResumingWatchOptions) {
    this.#first = session
    this.#path = path
    this.#mode = mode
    this.#options = options
    this.#place = identityOf(session, options.kind, path)
    this.mirror = session.mirror(path, options.extent ?? extentOf(mode))
    this.#replace(false)
    this.#watch(session)
  }

  /** Call this when the application adds an `end` listener to the recipe object that owns this watch. */
  onEndListener(): void {
    this.#replace(true)
  }

  /** Removes the watch. Idempotent. */
  end(): void {
    this.#stop?.()
    this.#stop = undefined
    this.mirror.release()
    this.#object?.forget()
  }

  #replace(hasEndListener: boolean): void {
    for (const object of ResumableObject.replacedBy(this.#place, this.#first, hasEndListener))
      void object.end()
  }

  #watch(session: Coordinator): void {
    const onEnd = (error: Error): void => {
      const isReported = this.#options.onEnd(error)
      if (codeOf(error) === 'SESSION_EXPIRED') void this.#resume(session, isReported)
    }
    const callbacks = { ...this.#options, onEnd }
    const stop = observe(session, this.#path, this.#mode, callbacks, this.#options.extent)
    const onResume = (): void => this.#options.onResume(session)
    session.on('resume', onResume)
    this.#stop = () => {
      stop()
      session.off('resume', onResume)
    }
  }

  /** Continues in the next session. Never rejects. */
  async #resume(expired: Coordinator, isReported: boolean): Promise<void> {
    if (this.#stop === undefined) return
    this.#object?.forget()
    this.#object = new ResumableObject(expired, this.#place, this.#options.close)
    this.#object.isEndReported = isReported
    try {
      // The sync adds a delay, in which an application that handles the expiry itself can create its objects again.
      const next = await inSessions(
        expired,
        { signal: undefined, resume: true },
        async (session) => {
          await session.patient.sync()
          return session
        },
      )
      if (this.#stop === undefined) return
      this.#object.markResumed()
      this.#watch(next)
      this.#options.onResume(next)
    } catch (error) {
      if (this.#stop !== undefined) this.#options.onEnd(error as Error)
      this.end()
    }
  }
}
