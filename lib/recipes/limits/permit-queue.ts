/**
 * The FIFO queue of one process's `acquire` and `tryAcquire` calls for one rate limiter.
 *
 * The process reserves permits in batches, by a compare-and-set (permit-stock.ts), and may hand
 * them out only during the batch's "hold", a short period after the write. This file decides when
 * to reserve the next batch, waits while the limit is exhausted, and keeps the competition between
 * processes fair.
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { quiet } from '../common/call-lifecycle.js'
import { deleteOwn } from '../common/contender-znodes.js'
import { mirrored, peekStat } from '../common/reads.js'
import type { Waker } from '../common/wait-for.js'
import { onChange, sleep, waitFor } from '../common/wait-for.js'
import { LeaderTiming } from './leader-timing.js'
import { inSessions } from '../common/session-lifecycle.js'
import { PermitStock } from './permit-stock.js'
import type { PermitState } from './permit-stock.js'
import { pathsOf } from './permit-znodes.js'
import type { RawZnodes, LimiterConfig, ParsedZnodes } from './permit-znodes.js'
import { Fifo } from '../../core/base/fifo.js'
import { INTERRUPTED, ignore, ignoring } from '../../app/api/ignored-errors.js'
import { Log, errorName } from '../../app/api/log.js'

const log = new Log('limit')

/**
 * The usual backoff before the next batch. It lets another process finish a write, unless responses
 * are slow.
 */
const PAUSE_MS = 20
/**
 * After it has seen another process's write, a process assumes contention for this many batches.
 */
const CONTENDED_BATCHES = 20
/**
 * Delay before a failed read is repeated. Reads fail while a diverged replica is being repaired.
 */
const REPAIR_MS = 100
/** A timer of Node.js cannot wait for a year. After this time the queue reads the state again. */
const WAIT_MS_MAX = 86_400_000

interface Call {
  /** The promise that the application has. */
  readonly answer: Promise<unknown>
  readonly resolve: (hasPermit: boolean) => void
  readonly reject: (error: unknown) => void
}

export class PermitQueue {
  /** Called whenever the queue has neither calls nor permits left. */
  onIdle: (() => void) | undefined
  /**
   * While calls wait because the limit is exhausted: when the next permit will be free, by the
   * monotonic clock.
   */
  fullUntil: number = -Infinity
  readonly #rate: LimiterConfig
  readonly #stock: PermitStock
  readonly #priority: PermitPriority
  readonly #initialSession: Coordinator
  /** The session of the latest attempt. It does not resume. */
  #session: Coordinator
  readonly #calls = new Set<Call>()
  /** The calls of `tryAcquire` in `#calls`. They do not wait when no permit is free. */
  readonly #tries = new Set<Call>()
  #isServing = false
  /** Wakes the wait for a free permit. Set only during that wait. */
  #wakeFull: (() => void) | undefined
  /** Wakes the wait for the end of a hold. Set only during that wait. */
  #wakeHolding: (() => void) | undefined
  /** This process reserves no batch before this time, by the monotonic clock. */
  #pausedUntil = -Infinity
  /** How often this process has seen another process's write since its own last write. */
  #losses = 0
  #seenZxid: number | undefined
  /** The number of batches for which this process still assumes contention. */
  #contendedBatches = 0
  /** True if the log has said since the latest batch that the limit is exhausted. */
  #isFullLogged = false

  constructor(session: Coordinator, rate: LimiterConfig) {
    this.#initialSession = session
    this.#session = session
    this.#rate = rate
    this.#stock = new PermitStock(session, rate)
    this.#priority = new PermitPriority(rate)
  }

  acquire(signal: AbortSignal | undefined): Promise<void> {
    return this.#add(signal, false, () => undefined)
  }

  tryAcquire(signal: AbortSignal | undefined): Promise<boolean> {
    // Behind `limit` other calls, this one would have to wait for an interval.
    const isHopeless = this.#wakeFull !== undefined || this.#calls.size >= this.#rate.limit
    return isHopeless ? Promise.resolve(false) : this.#add(signal, true, (hasPermit) => hasPermit)
  }

