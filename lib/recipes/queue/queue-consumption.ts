/** One `consume` call in one session. It claims items while it has room, locks each, and gives it to the consumer. */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator, DefaultSession } from '../../app/session/coordinator.js'
import { Company } from './queue-company.js'
import { claimItem } from './queue-index.js'
import type { Claim } from './queue-index.js'
import type { QueueItem } from './queue-item.js'
import { lockItem } from './queue-taking.js'
import { Retries } from './retries.js'
import type { RetryRules } from './retries.js'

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
  /** True if the call goes on in the next session. */
  readonly resumes: boolean
  /** When one of these is aborted, no further item begins. */
  readonly signals: readonly AbortSignal[]
}

export class Consumption {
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
    this.#retries = plan.rules && new Retries(session, plan.rules)
  }

  /** Rejects after the running items have ended, unless the call goes on in the next session. */
  async run(): Promise<never> {
    const { queue, signals, concurrency, resumes } = this.#plan
    for (const signal of signals) signal.throwIfAborted()
    const stops = signals.map((signal) => onAbort(signal, () => this.#ending.abort(signal.reason)))
    const company = Company.join(this.#session, queue)
    try {
      for (;;) {
        await this.#running.fewerThan(concurrency)
        await this.#begin(await claimItem(this.#session, queue, [this.#ending.signal]), company)
      }
    } catch (error) {
      if (!resumes || this.#session.state !== 'expired') await this.#running.fewerThan(1)
      throw this.#failure === undefined ? error : this.#failure.error
    } finally {
      for (const stop of stops) stop()
      company.leave()
      this.#retries?.end()
    }
  }

  /** Resolves when the item has begun. */
  async #begin(claim: Claim, company: Company): Promise<void> {
    const { signal } = this.#ending
    const step = this.#retries?.stepBeforeLock(claim)
    const end = await company.admit(step === 'runAlone', signal).catch((reason: unknown) => {
      claim.giveBack()
      throw reason
    })
    const isAlone = step === 'runAlone' || (this.#plan.concurrency === 1 && company.consumers === 1)
    this.#running.begin()
    void this.#process(claim, step === 'run' || step === 'runAlone', isAlone)
      .catch((error: unknown) => {
        if (!signal.aborted || error !== signal.reason) this.#failure ??= { error }
        this.#ending.abort()
      })
      .finally(() => {
        end()
        this.#running.end()
      })
  }

  async #process(claim: Claim, isMarked: boolean, isAlone: boolean): Promise<void> {
    const retries = this.#retries
    const item = await lockItem(claim, this.#ending.signal, isMarked ? { isAlone } : undefined)
    if (item === undefined) return
    if (retries !== undefined && !(await retries.prepare(item, isAlone))) return
    if (!item.held) return
    try {
      await this.#callConsumer(item)
    } catch (error) {
      if (retries !== undefined) return retries.fail(item, error)
      // To throw is a normal way to stop the work on a lost item.
      if (this.#plan.resumes && !item.held && item.lost.aborted) return
      // This `consume` must not claim the item that it gives back.
      this.#ending.abort()
      await item.requeue()
      throw error
    }
    if (item.held) await item.done().catch(unlessDeleted)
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
      onAbort(item.lost, () => {
        if (codeOf(item.lost.reason) === 'SESSION_CLOSED') clock.clearTimer(timer)
      })
      const call = async (): Promise<void> => consumer(item.data, item)
      void call()
        .then(resolve, reject)
        .finally(() => clock.clearTimer(timer))
    })
  }
}

/** Ignores that another client has deleted the item. */
function unlessDeleted(error: unknown): void {
  if (codeOf(error) !== 'NO_NODE') throw error
}

function timeoutError(timeoutMs: number): Error {
  const error = new Error(`the consumer has not finished within its timeout of ${timeoutMs} ms`)
  return Object.assign(error, { name: 'TimeoutError', code: 'ETIMEDOUT' })
}
