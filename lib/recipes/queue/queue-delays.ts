/**
 * Ends the delays of a queue's items. No taker accepts the name of a delayed item. When the item is due, one transaction
 * replaces it by an ordinary item, which the takers of every release accept.
 *
 * The process that has put the item tries that, and so does every process that takes from the queue. Each needs one
 * timer for all items. The leader's clock decides whether an item is due.
 */
import { explain } from '../../core/base/explanation.js'
import { codeOf } from '../../core/base/kind.js'
import { SortedSet } from '../../core/base/sorted-set.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import type { TimerHandle } from '../../app/session/port.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { warn } from '../../app/api/warning.js'
import { PerPath } from '../common/per-path.js'
import { itemCreation, pathIn } from './queue-folders.js'
import { fetchStat, fetchZnode, isThere, unlessGone } from '../common/reads.js'
import type { Stat } from '../common/persistent-watch.js'
import { folderOf } from '../common/znode-names.js'
import type { ItemName } from '../common/znode-names.js'

/** Ten years. */
export const DELAY_MS_MAX: number = 3650 * 86_400_000
/** At most this many items are replaced at once. The next batch leaves out those that other processes have replaced. */
const BATCH_MAX = 200
/** A timer of Node.js cannot wait longer than 24 days. */
const TIMER_MS_MAX = 86_400_000
const RETRY_MS = 1000

interface Delayed {
  readonly item: ItemName
  readonly path: string
  readonly czxid: number
  /** In ms since 1970, by the leader's clock. */
  readonly dueAt: number
}

const all = new PerPath<Delays>('namespace')

/** Ends the item's delay when it is due. Does nothing if the item does not exist or the session cannot read. */
export function awaitDelay(session: Coordinator, queue: string, item: ItemName): void {
  const path = pathIn(queue, folderOf(item), item.name)
  const add = (stat: Stat | null): void => {
    if (stat === null || session.endReason !== undefined) return
    const delayed = { item, path, czxid: stat.czxid, dueAt: stat.ctime + item.delayMs }
    all.ensure(session, queue, (forget) => new Delays(session, queue, forget)).add(delayed)
  }
  fetchStat(session, path).then(add, () => undefined)
}

/** Call it when a delayed item was deleted. */
export function forgetDelay(session: Coordinator, queue: string, name: string): void {
  all.get(session, queue)?.delete(name)
}

class Delays {
  readonly #session: Coordinator
  readonly #queue: string
  readonly #forget: () => void
  readonly #byName = new Map<string, Delayed>()
  readonly #inOrder = new SortedSet<Delayed>(compare)
  /** An estimate of the leader's clock minus this process's monotonic clock. */
  #offsetMs: number
  #timer: TimerHandle
  /** The item for which the timer is set. */
  #next: Delayed | undefined
  /** True while requests are unanswered, and during the pause after a failure. */
  #isBusy = false
  #hasWarned = false
  #isOver = false

