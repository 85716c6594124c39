/** One `consume` call in one session. It claims items while it has room, locks each, and gives it to the consumer. */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import { handled } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { DefaultSession } from '../../app/session/any-session.js'
import { PerPath, Users } from '../common/per-path.js'
import { abortable } from '../common/requests.js'
import type { LateResults } from './late-results.js'
import { claimItem } from './queue-index.js'
import type { Claim } from './queue-index.js'
import type { QueueItem } from './queue-item.js'
import { lockItem } from './queue-taking.js'
import { Retries } from './retries.js'
import type { RetryRules, Step } from './retries.js'

/** Processes an item. The item is removed when the returned promise has resolved. */
export type Consumer<S extends Coordinator = DefaultSession> = (
  data: Buffer,
  item: QueueItem<S>,
) => Promise<void> | void

/** Counts the running items of one `consume` call, in all its sessions. Only one caller may wait at a time. */
export class RunningItems {
  #count = 0
  #onEnd: (() => void) | undefined

  begin(): void {
    this.#count += 1
  }

  end(): void {
    this.#count -= 1
    this.#onEnd?.()
  }

  async fewerThan(count: number): Promise<void> {
    while (this.#count >= count) await new Promise<void>((resolve) => (this.#onEnd = resolve))
  }
}

/** The checked arguments of `consume`. */
export interface ConsumePlan {
  readonly queue: string
  readonly consumer: Consumer<Coordinator>
  readonly concurrency: number
  readonly timeoutMs: number | undefined
  readonly rules: RetryRules | undefined
  /** Must not throw. */
  readonly onError: (error: unknown, item: QueueItem<Coordinator>) => void
  readonly late: LateResults
  /** True if the call goes on in the next session. */
  readonly resumes: boolean
  /** When one of these is aborted, no further item begins. */
  readonly signals: readonly AbortSignal[]
}

/** An item whose lock was requested. */
interface Taking {
  readonly claim: Claim
  readonly isAlone: boolean
  readonly locking: Promise<QueueItem<Coordinator> | undefined>
}

export class ConsumeLoop {
  readonly #session: Coordinator
  readonly #plan: ConsumePlan
  readonly #running: RunningItems
  readonly #retries: Retries | undefined
  readonly #ending = new AbortController()
  /** The first error of an item. A consumer can throw `undefined`, so it is wrapped. */
  #failure: { readonly error: unknown } | undefined

  /** @param session A session that does not resume. */
  constructor(session: Coordinator, plan: ConsumePlan, running: RunningItems) {
    this.#session = session
    this.#plan = plan
    this.#running = running
    this.#retries = plan.rules && new Retries(session, plan.rules, plan.onError)
  }

