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
import type { Mirror } from '../../app/session/mirror.js'
import { PERMS } from '../../core/protocol/acl.js'
import type { Acl } from '../../core/protocol/acl.js'
import { mirrored, notReady } from '../common/mirrors.js'
import { fetchTexts, unlessGone } from '../common/server-reads.js'
import type { Znode } from '../common/server-reads.js'
import { createParents, replaceData } from '../common/requests.js'
import { checkSession, quiet } from '../common/endings.js'
import type { Stat } from '../common/persistent-watch.js'
import { callCounter } from './counter-calls.js'
import type { Addition, Attempt, CounterZnode } from './counter-calls.js'
import { addThroughQueue, fetchIsShared, inOwnTurn, isShared } from './shared-number.js'
import type { Count } from './shared-number.js'

/** An empty string counts as 0, because another program may create the znode without data. */
const DECIMAL = /^(-?\d+)?$/

/** A service may make a counter for each request, and a replica needs no `close`. */
const dropped = new FinalizationRegistry<Mirror>((mirror) => mirror.release())

/**
 * Guarantees: each `add` counts exactly once, also under contention and after crashes. It is a compare-and-set,
 * and each write has one known outcome. So a caller need not guess whether the addition was counted, as with
 * Curator's `succeeded()`. The outcome is unknown (`OUTCOME_UNKNOWN`) only if `signal` was aborted, or the session or
 * the replica has ended.
 *
 * Concurrent calls of one session share a write. Processes that add at the same time use a queue below `/counters` and take turns.
 *
 * Not guaranteed: that `value` includes the latest writes of other processes; call `await session.patient.sync()` first. If the
 * znode is deleted, the count starts at 0 again.
 *
 * A client keeps a copy of the znode from `ready` until `close`. Only `value` needs it.
 */
export class Counter {
  readonly path: string
  readonly #session: Coordinator
  readonly #znode: CounterZnode
  #mirror: Mirror | undefined
  /** On a client: the czxid at the latest read. It names the queue of additions. */
  #czxid: number | undefined
  /** On a client: the stat with which the znode was last known to be writable for everybody. */
  #open: Stat | undefined

