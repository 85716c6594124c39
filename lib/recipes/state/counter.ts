/**
 * `Counter`: an integer in one znode, to which several processes add by compare-and-set. The data
 * is decimal text, so that people and other clients can read it. `CounterCalls` batches the calls
 * of one session. Under contention between sessions, additions go through a queue of znodes
 * (counter-queue.ts).
 *
 * @see org.apache.curator.framework.recipes.atomic.DistributedAtomicLong, …shared.SharedCount
 */
import { throwIfAborted } from '../../app/api/abort.js'
import { codeOf } from '../../core/base/kind.js'
import { badArguments, checkRequestOptions, describe } from '../../app/api/arguments.js'
import { Log } from '../../app/api/log.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { outcomeUnknown, refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Mirror } from '../../app/session/state/mirror.js'
import type { Acl } from '../../core/protocol/acl.js'
import { createIfAbsent } from '../common/parents.js'
import { fetchTexts, mirrored, notReady, textOf, unlessGone } from '../common/reads.js'
import type { Znode } from '../common/reads.js'
import { checkMayWrite, replaceData } from '../common/requests.js'
import { checkRecipeArgs, quiet, rejectCall, reportIfDropped } from '../common/call-lifecycle.js'
import type { Stat } from '../common/persistent-watch.js'
import { Deferred } from '../../app/api/deferred.js'
import { microtask } from '../../app/api/microtask.js'
import { perPath } from '../common/per-path.js'
import { maskedAclError } from '../common/inherited-acl.js'
import { checkArgumentCount, refuseSurplusArguments } from '../../app/api/surplus-arguments.js'
import { addThroughQueue, fetchIsContended, isContended, writersOf } from './counter-queue.js'
import type { Count } from './counter-queue.js'

const log = new Log('config')

/** An empty string counts as 0, because another program may create the znode without data. */
const DECIMAL = /^(-?\d+)?$/

/**
 * Releases the cached znode of a garbage-collected counter. A service may create a counter per
 * request, and never close it. The registry belongs to the thread, like the garbage collector.
 * Nothing is looked up in it.
 */
const dropped = new FinalizationRegistry<Mirror>((mirror) => mirror.release())

/**
 * A distributed atomic counter, for example for invoice numbers. It corresponds to Curator's
 * `DistributedAtomicLong`. For a count per key, use `add` of a {@link Store}.
 *
 * Each `add` counts exactly once, also under contention and after crashes. Its outcome is unknown
 * (`OUTCOME_UNKNOWN`) only if `signal` was aborted, the session or the replica has ended, or a
 * server that checks only versions has applied the write to a recreated znode.
 *
 * The calls of one session take effect in their order, and concurrent additions share a write.
 * Processes that add at the same time are served in order, through a queue below `/counters`. The
 * znode holds the value as decimal text. If the znode is deleted, the count starts at 0 again. If
 * an ACL protects the counter, that queue admits only its writers.
 *
 * `value` may not yet include the latest writes of other processes: call `await counter.ready()`
 * first if it must. A client caches the znode from `ready` until `close`. Only `value` needs that
 * cache.
 *
 * @example
 * ```ts
 * import { join } from 'vivarium'
 * import { Counter } from 'vivarium/recipes'
 *
 * const zk = await join({ dir: './data', resume: true })
 * const invoices = new Counter(zk, '/invoices')
 *
 * console.log(`invoice number ${await invoices.add(1)}`) // prints: invoice number 1
 * await zk.close()
 * ```
 */
export class Counter {
  /** The path of the znode that holds the value. */
  readonly path: string
  readonly #session: Coordinator
  readonly #znode: CounterZnode
  #mirror: Mirror | undefined
  /**
   * On a client: the stat at the latest read. The name of the queue of additions is derived from
   * it.
   */
  #lastStat: Stat | undefined
  /**
   * On a client: the ACL that was fetched last, with the znode's stat and the session's credentials
   * at that time.
   */
  #fetchedAcl:
    | { readonly acl: readonly Acl[]; readonly stat: Stat; readonly auth: unknown }
    | undefined

