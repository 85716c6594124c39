/**
 * Tracks recipe objects (such as a `Cache`) that continue in the next session after their session
 * has expired.
 *
 * Some programs open the next session themselves when one has expired, and create the same objects
 * with it. The old object must end then. Otherwise the process would be in a group twice, or the
 * program would get each change twice.
 *
 * A session's "origin" is the replica or client that opened it. `origin.position()` is a logical
 * time that orders the opening of sessions (`scope.openedAt`) and the events recorded here.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Origin } from '../../app/session/calls/origin.js'

/**
 * Identifies a recipe object. After an expiry, a new object can replace an old one with the same
 * kind and path.
 */
export interface RecipeIdentity {
  readonly kind: string
  readonly path: string
  /** The root of the session's namespace. */
  readonly root: string
  /**
   * A group member's name or metadata. A `join` with the same text replaces a lost membership, even
   * a renewed one.
   */
  readonly text?: string
}

/** The objects of one origin that have lost a session. */
class ResumableObjects {
  readonly #byIdentity = new Map<string, Set<ResumableObject>>()

  get(identity: RecipeIdentity): ResumableObject[] {
    return [...(this.#byIdentity.get(keyOf(identity)) ?? [])]
  }

  add(identity: RecipeIdentity, object: ResumableObject): void {
    const key = keyOf(identity)
    const objects = this.#byIdentity.get(key) ?? new Set()
    this.#byIdentity.set(key, objects.add(object))
  }

  delete(identity: RecipeIdentity, object: ResumableObject): void {
    const key = keyOf(identity)
    const objects = this.#byIdentity.get(key)
    objects?.delete(object)
    if (objects?.size === 0) this.#byIdentity.delete(key)
  }
}

export class ResumableObject {
  readonly #identity: RecipeIdentity
  readonly #origin: Origin
  /**
   * The origin's positions when this object lost its session, and when it resumed. A new recipe
   * object replaces this object if the new object's session was opened in between.
   */
  #lostAt: number
  #resumedAt = Infinity
  /**
   * True if an `end` listener of the application was told that the session has ended. The
   * application may react by creating a replacement for this object, even after this object has
   * resumed.
   */
  isEndReported = false
  /** Called when a new object replaces this one. */
  readonly end: () => void | Promise<void>

  /**
   * Call this right after the recipe object's session has ended or its lease has lapsed. @internal
   */
  constructor({ origin }: Coordinator, identity: RecipeIdentity, end: () => void | Promise<void>) {
    this.#origin = origin
    this.#identity = identity
    this.#lostAt = this.#origin.position()
    this.end = end
    origin.context.of(ResumableObjects).add(identity, this)
  }

  /**
   * Returns the recipe objects that lost their session and must end, because the application is
   * creating their replacement with the given session. `wanted` identifies the new object.
   *
   * @param hasEndListener True if the application has added an `end` listener to the new object.
   */
  static replacedBy(
    wanted: RecipeIdentity,
    session: Coordinator,
    hasEndListener = false,
  ): ResumableObject[] {
    const { text } = wanted
    // A session that resumes was not opened to replace an expired one, so it counts as older than
    // every loss.
    const id = session.resumes ? 1 : session.scope.openedAt
    const candidates = session.origin.context.of(ResumableObjects).get(wanted)
    return candidates.filter((object) => {
      const isSame = text !== undefined && text === object.#identity.text
      const isInTime = id < object.#resumedAt || (hasEndListener && object.isEndReported) || isSame
      return object.#lostAt < id && isInTime
    })
  }

  /**
   * Records that the recipe object has resumed. Objects that use a session opened after this call
   * normally do not count as its replacement.
   */
  markResumed(): void {
    this.#resumedAt = this.#origin.position()
  }

  /**
   * Records that the application knows of the lost session or lease. A new recipe object then
   * counts as the replacement of the old one, even if its session was opened before the loss.
   */
  markLossKnown(): void {
    this.#lostAt = 0
  }

  forget(): void {
    this.#origin.context.of(ResumableObjects).delete(this.#identity, this)
  }
}

function keyOf({ kind, path, root }: RecipeIdentity): string {
  return JSON.stringify([kind, path, root])
}

export function identityOf(session: Coordinator, kind: string, path: string): RecipeIdentity {
  return { kind, path, root: session.scope.prefix }
}
