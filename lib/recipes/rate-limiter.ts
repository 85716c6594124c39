/**
 * Allows at most `limit` permits per interval for all processes together. The znode contains the end of the present
 * interval, and the number of its permits that are taken. A process takes several permits at once by a compare-and-set.
 * It then uses them without further requests.
 */
import { codeOf } from '../base/kind.js'
import {
  badArguments,
  checkDuration,
  checkOptions,
  checkPath,
  checkSignal,
  describe,
} from '../session/arguments.js'
import { onAbort } from '../session/abort.js'
import type { RequestOptions } from '../session/arguments.js'
import { refusalError } from '../session/refusal.js'
import type { Session } from '../session/session.js'
import { awaitState } from './await-state.js'
import { abortable } from './requests.js'
import { endOf, inSessions, onAliveChange, quietAtEnd } from './life.js'
import { sleep } from './time.js'

const INTERVAL_MS_MAX = 86_400_000
/** One write takes at most a tenth of the limit, so that other processes get permits too. */
const BATCHES = 10
/** The longest pause between two batches of one process. It usually lets another process finish a write. */
const PAUSE_MS = 20
/** Delay before a failed read is repeated. Reads fail while a diverged replica is being repaired. */
const REPAIR_MS = 100

export interface RateLimiterOptions {
  /** The number of permits per interval, for all processes together. */
  readonly limit: number
  /** The length of an interval in ms. */
  readonly interval: number
}

interface Waiter {
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** The present interval, as stored in the znode. */
interface Interval {
  /** The end of the interval in ms since 1970, by the clock of the process that began it. */
  readonly end: number
  readonly taken: number
}

/**
 * Guarantees: no more than `limit` permits are taken in one interval, also when processes die. An interval begins when
 * the first permit is taken after the end of the previous one.
 *
 * Not guaranteed: that all permits are used. If a process dies or makes no more calls, the permits that it has taken
 * and not used are lost. The process loses at most as many permits as it has used in this interval, and at most a tenth
 * of the limit (or one).
 */
export class RateLimiter {
  readonly path: string
  readonly #limit: number
  readonly #intervalMs: number
  #session: Session
  readonly #waiters: Waiter[] = []
  /** The number of `tryAcquire` calls that wait for a batch. */
  #trying = 0
  #isServing = false
  /** True while the `#serve` loop keeps track of the znode, so that this process sees each interval begin. */
  #isFollowing = false
  #taking: Promise<number> | undefined
  /** The permits that this process has taken and not used yet. They end with the interval. */
  #permits = 0
  /**
   * The number of permits that this process has taken in this interval. Its next write asks for as many again, or for
   * one per waiting call if that is more.
   */
  #taken = 0
  /**
   * `#end` is the `end` of the latest interval that this process knows. `#endMono` is the same moment by the monotonic
   * clock.
   */
  #end = 0
  #endMono = -Infinity
  /** The time at which this process took the latest batch, by the monotonic clock. */
  #tookAt = -Infinity

  /**
   * Sends no request.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if the path or an option is invalid.
   */
  constructor(session: Session, path: string, options: RateLimiterOptions) {
    checkPath(path)
    checkOptions(options, ['limit', 'interval'])
    const { limit, interval } = options ?? {}
    if (!Number.isSafeInteger(limit) || limit < 1) {
      throw badArguments(`option 'limit' must be a positive integer, not ${describe(limit)}`)
    }
    checkDuration('interval', interval, 1, INTERVAL_MS_MAX)
    this.path = path
    this.#session = session
    this.#limit = limit
    this.#intervalMs = interval
  }

