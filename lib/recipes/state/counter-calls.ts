/**
 * The unanswered calls of one session for one counter. They take effect in their order, with one write at a time.
 * Consecutive additions share a write, and each gets the sum that it would have got alone.
 */
import { Deferred } from '../../app/api/deferred.js'
import { microtask } from '../../app/api/microtask.js'
import { outcomeUnknown } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { rejectCall } from '../common/endings.js'
import { PerPath } from '../common/per-path.js'

/**
 * The sum, or why nothing was added. `overtaken`: another process has changed the number first. `unqueued`: the queue of
 * additions has not taken it.
 */
export type Attempt = number | 'overtaken' | 'unqueued' | undefined

/** The reads and writes of one `Counter`. */
export interface CounterZnode {
  readonly session: Coordinator
  readonly path: string
  /**
   * Makes one attempt to add. `choose` gets the present value, and returns what to add.
   *
   * @param last The outcome of the attempt before this one.
   * @param signal Ends the read of a client.
   */
  readonly tryAdd: (
    choose: (value: number) => Addition,
    last: Attempt,
    signal: AbortSignal | undefined,
  ) => Promise<Attempt>
  readonly overwrite: (value: number, signal: AbortSignal | undefined) => Promise<void>
}

export interface Addition {
  readonly amount: number
  readonly signal: AbortSignal | undefined
}

export interface CounterCall extends Addition {
  readonly kind: 'add' | 'set'
  readonly znode: CounterZnode
}

interface Pending {
  readonly call: CounterCall
  readonly answer: Deferred<number | undefined>
}

const all = new PerPath<CounterCalls>()

/** Resolves with the sum for an `add`, and with `undefined` for a `set`. */
export function callCounter(call: CounterCall): Promise<number | undefined> {
  const { session, path } = call.znode
  return (all.get(session, path) ?? new CounterCalls(session, path)).push(call)
}

class CounterCalls {
  /** In the order of the calls. */
  readonly #pending = new Set<Pending>()
  /** The calls of the write that is on its way. */
  readonly #sent = new Set<Pending>()
  /** The signal of that write. Only a signal that all its calls have may withdraw it. */
  #signal: AbortSignal | undefined
  #last: Attempt

  constructor(session: Coordinator, path: string) {
    const stops = [all.set(session, path, this), session.jobs.begin({ name: `a write to ${path}` })]
    microtask(() => void this.#run(stops))
  }

  push(call: CounterCall): Promise<number | undefined> {
    const { signal } = call
    const answer = new Deferred<number | undefined>(signal, (reason) =>
      this.#abort(pending, reason),
    )
    const pending: Pending = { call, answer }
    this.#pending.add(pending)
    if (signal?.aborted === true) this.#reject(pending, signal.reason)
    return answer.promise
  }

  /** Never rejects. The loop also visits the calls that are made while it runs. */
  async #run(stops: readonly (() => void)[]): Promise<void> {
    for (const first of this.#pending) while (this.#pending.has(first)) await this.#write(first)
    for (const stop of stops) stop()
  }

  async #write(first: Pending): Promise<void> {
    const { kind, znode, amount, signal } = first.call
    this.#sent.add(first)
    this.#signal = signal
    try {
      if (kind === 'add') {
        const choose = (value: number): Addition => this.#choose(first.call, value)
        this.#last = await znode.tryAdd(choose, this.#last, signal)
        if (typeof this.#last === 'number') this.#resolveAdditions(this.#last)
        else this.#signal?.throwIfAborted()
      } else {
        await znode.overwrite(amount, signal)
        this.#resolve(first, undefined)
      }
    } catch (error) {
      for (const pending of this.#sent) this.#reject(pending, error)
    }
    this.#sent.clear()
  }

  /** Takes the first addition, and those after it while their sums are safe. The first one's sum is safe or refused. */
  #choose(first: CounterCall, value: number): Addition {
    let amount = 0
    for (const pending of this.#pending) {
      const { call } = pending
      const next = amount + call.amount
      const isSafe = Number.isSafeInteger(next) && Number.isSafeInteger(value + next)
      // The path differs in another namespace, which has its own queue of additions.
      if (!isSafe || call.kind !== 'add' || call.znode.path !== first.znode.path) break
      if (call.signal !== first.signal) this.#signal = undefined
      this.#sent.add(pending)
      amount = next
    }
    const isRefused = !Number.isSafeInteger(value + first.amount)
    return { amount: isRefused ? first.amount : amount, signal: this.#signal }
  }

  /**
   * Another process may have changed the value before this write, so that a sum between the first and the last is not
   * safe. That addition then counts after the others. One of the remaining additions always fits, because all do together.
   */
  #resolveAdditions(sum: number): void {
    let amount = 0
    for (const { call } of this.#sent) amount += call.amount
    let value = sum - amount
    while (this.#sent.size > 0) {
      for (const pending of this.#sent) {
        if (!Number.isSafeInteger(value + pending.call.amount)) continue
        value += pending.call.amount
        this.#sent.delete(pending)
        this.#resolve(pending, value)
      }
    }
  }

  /** An aborted call is not part of a further attempt. */
  #abort(pending: Pending, reason: unknown): void {
    if (!this.#sent.has(pending)) this.#reject(pending, reason)
    else if (this.#signal === undefined)
      this.#reject(pending, outcomeUnknown('aborted after it was sent', reason))
  }

  #resolve(pending: Pending, sum: number | undefined): void {
    this.#pending.delete(pending)
    pending.answer.resolve(sum)
  }

  #reject(pending: Pending, error: unknown): void {
    const { call, answer } = pending
    this.#pending.delete(pending)
    rejectCall(answer, call.znode.session, call.signal, error)
  }
}