  /**
   * Creates an object for the counter at `path`. It sends no request: the first `add` or `set`
   * creates the znode.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) for an invalid path.
   */
  constructor(session: Coordinator, path: string) {
    checkArgumentCount('new Counter(session, path)', arguments)
    checkRecipeArgs(session, path)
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
   * The current value from this process's memory; 0 if the znode does not exist.
   *
   * @throws ZooKeeperError `BAD_DATA` if the data is not a safe integer.
   * @throws The error of `session.getDataSync` if the read fails, for example after the session has
   *   ended.
   * @throws ZooKeeperError `CONNECTION_LOSS` on a client before `ready` and after `close`.
   */
  get value(): number {
    const session = this.#session
    if (!session.hasWholeTree && this.#mirror === undefined)
      throw session.endReason ?? notReady(this.path)
    return this.#read().value
  }

  /**
   * Resolves with a value that includes all additions committed before the call. From then on a
   * client can read `value`.
   */
  ready(options?: RequestOptions): Promise<number> {
    return quiet(this.#session, options?.signal, this.#ready(options))
  }

  async #ready(options: RequestOptions | undefined): Promise<number> {
    checkRequestOptions(options)
    const session = this.#session
    if (this.#mirror === undefined) {
      this.#mirror = session.mirror(this.path, 'znode')
      dropped.register(this, this.#mirror, this)
    }
    return mirrored(session, this.path, 'znode', async () => {
      await session.patient.sync(this.path, options)
      return this.#read().value
    })
  }

  /**
   * Drops a client's cache of the znode, which `value` needs. `add` and `set` still work. On a
   * replica, a counter need not be closed.
   */
  close(): void {
    if (this.#mirror === undefined) return
    dropped.unregister(this)
    this.#mirror.release()
    this.#mirror = undefined
  }

  /** Calls `close()` at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  /**
   * Atomically adds the integer `n`, which may be negative. Concurrent calls each get their own
   * sum. An abort ends only its own call: with the signal's reason if the addition has certainly
   * not counted, and otherwise with `OUTCOME_UNKNOWN`.
   *
   * If the counter's ACL has passwords, a client needs the permission `ADMIN` to queue its
   * additions. Without it, processes with a lower latency can keep the client waiting.
   *
   * @returns The value after this addition.
   * @throws TypeError (`BAD_ARGUMENTS`) if `n` or the sum is not a safe integer; then the count is
   *   unchanged.
   * @throws ZooKeeperError `BAD_DATA` if the znode's data is not a safe integer.
   */
  add(n: number, options?: RequestOptions): Promise<number> {
    return this.#call('add', n, options) as Promise<number>
  }

  /**
   * Overwrites the value, whatever it is now, and creates the znode if necessary.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if `value` is not a safe integer.
   */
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
      const writing = callCounter({ kind, amount, signal: options?.signal, znode: this.#znode })
      return reportIfDropped(this.#session, this.path, options?.signal, writing)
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
      if (await createIfAbsent(this.#session, this.path, String(value), signal)) return
    }
  }

  async #tryAdd(
    choose: (value: number) => Addition,
    last: Attempt,
    first: AbortSignal | undefined,
  ): Promise<Attempt> {
    const session = this.#session
    // A replica reads without an await, so that its first attempt is sent before later requests of
    // the session.
    const fetched = session.hasWholeTree ? undefined : await this.#fetch(first)
    const count = fetched ?? this.#read()
    const { stat } = count
    if (stat === null) return this.#addAlone(count, choose)
    if (last === 'unqueued') return this.#addWithoutQueue(count, choose, first)
    const isWanted = last === 'overtaken' || (fetched?.isShared ?? isContended(session, stat))
    if (!isWanted) return this.#addAlone(count, choose)
    const acl = await this.#aclOf(stat, first)
    if (acl === undefined) return undefined
    const writers = writersOf(acl)
    // A client without the permission ADMIN cannot copy an ACL with passwords.
    if (writers !== undefined && (writers.length === 0 || maskedAclError(this.path, writers)))
      return this.#addWithoutQueue(count, choose, first)
    const { amount, signal } = checked(count.value, choose)
    const counter = {
      session,
      path: this.path,
      czxid: stat.czxid,
      aversion: stat.aversion,
      writers,
      parse: (found: Znode<string> | undefined) => this.#parse(found),
    }
    return (await addThroughQueue(counter, amount, signal)) ?? 'unqueued'
  }

  async #addAlone({ value, stat }: Count, choose: (value: number) => Addition): Promise<Attempt> {
    const { amount, signal } = checked(value, choose)
    const sum = value + amount
    if (stat === null)
      return (await createIfAbsent(this.#session, this.path, String(sum), signal)) ? sum : undefined
    const written = await replaceData(this.#session, this.path, String(sum), stat, signal)
    if (written !== undefined) return sum
    log.debug('%s: another write came first, so an addition is repeated', this.path)
    return 'overtaken'
  }

  async #addWithoutQueue(
    count: Count,
    choose: (value: number) => Addition,
    signal: AbortSignal | undefined,
  ): Promise<Attempt> {
    log.debug('%s: an addition cannot use the queue, so faster processes can delay it', this.path)
    const attempt = await this.#addAlone(count, choose)
    if (attempt === 'overtaken') await checkMayWrite(this.#session, this.path, signal)
    return attempt
  }

  /** Returns the ACL that the znode has with that stat; `undefined` if it has changed since. */
  async #aclOf(stat: Stat, signal: AbortSignal | undefined): Promise<readonly Acl[] | undefined> {
    const { scope, patient } = this.#session
    const known = scope.peek(this.path)
    if (known !== undefined && hasSameAcl(known.stat, stat)) return known.acl
    const { auth } = scope
    // A new identity may see passwords that the server has hidden before.
    if (!hasSameAcl(this.#fetchedAcl?.stat, stat) || this.#fetchedAcl?.auth !== auth) {
      const found = await patient.getACL(this.path, { signal }).catch(unlessGone)
      this.#fetchedAcl = found && { ...found, auth }
    }
    throwIfAborted(signal)
    return hasSameAcl(this.#fetchedAcl?.stat, stat) ? this.#fetchedAcl?.acl : undefined
  }

  #read(): Count {
    return this.#parse(textOf(this.#session, this.path))
  }

  /**
   * Reads the znode and its queue of additions from the server. From the second call on, both reads
   * share a round trip.
   */
  async #fetch(signal: AbortSignal | undefined): Promise<Count & { readonly isShared: boolean }> {
    const session = this.#session
    for (;;) {
      const lastStat = this.#lastStat
      const [[found], isShared] = await Promise.all([
        fetchTexts(session, [this.path], signal),
        lastStat !== undefined && fetchIsContended(session, lastStat, signal),
      ])
      throwIfAborted(signal)
      this.#lastStat = found?.stat
      if (found === undefined || hasSameAcl(lastStat, found.stat))
        return { ...this.#parse(found), isShared }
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

function hasSameAcl(left: Stat | undefined, right: Stat): boolean {
  return left?.czxid === right.czxid && left.aversion === right.aversion
}

/** Calls `choose`, and throws if the resulting sum would not be a safe integer. */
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

/**
 * The outcome of one attempt: the sum, or why nothing was added. `overtaken`: another process has
 * changed the counter first. `unqueued`: the queue of additions has not applied it. `undefined`:
 * the znode or its ACL has changed, or there was no attempt yet.
 */
type Attempt = number | 'overtaken' | 'unqueued' | undefined

/** The reads and writes of one `Counter`. */
interface CounterZnode {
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

interface Addition {
  readonly amount: number
  readonly signal: AbortSignal | undefined
}

interface CounterCall extends Addition {
  readonly kind: 'add' | 'set'
  readonly znode: CounterZnode
}

interface Pending {
  readonly call: CounterCall
  readonly answer: Deferred<number | undefined>
}

/** Resolves with the sum for an `add`, and with `undefined` for a `set`. */
function callCounter(call: CounterCall): Promise<number | undefined> {
  const { session, path } = call.znode
  return (perPath(session, CounterCalls).get(path) ?? new CounterCalls(session, path)).push(call)
}

/**
 * The pending calls of one session for one counter. They take effect in their order, with one write
 * at a time. Consecutive additions share a write, and each gets the sum that it would have got
 * alone.
 */
class CounterCalls {
  /** In the order of the calls. */
  readonly #pending = new Set<Pending>()
  /** The calls of the write that is in flight. */
  readonly #sent = new Set<Pending>()
  /**
   * The signal that may cancel that write. It is set only if all calls of the write have the same
   * signal.
   */
  #signal: AbortSignal | undefined
  #last: Attempt

  constructor(session: Coordinator, path: string) {
    const stops = [
      perPath(session, CounterCalls).set(path, this),
      session.jobs.begin({ name: `a write to ${path}`, isPipeline: true, isWrite: true }),
    ]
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
        else throwIfAborted(this.#signal)
      } else {
        await znode.overwrite(amount, signal)
        this.#resolve(first, undefined)
      }
    } catch (error) {
      for (const pending of this.#sent) this.#reject(pending, error)
    }
    this.#sent.clear()
  }

  /**
   * Batches the first addition with the following ones, while the sums are safe integers. An unsafe
   * first one is left to `checked`.
   */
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
   * Gives each addition of the write its own sum. Another process may have changed the value before
   * this write, so that an intermediate sum is not a safe integer. That addition then counts after
   * the others. One of the remaining additions always fits, because their total does.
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

refuseSurplusArguments(Counter.prototype, {
  rejecting: ['add(n, options)', 'set(value, options)'],
})
