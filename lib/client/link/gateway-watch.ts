/**
 * Asks a gateway for the age of the lease, and judges the gateway by its answers. Such a gateway
 * answers at once, even while earlier writes wait for a leader. So the answers tell a
 * slow ensemble from a gateway that is gone, or that does not reach the leader.
 */
import { leaseOverdueMs, timeBudgetOf } from '../../core/base/time-budget.js'
import type { TimeBudget } from '../../core/base/time-budget.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import { connectionLoss } from './client-error.js'
import type { Connection } from './connection.js'

/** `overdue`: the gateway answers, but has not renewed the lease in time. */
export type GatewayHealth = 'healthy' | 'overdue' | 'silent'

export interface GatewayWatchOptions {
  readonly connection: Connection
  readonly clock: Clock
  readonly timeoutMs: number
  readonly electionTimeoutMs: number
  /** Sends a lease request. Its answer must be passed to `onAnswer`. */
  readonly ask: () => void
  /** Called when `health` is no longer `healthy`, and maybe again while that lasts. */
  readonly onTrouble: () => void
}

export class GatewayWatch {
  readonly budget: TimeBudget
  readonly #options: GatewayWatchOptions
  /** The longest interval between two requests. Each heartbeat of the gateway then follows one. */
  readonly #intervalMs: number
  #silenceMs: number
  #timer: TimerHandle
  /** When the unanswered request was sent. */
  #askedMono = Infinity
  #answeredMono = -Infinity
  /**
   * Since when requests have arrived without a gap. After a gap, as when this process was blocked,
   * an old lease is not the gateway's fault.
   */
  #steadyMono = 0
  #isOverdue = false
  #isStopped = false

  constructor(options: GatewayWatchOptions) {
    this.#options = options
    this.budget = timeBudgetOf(options.electionTimeoutMs)
    this.#intervalMs = Math.min(options.timeoutMs / 10, this.budget.recoveryMs / 2)
    this.#silenceMs = this.budget.lateMs
  }

  get health(): GatewayHealth {
    if (this.#options.clock.mono() >= this.#silentMono) return 'silent'
    return this.#isOverdue ? 'overdue' : 'healthy'
  }

  onAnswer(ageMs: number): void {
    const { clock, connection, timeoutMs, onTrouble } = this.#options
    if (this.#isStopped) return
    const now = clock.mono()
    if (now - this.#answeredMono > 2 * this.#intervalMs + this.budget.lateMs / 3)
      this.#steadyMono = now
    this.#answeredMono = now
    this.#askedMono = Infinity
    const waitedMs = Math.min(ageMs, now - this.#steadyMono)
    if (waitedMs > timeoutMs)
      return connection.end(connectionLoss('the server has not renewed the lease of the session'))
    const leftMs = leaseOverdueMs(this.budget, timeoutMs) - waitedMs
    this.#isOverdue = leftMs < 0
    // A gateway stops reading when it has lost its leader, so it may never report an overdue lease.
    this.#silenceMs = leftMs < this.#intervalMs ? this.budget.lateMs / 3 : this.budget.lateMs
    // An overdue lease may have little time left when it is renewed, so the client asks often then.
    const pauseMs = Math.min(Math.max(leftMs, this.budget.recoveryMs / 10), this.#intervalMs)
    this.#after(pauseMs, () => this.#ask())
    if (this.#isOverdue) onTrouble()
  }

  /** True if this process was blocked, so that answers may be waiting unread. */
  isLateFor(dueMono: number): boolean {
    return this.#options.clock.mono() - dueMono > this.budget.lateMs / 6
  }

  stop(): void {
    this.#isStopped = true
    if (this.#timer !== undefined) this.#options.clock.clearTimer(this.#timer)
  }

  get #silentMono(): number {
    return Math.max(this.#askedMono, this.#options.connection.heardMono) + this.#silenceMs
  }

  /** Judges the gateway anew. A search would add to the load that has blocked this process. */
  #restart(): void {
    this.#steadyMono = this.#options.clock.mono()
    this.#askedMono = Math.max(this.#askedMono, this.#steadyMono)
    this.#isOverdue = false
  }

  #ask(): void {
    this.#askedMono = this.#options.clock.mono()
    this.#options.ask()
    this.#awaitAnswer()
  }

  #awaitAnswer(): void {
    const leftMs = this.#silentMono - this.#options.clock.mono()
    this.#after(leftMs > 0 ? leftMs : this.#silenceMs, () => this.#awaitAnswer())
    if (leftMs <= 0) this.#options.onTrouble()
  }

  #after(ms: number, fire: () => void): void {
    const { clock } = this.#options
    if (this.#timer !== undefined) clock.clearTimer(this.#timer)
    const dueMono = clock.mono() + ms
    this.#timer = clock.setTimer(Math.ceil(ms), () => {
      if (this.isLateFor(dueMono)) this.#restart()
      fire()
    })
  }
}