  #add<T>(
    signal: AbortSignal | undefined,
    isTry: boolean,
    resultOf: (hasPermit: boolean) => T,
  ): Promise<T> {
    let settle: { resolve: (result: T) => void; reject: (error: unknown) => void }
    const answer = quiet(
      undefined,
      signal,
      new Promise<T>((resolve, reject) => (settle = { resolve, reject })),
    )
    const remove = (): void => {
      stop?.()
      this.#calls.delete(call)
      this.#tries.delete(call)
      if (this.#calls.size === 0) this.#wakeFull?.()
    }
    const call: Call = {
      answer,
      resolve: (hasPermit) => {
        remove()
        settle.resolve(resultOf(hasPermit))
      },
      reject: (error) => {
        remove()
        settle.reject(error)
      },
    }
    const stop = signal && onAbort(signal, () => call.reject(signal.reason))
    if (this.#calls.size === 0) this.#stock.onFirstCall()
    this.#calls.add(call)
    if (isTry) this.#tries.add(call)
    void this.#serve()
    return answer
  }

  /** Answers all calls, and gives back permits whose hold has ended. Never rejects. */
  async #serve(): Promise<void> {
    if (this.#isServing) return
    this.#isServing = true
    // The caller must have its promise before it gets a permit.
    await Promise.resolve()
    const stock = this.#stock
    for (;;) {
      if (stock.hasPermit) {
        if (this.#calls.size === 0) break
        await this.#handOut()
      } else if (this.#calls.size > 0) await this.#refill()
      else if (stock.unused > 0)
        await this.#step(this.#session).catch((error: unknown) => this.#abandon(error))
      else break
    }
    this.#isServing = false
    this.#priority.end()
    if (stock.unused > 0) return this.#hold()
    this.#wakeHolding?.()
    this.onIdle?.()
  }

  /**
   * Lets each caller run before the next one gets a permit, because a caller may block the thread
   * beyond the hold.
   */
  async #handOut(): Promise<void> {
    for (const call of this.#calls) {
      if (!this.#stock.hasPermit) return
      call.resolve(true)
      await this.#stock.use(call.answer)
    }
  }

  async #refill(): Promise<void> {
    try {
      const initial = this.#initialSession.resumes ? this.#initialSession : this.#session
      await inSessions(initial, { signal: undefined, resume: true }, (session) => {
        this.#session = session
        return this.#step(session)
      })
    } catch (error) {
      this.#stock.abandon()
      if (log.isEnabled)
        log.debug('%s: cannot reserve permits: %s', this.#rate.path, errorName(error))
      for (const call of this.#calls) call.reject(error)
    }
  }

  /** Keeps the unused permits for future calls, until their hold ends. */
  async #hold(): Promise<void> {
    if (this.#wakeHolding !== undefined) return
    const stock = this.#stock
    const waker: Waker = (wake) => {
      this.#wakeHolding = wake
      return () => (this.#wakeHolding = undefined)
    }
    const options = { wakers: [waker], timeoutMs: stock.restMs }
    await waitFor(this.#session, () => stock.unused === 0 || undefined, options).catch(
      (error: unknown) => this.#abandon(error),
    )
    await this.#serve()
  }

  #abandon(error: unknown): void {
    ignore(error, 'give back unused permits', INTERRUPTED)
    this.#stock.abandon()
  }

  /**
   * Makes one attempt to replace the batch of this process, or waits until an attempt makes sense.
   */
  async #step(session: Coordinator): Promise<void> {
    const state = await this.#read(session)
    if (state === undefined) return sleep(session, REPAIR_MS)
    if (this.#stock.unused === 0) {
      this.#priority.want(session, state.stored)
      if (this.#isFull(state)) return this.#awaitCapacity(session, state)
      const restMs = this.#pausedUntil - session.clock.mono()
      if (restMs > 0) return sleep(session, restMs)
      if (this.#tries.size === 0 && this.#priority.mustYield(session, state.stored))
        return sleep(session, PAUSE_MS)
    }
    const semaphore = session.context.of(WriteSemaphore)
    const waiting = semaphore.begin()
    try {
      await this.#reserve(session, waiting ? await waiting.then(() => this.#read(session)) : state)
    } finally {
      semaphore.end()
    }
  }

  async #reserve(session: Coordinator, state: PermitState | undefined): Promise<void> {
    const [stock, calls] = [this.#stock, this.#calls.size]
    if (state === undefined || (stock.unused === 0 && (calls === 0 || this.#isFull(state)))) return
    const written = await stock.reserve(session, state, calls)
    if (written === undefined) return
    this.#contendedBatches =
      this.#losses > 0 ? CONTENDED_BATCHES : Math.max(this.#contendedBatches - 1, 0)
    // Count the new batch now, so that the stock remembers its permits even if the leader deletes
    // the permit log.
    this.#count(written)
    this.#losses = 0
    if (!stock.hasPermit) return
    this.#isFullLogged = false
    this.#priority.end()
    this.#pause(session)
  }

  /** @returns `undefined` while a diverged replica is being repaired. */
  async #read(session: Coordinator): Promise<PermitState | undefined> {
    try {
      return this.#count(await this.#stock.fetch(session))
    } catch (error) {
      if (codeOf(error) === 'CONNECTION_LOSS') return undefined
      throw error
    }
  }

  #count(found: RawZnodes): PermitState {
    const state = this.#stock.count(found)
    const zxid = state.stored.stat?.mzxid
    if (zxid !== this.#seenZxid && this.#seenZxid !== undefined) this.#losses += 1
    this.#seenZxid = zxid
    return state
  }

  #isFull({ taken, isSure }: PermitState): boolean {
    return taken >= this.#rate.limit && isSure
  }

  /**
   * Waits until permits leave the sliding window, or until another process writes, which may have
   * returned unused permits.
   */
  async #awaitCapacity(session: Coordinator, { freeAt, stored }: PermitState): Promise<void> {
    if (log.isEnabled && !this.#isFullLogged) this.#logFull(freeAt - session.clock.mono())
    for (const call of this.#tries) call.resolve(false)
    if (this.#calls.size === 0) return
    const { path } = this.#rate
    const check = (): true | undefined => {
      if (this.#calls.size === 0) return true
      const stat = peekStat(session, path)
      return (stat !== undefined && stat?.mzxid !== stored.stat?.mzxid) || undefined
    }
    const waker: Waker = (wake) => {
      this.#wakeFull = wake
      return () => (this.#wakeFull = undefined)
    }
    const timeoutMs = Math.min(freeAt - session.clock.mono(), WAIT_MS_MAX)
    const options = { wakers: [onChange(session, path), waker], timeoutMs }
    this.fullUntil = freeAt
    await mirrored(session, path, 'znode', () => waitFor(session, check, options))
    this.fullUntil = -Infinity
    this.#pause(session)
  }

  #logFull(restMs: number): void {
    const { path, limit, intervalMs } = this.#rate
    this.#isFullLogged = true
    log.debug(
      '%s: the limit of %d in %d ms is exhausted; the next permit is free in %d ms',
      path,
      limit,
      intervalMs,
      Math.ceil(restMs),
    )
  }

  /**
   * Backs off, so that other processes go first. Otherwise the process with the lowest latency to
   * the leader would get most of the permits. The more often this process has lost the race, the
   * shorter its backoff is.
   */
  #pause(session: Coordinator): void {
    const { intervalMs } = this.#rate
    const aloneMs = Math.min(PAUSE_MS, intervalMs / 20)
    const contendedMs = Math.min(4 * LeaderTiming.of(session).roundTripMs, intervalMs / 4, 1000)
    const pauseMs = this.#contendedBatches > 0 ? Math.max(aloneMs, contendedMs) : aloneMs
    this.#pausedUntil = session.clock.mono() + (this.#losses > 4 ? 0 : pauseMs / 2 ** this.#losses)
  }
}

/**
 * At most this many rate limiters of a session write at the same time. Thousands of writes at once
 * would delay each other's responses beyond the hold of their permits, and all of them would have
 * to be retried.
 */
const WRITES_MAX = 128

/** A semaphore within the process that enforces `WRITES_MAX` for one session. */
class WriteSemaphore {
  #free = WRITES_MAX
  readonly #waiting = new Fifo<() => void>()

  /** Acquires the semaphore. Returns a promise only if the caller must wait. */
  begin(): Promise<void> | undefined {
    if (this.#free === 0) return new Promise((resolve) => this.#waiting.push(resolve))
    this.#free -= 1
    return undefined
  }

  end(): void {
    const next = this.#waiting.shift()
    if (next === undefined) this.#free += 1
    else next()
  }
}

/** A process asks for priority when it has waited this much longer than an interval. */
const STARVATION_MS = 1000
/**
 * The other processes yield for at most this long, because the process with priority may be
 * blocked.
 */
const YIELD_MS = 2000

/**
 * Prevents starvation: gives priority to a process that has got no permit for more than an
 * interval. A process far from the leader needs this, because nearer processes reserve each free
 * permit before its write arrives.
 *
 * The starving process creates an ephemeral, which the others read together with the limiter's
 * znodes. They then leave the free permits alone for a while.
 */
class PermitPriority {
  readonly #rate: LimiterConfig
  /** Since when calls have waited for a batch, by the monotonic clock. */
  #wantedSince: number | undefined
  /**
   * The latest create of the ephemeral. `made` resolves with the czxid if the create has succeeded.
   */
  #own: { readonly session: Coordinator; readonly made: Promise<number | undefined> } | undefined
  /**
   * When to create the ephemeral again, so that the others yield again. The longer the wait has
   * been, the later this is.
   */
  #renewAt = Infinity
  #isAsking = false
  /** The czxid of another process's ephemeral, and when this process first yielded to it. */
  #yielding: { readonly czxid: number; readonly since: number } | undefined

  constructor(rate: LimiterConfig) {
    this.#rate = rate
  }

  /**
   * Call this after each read of the znodes while calls wait. Asks for priority if they have waited
   * too long, and no process has it.
   */
  want(session: Coordinator, stored: ParsedZnodes): void {
    const now = session.clock.mono()
    const waitedMs = now - (this.#wantedSince ??= now)
    if (now >= this.#renewAt) this.#withdraw()
    const isLate = waitedMs >= this.#rate.intervalMs + STARVATION_MS
    if (!isLate || stored.log === undefined || stored.priority !== undefined || this.#isAsking)
      return
    this.#isAsking = true
    log.debug(
      '%s: asks for priority after %d ms without a permit',
      this.#rate.path,
      Math.round(waitedMs),
    )
    // Without the znode, this process only competes as before.
    const made = session.whole
      .create(pathsOf(session, this.#rate).priority, '', { ephemeral: true, stat: true })
      .then(
        ({ stat }) => stat.czxid,
        ignoring('ask for priority at a rate limiter', 'NODE_EXISTS', INTERRUPTED),
      )
      .finally(() => (this.#isAsking = false))
    this.#own = { session, made }
    this.#renewAt = now + waitedMs + YIELD_MS
  }

  /**
   * Gives up the priority. Call this when the process has got a batch, or no call waits any more.
   */
  end(): void {
    this.#withdraw()
    this.#wantedSince = undefined
  }

  #withdraw(): void {
    if (this.#own === undefined) return
    const { session, made } = this.#own
    const { priority } = pathsOf(session, this.#rate)
    made
      .then((czxid) =>
        czxid === undefined ? undefined : deleteOwn(session.whole, priority, czxid),
      )
      .catch(ignoring('give up the priority at a rate limiter'))
    this.#own = undefined
  }

  /** True if this process must leave the free permits to another one. */
  mustYield({ clock, id }: Coordinator, { priority }: ParsedZnodes): boolean {
    if (priority === undefined || priority.ephemeralOwner === id) return false
    const { czxid } = priority
    if (this.#yielding?.czxid !== czxid) {
      this.#yielding = { czxid, since: clock.mono() }
      const owner = String(priority.ephemeralOwner)
      log.debug('%s: leaves the free permits to the starving session %s', this.#rate.path, owner)
    }
    return clock.mono() - this.#yielding.since < YIELD_MS
  }
}
