/**
 * Tracks recipe objects (such as a `Cache`) that continue in the next session after their session has expired.
 *
 * Some programs open the next session themselves when one has expired, and create the same objects with it. The old
 * object must end then. Otherwise the process would be in a group twice, or the program would get each change twice.
 */
import type { ReplicaHandle } from '../session/handle.js'
import type { Session } from '../session/session.js'

/** Identifies a recipe object. After an expiry, a new object can replace an old one with the same kind and path. */
export interface Place {
  readonly kind: string
  readonly path: string
  /** The czxid of the session's root znode. It distinguishes namespaces. */
  readonly root: number | undefined
  /** A group member's name or metadata. A `join` with the same text replaces a lost membership, even a renewed one. */
  readonly text?: string
}

const resumable = new WeakMap<ReplicaHandle, Set<ResumableObject>>()

export class ResumableObject {
  readonly #place: Place
  readonly #replica: ReplicaHandle
  /**
   * Two zxids: when this object lost its session, and when it resumed. A new recipe object replaces this object if its
   * session was opened in between. (A session's id is the zxid of its creation.)
   */
  #after: number
  #before = Infinity
  /**
   * True if an `end` listener of the application was told that the session has ended. The application may react by
   * creating a replacement for this object, even after this object has resumed.
   */
  isEndReported = false
  /** Called when a new object replaces this one. */
  readonly end: () => void | Promise<void>

  /** Call this right after the recipe object's session has ended or its lease has lapsed. */
  constructor({ replica }: Session, place: Place, end: () => void | Promise<void>) {
    this.#replica = replica
    this.#place = place
    this.#after = replica.status().lastZxid
    this.end = end
    const known = resumable.get(replica) ?? new Set()
    resumable.set(replica, known.add(this))
  }

  /**
   * Returns the recipe objects that lost their session and must end, because the application is creating their
   * replacement with the given session. `wanted` identifies the new object.
   *
   * @param hasEndListener True if the application has added an `end` listener to the new object.
   */
  static replacedBy(wanted: Place, session: Session, hasEndListener = false): ResumableObject[] {
    const { kind, path, root, text } = wanted
    const { replica } = session
    // A session that resumes was not opened to replace an expired one, so it counts as older than every loss.
    const id = session.resumes ? 1 : session.id
    return [...(resumable.get(replica) ?? [])].filter((object) => {
      const place = object.#place
      const isThere = place.kind === kind && place.path === path && place.root === root
      const isSame = text !== undefined && text === place.text
      const isInTime = id < object.#before || (hasEndListener && object.isEndReported) || isSame
      return isThere && object.#after < id && isInTime
    })
  }

  /**
   * Records that the recipe object has resumed. Objects that use a session opened after this call normally do not count
   * as its replacement.
   */
  markResumed(): void {
    this.#before = this.#replica.status().lastZxid
  }

  /**
   * Records that the application knows of the lost session or lease. A new recipe object then counts as the replacement
   * of the old one, even if its session was opened before the loss.
   */
  markLossKnown(): void {
    this.#after = 0
  }

  forget(): void {
    resumable.get(this.#replica)?.delete(this)
  }
}

export function placeOf(session: Session, kind: string, path: string): Place {
  try {
    return { kind, path, root: session.existsSync('/')?.czxid }
  } catch {
    return { kind, path, root: undefined }
  }
}
