/**
 * Tracks the members that wait to enter a `DoubleBarrier`, and computes when the next round can
 * start.
 *
 * Each member has an ephemeral sequential znode below the barrier's path, and the znode `ready`
 * lists the members of the latest round. The members of one session share one watch and one
 * computation of the next round, so an arrival wakes at most one other member.
 */
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { contendersOf, withAnyNumber } from '../common/contenders.js'
import { persistentWatch } from '../common/persistent-watch.js'
import type { Stat, WatchEvent } from '../common/persistent-watch.js'
import { perPath } from '../common/per-path.js'
import { LABEL } from '../common/znode-names.js'

/** The name of the znode that lists the members of the latest round. */
export const READY = 'ready'
/**
 * What to watch. A client must see `ready` and the members as of one moment, or a member could seem
 * to have left.
 */
export const EXTENT = 'atomicSubtree'
/** A round begins with a multi (at most 1,000 operations) that checks each member. */
const ROUND_MAX = 990

/** The latest round. Its members may have left since. */
export interface Round {
  readonly members: readonly string[]
  /** The version of `ready`; `undefined` if it does not exist. */
  readonly version: number | undefined
}

export function roundOf(session: Coordinator, path: string): Round {
  const ready = joinPath(path, READY)
  const stat = session.local.existsSync(ready)
  if (stat === null) return { members: [], version: undefined }
  const { data } = session.local.getDataSync(ready, { encoding: 'json' })
  if (Array.isArray(data) && data.every((name) => typeof name === 'string'))
    return { members: data, version: stat.version }
  throw refusalError({
    code: 'BAD_DATA',
    message: `the double barrier's znode ${ready} must hold a JSON array of member names`,
  })
}

export class WaitingMembers {
  readonly #session: Coordinator
  readonly #path: string
  readonly #size: number
  /** The callbacks that wake this session's waiting members, by member name. */
  readonly #subscribers = new Map<string, () => void>()
  #stops: (() => void)[] = []
  /** The stats of the barrier's znode and of `ready` when `#next` was computed. */
  #lastStats: readonly (Stat | null)[] = []
  #next: readonly string[] | undefined

  private constructor(session: Coordinator, path: string, size: number) {
    this.#session = session
    this.#path = path
    this.#size = size
  }

  /** Returns the session's shared object while it has subscribers, and otherwise a new one. */
  static of(session: Coordinator, path: string, size: number): WaitingMembers {
    return (
      perPath(session, WaitingMembers).get(path, String(size)) ??
      new WaitingMembers(session, path, size)
    )
  }

  /** Returns the members with which a round can begin now, in the order of their arrival. */
  nextRound(): readonly string[] | undefined {
    const stats = [this.#path, joinPath(this.#path, READY)].map((path) =>
      this.#session.local.existsSync(path),
    )
    if (stats.some((stat, index) => stat !== this.#lastStats[index])) this.#next = this.#plan()
    this.#lastStats = stats
    return this.#next
  }

  /**
   * Calls `wake` when the named member may enter or start a round, and when its znode is deleted.
   *
   * @returns The function that unsubscribes.
   */
  subscribe(name: string, wake: () => void): () => void {
    if (this.#subscribers.size === 0) this.#open()
    this.#subscribers.set(name, wake)
    return () => {
      this.#subscribers.delete(name)
      if (this.#subscribers.size === 0) for (const stop of this.#stops) stop()
    }
  }

  #open(): void {
    this.#stops = [
      perPath(this.#session, WaitingMembers).set(this.#path, this, String(this.#size)),
      persistentWatch(this.#session, this.#path, EXTENT, {
        onEvent: (event) => {
          for (const name of this.#affectedBy(event)) this.#subscribers.get(name)?.()
        },
        onState: () => this.#subscribers.forEach((wake) => wake()),
      }),
    ]
  }

  /**
   * Returns the members to wake: the one whose znode has changed and the one that would start the
   * next round, or else all.
   */
  #affectedBy({ path }: WatchEvent): string[] {
    try {
      if (parentOf(path) === this.#path && nameOf(path) !== READY)
        return [nameOf(path), ...(this.nextRound()?.slice(-1) ?? [])]
      // oxlint-disable-next-line errors/named-catch -- each member gets the error from its own read
    } catch {}
    return [...this.#subscribers.keys()]
  }

  #plan(): string[] | undefined {
    const session = this.#session
    // Usually too few members are waiting. Then the list of children need not be read.
    if ((session.local.existsSync(this.#path)?.numChildren ?? 0) < this.#size) return undefined
    const isThere = (name: string): boolean =>
      session.local.existsSync(joinPath(this.#path, name)) !== null
    if (roundOf(session, this.#path).members.some(isThere)) return undefined
    const waiting = contendersOf(session, this.#path, withAnyNumber(LABEL.member)).map(
      ({ name }) => name,
    )
    if (waiting.length < this.#size) return undefined
    return waiting.slice(0, ROUND_MAX)
  }
}
