/**
 * Watches the timers of a queue's schedules while a session has workers, and puts the jobs that are
 * due. All such sessions do that, so the death of one delays nothing. Each goes through the due
 * timers in an order of its own, and leaves out those that the others have replaced meanwhile.
 *
 * A timer that is far away may come from a clock that was ahead. So each such timer is *examined*
 * once (schedule-rewind.ts), and again when the leader's clock turns out to be set back.
 */
import { explain } from '../../../core/base/explanation.js'
import { codeOf } from '../../../core/base/kind.js'
import { Random } from '../../../core/base/random.js'
import { SlotHeap } from '../../../core/base/slot-heap.js'
import type { Slotted } from '../../../core/base/slot-heap.js'
import { withoutContext } from '../../../app/api/caller-context.js'
import { INTERRUPTED } from '../../../app/api/ignored-errors.js'
import { errorName } from '../../../app/api/log.js'
import { warnOnce } from '../../../app/api/warning.js'
import { Users, perPath } from '../../common/per-path.js'
import { LATE_MS_MAX } from '../../jobs/schedule-decision.js'
import { DueTimer, TICK_MS } from './due-timer.js'
import { logQueue } from '../stored/debug-log.js'
import { parseTimer } from './schedule-format.js'
import { rewindIfAhead } from './schedule-rewind.js'
import { fetchNow } from './schedule-times.js'
import { putScheduled } from './scheduled-put.js'
import type { Readings } from './schedule-times.js'
import { RACE_CODES } from './schedule-writes.js'
import { watchTimers } from './timer-watch.js'
import type { OpenQueue } from '../stored/open-queue.js'
import type { Coordinator } from '../../../app/session/coordinator.js'

/** The number of puts in flight. */
const BATCH_MAX = 64
/** A reading of the leader's clock is used for this long. */
const ROUND_MS = 2000
const RETRY_MS = 5000
/** The interval between two looks at a queue that is paused or loading. They need no request. */
const PAUSED_MS = 200
/** The estimate of the leader's clock lags by at most this, however slow the response was. */
const LAG_MS_MAX = 100

interface Timer extends Slotted {
  readonly name: string
  /** The time in the name, or that of the next attempt. */
  dueAt: number
  /** Random. */
  readonly order: number
}

/**
 * Runs the queue's schedules until the returned function is called. Keep the queue open so long.
 *
 * @param session The present session of the queue's own.
 */
export function runSchedules(session: Coordinator, queue: OpenQueue): () => void {
  return perPath(session, ScheduleRunner, 'namespace')
    .ensure(queue.path, (forget) =>
      withoutContext(() => new ScheduleRunner(session, queue, forget)),
    )
    .users.add()
}

class ScheduleRunner {
  readonly users: Users
  readonly #session: Coordinator
  readonly #queue: OpenQueue
  readonly #byName = new Map<string, Timer>()
  readonly #inOrder = new SlotHeap<Timer>((left, right) => left.dueAt - right.dueAt)
  readonly #unexamined = new Set<Timer>()
  readonly #alarm: DueTimer
  readonly #random: Random
  /** `undefined` after the watch has failed. */
  #stopWatching: (() => void) | undefined
  /** See `Readings`. */
  #since: number | undefined
  #isBusy = false
  /** The last reading of the leader's clock. */
  #lastReading = 0
  /** The latest time for which a schedule waits because the clock was set back. */
  #waitsUntil = 0
  /** This process's wall clock minus its monotonic clock, at the last reading. */
  #wallOffsetMs = -Infinity
  /** Nothing is tried before this time, by the monotonic clock. */
  #restsUntil = -Infinity
  /** Like `#restsUntil`, but only for examinations, whose failure must not delay the jobs. */
  #examinesAt = -Infinity

  constructor(session: Coordinator, queue: OpenQueue, forget: () => void) {
    this.#session = session
    this.#queue = queue
    this.#alarm = new DueTimer(session.clock, () => void this.#wake())
    this.#random = new Random(Number(BigInt.asUintN(48, BigInt(session.id))))
    this.users = new Users(session, () => {
      forget()
      this.#stopWatching?.()
      this.#alarm.cancel()
    })
    this.#watch()
  }

