/**
 * The heartbeat of a View, and its only timer. One heartbeat message covers all sessions. The timer
 * also fires when the first lease ends, so that its session can report the lapse.
 */
import { heartbeatIntervalMs } from '../../core/base/time-budget.js'
import type { SessionId } from '../../core/protocol/request.js'
import type { SessionReport } from '../../core/replica/message.js'
import { HeartbeatLog } from '../api/lease.js'
import type { Moment } from '../api/lease.js'
import type { Clock, TimerHandle } from '../session/lifecycle/port.js'
import type { ViewSession } from '../session/lifecycle/session-host.js'

type Beat = (heartbeat: number, sessions: readonly SessionId[]) => void

/**
 * Above this number, a new session's first heartbeat leaves out the other sessions. Otherwise
 * opening n sessions would cost O(n²).
 */
const FEW_SESSIONS = 32

export class Heartbeats {
  readonly #clock: Clock
  readonly #sessions: ReadonlyMap<SessionId, ViewSession>
  readonly #beat: Beat
  readonly #log = new HeartbeatLog()
  #timer: TimerHandle
  #isDue = false
  #nextBeatMono = -Infinity
  #stopped = false
  /** The sessions that wait for a first heartbeat of their own. */
  #opened: ViewSession[] = []
  /** The range of the timeouts at the last heartbeat that covered all sessions. */
  #shortestMs = Infinity
  #longestMs = 0

  constructor(clock: Clock, sessions: ReadonlyMap<SessionId, ViewSession>, beat: Beat) {
    this.#clock = clock
    this.#sessions = sessions
    this.#beat = beat
  }

  now(): Moment {
    return { mono: this.#clock.mono(), wall: this.#clock.wall() }
  }

  /**
   * Requests a heartbeat before the next interval, for example for a new leader. `tickIfDue` sends
   * one heartbeat for any number of these calls.
   */
  sendSoon(): void {
    this.#isDue = true
  }

  /** Requests the first heartbeat of a new session. */
  onOpened(core: ViewSession): void {
    const { timeoutMs, leaseUntil } = core
    const fitsTimer =
      timeoutMs >= this.#shortestMs &&
      timeoutMs <= this.#longestMs &&
      leaseUntil > this.#nextBeatMono
    if (fitsTimer && this.#sessions.size > FEW_SESSIONS && this.#timer !== undefined)
      this.#opened.push(core)
    else this.sendSoon()
  }

  /** Sends a requested heartbeat. Call it after each batch of inputs. */
  tickIfDue(): void {
    if (this.#isDue) this.#tick()
    else if (this.#opened.length > 0 && !this.#stopped) this.#sendFor(this.#opened, this.now())
  }

  confirm(report: SessionReport): void {
    for (const [id, heartbeat] of report) {
      const core = this.#sessions.get(id)
      const sent = this.#log.sentAt(heartbeat)
      if (core !== undefined && sent !== undefined) core.confirm(sent)
    }
  }

  /** Stops the timer if there are no sessions any more. */
  stopIfIdle(): void {
    if (this.#sessions.size === 0) this.#disarm()
  }

  stop(): void {
    this.#stopped = true
    this.#disarm()
  }

  #tick(): void {
    this.#disarm()
    if (this.#sessions.size === 0 || this.#stopped) return
    const now = this.now()
    if (this.#isDue || now.mono >= this.#nextBeatMono) this.#send(now)
    this.#isDue = false
    for (const core of this.#sessions.values()) core.refresh()
    this.#arm()
  }

  #send(now: Moment): void {
    const cores = [...this.#sessions.values()]
    const timeouts = cores.map((core) => core.timeoutMs)
    this.#longestMs = timeouts.reduce((a, b) => Math.max(a, b))
    this.#shortestMs = timeouts.reduce((a, b) => Math.min(a, b))
    this.#nextBeatMono = now.mono + heartbeatIntervalMs(this.#shortestMs)
    this.#sendFor(cores, now)
  }

  #sendFor(cores: readonly ViewSession[], now: Moment): void {
    this.#opened = []
    const beating = cores.filter(
      (core) => this.#sessions.has(core.id) && core.takeHeartbeatDue(now),
    )
    if (beating.length === 0) return
    this.#beat(
      this.#log.send(now, this.#longestMs),
      beating.map(({ id }) => id),
    )
  }

  #arm(): void {
    if (this.#stopped || this.#sessions.size === 0) return
    const now = this.#clock.mono()
    let wake = this.#nextBeatMono
    for (const { leaseUntil } of this.#sessions.values()) {
      if (leaseUntil > now) wake = Math.min(wake, leaseUntil)
    }
    // At least 1 ms, so that a timer that fires a little early does not set itself again and again.
    const delayMs = Math.max(1, Math.ceil(wake - now))
    this.#timer = this.#clock.setTimer(delayMs, () => this.#tick())
  }

  #disarm(): void {
    if (this.#timer !== undefined) this.#clock.clearTimer(this.#timer)
    this.#timer = undefined
  }
}
