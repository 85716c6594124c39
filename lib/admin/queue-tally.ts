/**
 * Counts the items (jobs) of queues by their state, for the console and the metrics. It reads the
 * replica's local tree directly, and checks no ACLs. recipes/queue/znodes/queue-format.ts describes
 * the znodes of a queue.
 */
import type { ReplicaHandle } from '../app/session/session.js'
import { viewOf } from '../app/view/gateway-sessions.js'
import type { WholeState, ZnodeEntry } from '../app/view/whole-state.js'
import {
  ITEM_PREFIX,
  LOCKS,
  RETRIES,
  folderOf,
  parseDeadLetter,
  parseItemName,
  pathIn,
  stateOf,
} from '../recipes/old-queue/znodes/queue-format.js'
import type { ItemName, ItemState } from '../recipes/old-queue/znodes/queue-format.js'
import type { QueueCounts } from '../recipes/queue/listed-item.js'
import { parseTimer } from '../recipes/queue/schedules/schedule-format.js'
import { joinPath, nameOf } from '../core/protocol/path.js'
import { countSchedule } from './queue-extras.js'
import type { QueueExtras } from './queue-extras.js'
import { queueOfCompleted, queueOfProgress, queueOfTimer } from './queue-paths.js'
import { queueOfWorker } from '../recipes/queue/stored/worker-format.js'
import { inSlices } from './slices.js'
import { RetryTimes } from '../recipes/old-queue/znodes/backoff.js'

export interface QueueFigures extends QueueExtras {
  readonly path: string
  readonly counts: QueueCounts
  /**
   * The time since the oldest item became due, among the items that wait, run or await a retry.
   * Missing if there is no such item.
   */
  readonly oldestAgeMs?: number | undefined
}

export interface CountedItem {
  readonly item: ItemName
  readonly state: ItemState
  readonly czxid: number
  readonly dueAt: number
}

type OnItem = (queue: string, item: CountedItem) => void

interface Tally extends QueueFigures {
  readonly counts: Record<keyof QueueCounts, number>
  oldestAgeMs: number | undefined
}

/**
 * Returns the figures of each queue that stores something or has a worker. It needs no session and
 * no leader.
 *
 * @param onPath Gets each path of the tree, so that other metrics need no scan of their own.
 */
export async function countQueues(
  replica: ReplicaHandle,
  onPath: (path: string) => void,
): Promise<Iterable<QueueFigures>> {
  const view = viewOf(replica)
  if (view === undefined) return []
  const { znodes } = view.localState.tree
  const tally = new QueueTally(znodes, view.clock.wall())
  await inSlices(znodes, ([path, znode]) => {
    tally.add(path, znode)
    onPath(path)
  })
  return tally.all()
}

/**
 * Accumulates the counts of queues during a scan of the tree. The caller passes each znode to
 * `add`.
 */
export class QueueTally {
  readonly #znodes: WholeState['znodes']
  readonly #now: number
  readonly #queues = new Map<string, Tally>()
  readonly #retryTimes = new Map<string, RetryTimes>()
  readonly #onItem: OnItem | undefined

  constructor(znodes: WholeState['znodes'], now: number, onItem?: OnItem) {
    this.#onItem = onItem
    this.#znodes = znodes
    this.#now = now
  }

  all(): Iterable<QueueFigures> {
    return this.#queues.values()
  }

  of(queue: string): QueueFigures {
    return this.#tallyOf(queue)
  }

  /** Counts the znode if it belongs to a queue. */
  add(path: string, znode: ZnodeEntry): void {
    const slash = path.lastIndexOf('/')
    if (!path.startsWith(ITEM_PREFIX, slash + 1) || znode.owner !== 0) return this.#addExtra(path)
    const item = parseItemName(path.slice(slash + 1))
    if (item === undefined) {
      const letter = parseDeadLetter(path)
      if (letter !== undefined) this.#tallyOf(letter.queue).counts.dead += 1
      else this.#addExtra(path)
      return
    }
    const folder = `/${folderOf(item)}`
    if (!path.endsWith(folder, slash)) return
    const queue = path.slice(0, slash - folder.length)
    const tally = this.#tallyOf(queue || '/')
    const lock = this.#znodes.get(`${queue}/${LOCKS}/${item.name}`)
    const ageMs = this.#now - znode.ctime
    const dueAt = this.retryTimesOf(tally.path).dueAtOf(item, znode)
    const state = stateOf(lock, dueAt, this.#now)
    this.#onItem?.(tally.path, { item, state, czxid: znode.czxid, dueAt: dueAt ?? znode.mtime })
    tally.counts[state] += 1
    if (state === 'delayed' && item.delayMs > 0) return
    tally.oldestAgeMs = Math.max(tally.oldestAgeMs ?? 0, ageMs - item.delayMs)
  }

  /** True if the item backs off after a failure or a crash, and has no lock. */
  isRetrying(queue: string, name: string, znode: ZnodeEntry): boolean {
    const mayWait = znode.version > 0 || !this.retryTimesOf(queue).isEmpty
    const item = mayWait ? parseItemName(name) : undefined
    if (item?.delayMs !== 0 || this.#znodes.get(pathIn(queue, LOCKS, name))) return false
    const dueAt = this.retryTimesOf(queue).dueAtOf(item, znode)
    return stateOf(undefined, dueAt, this.#now) === 'delayed'
  }

  /**
   * Returns the backoff settings that the queue's consumers have stored, which determine when
   * failed items are due. Cached per queue.
   */
  retryTimesOf(queue: string): RetryTimes {
    let times = this.#retryTimes.get(queue)
    if (times === undefined) {
      times = new RetryTimes()
      for (const name of this.#znodes.get(joinPath(queue, RETRIES))?.childNames ?? [])
        times.add(name)
      this.#retryTimes.set(queue, times)
    }
    return times
  }

  #addExtra(path: string): void {
    const [ofCompleted, ofTimer] = [queueOfCompleted(path), queueOfTimer(path)]
    const ofWorker = queueOfWorker(path)
    const queue = ofCompleted ?? ofTimer ?? ofWorker ?? queueOfProgress(path)
    if (queue === undefined) return
    const tally = this.#tallyOf(queue)
    if (ofCompleted !== undefined) tally.completed = (tally.completed ?? 0) + 1
    if (ofWorker !== undefined) tally.workers = (tally.workers ?? 0) + 1
    if (ofTimer !== undefined) countSchedule(tally, this.#now - parseTimer(nameOf(path))!.nextAt)
  }

  #tallyOf(path: string): Tally {
    let tally = this.#queues.get(path)
    if (tally === undefined) {
      const counts = { waiting: 0, running: 0, delayed: 0, dead: 0 }
      tally = { path, counts, oldestAgeMs: undefined }
      this.#queues.set(path, tally)
    }
    return tally
  }
}
