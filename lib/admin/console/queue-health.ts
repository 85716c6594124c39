/**
 * Determines whether a queue is paused, and whether it lacks a worker. Not every worker has
 * a znode, and one that has may hang. So a missing worker must be inferred: an item has been
 * available for `NO_WORKER_AFTER_MS`, no item is running, and the head of the queue has not changed
 * between the console's requests in that time.
 */
import type { Session } from '../../app/session/session.js'
import { wholeState } from '../../app/view/whole-state.js'
import type { WholeState } from '../../app/view/whole-state.js'
import { joinPath } from '../../core/protocol/path.js'
import {
  LOCKS,
  PAUSED,
  PAUSED_FOR,
  RATE,
  RETRIES,
  TEMPORARY_ITEMS,
  keyPrefixIn,
  pathIn,
  pauseEndOf,
  rankOf,
} from '../../recipes/old-queue/znodes/queue-format.js'
import { QueueTally } from '../queue-tally.js'
import type { CountedItem, QueueFigures } from '../queue-tally.js'
import { inSlices } from '../slices.js'

/**
 * How long an item must be available before the queue lacks a worker. Workers leave a failed item
 * to each other for half of this time.
 */
const NO_WORKER_AFTER_MS = 10_000
/**
 * An older observation is ignored, because it does not show whether the queue makes progress now.
 */
const OBSERVATION_AGE_MS_MAX = 120_000
const OBSERVATIONS_MAX = 10_000
const PAUSE_SUFFIXES = [PAUSED, PAUSED_FOR].map((name) => `/${LOCKS}/${name}`)

export interface QueueHealth extends QueueFigures {
  readonly isPaused: boolean
  readonly lacksWorker: boolean
  /** The number of delayed items that have an error. */
  readonly retrying: number
}

/**
 * What the latest check saw of a queue. Two observations show whether a consumer that holds no
 * locks (`take`) makes progress.
 */
interface Observation {
  readonly at: number
  /** The czxid of the item at the head of the queue, which would be taken next. */
  readonly next: number | undefined
  /** When a check last saw `next` change; -Infinity if none has. */
  readonly movedAt: number
}

const observations = new WeakMap<Session, Map<string, Observation>>()

/**
 * Returns the path of the queue that this znode pauses, if it is a pause marker. The znode of an
 * ordinary lock named "paused" can have the same path, but has had children.
 */
export function queuePausedBy(znodes: WholeState['znodes'], path: string): string | undefined {
  const suffix = PAUSE_SUFFIXES.find((each) => path.endsWith(each))
  const znode = suffix === undefined ? undefined : znodes.get(path)
  // A timed pause has data, and gets children for a moment.
  if (znode === undefined || (znode.stat.cversion !== 0 && !znode.data?.length)) return undefined
  return path.slice(0, -suffix!.length) || '/'
}

/**
 * Checks the health of queues at one point in time. Add the queues' znodes to `tally` before you
 * call `healthOf`.
 */
export class QueueCheck {
  readonly tally: QueueTally
  readonly #znodes: WholeState['znodes']
  readonly #now: number
  readonly #observations: Map<string, Observation>
  readonly #items = new Map<string, CountedItem[]>()

  constructor(session: Session) {
    this.#znodes = wholeState(session.replica).znodes
    this.#now = session.clock.wall()
    this.#observations = observations.get(session) ?? new Map()
    if (this.#observations.size > OBSERVATIONS_MAX) this.#observations.clear()
    observations.set(session, this.#observations)
    this.tally = new QueueTally(this.#znodes, this.#now, (queue, item) => {
      const items = this.#items.get(queue)
      if (items === undefined) this.#items.set(queue, [item])
      else items.push(item)
    })
  }

  async healthOf(queue: string): Promise<QueueHealth> {
    const [znodes, at] = [this.#znodes, this.#now]
    const figures = this.tally.of(queue)
    const timed = znodes.get(pathIn(queue, LOCKS, PAUSED_FOR))
    const isPaused =
      znodes.has(pathIn(queue, LOCKS, PAUSED)) ||
      (timed?.data !== undefined && at < pauseEndOf(timed.data, timed.mtime))
    // The znode of a timed pause is no item lock. It remains after the pause has ended if no worker
    // is there to delete it.
    const locks = (znodes.get(joinPath(queue, LOCKS))?.stat.numChildren ?? 0) - (timed ? 1 : 0)
    // The znode `RATE` exists only while recently taken permits count against the queue's rate
    // limit, which may be what holds items back.
    const isBusyOrBlocked =
      isPaused || locks + figures.counts.running > 0 || znodes.has(joinPath(queue, RATE))
    const { next, dueAt = at } = isBusyOrBlocked ? {} : await this.#availableItemsOf(queue)
    const last = this.#observations.get(queue)
    let movedAt = -Infinity
    if (last !== undefined && at - last.at < OBSERVATION_AGE_MS_MAX)
      movedAt = last.next === next ? last.movedAt : at
    this.#observations.set(queue, { at, next, movedAt })
    const lacksWorker = at - Math.max(dueAt, movedAt) >= NO_WORKER_AFTER_MS
    return { ...figures, isPaused, lacksWorker, retrying: await this.#retryingIn(queue) }
  }

  async #retryingIn(queue: string): Promise<number> {
    let count = 0
    await inSlices(this.#items.get(queue) ?? [], ({ state, item }) => {
      if (state === 'delayed' && this.#znodes.has(pathIn(queue, RETRIES, item.name))) count += 1
    })
    return count
  }

  /**
   * Examines the waiting items that are not blocked by an earlier item with the same key. Returns
   * the czxid of the item that would be taken next, and the earliest time at which any of these
   * items became due.
   */
  async #availableItemsOf(queue: string): Promise<{ next?: number | undefined; dueAt?: number }> {
    const firstOfKeys = new Map<unknown, readonly [order: number, item: CountedItem]>()
    let next: CountedItem | undefined
    let dueAt = Infinity
    const add = (one: CountedItem): void => {
      if (one.state !== 'waiting') return
      dueAt = Math.min(dueAt, one.dueAt)
      if (!next || (rankOf(one.item) - rankOf(next.item) || one.czxid - next.czxid) < 0) next = one
    }
    await inSlices(this.#items.get(queue) ?? [], (one) => {
      const { keyMarker } = one.item
      if (keyMarker === undefined) return add(one)
      const key = keyPrefixIn(keyMarker)
      const order = (this.#znodes.get(pathIn(queue, TEMPORARY_ITEMS, keyMarker)) ?? one).czxid
      if (order < (firstOfKeys.get(key)?.[0] ?? Infinity)) firstOfKeys.set(key, [order, one])
    })
    await inSlices(firstOfKeys.values(), ([, one]) => add(one))
    return { next: next?.czxid, dueAt }
  }
}