  constructor(session: Coordinator, queue: string, forget: () => void) {
    this.#session = session
    this.#queue = queue
    this.#forget = forget
    this.#offsetMs = session.clock.wall() - session.clock.mono()
    session.on('state', this.#onState)
  }

  add(delayed: Delayed): void {
    const { item, dueAt, czxid } = delayed
    const known = this.#byName.get(item.name)
    if (known?.czxid === czxid) return
    if (known !== undefined) this.#inOrder.delete(known)
    this.#byName.set(item.name, delayed)
    this.#inOrder.add(delayed)
    // The leader's clock has passed the time at which the item was created.
    this.#offsetMs = Math.max(this.#offsetMs, dueAt - item.delayMs - this.#session.clock.mono())
    this.#schedule()
  }

  delete(name: string): void {
    const delayed = this.#byName.get(name)
    if (delayed === undefined) return
    this.#byName.delete(name)
    this.#inOrder.delete(delayed)
    this.#schedule()
  }

  readonly #onState = (): void => {
    if (this.#session.endReason !== undefined) this.#end()
  }

  #schedule(): void {
    if (this.#isBusy || this.#isOver) return
    const first = this.#inOrder.first()
    if (first === undefined) return this.#end()
    if (first === this.#next) return
    this.#next = first
    const restMs = first.dueAt - this.#offsetMs - this.#session.clock.mono()
    this.#setTimer(Math.min(Math.max(Math.ceil(restMs), 0), TIMER_MS_MAX))
  }

  #setTimer(ms: number): void {
    const { clock } = this.#session
    if (this.#timer !== undefined) clock.clearTimer(this.#timer)
    this.#timer = clock.setTimer(ms, () => void this.#wake())
  }

  async #wake(): Promise<void> {
    this.#isBusy = true
    this.#next = undefined
    try {
      const now = await this.#leaderTime()
      if (now !== undefined) await this.#replaceUntil(now)
    } catch (error) {
      if (this.#session.endReason !== undefined) return this.#end()
      this.#setTimer(RETRY_MS)
      if (this.#hasWarned || codeOf(error) === 'CONNECTION_LOSS') return
      this.#hasWarned = true
      return warn(`the delayed items of ${this.#queue} cannot be made ready: ${explain(error)}`)
    }
    this.#isBusy = false
    this.#schedule()
  }

  /**
   * Writes the first item's data again, because the answer has the leader's time. A quota never refuses that write.
   *
   * @returns `undefined` if the item is gone.
   */
  async #leaderTime(): Promise<number | undefined> {
    const first = this.#dropGone()
    if (first === undefined) return undefined
    const data = await this.#fetch(first)
    if (data === undefined) {
      this.delete(first.item.name)
      return undefined
    }
    const ops = [checkSameZnode(first.path, first.czxid), op.setData(first.path, data)]
    const result = (await this.#session.patient.multi(ops).catch(unlessGone))?.[1]
    if (result?.kind !== 'setData') return undefined
    this.#offsetMs = result.stat.mtime - this.#session.clock.mono()
    return result.stat.mtime
  }

  /**
   * Forgets the first items as far as other processes have replaced them.
   *
   * @returns The first item that is left; `undefined` if it is not the one for which the timer was set.
   */
  #dropGone(): Delayed | undefined {
    const awaited = this.#inOrder.first()
    let first = awaited
    while (first !== undefined && !isThere(this.#session, first.path, first.czxid)) {
      this.delete(first.item.name)
      first = this.#inOrder.first()
    }
    return first === awaited ? first : undefined
  }

  async #replaceUntil(now: number): Promise<void> {
    for (;;) {
      const batch: Delayed[] = []
      while (batch.length < BATCH_MAX && (this.#inOrder.first()?.dueAt ?? Infinity) <= now) {
        batch.push(this.#inOrder.shift() as Delayed)
      }
      if (batch.length === 0) return
      const results = await Promise.allSettled(batch.map((delayed) => this.#replace(delayed)))
      for (const result of results) if (result.status === 'rejected') throw result.reason
    }
  }

  async #replace(delayed: Delayed): Promise<void> {
    const { item, path, czxid } = delayed
    try {
      const data = await this.#fetch(delayed)
      if (data !== undefined) {
        const ops = [
          checkSameZnode(path, czxid),
          op.delete(path),
          itemCreation(this.#queue, item, data, czxid),
        ]
        await this.#session.patient.multi(ops).catch(unlessGone)
      }
      this.delete(item.name)
    } catch (error) {
      if (this.#byName.get(item.name) === delayed) this.#inOrder.add(delayed)
      throw error
    }
  }

  /** @returns `undefined` if the item is gone. */
  async #fetch({ path, czxid }: Delayed): Promise<Buffer | undefined> {
    const found = await fetchZnode(this.#session, path)
    return found?.stat.czxid === czxid ? found.data : undefined
  }

  #end(): void {
    if (this.#isOver) return
    this.#isOver = true
    if (this.#timer !== undefined) this.#session.clock.clearTimer(this.#timer)
    this.#session.off('state', this.#onState)
    this.#forget()
  }
}

function compare(left: Delayed, right: Delayed): number {
  return left.dueAt - right.dueAt || left.czxid - right.czxid
}
