/** The calls of one process that want a permit of one rate limiter. They get permits in their order. */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { quiet } from '../common/endings.js'
import { LeaderTiming } from '../common/leader-timing.js'
import { inSessions, onAliveChange } from '../common/session-life.js'
import { observe } from '../common/persistent-watch.js'
import { PermitPriority } from './permit-priority.js'
import { PermitStock } from './permit-stock.js'
import type { Look } from './permit-stock.js'
import type { Found, Rate } from './permit-znodes.js'
import { WriteTurns } from './write-turns.js'

/** The usual pause before a batch. It lets another process finish a write, unless answers are slow. */
const PAUSE_MS = 20
/** After it has seen a write of another process, a process expects rivals for this many batches. */
const RIVALRY = 20
/** Delay before a failed read is repeated. Reads fail while a diverged replica is being repaired. */
const REPAIR_MS = 100

interface Call {
  /** The promise that the application has. */
  readonly answer: Promise<unknown>
  readonly resolve: (hasPermit: boolean) => void
  readonly reject: (error: unknown) => void
}

export class PermitQueue {
  /** Called each time when the queue has no call and no permit left. */
  onIdle: (() => void) | undefined
  readonly #rate: Rate
  readonly #stock: PermitStock
  readonly #priority: PermitPriority
  readonly #given: Coordinator
  /** The session of the latest attempt. It does not resume. */
  #session: Coordinator
  readonly #calls = new Set<Call>()
  /** Those of the calls that do not wait when no permit is free. */
  readonly #tries = new Set<Call>()
  #isServing = false
  /** The waiting for a free permit, while it lasts. */
  #full: Pause | undefined
  /** The waiting for the end of a hold, while it lasts. */
  #holding: Pause | undefined
  /** This process takes no batch before this time, by the monotonic clock. */
  #pausedUntil = -Infinity
  /** The number of times that this process has seen a write of another one since its own. */
  #losses = 0
  #seenZxid: number | undefined
  /** The number of batches for which this process still expects rivals. */
  #rivalry = 0

  constructor(session: Coordinator, rate: Rate) {
    this.#given = session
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
    const isHopeless = this.#full !== undefined || this.#calls.size >= this.#rate.limit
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
      if (this.#calls.size === 0) this.#full?.end()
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
      else if (stock.unused > 0) await this.#step(this.#session).catch(() => stock.abandon())
      else break
    }
    this.#isServing = false
    this.#priority.end()
    if (stock.unused > 0) return this.#hold()
    this.#holding?.end()
    this.onIdle?.()
  }

  /** Lets each caller run before the next one gets a permit, because a caller may block the thread beyond the hold. */
  async #handOut(): Promise<void> {
    for (const call of this.#calls) {
      if (!this.#stock.hasPermit) return
      call.resolve(true)
      await this.#stock.use(call.answer)
    }
  }

  async #refill(): Promise<void> {
    try {
      const first = this.#given.resumes ? this.#given : this.#session
      await inSessions(first, { signal: undefined, resume: true }, (session) => {
        this.#session = session
        return this.#step(session)
      })
    } catch (error) {
      this.#stock.abandon()
      for (const call of this.#calls) call.reject(error)
    }
  }

