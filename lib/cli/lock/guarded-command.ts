/**
 * Runs the user's command for `vivarium lock`, and makes sure that it does not outlive the lease:
 * the time until which the lock is certain to be held (lock-lease.ts).
 *
 * The command is started by a watchdog process, the *guard* (lock-guard.ts). Both the guard and
 * this process kill the command when the lease expires, so the guarantee holds even if one of the
 * two is killed or suspended. This file is the parent's side of that pair.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { promises as timers } from 'node:timers'
import type { Moment } from '../../app/api/lease.js'
import { ownFileFlags } from '../../shell/thread/own-file.js'
import { ProcessTree } from './process-tree.js'
import { msUntil } from './lock-lease.js'
import { realUser } from '../connection/service-user.js'

export interface RunMessage {
  readonly kind: 'run'
  /** The program and its arguments. */
  readonly words: readonly string[]
  readonly env: NodeJS.ProcessEnv
  /** The end of the lease. The command gets SIGKILL then, and SIGTERM `graceMs` earlier. */
  readonly end: Moment
  readonly graceMs: number
}

/**
 * An IPC message to the guard: start the command, move the end of the lease, or forward a signal.
 */
export type GuardMessage =
  | RunMessage
  | { readonly kind: 'lease'; readonly end: Moment }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals }

/** How the command finished. */
export type Outcome =
  | { readonly kind: 'ended'; readonly exitCode: number }
  /** The command could not be started. */
  | { readonly kind: 'failed'; readonly code: string; readonly reason: string }
  /** The command was terminated, or was not started, because the lease expired. */
  | { readonly kind: 'lapsed' }
  | { readonly kind: 'killed'; readonly reason: string }

/** An IPC message from the guard. */
export type GuardReport =
  | Outcome
  | { readonly kind: 'started'; readonly pid: number }
  /** The command has exited, but processes that it started are still running. */
  | { readonly kind: 'lingering' }

const CHECK_MS = 20

export class GuardedCommand {
  /** Resolves when no process of the command runs any more. */
  readonly ended: Promise<Outcome>
  readonly #guard: ChildProcess
  #processes: ProcessTree | undefined
  #leaseEnd: Moment
  #outcome: Outcome | undefined
  #isGuarded: boolean = true

  constructor(message: RunMessage, onLingering: () => void) {
    this.#leaseEnd = message.end
    this.#guard = fork(new URL('lock-guard.bundle.cjs', import.meta.url), [], {
      // In a session of its own, the guard gets no signals from the terminal or for this process's
      // group.
      detached: true,
      execArgv: ownFileFlags(),
      ...realUser(),
      env: { ...process.env, NODE_OPTIONS: undefined, WATCH_REPORT_DEPENDENCIES: undefined },
    })
    this.#guard.on('message', (report: GuardReport) => {
      if (report.kind === 'started') this.#processes = new ProcessTree(report.pid)
      else if (report.kind === 'lingering') onLingering()
      else this.#onLastReport(report)
    })
    this.#guard.on('error', (error) => this.#onGuardGone(`its guard has failed: ${error.message}`))
    // `disconnect` comes after the last report.
    this.#guard.once('disconnect', () => this.#onGuardGone('its guard was killed'))
    this.#send(message)
    this.ended = this.#watch()
  }

  extend(end: Moment): void {
    this.#leaseEnd = end
    this.#send({ kind: 'lease', end })
  }

  /**
   * Sends the signal to all processes of the command. `then` is called once the message to the
   * guard has been written.
   */
  signal(signal: NodeJS.Signals, then?: () => void): void {
    this.#send({ kind: 'signal', signal }, then)
  }

  /** Kills all processes of the command at once. */
  kill(reason: string): void {
    this.#stop({ kind: 'killed', reason })
  }

  #stop(outcome: Outcome): void {
    if (this.#outcome !== undefined) return
    this.#outcome = outcome
    this.#processes?.signal('SIGKILL')
    // Also expire the guard's lease, because the guard may have started the command without having
    // reported its pid yet.
    this.extend({ mono: 0, wall: 0 })
  }

  #onLastReport(outcome: Outcome): void {
    this.#outcome ??= outcome
    this.#processes = undefined
    this.#isGuarded = false
  }

  #onGuardGone(reason: string): void {
    this.#isGuarded = false
    this.kill(reason)
  }

  /**
   * Polls until the outcome is known and no process of the command is left. Kills the command if
   * the lease expires.
   */
  async #watch(): Promise<Outcome> {
    for (;;) {
      await timers.setTimeout(CHECK_MS)
      if (msUntil(this.#leaseEnd) <= 0) this.#stop({ kind: 'lapsed' })
      if (this.#outcome === undefined) continue
      this.#processes?.signal('SIGKILL')
      if (this.#processes?.isRunning ?? this.#isGuarded) continue
      // A guard that is suspended (SIGSTOP) would never exit by itself.
      this.#guard.kill('SIGKILL')
      return this.#outcome
    }
  }

  /** Send errors are ignored, because the event `disconnect` reports that the guard has exited. */
  #send(message: GuardMessage, then?: () => void): void {
    if (this.#guard.connected) this.#guard.send(message, () => then?.())
    else then?.()
  }
}
