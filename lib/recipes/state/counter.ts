/**
 * A number to which several processes add. The data of the znode is a decimal, so that people and other clients can
 * read it.
 *
 * @see org.apache.curator.framework.recipes.atomic.DistributedAtomicLong, …shared.SharedCount
 */
import { codeOf } from '../../core/base/kind.js'
import { badArguments, checkPath, checkRequestOptions, describe } from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { createParents } from '../common/requests.js'
import { quiet } from '../common/endings.js'
import type { Stat } from '../common/persistent-watch.js'
import { callCounter } from './counter-calls.js'
import type { Addition, Attempt, CounterZnode } from './counter-calls.js'
import { addThroughQueue, isShared } from './shared-number.js'
import type { Count } from './shared-number.js'

/** An empty string counts as 0, because another program may create the znode without data. */
const DECIMAL = /^(-?\d+)?$/

/**
 * Guarantees: each `add` counts exactly once, also under contention and after crashes. It is a compare-and-set by
 * version, and each write has one known outcome. So a caller need not guess whether the addition was counted, as with
 * Curator's `succeeded()`. The outcome is unknown (`OUTCOME_UNKNOWN`) only if `signal` was aborted, or the session or
 * the replica has ended.
 *
 * Concurrent calls of one session share a write. Processes that add at the same time use a queue below `/counters` and take turns.
 *
 * Not guaranteed: that `value` includes the latest writes of other processes; call `await session.patient.sync()` first. If the
 * znode is deleted, the count starts at 0 again.
 */
export class Counter {
  readonly path: string
  readonly #session: Coordinator
  readonly #znode: CounterZnode

  /** @throws TypeError (`BAD_ARGUMENTS`) for an invalid path. */
  constructor(session: Coordinator, path: string) {
    checkPath(path)
    this.path = path
    this.#session = session
    this.#znode = {
      session,
      path,
      tryAdd: (choose, last) => this.#tryAdd(choose, last),
      overwrite: (value, signal) => this.#overwrite(value, signal),
    }
  }

  /**
   * The value in the local state; 0 if the znode does not exist.
   *
   * @throws ZooKeeperError `BAD_DATA` if the data is not a safe integer.
   * @throws The error of `session.getDataSync` if the read fails, for example after the session has ended.
   */
  get value(): number {
    return this.#read().value
  }

  /**
   * @returns The sum.
   * @throws TypeError (`BAD_ARGUMENTS`) if `n` or the sum is not a safe integer; then the count is unchanged.
   */
  add(n: number, options?: RequestOptions): Promise<number> {
    return this.#call('add', n, options) as Promise<number>
  }

  /** Replaces the value. */
  set(value: number, options?: RequestOptions): Promise<void> {
    return this.#call('set', value, options) as Promise<void>
  }

  #call(
    kind: 'add' | 'set',
    amount: number,
    options: RequestOptions | undefined,
  ): Promise<unknown> {
    try {
      checkRequestOptions(options)
      checkCount(kind === 'add' ? 'the number to add' : 'a count', amount)
      return callCounter({ kind, amount, signal: options?.signal, znode: this.#znode })
    } catch (error) {
      return quiet(this.#session, options?.signal, Promise.reject(error))
    }
  }

  async #overwrite(value: number, signal: AbortSignal | undefined): Promise<void> {
    for (;;) {
      try {
        await this.#session.patient.setData(this.path, String(value), -1, { signal })
        return
      } catch (error) {
        if (codeOf(error) !== 'NO_NODE') throw error
      }
      if (await this.#create(value, signal)) return
    }
  }

  async #tryAdd(choose: (value: number) => Addition, last: Attempt): Promise<Attempt> {
    const session = this.#session
    const { value, stat } = this.#read()
    const { amount, signal } = choose(value)
    const sum = value + amount
    if (!Number.isSafeInteger(sum)) {
      throw badArguments(
        `cannot add ${amount} to the counter's value ${value}: the sum is not a safe integer`,
      )
    }
    if (stat === null) return (await this.#create(sum, signal)) ? sum : undefined
    const { czxid } = stat
    if (last !== 'overtaken' && !isShared({ session, czxid }))
      return (await this.#replace(stat, sum, signal)) ? sum : 'overtaken'
    const tally = { session, path: this.path, czxid, read: () => this.#read() }
    return addThroughQueue(tally, amount, signal)
  }

  async #replace(
    { version }: Stat,
    value: number,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    try {
      await this.#session.patient.setData(this.path, String(value), version, { signal })
      return true
    } catch (error) {
      if (codeOf(error) === 'BAD_VERSION' || codeOf(error) === 'NO_NODE') return false
      throw error
    }
  }

  async #create(value: number, signal: AbortSignal | undefined): Promise<boolean> {
    try {
      await this.#session.patient.create(this.path, String(value), { signal })
      return true
    } catch (error) {
      if (codeOf(error) === 'NODE_EXISTS') return false
      if (codeOf(error) !== 'NO_NODE') throw error
    }
    await createParents(this.#session, this.path, signal)
    return false
  }

  #read(): Count {
    const stat = this.#session.local.existsSync(this.path)
    if (stat === null) return { value: 0, stat }
    const { data } = this.#session.local.getDataSync(this.path, { encoding: 'utf8' })
    const value = Number(data)
    const isCount = DECIMAL.test(data) && Number.isSafeInteger(value)
    if (isCount) return { value, stat }
    throw refusalError({
      code: 'BAD_DATA',
      message: `the data of the counter ${this.path} is not a safe integer`,
    })
  }
}

function checkCount(what: string, value: unknown): void {
  if (Number.isSafeInteger(value)) return
  throw badArguments(`${what} must be a safe integer, not ${describe(value)}`)
}
