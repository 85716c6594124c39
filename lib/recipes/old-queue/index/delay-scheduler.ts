/**
 * Promotes delayed items when they are due. A delayed item has its delay in its name, and no
 * consumer takes an item with such a name. At the due time, one transaction replaces it by an
 * ordinary item.
 *
 * The process that has put the item attempts that, and so does every process that consumes the
 * queue. The leader's clock decides whether an item is due.
 */
import { checkDefined } from '../../../app/api/arguments.js'
import { explain } from '../../../core/base/explanation.js'
import { codeOf } from '../../../core/base/kind.js'
import { SlotHeap } from '../../../core/base/slot-heap.js'
import type { Slotted } from '../../../core/base/slot-heap.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import type { Op } from '../../../app/api/op.js'
import { INTERRUPTED, SESSION_ENDED, ignoring } from '../../../app/api/ignored-errors.js'
import { errorName } from '../../../app/api/log.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { warn, warnOnce } from '../../../app/api/warning.js'
import type { Results } from '../../common/batches.js'
import { timeText } from '../../common/date.js'
import { rewrite } from '../../common/multis.js'
import { perPath } from '../../common/per-path.js'
import { fetchZnode, isThere, unlessGone } from '../../common/reads.js'
import { inSlices } from '../../common/slices.js'
import { withQuotaReserve } from '../../common/reserve.js'
import { sleep } from '../../common/wait-for.js'
import { DueTimer, TICK_MS, isInFuture } from './due-timer.js'
import { multiInFolders } from '../znodes/queue-folders.js'
import { itemCreation, itemPath, parseItemName, withCreatedAt } from '../znodes/queue-format.js'
import type { ItemStat, ItemName } from '../znodes/queue-format.js'
import { logQueue } from '../queue-log.js'

/** Ten years. */
export const DELAY_MS_MAX: number = 3650 * 86_400_000
/**
 * At most this many items are replaced at once. The next batch leaves out those that other
 * processes have replaced.
 */
const BATCH_MAX = 200
const RETRY_MS = 1000
/**
 * Every `TICK_MS`, at least this many items are looked up, because other processes may have
 * cancelled them.
 */
const LOOKUPS_MIN = 20
/** When this many lookups are pending, a producer makes them without waiting for the timer. */
const LOOKUPS_MAX = 1000

interface Delayed extends Slotted {
  readonly name: string
  readonly czxid: number
  /** This field and the next are in ms since 1970, by the leader's clock. */
  readonly ctime: number
  readonly dueAt: number
}

/** Returns the option `delay`, which may still be invalid. A time that has passed means now. */
export function delayOf(options: { readonly delay?: number }): number {
  checkDefined(options, 'delay')
  const { delay = 0 } = options
  return typeof delay === 'number' && delay < 0 ? 0 : delay
}

/**
 * Schedules the item's promotion. Does nothing if the item does not exist or the session cannot
 * read it.
 */
export function awaitDelay(
  session: Coordinator,
  queue: string,
  item: ItemName,
  known?: ItemStat,
): void {
  const add = (stat: ItemStat | undefined): void => {
    if (stat === undefined || session.endReason !== undefined) return
    perPath(session, DelayScheduler, 'namespace')
      .ensure(queue, (forget) => withoutContext(() => new DelayScheduler(session, queue, forget)))
      .add(item, stat, known === undefined)
  }
  if (known !== undefined) add(known)
  else
    session.access
      .withStat(itemPath(queue, item), add)
      ?.catch(ignoring('read a delayed job', 'NO_AUTH', INTERRUPTED))
}

/** Call it when a delayed item was deleted. */
export function forgetDelay(session: Coordinator, queue: string, name: string): void {
  perPath(session, DelayScheduler, 'namespace').get(queue)?.delete(name)
}

/**
 * The delayed items of one session and queue, with one timer for the earliest. It removes itself
 * when it has no items.
 */
