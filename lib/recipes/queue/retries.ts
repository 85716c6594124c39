/**
 * Repeats the processing of queue items after a failure. An item is tried again after a delay, which doubles with each
 * failure. After the last attempt it becomes a dead letter.
 *
 * Each failure writes the item's data again. So the item's version is the number of failures, and its mtime is the time
 * of the latest one.
 *
 * During the delay the process keeps the lock of the item, and writes that lock's data once (`isKept`). If the process dies, the next one that locks the item waits
 * for the rest of the delay. A process that runs an earlier release of Vivarium sees an ordinary locked item.
 *
 * An item also becomes a dead letter when too many processes have died on it (queue-mark.ts). A death leaves a mark on
 * every item that was running. So an item has its last chance alone, and only a death alone makes it a dead letter.
 */
import { codeOf } from '../../core/base/kind.js'
import { badArguments, checkDuration, describe } from '../../app/api/arguments.js'
import { checkSameZnode, op } from '../../app/api/op.js'
import type { TimerHandle } from '../../app/session/port.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { leave } from '../common/entry.js'
import { fetchStat, peekStat } from '../common/reads.js'
import { multiInFolders } from './queue-folders.js'
import type { Claim } from './queue-index.js'
import type { QueueItem } from './queue-item.js'
import { countSurvivors, fetchWasAlone, wasAlone } from './queue-mark.js'
import type { Stat } from '../common/persistent-watch.js'
import { withReserve } from '../common/reserve.js'

const DELAY_MS = 1000
const DELAY_MS_MAX = 3_600_000
const DEATHS = 5

export interface RetryOptions {
  /** The number of attempts before an item becomes a dead letter. Default: the first failure ends `consume`. */
  readonly attempts?: number | undefined
  /** The delay in ms before the second attempt. Each later delay is twice as long, up to an hour. Default: 1,000. */
  readonly retryDelay?: number | undefined
  /** The number of processes that may die on an item before it becomes a dead letter, or `Infinity`. Default: 5. */
  readonly deaths?: number | undefined
}

/** The checked `RetryOptions`. */
export interface RetryRules {
  readonly attempts: number
  readonly delayMs: number
  readonly deaths: number
}

/** What must happen next with an item. */
export type Step = 'run' | 'runAlone' | 'wait' | 'bury'

/** Called when deaths have made an item a dead letter. */
type OnDeadly = (error: Error, item: QueueItem<Coordinator>) => void

interface KeptLock {
  readonly path: string
  readonly czxid: number
}

interface History {
  /** The number of earlier failures. */
  readonly failures: number
  /** The time in ms since the latest failure. */
  readonly idleMs: number
}

/** @returns `undefined` without the option `attempts`. */
export function retryRules(options: RetryOptions | undefined): RetryRules | undefined {
  const { attempts, retryDelay, deaths } = options ?? {}
  if (attempts === undefined) {
    if (retryDelay === undefined && deaths === undefined) return undefined
    const name = retryDelay === undefined ? 'deaths' : 'retryDelay'
    throw badArguments(`option '${name}' needs the option 'attempts'`)
  }
  checkCount('attempts', attempts)
  if (deaths !== undefined && deaths !== Infinity) checkCount('deaths', deaths)
  if (retryDelay !== undefined) checkDuration('retryDelay', retryDelay, 0, DELAY_MS_MAX)
  return { attempts, delayMs: retryDelay ?? DELAY_MS, deaths: deaths ?? DEATHS }
}

/** True for the lock of an item that awaits a retry. The item of any other lock is running. */
export function isKept(lock: Pick<Stat, 'version'>): boolean {
  return lock.version > 0
}

export function checkCount(name: string, value: number): void {
  if (Number.isInteger(value) && value >= 1) return
  throw badArguments(`option '${name}' must be a positive integer, not ${describe(value)}`)
}

export class Retries {
  readonly #session: Coordinator
  readonly #rules: RetryRules
  readonly #onDeadly: OnDeadly
  /** The locks of the items that await a retry, each with the timer that deletes it. */
  readonly #kept = new Map<KeptLock, TimerHandle>()

  constructor(session: Coordinator, rules: RetryRules, onDeadly: OnDeadly) {
    this.#onDeadly = onDeadly
    this.#session = session
    this.#rules = rules
  }

  /**
   * Estimates the step by this process's state and clock. A client knows only the names of the marks. `prepare` corrects
   * the estimate.
   */
  stepBeforeLock(claim: Claim): Step {
    const deaths = claim.marks()
    const session = this.#session
    const stat = peekStat(session, claim.item.path)
    const history = stat ? historyIn(stat, session.clock.wall()) : { failures: 0, idleMs: 0 }
    const isDeadly =
      deaths.length >= this.#rules.deaths && deaths.some((mark) => wasAlone(session, mark))
    const step = this.#step(history, deaths, isDeadly)
    // This clock may be behind the leader's. After the lock it is too late to ask for a run alone.
    return step === 'wait' && this.#isLastChance(deaths) ? 'runAlone' : step
  }

