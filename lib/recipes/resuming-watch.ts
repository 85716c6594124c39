/** A watch that continues in the next session when its session has expired. */
import { codeOf } from '../base/kind.js'
import type { Session } from '../session/session.js'
import type { WatchMode } from '../session/session-watches.js'
import { observe } from './observe.js'
import type { WatchCallbacks } from './observe.js'
import { placeOf, sessionAfter, ResumableObject } from './resumable-object.js'
import type { Place } from './resumable-object.js'

export interface ResumingWatchOptions extends Omit<WatchCallbacks, 'onEnd'> {
  /** The name of the recipe. After an expiry, only a new object of the same recipe can replace the watch's owner. */
  readonly kind: string
  /**
   * The session has ended. After an expiry, `onResume` follows. If there is no next session, `onEnd` is called again.
   *
   * @returns true if the application has an `end` listener on the recipe object.
   */
  readonly onEnd: (error: Error) => boolean
  /** Called with the new session after an expiry. Use that session for all further reads. */
  readonly onResume: (session: Session) => void
  /** Closes the recipe object that owns this watch. Called when the application has created a replacement. */
  readonly close: () => void
}

export class ResumingWatch {
  readonly #first: Session
  readonly #path: string
  readonly #mode: WatchMode
  readonly #options: ResumingWatchOptions
  readonly #place: Place
  #object: ResumableObject | undefined
  #stop: (() => void) | undefined

  /** Registers the watch before it returns. */
  constructor(session: Session, path: string, mode: WatchMode, options: ResumingWatchOptions) {
    this.#first = session
    this.#path = path
    this.#mode = mode
    this.#options = options
    this.#place = placeOf(session, options.kind, path)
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
    this.#object?.forget()
  }

  #replace(hasEndListener: boolean): void {
    for (const object of ResumableObject.replacedBy(this.#place, this.#first, hasEndListener))
      void object.end()
  }

  #watch(session: Session): void {
    const onEnd = (error: Error): void => {
      const isReported = this.#options.onEnd(error)
      if (codeOf(error) === 'SESSION_EXPIRED') void this.#resume(session, isReported)
    }
    this.#stop = observe(session, this.#path, this.#mode, { ...this.#options, onEnd })
  }

  /** Continues in the next session. Never rejects. */
  async #resume(expired: Session, isReported: boolean): Promise<void> {
    if (this.#stop === undefined) return
    this.#object?.forget()
    this.#object = new ResumableObject(expired, this.#place, this.#options.close)
    this.#object.isEndReported = isReported
    try {
      const next = await sessionAfter(expired)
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