  /** Keeps the unused permits for calls to come, until their hold ends. */
  async #hold(): Promise<void> {
    if (this.#holding !== undefined) return
    this.#holding = pause(this.#session, this.#stock.restMs)
    await this.#holding.ended
    this.#holding = undefined
    if (this.#session.endReason !== undefined) this.#stock.abandon()
    await this.#serve()
  }

  /** Makes one attempt to replace the batch of this process, or waits until an attempt makes sense. */
  async #step(session: Coordinator): Promise<void> {
    const look = session.hasWholeTree ? this.#look(session) : await this.#fetchLook(session)
    if (look === undefined) return pause(session, REPAIR_MS).ended
    if (this.#stock.unused === 0) {
      this.#priority.want(session, look.stored)
      if (this.#isFull(look)) return this.#awaitRoom(session, look)
      const restMs = this.#pausedUntil - session.clock.mono()
      if (restMs > 0) return pause(session, restMs).ended
      if (this.#tries.size === 0 && this.#priority.mustYield(session, look.stored))
        return pause(session, PAUSE_MS).ended
    }
    const turns = WriteTurns.of(session)
    const waiting = turns.begin()
    try {
      const lookAgain = (): Look | undefined | Promise<Look | undefined> =>
        session.hasWholeTree ? this.#look(session) : this.#fetchLook(session)
      await this.#take(session, waiting ? await waiting.then(lookAgain) : look)
    } finally {
      turns.end()
    }
  }

  async #take(session: Coordinator, look: Look | undefined): Promise<void> {
    const [stock, calls] = [this.#stock, this.#calls.size]
    if (look === undefined || (stock.unused === 0 && (calls === 0 || this.#isFull(look)))) return
    const written = await stock.take(session, look, calls)
    if (written === undefined) return
    this.#rivalry = this.#losses > 0 ? RIVALRY : Math.max(this.#rivalry - 1, 0)
    // The stock learns the time of the new batch, and remembers it if the leader deletes the log.
    this.#look(session, session.hasWholeTree ? undefined : written)
    this.#losses = 0
    if (!stock.hasPermit) return
    this.#priority.end()
    this.#pause(session)
  }

  async #fetchLook(session: Coordinator): Promise<Look | undefined> {
    return this.#look(session, await this.#stock.fetch(session))
  }

  #look(session: Coordinator, fetched?: Found): Look | undefined {
    try {
      const look = this.#stock.look(session, fetched)
      const zxid = look.stored.stat?.mzxid
      if (zxid !== this.#seenZxid && this.#seenZxid !== undefined) this.#losses += 1
      this.#seenZxid = zxid
      return look
    } catch (error) {
      if (codeOf(error) === 'CONNECTION_LOSS') return undefined
      throw error
    }
  }

  #isFull({ taken, isSure }: Look): boolean {
    return taken >= this.#rate.limit && isSure
  }

  /** Waits until permits stop counting, or until another process writes. That one may have given permits back. */
  async #awaitRoom(session: Coordinator, { freeAt, stored }: Look): Promise<void> {
    for (const call of this.#tries) call.resolve(false)
    if (this.#calls.size === 0) return
    const full = pause(session, freeAt - session.clock.mono())
    const { path } = this.#rate
    // Another process may have written between a client's look and its watch.
    const check = (): void => {
      if (!session.hasWholeTree && hasChanged(session, path, stored.stat?.mzxid)) full.end()
    }
    const stop = observe(session, path, 'persistent', {
      onEvent: ({ type }) => {
        if (type !== 'NodeChildrenChanged') full.end()
      },
      onState: check,
      onEnd: full.end,
    })
    check()
    this.#full = full
    await full.ended
    this.#full = undefined
    stop()
    this.#pause(session)
  }

  /**
   * Lets other processes go first. Otherwise the process with the lowest latency to the leader would get most of the
   * permits. The more often this process has lost, the shorter is its pause.
   */
  #pause(session: Coordinator): void {
    const { intervalMs } = this.#rate
    const aloneMs = Math.min(PAUSE_MS, intervalMs / 20)
    const forRivalsMs = Math.min(4 * LeaderTiming.of(session).answerMs, intervalMs / 4, 1000)
    const pauseMs = this.#rivalry > 0 ? Math.max(aloneMs, forRivalsMs) : aloneMs
    this.#pausedUntil = session.clock.mono() + (this.#losses > 4 ? 0 : pauseMs / 2 ** this.#losses)
  }
}

/** False while the client's copy is being loaded. */
function hasChanged(session: Coordinator, path: string, mzxid: number | undefined): boolean {
  try {
    return session.local.existsSync(path)?.mzxid !== mzxid
  } catch {
    return false
  }
}

/** A timer of Node.js cannot wait for a year. After this time the caller looks again. */
const PAUSE_MS_MAX = 86_400_000

interface Pause {
  readonly ended: Promise<void>
  readonly end: () => void
}

/** Sleeps, but not longer than the session lives. The next read then reports why the session has ended. */
function pause(session: Coordinator, ms: number): Pause {
  let end = (): void => undefined
  const ended = new Promise<void>((resolve) => {
    const check = (): void => {
      if (session.endReason !== undefined) end()
    }
    const timer = session.clock.setTimer(Math.min(Math.ceil(ms), PAUSE_MS_MAX), () => end())
    const stop = onAliveChange(session, check)
    end = () => {
      session.clock.clearTimer(timer)
      stop()
      resolve()
    }
    check()
  })
  return { ended, end }
}
