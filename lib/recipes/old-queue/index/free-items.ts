/**
 * Orders the *free* items of a session's index, those that are ready to be taken: by priority and
 * age, unless an item starves.
 *
 * A *repeat* is a further run of an item, after a failure or after a `replace` during its run. A
 * repeat keeps the item's age, so repeats could keep younger items waiting forever. An item
 * *starves* if it still waits a few seconds after a repeat of its priority has started, unless
 * first attempts have had most of the runs since. Then first attempts and repeats alternate, and
 * among the repeats, the one that has been free longest goes first.
 */
import { assert } from '../../../core/base/assert.js'
import { SlotHeap } from '../../../core/base/slot-heap.js'
import type { Clock } from '../../../app/session/lifecycle/port.js'
import { compareEntries, priorityOf } from './index-entry.js'
import type { IndexEntry, Repeat } from './index-entry.js'

/**
 * Starvation is detected for groups of items, not for each item, so an item may wait up to twice
 * this time.
 */
const STARVING_MS = 2000
/**
 * This many first attempts make up for one repeat. When they have made up for all repeats, no item
 * starves.
 */
const DEBT_PER_REPEAT = 2
const DEBT_MAX = 1000

/** The fairness state of one priority. It exists only while `debt` is above 0. */
interface Fairness {
  isFirstAttemptNext: boolean
  /** The number of first attempts that would make up for the repeats. */
  debt: number
  /** The items with a `waitsSince` up to this number starve. */
  starvingUpTo: number
  /**
   * The next group to starve: the items with a `waitsSince` up to `upTo`, from the monotonic time
   * `starvesAt`.
   */
  passed: { readonly upTo: number; readonly starvesAt: number } | undefined
}

export class FreeItems {
  /** The logical clock for `IndexEntry.waitsSince`. */
  now = 1
  readonly #clock: Clock
  readonly #hasFailed: (entry: IndexEntry) => boolean
  /**
   * The first attempts, in two heaps. In one heap, a new persistent item would hide a starving
   * temporary item behind it.
   */
  readonly #persistent = new SlotHeap<IndexEntry>(compareEntries)
  readonly #temporary = new SlotHeap<IndexEntry>(compareEntries)
  readonly #repeats = new SlotHeap<IndexEntry>(compareEntries)
  readonly #repeatsByWait = new SlotHeap<Repeat>(compareWaits)
  readonly #fairness = new Map<number, Fairness>()

  /**
   * @param hasFailed True if the item has failed in any process. Other runs count only if this
   *   session has started them.
   */
  constructor(clock: Clock, hasFailed: (entry: IndexEntry) => boolean) {
    this.#clock = clock
    this.#hasFailed = hasFailed
  }

  get size(): number {
    return this.#persistent.size + this.#temporary.size + this.#repeats.size
  }

  add(entry: IndexEntry): void {
    entry.waitsSince ||= ++this.now
    if (!this.#isRepeat(entry)) return this.#addFirstAttempt(entry)
    if (!isAmongRepeats(entry)) this.#firstAttemptsOf(entry).delete(entry)
    this.#repeats.add(entry)
    this.#repeatsByWait.add((entry.repeat ??= { entry, slot: -1 }))
  }

  delete(entry: IndexEntry): void {
    if (!isAmongRepeats(entry)) return this.#firstAttemptsOf(entry).delete(entry)
    this.#repeats.delete(entry)
    this.#repeatsByWait.delete(entry.repeat!)
  }

  /**
   * Returns the item to take next, without removing it.
   *
   * @param previous The item that the same batch takes before this one.
   */
  next(previous?: IndexEntry): IndexEntry | undefined {
    const [persistent, temporary, repeat] = [
      this.#persistent.first,
      this.#temporary.first,
      this.#repeats.first,
    ]
    const first =
      persistent && temporary && compareEntries(temporary, persistent) < 0
        ? temporary
        : (persistent ?? temporary)
    if (repeat === undefined || (first && compareEntries(first, repeat) < 0)) return first
    const priority = priorityOf(repeat)
    const starves = (entry?: IndexEntry): boolean =>
      entry !== undefined && priorityOf(entry) === priority && this.isStarving(entry)
    if (starves(persistent) || starves(temporary)) {
      const follows = previous !== undefined && priorityOf(previous) === priority
      if (follows ? this.#isRepeat(previous) : this.#fairnessOf(repeat)!.isFirstAttemptNext)
        return first
    }
    const longest = this.#repeatsByWait.first!.entry
    return this.isStarving(longest) ? longest : repeat
  }

  isStarving(entry: IndexEntry): boolean {
    return entry.waitsSince <= (this.#fairnessOf(entry)?.starvingUpTo ?? -1)
  }

  /**
   * Call it when the program gets a claimed item. An item that is unlocked before that does not
   * count as a run.
   */
  onRun(entry: IndexEntry): void {
    const [priority, isRepeat] = [priorityOf(entry), this.#isRepeat(entry)]
    let fairness = this.#fairnessOf(entry)
    if (isRepeat) {
      fairness ??= { isFirstAttemptNext: true, debt: 0, starvingUpTo: -1, passed: undefined }
      fairness.debt = Math.min(fairness.debt + DEBT_PER_REPEAT, DEBT_MAX)
      fairness.passed ??= { upTo: this.now++, starvesAt: this.#clock.mono() + STARVING_MS }
      this.#fairness.set(priority, fairness)
    } else if (fairness !== undefined && --fairness.debt === 0) this.#fairness.delete(priority)
    if (fairness !== undefined) fairness.isFirstAttemptNext = isRepeat
    // If the lock has been lost meanwhile, the item is in a heap again, whose order must not
    // change.
    if (entry.slot >= 0) return
    entry.repeat ??= { entry, slot: -1 }
    entry.waitsSince = 0
  }

  assertInvariants(): void {
    assert(this.#repeats.size === this.#repeatsByWait.size, 'each free repeat is in both heaps')
  }

  /**
   * `next` asks only the head of a heap whether it starves, so an item that becomes the head
   * inherits the wait of the former one.
   */
  #addFirstAttempt(entry: IndexEntry): void {
    const heap = this.#firstAttemptsOf(entry)
    const head = heap.first
    heap.add(entry)
    if (head !== undefined && heap.first === entry && priorityOf(head) === priorityOf(entry))
      entry.waitsSince = Math.min(entry.waitsSince, head.waitsSince)
  }

  /**
   * A plain `requeue` does not make an item a repeat, because it promises that the item keeps its
   * position.
   */
  #isRepeat(entry: IndexEntry): boolean {
    return entry.retry !== undefined && (entry.repeat !== undefined || this.#hasFailed(entry))
  }

  #firstAttemptsOf({ rank }: IndexEntry): SlotHeap<IndexEntry> {
    return rank % 2 === 0 ? this.#persistent : this.#temporary
  }

  #fairnessOf(entry: IndexEntry): Fairness | undefined {
    const fairness = this.#fairness.get(priorityOf(entry))
    if (fairness?.passed === undefined || this.#clock.mono() < fairness.passed.starvesAt)
      return fairness
    fairness.starvingUpTo = fairness.passed.upTo
    fairness.passed = undefined
    return fairness
  }
}

function isAmongRepeats({ repeat }: IndexEntry): boolean {
  return repeat !== undefined && repeat.slot >= 0
}

function compareWaits({ entry: left }: Repeat, { entry: right }: Repeat): number {
  return (
    priorityOf(left) - priorityOf(right) ||
    left.waitsSince - right.waitsSince ||
    compareEntries(left, right)
  )
}