  #watch(): void {
    const [session, queue] = [this.#session, this.#queue.path]
    const onEnd = (error: unknown): void => {
      this.#stopWatching?.()
      this.#stopWatching = undefined
      for (const name of this.#byName.keys()) this.#onName(name, false)
      this.#report(error, 'watch the schedules')
      this.#rest(RETRY_MS)
      this.#setAlarm()
    }
    try {
      this.#stopWatching = watchTimers(session, queue, {
        known: () => this.#byName.keys(),
        onName: (name, isThere) => {
          this.#onName(name, isThere)
          this.#setAlarm()
        },
        onEnd,
      })
    } catch (error) {
      onEnd(error)
    }
  }

  #onName(name: string, isThere: boolean): void {
    const known = this.#byName.get(name)
    if (known) {
      this.#inOrder.delete(known)
      this.#unexamined.delete(known)
    }
    const dueAt = isThere ? parseTimer(name)?.nextAt : undefined
    if (dueAt === undefined) return void this.#byName.delete(name)
    const timer = { name, dueAt, order: this.#random.next(), slot: -1 }
    this.#byName.set(name, timer)
    this.#inOrder.add(timer)
    if (this.#since === undefined || dueAt > this.#alarm.now + LATE_MS_MAX)
      this.#unexamined.add(timer)
  }

  /**
   * The first timer makes the runner read the leader's clock, because its own may be behind. So
   * does a step back of its own clock, because the leader's has probably made the same. While
   * a schedule waits, the clock is read regularly, because it may be set forward again.
   */
  get #readAt(): number {
    const { clock } = this.#session
    const { first } = this.#inOrder
    if (first === undefined) return Infinity
    const isSetBack = clock.wall() - clock.mono() < this.#wallOffsetMs - LATE_MS_MAX
    if (this.#since === undefined || isSetBack) return 0
    const againAt = this.#lastReading + TICK_MS
    return againAt < this.#waitsUntil ? Math.min(againAt, first.dueAt) : first.dueAt
  }

  get #waitMs(): number {
    const mono = this.#session.clock.mono()
    const restMs = this.#restsUntil - mono
    if (this.#stopWatching === undefined) return restMs
    const examineMs = this.#unexamined.size > 0 ? this.#examinesAt - mono : Infinity
    return Math.max(Math.min(this.#readAt - this.#alarm.now, examineMs), restMs)
  }

  get #mayPut(): boolean {
    if (this.users.isOver) return false
    const { table, copy } = this.#queue
    return table !== undefined && table.pausedUntil <= copy.now()
  }

  #setAlarm(): void {
    const waitMs = this.#isBusy || this.users.isOver ? Infinity : this.#waitMs
    if (waitMs === Infinity) this.#alarm.cancel()
    // A tiny wait would vanish in the sum, and under virtual time the alarm would fire without end.
    else this.#alarm.fireBy(this.#alarm.now + (waitMs > 0 ? Math.max(waitMs, 1) : 0))
  }

  #rest(durationMs: number): void {
    this.#restsUntil = this.#session.clock.mono() + durationMs
  }

  async #wake(): Promise<void> {
    if (this.#waitMs > 0) return this.#setAlarm()
    this.#restsUntil = -Infinity
    this.#isBusy = true
    try {
      if (this.#stopWatching === undefined) this.#watch()
      else if (this.#mayPut) {
        if (this.#readAt <= this.#alarm.now) await this.#putDue()
        await this.#examineSome()
      } else {
        this.#since = undefined
        this.#rest(PAUSED_MS)
      }
    } catch (error) {
      this.#report(error, 'read the time for the schedules')
      this.#rest(RETRY_MS)
    }
    this.#isBusy = false
    this.#setAlarm()
  }

  /** Reads the leader's clock, and corrects the estimate. */
  async #readClock(): Promise<Readings> {
    const [session, queue] = [this.#session, this.#queue.path]
    const { clock } = session
    const [begunAt, expected] = [clock.mono(), this.#alarm.now]
    const now = await fetchNow(session, queue)
    this.#alarm.correct(now + Math.max(clock.mono() - begunAt - LAG_MS_MAX, 0))
    this.#wallOffsetMs = clock.wall() - clock.mono()
    this.#lastReading = now
    this.#since = Math.min(this.#since ?? now, now)
    if (now < expected - LATE_MS_MAX) {
      this.#waitsUntil = 0
      // This also forgets the times of further attempts, which were by the former clock.
      for (const name of Array.from(this.#byName.keys())) this.#onName(name, true)
    }
    return { now, since: this.#since }
  }

  async #putDue(): Promise<void> {
    const { clock } = this.#session
    const begunAt = clock.mono()
    const elapsedMs = (): number => clock.mono() - begunAt
    const readings = await this.#readClock()
    const { now } = readings
    const retryAt = (): number => now + elapsedMs() + RETRY_MS
    let due: Timer[] = []
    while ((this.#inOrder.first?.dueAt ?? Infinity) <= now) due.push(this.#inOrder.shift()!)
    due.sort((left, right) => left.order - right.order)
    while (due.length > 0 && this.#mayPut) {
      const results = await Promise.all(
        due.splice(0, BATCH_MAX).map((one) => this.#put(one, readings, retryAt)),
      )
      due = due.filter((timer) => this.#has(timer))
      // Then the cause is probably common to all schedules, such as a full state.
      const haveAllFailed = results.length === BATCH_MAX && !results.includes(true)
      if (haveAllFailed) this.#rest(RETRY_MS)
      if (haveAllFailed || elapsedMs() > ROUND_MS) break
    }
    for (const timer of due) this.#inOrder.add(timer)
  }

  /** Resolves with false after an error other than a lost race. */
  async #put(timer: Timer, readings: Readings, retryAt: () => number): Promise<boolean> {
    try {
      await putScheduled(this.#session, this.#queue, timer.name, readings)
      return true
    } catch (error) {
      if (RACE_CODES.includes(codeOf(error))) return true
      this.#report(error, `put the job of schedule '${parseTimer(timer.name)!.record}'`)
      return false
    } finally {
      // Only the watch removes a timer, so none is lost whatever the outcome was.
      timer.dueAt = retryAt()
      if (this.#has(timer)) this.#inOrder.add(timer)
    }
  }

  /** Examines one batch, so that due timers need not wait for all. */
  async #examineSome(): Promise<void> {
    const [session, queue] = [this.#session, this.#queue.path]
    if (session.clock.mono() < this.#examinesAt || !this.#mayPut) return
    const estimate = this.#alarm.now
    const batch: Timer[] = []
    for (const timer of this.#unexamined) {
      this.#unexamined.delete(timer)
      if (timer.dueAt > estimate + LATE_MS_MAX && batch.push(timer) === BATCH_MAX) break
    }
    let reading: Promise<number> | undefined
    const read = (): Promise<number> => (reading ??= this.#readClock().then(({ now }) => now))
    const examine = async (timer: Timer): Promise<void> => {
      try {
        const waitsUntil = await rewindIfAhead(session, queue, timer.name, estimate, read)
        this.#waitsUntil = Math.max(this.#waitsUntil, waitsUntil ?? 0)
      } catch (error) {
        if (RACE_CODES.includes(codeOf(error))) return
        this.#report(error, `check the next time of schedule '${parseTimer(timer.name)!.record}'`)
        if (this.#has(timer)) this.#unexamined.add(timer)
        this.#examinesAt = session.clock.mono() + RETRY_MS
      }
    }
    await Promise.all(batch.map(examine))
  }

  #has(timer: Timer): boolean {
    return this.#byName.get(timer.name) === timer
  }

  #report(error: unknown, action: string): void {
    const [session, queue] = [this.#session, this.#queue.path]
    if (session.endReason !== undefined) return this.users.end()
    const name = errorName(error)
    logQueue(session, queue, 'could not %s: %s', action, name)
    if (INTERRUPTED.some((code) => code === name)) return
    const message = `a worker of ${queue} cannot ${action}, and keeps trying: ${explain(error)}`
    warnOnce(message, `${name} in the schedules of ${queue}`)
  }
}