  /** @throws TypeError (`BAD_ARGUMENTS`) for an invalid path. */
  constructor(session: Coordinator, path: string) {
    checkSession(session)
    checkPath(path)
    this.path = path
    this.#session = session
    this.#znode = {
      session,
      path,
      tryAdd: (choose, last, signal) => this.#tryAdd(choose, last, signal),
      overwrite: (value, signal) => this.#overwrite(value, signal),
    }
  }

  /**
   * The value in the local state; 0 if the znode does not exist.
   *
   * @throws ZooKeeperError `BAD_DATA` if the data is not a safe integer.
   * @throws The error of `session.getDataSync` if the read fails, for example after the session has ended.
   * @throws ZooKeeperError `CONNECTION_LOSS` on a client before `ready` and after `close`.
   */
  get value(): number {
    const session = this.#session
    if (!session.hasWholeTree && this.#mirror === undefined)
      throw session.endReason ?? notReady(this.path)
    return this.#read().value
  }

  /** Resolves with a value that includes all additions committed before the call. From then on a client can read `value`. */
  ready(options?: RequestOptions): Promise<number> {
    return quiet(this.#session, options?.signal, this.#ready(options))
  }

  async #ready(options: RequestOptions | undefined): Promise<number> {
    checkRequestOptions(options)
    const session = this.#session
    if (!session.hasWholeTree && this.#mirror === undefined) {
      this.#mirror = session.mirror(this.path, 'znode')
      dropped.register(this, this.#mirror, this.#mirror)
    }
    return mirrored(session, this.path, 'znode', async () => {
      await session.patient.sync(this.path, options)
      return this.#read().value
    })
  }

  /** Drops a client's copy of the znode. `add` and `set` still work. */
  close(): void {
    if (this.#mirror === undefined) return
    dropped.unregister(this.#mirror)
    this.#mirror.release()
    this.#mirror = undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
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

  async #tryAdd(
    choose: (value: number) => Addition,
    last: Attempt,
    first: AbortSignal | undefined,
  ): Promise<Attempt> {
    const session = this.#session
    const fetched = session.hasWholeTree ? undefined : await this.#fetch(first)
    const count = fetched ?? this.#read()
    const { stat } = count
    if (stat === null) return this.#addAlone(count, choose)
    const { czxid } = stat
    if (last !== 'overtaken' && !(fetched?.isShared ?? isShared({ session, czxid })))
      return this.#addAlone(count, choose)
    if (!(await this.#isOpen(stat, first))) {
      const add = async (): Promise<Attempt> =>
        this.#addAlone(session.hasWholeTree ? this.#read() : await this.#fetch(first), choose)
      return inOwnTurn({ session, czxid }, first, add)
    }
    const { amount, signal } = checked(count.value, choose)
    const tally = {
      session,
      path: this.path,
      czxid,
      aversion: stat.aversion,
      read: () => this.#read(),
      parse: (found: Znode<string> | undefined) => this.#parse(found),
    }
    return addThroughQueue(tally, amount, signal)
  }

  async #addAlone({ value, stat }: Count, choose: (value: number) => Addition): Promise<Attempt> {
    const { amount, signal } = checked(value, choose)
    const sum = value + amount
    if (stat === null) return (await this.#create(sum, signal)) ? sum : undefined
    const written = await replaceData(this.#session, this.path, String(sum), stat, signal)
    return written === undefined ? 'overtaken' : sum
  }

  /** True if everybody may write the znode while it has that stat. Only then may one process add for another. */
  async #isOpen({ czxid, aversion }: Stat, signal: AbortSignal | undefined): Promise<boolean> {
    const { scope, hasWholeTree } = this.#session
    if (hasWholeTree)
      return letsAllWrite(scope.core.localState.tree.get(scope.toTreePath(this.path))?.acl ?? [])
    if (this.#open?.czxid === czxid && this.#open.aversion === aversion) return true
    const found = await this.#session.patient.getACL(this.path, { signal }).catch(unlessGone)
    signal?.throwIfAborted()
    if (found?.stat.czxid !== czxid || found.stat.aversion !== aversion) return false
    const isOpen = letsAllWrite(found.acl)
    if (isOpen) this.#open = found.stat
    return isOpen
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
    const { local } = this.#session
    const isThere = local.existsSync(this.path) !== null
    return this.#parse(isThere ? local.getDataSync(this.path, { encoding: 'utf8' }) : undefined)
  }

  /** Reads the znode and its queue of additions from the server. From the second call on, they share a round trip. */
  async #fetch(signal: AbortSignal | undefined): Promise<Count & { readonly isShared: boolean }> {
    const session = this.#session
    for (;;) {
      const czxid = this.#czxid
      const [[found], isShared] = await Promise.all([
        fetchTexts(session, [this.path], signal),
        czxid !== undefined && fetchIsShared({ session, czxid }, signal),
      ])
      signal?.throwIfAborted()
      this.#czxid = found?.stat.czxid
      if (found === undefined || this.#czxid === czxid) return { ...this.#parse(found), isShared }
    }
  }

  #parse(found: Znode<string> | undefined): Count {
    if (found === undefined) return { value: 0, stat: null }
    const { data, stat } = found
    const value = Number(data)
    const isCount = DECIMAL.test(data) && Number.isSafeInteger(value)
    if (isCount) return { value, stat }
    throw refusalError({
      code: 'BAD_DATA',
      message: `the data of the counter ${this.path} is not a safe integer`,
    })
  }
}

function letsAllWrite(acl: readonly Acl[]): boolean {
  return acl.some(({ scheme, perms }) => scheme === 'world' && (perms & PERMS.WRITE) !== 0)
}

/** Chooses what to add to the value. */
function checked(value: number, choose: (value: number) => Addition): Addition {
  const addition = choose(value)
  if (Number.isSafeInteger(value + addition.amount)) return addition
  throw badArguments(
    `cannot add ${addition.amount} to the counter's value ${value}: the sum is not a safe integer`,
  )
}

function checkCount(what: string, value: unknown): void {
  if (Number.isSafeInteger(value)) return
  throw badArguments(`${what} must be a safe integer, not ${describe(value)}`)
}