  /**
   * Deals with a locked item that must not run now: it buries the item, keeps it until its delay is over, or gives it
   * back.
   *
   * @returns true if the item can be processed. It then has its mark.
   */
  async prepare(item: QueueItem<Coordinator>, isAlone: boolean): Promise<boolean> {
    if (!item.held) return false
    const { place } = item
    const { claim, mark } = place
    const deaths = claim.marks().filter((path) => path !== mark.path)
    const isDeadly =
      deaths.length >= this.#rules.deaths && (await fetchWasAlone(this.#session, deaths))
    if (!item.held) return false
    const step = this.#step(place, deaths, isDeadly)
    if (step === 'run' || (step === 'runAlone' && isAlone)) {
      if (mark.isSet) return true
      const ops = [checkSameZnode(place.lock, place.token), mark.set(isAlone)]
      const marking = withReserve(claim.queue, (reserving) =>
        multiInFolders(this.#session, [...ops, ...reserving], claim.item.isTemporary),
      )
      await this.#orRequeue(item, marking)
      return true
    }
    mark.remove()
    if (step === 'wait') this.#awaitRest(item)
    else if (step === 'bury') await this.#buryDeadly(item, deaths)
    else await item.requeue()
    return false
  }

  /** Counts a failure. Does nothing if the lock is lost, because another process may have the item by now. */
  async fail(item: QueueItem<Coordinator>, error: unknown): Promise<void> {
    if (!item.held) return
    const isLast = item.attempt >= this.#rules.attempts
    await this.#orRequeue(item, isLast ? item.bury(error) : this.#count(item))
  }

  /** Unlocks all items that await a retry. The next process that takes such an item waits for the rest of its delay. */
  end(): void {
    const isOpen = this.#session.endReason === undefined
    for (const [lock, timer] of this.#kept) {
      this.#session.clock.clearTimer(timer)
      if (isOpen) void this.#unlock(lock)
    }
  }

  async #buryDeadly(item: QueueItem<Coordinator>, marks: readonly string[]): Promise<void> {
    const survivors = await countSurvivors(this.#session, marks)
    if (!item.held) return
    const reason = deadly(marks.length, survivors)
    const burying = item.bury(reason).then(() => this.#onDeadly(new Error(reason), item))
    await this.#orRequeue(item, burying)
  }

  #awaitRest(item: QueueItem<Coordinator>): void {
    const { lock, token } = item.place
    const ops = [checkSameZnode(lock, token), op.setData(lock, '')]
    this.#session.patient.multi(ops).catch(() => undefined)
    if (item.surrender()) this.#keep(item, this.#restMs(item.place))
  }

  /** @param deaths The marks that other sessions have left. */
  #step(history: History, deaths: readonly string[], isDeadly: boolean): Step {
    if (isDeadly) return 'bury'
    if (this.#restMs(history) > 0) return 'wait'
    return this.#isLastChance(deaths) ? 'runAlone' : 'run'
  }

  #isLastChance(deaths: readonly string[]): boolean {
    return deaths.length >= Math.max(this.#rules.deaths - 1, 1)
  }

  #restMs({ failures, idleMs }: History): number {
    if (failures === 0 || this.#rules.delayMs === 0) return 0
    return Math.min(this.#rules.delayMs * 2 ** (failures - 1), DELAY_MS_MAX) - idleMs
  }

  /** The item is not held from the request on, because `cancel` can remove it before the answer is here. */
  async #count(item: QueueItem<Coordinator>): Promise<void> {
    const { lock, token, mark } = item.place
    const data = item.storedData()
    const endJob = this.#session.jobs.begin({ name: `the item ${item.path}` })
    try {
      await mark.removeWith((unmarking) => {
        const answer = this.#session.patient.multi([
          checkSameZnode(lock, token),
          op.setData(item.path, data),
          op.setData(lock, ''),
          ...unmarking,
        ])
        item.surrender()
        return answer
      })
    } finally {
      endJob()
    }
    this.#keep(item, this.#restMs({ failures: item.attempt, idleMs: 0 }))
  }

  /** Gives the item back if the write fails. */
  async #orRequeue(item: QueueItem<Coordinator>, write: Promise<unknown>): Promise<void> {
    try {
      await write
    } catch (failure) {
      await item.requeue()
      // Go on if another client has deleted the item (NO_NODE), or if the replica has diverged and refuses reads
      // (CONNECTION_LOSS).
      if (codeOf(failure) !== 'NO_NODE' && codeOf(failure) !== 'CONNECTION_LOSS') throw failure
    }
  }

  /** Keeps only the lock. Thousands of items may wait, and an ownership for each would make the session's end slow. */
  #keep(item: QueueItem<Coordinator>, ms: number): void {
    if (this.#session.endReason !== undefined) return
    const lock = { path: item.place.lock, czxid: item.place.token }
    const timer = this.#session.clock.setTimer(ms, () => void this.#unlock(lock))
    this.#kept.set(lock, timer)
  }

  /** Reads the lock first, because Apache ZooKeeper cannot check its czxid. Never rejects. */
  async #unlock(lock: KeptLock): Promise<void> {
    const { path, czxid } = lock
    this.#kept.delete(lock)
    const stat = await fetchStat(this.#session, path).catch(() => ({ czxid }))
    if (stat?.czxid === czxid) await leave(this.#session, path, czxid).catch(() => undefined)
  }
}

function deadly(marks: number, survivors: number): string {
  if (survivors === 0)
    return `${marks === 1 ? '1 process has' : `${marks} processes have`} died while processing this item`
  const sessions = marks === 1 ? '1 session has' : `${marks} sessions have`
  return `${sessions} expired while processing this item. In ${survivors} of these cases the process is known to have lived on: it was blocked or cut off for longer than 'sessionTimeout'`
}

/**
 * Returns the number of earlier failures of an item, and the time since the latest one.
 *
 * @param now The result is exact for the ctime of the item's new lock, because that is from the leader's clock too.
 */
export function historyIn({ version, mtime }: Stat, now: number): History {
  return { failures: version, idleMs: Math.max(now - mtime, 0) }
}
