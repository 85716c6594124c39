/**
 * State that all recipe objects with the same session and path share (`perPath`), and reference
 * counting for it (`Users`). Services create a new recipe object for each request, so state kept in
 * those objects could not coordinate thousands of concurrent calls.
 */
import { withoutContext } from '../../app/api/caller-context.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import type { ClassOf } from '../../app/session/state/context.js'

type SharedBy = 'session' | 'namespace'

/**
 * Returns the objects of that class in the session's context, by path.
 *
 * @param sharedBy Pass `namespace` for objects that contain paths. Then only namespaces (chroots)
 *   with the same root share them.
 */
export function perPath<T>(
  session: Coordinator,
  Part: ClassOf<T>,
  sharedBy: SharedBy = 'session',
): PathTable<T> {
  return new PathTable(session, session.context.tableOf(Part), sharedBy)
}

/** A table of a session's context, for the paths of one namespace. */
export class PathTable<T> {
  readonly #session: Coordinator
  readonly #values: Map<string, T>
  readonly #sharedBy: SharedBy

  constructor(session: Coordinator, values: Map<string, T>, sharedBy: SharedBy) {
    this.#session = session
    this.#values = values
    this.#sharedBy = sharedBy
  }

  /** @param kind Distinguishes several values of one path. */
  get(path: string, kind = ''): T | undefined {
    return this.#values.size === 0 ? undefined : this.#values.get(this.#keyOf(path, kind))
  }

  /** @returns The function that removes the value, unless it was replaced. */
  set(path: string, value: T, kind = ''): () => void {
    const values = this.#values
    const key = this.#keyOf(path, kind)
    values.set(key, value)
    return () => {
      if (values.get(key) === value) values.delete(key)
    }
  }

  /**
   * Returns the value, and first creates it if necessary.
   *
   * @param make Creates the value. The value must call `forget` later, when it is no longer in use.
   */
  ensure(path: string, make: (forget: () => void) => T, kind = ''): T {
    const known = this.get(path, kind)
    if (known !== undefined) return known
    const made = make(() => forget())
    const forget = this.set(path, made, kind)
    return made
  }

  /** NUL is a safe separator, because no path contains it. */
  #keyOf(path: string, kind: string): string {
    const key = kind + this.#session.scope.toTreePath(path)
    return this.#sharedBy === 'namespace' ? `${key}\0${path}` : key
  }
}

/** A reference count for a shared object. Calls `onEnd` when the last user has left. */
export class Users {
  count = 0
  /**
   * How long an unused object waits for a new user. An object that sets this field must call `end`
   * when its session ends.
   */
  lingerMs = 0
  readonly #clock: Clock
  #onEnd: (() => void) | undefined
  #timer: TimerHandle

  constructor({ clock }: Coordinator, onEnd: () => void) {
    this.#clock = clock
    this.#onEnd = onEnd
  }

  get isOver(): boolean {
    return this.#onEnd === undefined
  }

  /** @returns The function that removes the user. Idempotent. */
  add(): () => void {
    let isUsing = true
    this.count += 1
    this.#clearTimer()
    return () => {
      if (!isUsing) return
      isUsing = false
      this.count -= 1
      if (this.count > 0 || this.isOver) return
      if (this.lingerMs === 0) this.end()
      else this.#timer = withoutContext(() => this.#clock.setTimer(this.lingerMs, () => this.end()))
    }
  }

  /**
   * Cancels the lingering: the object ends as soon as it has no users, unless a new user sets
   * `lingerMs` again before that.
   */
  release(): void {
    this.lingerMs = 0
    if (this.count === 0) this.end()
  }

  /** Ends the object, also if it has users. Idempotent. */
  end(): void {
    const onEnd = this.#onEnd
    this.#onEnd = undefined
    this.#clearTimer()
    onEnd?.()
  }

  #clearTimer(): void {
    if (this.#timer !== undefined) this.#clock.clearTimer(this.#timer)
    this.#timer = undefined
  }
}