class DelayScheduler {
  readonly #session: Coordinator
  readonly #queue: string
  readonly #forget: () => void
  /** The item that was looked up longest ago comes first. */
  readonly #byName = new Map<string, Delayed>()
  readonly #inOrder = new SlotHeap<Delayed>(compare)
  readonly #timer: DueTimer
  #lookups = LOOKUPS_MIN
  #lookedAt: number
  /** True while requests are in flight, and during the pause after a failure. */
  #isBusy = false
  #hasWarned = false

  constructor(session: Coordinator, queue: string, forget: () => void) {
    this.#session = session
    this.#queue = queue
    this.#forget = forget
    this.#timer = new DueTimer(session.clock, () => void this.#wake())
    this.#lookedAt = session.clock.mono()
    session.on('state', this.#schedule)
  }

  /**
   * @param needsLookup False for an item from a consumer's index, which calls `forgetDelay` when
   *   the item is deleted.
   */
  add({ name, delayMs }: ItemName, { czxid, ctime }: ItemStat, needsLookup: boolean): void {
    const known = this.#byName.get(name)
    if (known?.czxid === czxid) return
    if (known !== undefined) this.#inOrder.delete(known)
    const delayed = { name, czxid, ctime, dueAt: ctime + delayMs, slot: -1 }
    this.#byName.set(name, delayed)
    this.#inOrder.add(delayed)
    if (needsLookup && ++this.#lookups >= LOOKUPS_MAX)
      this.#forgetGone().catch(ignoring('look up delayed jobs', INTERRUPTED))
    this.#timer.advance(ctime)
    this.#schedule()
  }

  delete(name: string): void {
    const delayed = this.#byName.get(name)
    if (delayed === undefined) return
    this.#byName.delete(name)
    this.#inOrder.delete(delayed)
    this.#schedule()
  }

  readonly #schedule = (): void => {
    if (this.#isBusy) return
    const { first } = this.#inOrder
    if (first !== undefined && this.#session.endReason === undefined)
      return this.#timer.fireBy(first.dueAt)
    this.#timer.cancel()
    this.#session.off('state', this.#schedule)
    this.#forget()
  }

  async #wake(): Promise<void> {
    const session = this.#session
    if (session.clock.mono() - this.#lookedAt >= TICK_MS - RETRY_MS)
      this.#forgetGone().catch(ignoring('look up delayed jobs', INTERRUPTED))
    this.#isBusy = true
    try {
      const now = await this.#leaderTime()
      if (now !== undefined) await this.#replaceUntil(now)
    } catch (error) {
      logQueue(session, this.#queue, 'could not end the delays that are over: %s', errorName(error))
      if (
        !this.#hasWarned &&
        session.endReason === undefined &&
        codeOf(error) !== 'CONNECTION_LOSS'
      ) {
        this.#hasWarned = true
        warn(`the delayed items of ${this.#queue} cannot be made ready: ${explain(error)}`)
      }
      await sleep(session, RETRY_MS, undefined).catch(
        ignoring('wait to end a delay', SESSION_ENDED),
      )
    }
    this.#isBusy = false
    this.#schedule()
  }

  /**
   * Forgets the items that other processes have removed. A producer has no watch, so it looks up
   * one item for each that it has put, and four more for each that turns out to be gone.
   */
  async #forgetGone(): Promise<void> {
    this.#lookedAt = this.#session.clock.mono()
    let count = this.#lookups
    this.#lookups = LOOKUPS_MIN
    for (let rest = this.#byName.size; count > 0 && rest > 0;) {
      const some: Delayed[] = []
      for (const delayed of this.#byName.values()) if (some.push(delayed) === count) break
      rest -= count
      count = 0
      await inSlices(this.#session, some, (delayed) =>
        this.#session.access.withStat(this.#pathOf(delayed), (stat) => {
          const { name } = delayed
          if (this.#byName.get(name) !== delayed) return
          if (stat === undefined) {
            count += 4
            this.delete(name)
          } else if (this.#byName.delete(name)) this.#byName.set(name, delayed)
        }),
      )
    }
  }

  /**
   * Reads the leader's clock by writing the earliest item's data again: the response has the
   * leader's time. A quota never refuses that write, whereas it could refuse the znode that
   * `fetchLeaderTime` creates.
   *
   * @returns `undefined` if no item seems due, or if the earliest item is gone.
   */
  async #leaderTime(): Promise<number | undefined> {
    let { first } = this.#inOrder
    while (first !== undefined && !isThere(this.#session, this.#pathOf(first), first.czxid)) {
      this.delete(first.name)
      first = this.#inOrder.first
    }
    if (first === undefined) return undefined
    // A clock that was set back is read at each tick, because it may be set forward again.
    const estimate = this.#timer.now
    if (first.dueAt > estimate && !isInFuture(first.ctime, estimate)) return undefined
    const result = (await this.#write(first, (path, data) => [op.setData(path, data)]))?.[1]
    const now = result?.kind === 'setData' ? result.stat.mtime : undefined
    if (now === undefined) this.delete(first.name)
    else this.#timer.correct(now)
    if (now !== undefined && isInFuture(first.ctime, now)) this.#warnOfClock(first, now)
    return now
  }

  /**
   * The item keeps its time, because the clock may be wrong now and not then. A delay that began
   * anew by such a clock would end early when the clock is corrected.
   */
  #warnOfClock({ dueAt }: Delayed, now: number): void {
    const message = `a delayed job of ${this.#queue} waits until ${timeText(dueAt)}, because the leader's clock was set back after the job was put. That clock now shows ${timeText(now)}`
    warnOnce(message, `a delayed job of ${this.#queue} waits for the clock`)
  }

  async #replaceUntil(now: number): Promise<void> {
    for (;;) {
      const batch: Delayed[] = []
      while (batch.length < BATCH_MAX && (this.#inOrder.first?.dueAt ?? Infinity) <= now)
        batch.push(this.#inOrder.shift()!)
      if (batch.length === 0) return
      const results = await Promise.allSettled(batch.map((delayed) => this.#replace(delayed)))
      for (const result of results) if (result.status === 'rejected') throw result.reason
    }
  }

  async #replace(delayed: Delayed): Promise<void> {
    const { name, czxid, ctime } = delayed
    const item = withCreatedAt(parseItemName(name)!, ctime)
    try {
      await this.#write(delayed, (path, data) => [
        op.delete(path),
        itemCreation(this.#session, this.#queue, item, data, `${czxid}.0`),
      ])
      this.delete(name)
    } catch (error) {
      if (this.#byName.get(name) === delayed) this.#inOrder.add(delayed)
      throw error
    }
  }

  /** @returns `undefined` if the item is gone, or too large for this process to move. */
  async #write(
    delayed: Delayed,
    opsOf: (path: string, data: Buffer) => Op[],
  ): Promise<Results | undefined> {
    const path = this.#pathOf(delayed)
    const found = await fetchZnode(this.#session, path)
    if (found?.stat.czxid !== delayed.czxid) return undefined
    const ops = [checkSameZnode(path, delayed.czxid), ...opsOf(path, found.data)]
    return withQuotaReserve(this.#queue, (reserving) =>
      // Only at Apache ZooKeeper can the item move to another folder.
      this.#session.origin.isZooKeeper()
        ? multiInFolders(this.#session, [...ops, ...reserving], true)
        : rewrite(this.#session, [...ops, ...reserving]),
    ).catch((error: unknown) => {
      if (codeOf(error) !== 'DATA_TOO_LARGE') return unlessGone(error)
      warn(
        `the item ${path} cannot end its delay, because it is too large to be moved at this server: ${explain(error)}`,
      )
      return undefined
    })
  }

  #pathOf({ name }: Delayed): string {
    return itemPath(this.#queue, parseItemName(name)!)
  }
}

function compare(left: Delayed, right: Delayed): number {
  return left.dueAt - right.dueAt || left.czxid - right.czxid
}