  /**
   * Waits for a permit. The calls of one process get permits in their order. If the session expires, the calls continue
   * in the next one.
   */
  acquire(options?: RequestOptions): Promise<void> {
    return quietAtEnd(undefined, this.#acquire(options))
  }

  async #acquire(options: RequestOptions | undefined): Promise<void> {
    const signal = signalOf(options)
    return new Promise((resolve, reject) => {
      const stop = signal && onAbort(signal, () => this.#abort(waiter, signal.reason))
      const waiter = {
        resolve: () => {
          stop?.()
          resolve()
        },
        reject: (error: unknown) => {
          stop?.()
          reject(error)
        },
      }
      this.#waiters.push(waiter)
      void this.#serve()
    })
  }

  /** Takes a permit if there is one now. Sends a request only if this process has no unused permit. */
  tryAcquire(options?: RequestOptions): Promise<boolean> {
    return quietAtEnd(undefined, this.#tryAcquire(options))
  }

  async #tryAcquire(options: RequestOptions | undefined): Promise<boolean> {
    const signal = signalOf(options)
    if (this.#waiters.length > 0) return false
    if (this.#useOne()) return true
    this.#trying += 1
    try {
      // Concurrent calls share a batch of permits. A call that gets none tries again, until the other calls have
      // used `limit` permits. Without that bound, calls would queue for later intervals.
      let missed = 0
      for (;;) {
        // An abort needs no undo: the permits that `#take` gets remain available to later calls.
        const taken = await abortable(this.#take(), signal, () => undefined)
        if (taken === 0 || this.#waiters.length > 0) return false
        if (this.#useOne(true)) return true
        missed += taken
        if (missed >= this.#limit) return false
      }
    } finally {
      this.#trying -= 1
    }
  }

  #abort(waiter: Waiter, reason: unknown): void {
    const index = this.#waiters.indexOf(waiter)
    if (index >= 0) this.#waiters.splice(index, 1)
    waiter.reject(reason)
  }

  /** Gives permits to the waiting calls until none waits. Never rejects. */
  async #serve(): Promise<void> {
    if (this.#isServing) return
    this.#isServing = true
    try {
      while (this.#waiters.length > 0) {
        if (this.#useOne()) this.#waiters.shift()?.resolve()
        else if ((await this.#take()) === 0) await this.#nextInterval()
        else while (this.#waiters.length > 0 && this.#useOne(true)) this.#waiters.shift()?.resolve()
      }
    } catch (error) {
      for (const waiter of this.#waiters.splice(0)) waiter.reject(error)
    }
    this.#isServing = false
    this.#isFollowing = false
  }

  /**
   * Uses one of the permits that this process has taken. They end with their interval.
   *
   * @param isNew True if the permits were taken just now. They may then be used even if the interval has ended during
   *   the write.
   * @returns false if no permit is left.
   */
  #useOne(isNew = false): boolean {
    if (!isNew && this.#session.clock.mono() >= this.#endMono) this.#permits = 0
    if (this.#permits === 0) return false
    this.#permits -= 1
    return true
  }

  /**
   * Waits for the end of the interval. Another process may begin the next interval a little earlier by its own clock.
   * That ends the waiting too.
   */
  async #nextInterval(): Promise<void> {
    const session = this.#session
    const hasNext = (): true | undefined => {
      const { end } = this.#parse(session.getDataSync(this.path, { encoding: 'utf8' }).data)
      if (end === this.#end) return undefined
      this.#follow(end, session.clock.mono() + this.#intervalMs)
      return true
    }
    const waking = new AbortController()
    const { signal } = waking
    await Promise.race([
      awaitState({ session, path: this.path }, hasNext, signal).catch(() => undefined),
      pause(session, Math.max(this.#endMono - session.clock.mono(), 1), signal),
    ])
    waking.abort()
  }

  /**
   * Takes some permits for this process. Concurrent calls share one request.
   *
   * @returns The number of permits; 0 if none is left in this interval.
   */
  #take(): Promise<number> {
    this.#taking ??= inSessions(
      this.#session,
      { signal: undefined, resume: true },
      async (session) => {
        this.#session = session
        await this.#pauseAfterBatch(session)
        for (;;) {
          const taken = await this.#tryTake(session)
          if (taken !== undefined) return taken
        }
      },
    ).finally(() => (this.#taking = undefined))
    return this.#taking
  }

  /**
   * Waits a moment after the latest batch. Otherwise the process with the lowest latency to the leader would get most
   * of the permits.
   */
  async #pauseAfterBatch(session: Session): Promise<void> {
    const restMs = this.#tookAt + PAUSE_MS - session.clock.mono()
    if (restMs > 0) await pause(session, Math.min(restMs, this.#intervalMs / 50))
  }

  /** Tries to take a batch of permits. Returns their number; `undefined` if the caller must try again. */
  async #tryTake(session: Session): Promise<number | undefined> {
    const found = await this.#read(session)
    if (found === undefined) return undefined
    const { interval, version } = found
    const isOver = this.#isOver(interval)
    const free = this.#limit - (isOver ? 0 : interval.taken)
    if (free <= 0) return 0
    const wanted = Math.max(this.#waiters.length || this.#trying, isOver ? 0 : this.#taken, 1)
    const count = Math.min(free, wanted, Math.ceil(this.#limit / BATCHES))
    const { clock } = session
    const next = isOver
      ? { end: clock.wall() + this.#intervalMs, taken: count }
      : { end: interval.end, taken: interval.taken + count }
    try {
      await session.patient.setData(this.path, JSON.stringify(next), version)
    } catch (error) {
      if (codeOf(error) === 'BAD_VERSION') return undefined
      throw error
    }
    // If this write began a new interval, count the interval's length from now, when the answer has arrived.
    if (isOver) this.#follow(next.end, clock.mono() + this.#intervalMs)
    // Discard the permits if their interval ended during the write: other processes may have begun the next interval.
    else if (clock.mono() >= this.#endMono) return undefined
    this.#permits = count
    this.#tookAt = clock.mono()
    this.#taken += count
    return count
  }

  /**
   * True if the interval has ended, by the monotonic clock. This process estimates the end when it first reads the
   * interval.
   */
  #isOver({ end }: Interval): boolean {
    const { clock } = this.#session
    const now = clock.mono()
    if (end !== this.#end) {
      const latest = now + this.#intervalMs
      // The interval is new to this process. If the process was watching (`#isFollowing`), the interval has just begun.
      // If not, its end is estimated from the wall clock: at least one interval after the last known end, but no later
      // than `latest`.
      const endMono = Math.max(now + end - clock.wall(), this.#endMono + this.#intervalMs)
      this.#follow(end, this.#isFollowing ? latest : Math.min(endMono, latest))
    }
    this.#isFollowing = this.#isServing
    return now >= this.#endMono
  }

  /** Stores the interval that this process or another one has begun. */
  #follow(end: number, endMono: number): void {
    this.#end = end
    this.#endMono = endMono
    this.#taken = 0
  }

  /** Reads the current interval from the znode. Returns `undefined` if the caller must try again. */
  async #read(session: Session): Promise<{ interval: Interval; version: number } | undefined> {
    try {
      const { data, stat } = session.getDataSync(this.path, { encoding: 'utf8' })
      return { interval: this.#parse(data), version: stat.version }
    } catch (error) {
      if (codeOf(error) === 'CONNECTION_LOSS') await pause(session, REPAIR_MS)
      else if (codeOf(error) === 'NO_NODE') await session.createPath(this.path)
      else throw error
      return undefined
    }
  }

  #parse(data: string): Interval {
    if (data === '') return { end: 0, taken: 0 }
    const [, end, taken] = /^\{"end":(\d+),"taken":(\d+)\}$/.exec(data) ?? []
    if (end !== undefined) return { end: Number(end), taken: Number(taken) }
    const message = `${this.path} does not hold the state of a rate limiter`
    throw refusalError({ code: 'BAD_DATA', message })
  }
}

function signalOf(options: RequestOptions | undefined): AbortSignal | undefined {
  checkOptions(options, ['signal'])
  checkSignal(options?.signal)
  options?.signal?.throwIfAborted()
  return options?.signal
}

/** Sleeps, but not longer than the session lives. The next request then reports why the session has ended. */
async function pause(session: Session, ms: number, signal?: AbortSignal): Promise<void> {
  const ending = new AbortController()
  const check = (): void => {
    if (endOf(session) !== undefined) ending.abort()
  }
  const stops = [onAliveChange(session, check)]
  if (signal !== undefined) stops.push(onAbort(signal, () => ending.abort()))
  check()
  await sleep(session, ms, ending.signal).catch(() => undefined)
  for (const stop of stops) stop()
}