  /** Rejects after the running items have ended, unless the call goes on in the next session. */
  async run(): Promise<never> {
    const { queue, signals, concurrency, resumes } = this.#plan
    for (const signal of signals) signal.throwIfAborted()
    const stops = signals.map((signal) => onAbort(signal, () => this.#ending.abort(signal.reason)))
    const admission = admissions.ensure(
      this.#session,
      queue,
      (forget) => new Admission(this.#session, forget),
    )
    stops.push(admission.users.add())
    try {
      for (;;) {
        await this.#running.fewerThan(concurrency)
        await this.#begin(await claimItem(this.#session, queue, [this.#ending.signal]), admission)
      }
    } catch (error) {
      if (!resumes || this.#session.state !== 'expired') await this.#running.fewerThan(1)
      throw this.#failure === undefined ? error : this.#failure.error
    } finally {
      for (const stop of stops) stop()
      this.#retries?.end()
    }
  }

  /** Resolves when the item has begun. */
  async #begin(claim: Claim, admission: Admission): Promise<void> {
    const { signal } = this.#ending
    const step = this.#retries?.stepBeforeLock(claim)
    const end = await admission.admit(step === 'runAlone', signal).catch((reason: unknown) => {
      claim.giveBack()
      throw reason
    })
    this.#running.begin()
    void this.#work(this.#lock(claim, step, admission), admission)
      .catch((error: unknown) => this.#fail(error))
      .finally(() => {
        end()
        this.#running.end()
      })
  }

  #fail(error: unknown): void {
    const { signal } = this.#ending
    if (!signal.aborted || error !== signal.reason) this.#failure ??= { error }
    this.#ending.abort()
  }

  /**
   * Processes one item after the other, while items are free. The removal of an item and the lock of the next one share a
   * round trip. They are two requests, because the removal must not fail if another process locks that item first.
   */
  async #work(first: Taking, admission: Admission): Promise<void> {
    for (let taking: Taking | undefined = first; taking !== undefined;) {
      const item = await taking.locking
      const isProcessed = item !== undefined && (await this.#process(item, taking.isAlone))
      const removal = isProcessed && item.held ? item.done() : undefined
      taking = this.#lockNext(taking.claim, removal !== undefined, admission)
      try {
        await removal
      } catch (error) {
        // NO_NODE: another client has deleted the item.
        if (codeOf(error) === 'NO_NODE') continue
        this.#fail(error)
        await (await taking?.locking)?.requeue()
        return
      }
      // A write before the removal may have put a more urgent item. `run` claims that one.
      if (taking?.claim.isOvertaken() === true) {
        const next = await taking.locking
        return void next?.requeue().catch((error: unknown) => this.#fail(error))
      }
    }
  }

  #lockNext(last: Claim, isLeaving: boolean, admission: Admission): Taking | undefined {
    if (this.#ending.signal.aborted || admission.isReserved) return undefined
    const claim = last.next(isLeaving)
    if (claim === undefined) return undefined
    const step = this.#retries?.stepBeforeLock(claim)
    if (step !== 'runAlone') return this.#lock(claim, step, admission)
    // `run` claims it again, and waits until the other items have ended.
    claim.giveBack()
    return undefined
  }

  #lock(claim: Claim, step: Step | undefined, admission: Admission): Taking {
    const isAlone =
      step === 'runAlone' || (this.#plan.concurrency === 1 && admission.users.count === 1)
    const marking = step === 'run' || step === 'runAlone' ? { isAlone } : undefined
    return { claim, isAlone, locking: handled(lockItem(claim, this.#ending.signal, marking)) }
  }

  /** @returns true if the consumer has resolved. */
  async #process(item: QueueItem<Coordinator>, isAlone: boolean): Promise<boolean> {
    const retries = this.#retries
    const { late } = this.#plan
    if (late.takeSuccess(item.place)) return true
    if (retries !== undefined && !(await retries.prepare(item, isAlone))) return false
    if (!item.held) return false
    try {
      await this.#callConsumer(item)
      const lapse = item.lapse()
      if (lapse === 'unnoticed') await this.#unlessEnding(late.onSuccess(item.place))
      // A consumer that stops at a loss may just return.
      if (lapse === 'noticeable') await this.#unlessEnding(late.onFailure(item.place))
      return true
    } catch (error) {
      const hasLapsed = item.lapse() !== undefined
      this.#plan.onError(error, item)
      if (hasLapsed) await this.#unlessEnding(late.onFailure(item.place))
      if (retries !== undefined) {
        await retries.fail(item, error)
        return false
      }
      // To throw is a normal way to stop the work on a lost item.
      if (this.#plan.resumes && !item.held && item.lost.aborted) return false
      // This `consume` must not claim the item that it gives back.
      this.#ending.abort()
      await item.requeue()
      throw error
    }
  }

  /** Without a leader, the end of `consume` must not wait for that write. */
  #unlessEnding(writing: Promise<void>): Promise<void> {
    return abortable(writing, this.#ending.signal).catch(() => undefined)
  }

  /** After the timeout it rejects without waiting for the consumer, because that may never end. */
  #callConsumer(item: QueueItem<Coordinator>): Promise<void> | void {
    const { consumer, timeoutMs } = this.#plan
    if (timeoutMs === undefined) return consumer(item.data, item)
    const { clock } = this.#session
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(timeoutMs, () => {
        const error = timeoutError(timeoutMs)
        reject(error)
        item.interrupt(error)
      })
      // The timer must not keep a process alive that has closed its session.
      item.onLost((reason) => {
        if (codeOf(reason) === 'SESSION_CLOSED') clock.clearTimer(timer)
      })
      const call = async (): Promise<void> => consumer(item.data, item)
      void call()
        .then(resolve, reject)
        .finally(() => clock.clearTimer(timer))
    })
  }
}

function timeoutError(timeoutMs: number): Error {
  const error = new Error(`the consumer has not finished within its timeout of ${timeoutMs} ms`)
  return Object.assign(error, { name: 'TimeoutError', code: 'ETIMEDOUT' })
}

const admissions = new PerPath<Admission>()

/**
 * Decides which items of a queue one session may process at the same time, in all its `consume` calls. Any number may run
 * together, but an item can ask to run alone. If the process then dies, no other item was the cause.
 */
class Admission {
  /** The `consume` calls. */
  readonly users: Users
  #running = 0
  #isReserved = false
  readonly #wakers: (() => void)[] = []

  constructor(session: Coordinator, forget: () => void) {
    this.users = new Users(session, forget)
  }

  /** True while an item runs alone or waits for that. No other item may begin then. */
  get isReserved(): boolean {
    return this.#isReserved
  }

  /**
   * Waits until an item may begin.
   *
   * @returns The function to call when the item has ended.
   * @throws `signal.reason` if the signal is aborted.
   */
  async admit(isAlone: boolean, signal: AbortSignal): Promise<() => void> {
    while (this.#isReserved) await this.#change(signal)
    this.#isReserved = isAlone
    this.#running += 1
    const end = (): void => {
      this.#running -= 1
      if (isAlone) this.#isReserved = false
      for (const wake of this.#wakers.splice(0)) wake()
    }
    try {
      while (isAlone && this.#running > 1) await this.#change(signal)
    } catch (reason) {
      end()
      throw reason
    }
    return end
  }

  #change(signal: AbortSignal): Promise<void> {
    const change = new Promise<void>((resolve) => this.#wakers.push(resolve))
    return abortable(change, signal)
  }
}
