/**
 * A number to which several processes add. The data of the znode is a decimal, so that people and other clients can
 * read it.
 *
 * @see org.apache.curator.framework.recipes.atomic.DistributedAtomicLong, …shared.SharedCount
 */
import { codeOf } from '../../core/base/kind.js'
import { badArguments, checkOptions, checkPath, describe } from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { inTurn } from '../common/per-path.js'
import { createParents } from '../common/requests.js'
import { writing } from '../common/endings.js'
import type { Stat } from '../common/persistent-watch.js'
import { addThroughQueue, isShared, unsafe } from './shared-number.js'
import type { Count } from './shared-number.js'

/** An empty string counts as 0, because another program may create the znode without data. */
const DECIMAL = /^(-?\d+)?$/

/**
 * Guarantees: each `add` counts exactly once, also under contention and after crashes. It is a compare-and-set by
 * version, and each write has one known outcome. So a caller need not guess whether the addition was counted, as with
 * Curator's `succeeded()`. The outcome is unknown (`OUTCOME_UNKNOWN`) only if `signal` was aborted, or the session or
 * the replica has ended.
 *
 * Processes that add at the same time use a queue below `/counters` and take turns.
 *
 * Not guaranteed: that `value` includes the latest writes of other processes; call `await session.patient.sync()` first. If the
 * znode is deleted, the count starts at 0 again.
 */
export class Counter {
  readonly path: string
  readonly #session: Coordinator

  /** @throws TypeError (`BAD_ARGUMENTS`) for an invalid path. */
  constructor(session: Coordinator, path: string) {
    checkPath(path)
    this.path = path
    this.#session = session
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
    return writing(this.#session, this.path, options?.signal, this.#add(n, options))
  }

  async #add(n: number, options: RequestOptions | undefined): Promise<number> {
    checkOptions(options, ['signal'])
    checkCount('the number to add', n)
    return inTurn(this.#session, this.path, options?.signal, () => this.#count(n, options?.signal))
  }

  /** Replaces the value. */
  set(value: number, options?: RequestOptions): Promise<void> {
    return writing(this.#session, this.path, options?.signal, this.#set(value, options))
  }

  async #set(value: number, options: RequestOptions | undefined): Promise<void> {
    checkOptions(options, ['signal'])
    checkCount('a count', value)
    await inTurn(this.#session, this.path, options?.signal, () =>
      this.#overwrite(value, options?.signal),
    )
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

  async #count(n: number, signal: AbortSignal | undefined): Promise<number> {
    const session = this.#session
    for (;;) {
      signal?.throwIfAborted()
      const { value, stat } = this.#read()
      const sum = value + n
      if (!Number.isSafeInteger(sum)) throw unsafe(value, n)
      if (stat === null) {
        if (await this.#create(sum, signal)) return sum
        continue
      }
      const { czxid } = stat
      if (!isShared({ session, czxid }) && (await this.#replace(stat, sum, signal))) return sum
      const tally = { session, path: this.path, czxid, read: () => this.#read() }
      const counted = await addThroughQueue(tally, n, signal)
      if (counted !== undefined) return counted
    }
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
