/**
 * A command that may run only until a lease ends. Two processes end it then, so that one of them may be killed or
 * stopped: this one, and the guard (lock-guard.ts), which is the command's parent.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { promises as timers } from 'node:timers'
import type { Moment } from '../../app/api/lease.js'
import { ownFileFlags } from '../../shell/thread/own-file.js'
import { Job } from './job.js'
import { msUntil } from './lock-lease.js'
import { realUser } from '../source/service-user.js'

export interface RunOrder {
  readonly kind: 'run'
  readonly words: readonly string[]
  readonly env: NodeJS.ProcessEnv
  /** The end of the lease. The command gets SIGKILL then, and SIGTERM `graceMs` earlier. */
  readonly end: Moment
  readonly graceMs: number
}

export type GuardOrder =
  | RunOrder
  | { readonly kind: 'lease'; readonly end: Moment }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals }

export type Ending =
  | { readonly kind: 'ended'; readonly exitCode: number }
  /** The command could not be started. */
  | { readonly kind: 'failed'; readonly code: string; readonly reason: string }
  /** The command was ended, or was not started, because the lease ran out. */
  | { readonly kind: 'lapsed' }
  | { readonly kind: 'killed'; readonly reason: string }

export type GuardReport =
  | Ending
  | { readonly kind: 'started'; readonly pid: number }
  /** The command has ended, but processes that it has started still run. */
  | { readonly kind: 'lingering' }

const CHECK_MS = 20

export class GuardedCommand {
  /** Resolves when no process of the command runs any more. */
  readonly ended: Promise<Ending>
  readonly #guard: ChildProcess
  #job: Job | undefined
  #end: Moment
  #ending: Ending | undefined
  #isGuarded: boolean = true

  constructor(order: RunOrder, onLingering: () => void) {
    this.#end = order.end
    this.#guard = fork(new URL('lock-guard.bundle.cjs', import.meta.url), [], {
      // In a session of its own, the guard gets no signals from the terminal or for this process's group.
      detached: true,
      execArgv: ownFileFlags(),
      ...realUser(),
      env: { ...process.env, NODE_OPTIONS: undefined, WATCH_REPORT_DEPENDENCIES: undefined },
    })
    this.#guard.on('message', (report: GuardReport) => {
      if (report.kind === 'started') this.#job = new Job(report.pid)
      else if (report.kind === 'lingering') onLingering()
      else this.#onLastReport(report)
    })
    this.#guard.on('error', (error) => this.#onGuardGone(`its guard has failed: ${error.message}`))
    // `disconnect` comes after the last report.
    this.#guard.once('disconnect', () => this.#onGuardGone('its guard was killed'))
    this.#send(order)
    this.ended = this.#watch()
  }

  extend(end: Moment): void {
    this.#end = end
    this.#send({ kind: 'lease', end })
  }

  /** Sends the signal to all processes of the command. `then` is called when the guard can read the order. */
  signal(signal: NodeJS.Signals, then?: () => void): void {
    this.#send({ kind: 'signal', signal }, then)
  }

  /** Ends all processes of the command at once. */
  kill(reason: string): void {
    this.#stop({ kind: 'killed', reason })
  }

  #stop(ending: Ending): void {
    if (this.#ending !== undefined) return
    this.#ending = ending
    this.#job?.signal('SIGKILL')
    // The guard may have started the command, and not have reported its pid yet.
    this.extend({ mono: 0, wall: 0 })
  }

  #onLastReport(ending: Ending): void {
    this.#ending ??= ending
    this.#job = undefined
    this.#isGuarded = false
  }

  #onGuardGone(reason: string): void {
    this.#isGuarded = false
    this.kill(reason)
  }

  async #watch(): Promise<Ending> {
    for (;;) {
      await timers.setTimeout(CHECK_MS)
      if (msUntil(this.#end) <= 0) this.#stop({ kind: 'lapsed' })
      if (this.#ending === undefined) continue
      this.#job?.signal('SIGKILL')
      if (this.#job?.isRunning ?? this.#isGuarded) continue
      // A guard that is stopped would never end by itself.
      this.#guard.kill('SIGKILL')
      return this.#ending
    }
  }

  /** An error is ignored, because `disconnect` reports the end of the guard. */
  #send(order: GuardOrder, then?: () => void): void {
    if (this.#guard.connected) this.#guard.send(order, () => then?.())
    else then?.()
  }
}
