/**
 * Tracks recipe objects (such as a `Cache`) that continue in the next session after their session has expired.
 *
 * Some programs open the next session themselves when one has expired, and create the same objects with it. The old
 * object must end then. Otherwise the process would be in a group twice, or the program would get each change twice.
 */
import type { ReplicaHandle } from '../session/handle.js'
import type { Session } from '../session/session.js'
import { retryWhileOverloaded } from './requests.js'
import { endOf } from './life.js'

/** Identifies a recipe object. A new object replaces only one of the same kind at the same path. */
export interface Place {
  readonly kind: string
  readonly path: string
  /** The czxid of the session's root znode. It distinguishes namespaces. */
  readonly root: number | undefined
  /** A group member's name or metadata. A new object with equal text replaces the old one even after it has resumed. */
  readonly text?: string
}

const resumable = new WeakMap<ReplicaHandle, Set<ResumableObject>>()

export class ResumableObject {
  readonly #place: Place
  readonly #replica: ReplicaHandle
  /**
   * A session's id is a zxid. If the program creates a new object with a session whose id is greater than `#after` and
   * less than `#before`, the new object replaces this one.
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

  /** Create the object right after the session has ended or its lease has lapsed. */
  constructor({ replica }: Session, place: Place, end: () => void | Promise<void>) {
    this.#replica = replica
    this.#place = place
    this.#after = replica.status().lastZxid
    this.end = end
    const known = resumable.get(replica) ?? new Set()
    resumable.set(replica, known.add(this))
  }

  /**
   * Returns the old recipe objects that a new object replaces if it is created at `wanted` with the given session.
   *
   * @param hasEndListener True if the application has added an `end` listener to the new object.
   */
  static replacedBy(
    wanted: Place,
    { id, replica }: Session,
    hasEndListener = false,
  ): ResumableObject[] {
    const { kind, path, root, text } = wanted
    return [...(resumable.get(replica) ?? [])].filter((object) => {
      const place = object.#place
      const isThere = place.kind === kind && place.path === path && place.root === root
      const isSame = text !== undefined && text === place.text
      const isInTime = id < object.#before || (hasEndListener && object.isEndReported) || isSame
      return isThere && object.#after < id && isInTime
    })
  }

  /**
   * Call it when the object continues in another session. An object made with a session that is opened later does not
   * replace this one.
   */
  markResumed(): void {
    this.#before = this.#replica.status().lastZxid
  }

  /**
   * Call it when the application learns that the session has ended or its lease has lapsed. A new object then replaces
   * this one, even if the new object's session was opened before the loss.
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

/**
 * Resolves with the next session after a sync on it. The sync adds a delay, in which an application that handles the
 * expiry itself can open a session and create its recipe objects again.
 *
 * @throws ZooKeeperError `SESSION_CLOSED`, `REPLICA_FAILED`: there is no next session.
 */
export async function sessionAfter(expired: Session): Promise<Session> {
  for (let session = expired; ;) {
    session = await session.nextSession()
    try {
      await retryWhileOverloaded(session, () => session.sync())
      return session
    } catch (error) {
      if (session.state !== 'expired') throw endOf(session) ?? error
    }
  }
}
