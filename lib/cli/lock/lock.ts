/**
 * `vivarium lock`: runs a command while holding a distributed lock, like flock(1). This file
 * coordinates three parts:
 *
 * - `LockContender` waits for the lock and sends heartbeats.
 * - `LockLease` computes from those heartbeats the lease: the time until which the lock is certain
 *   to be held.
 * - `GuardedCommand` runs the command under a watchdog process (the guard), and kills it if the
 *   lease expires.
 */
import { constants } from 'node:os'
import { promises as timers } from 'node:timers'
import { validatePath } from '../../core/protocol/path.js'
import { isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import { ignoring } from '../../app/api/ignored-errors.js'
import { GuardedCommand } from './guarded-command.js'
import type { Outcome } from './guarded-command.js'
import { LockContender } from './lock-contender.js'
import type { LockPosition } from './lock-contender.js'
import { LockLease, msUntil, now } from './lock-lease.js'
import type { Output } from '../output.js'
import { RETRY_DELAY_MS } from '../connection/server-session.js'
import { openRemote } from '../connection/remote.js'
import type { Remote } from '../connection/remote.js'
import { parseDuration } from '../times.js'
import { HAS_SIGNALS } from '../../shell/platform/system.js'

/** These signals cancel the wait for the lock. Once the command runs, they are forwarded to it. */
const CANCEL_SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM'] as const
const FORWARDED_SIGNALS = ['SIGUSR1', 'SIGUSR2', 'SIGWINCH', 'SIGCONT'] as const
const SIGNALS = [...CANCEL_SIGNALS, ...FORWARDED_SIGNALS, 'SIGTSTP'] as const

/**
 * If a heartbeat takes longer than this many heartbeat intervals, the client switches to another
 * server, which may be faster.
 */
const ANSWER_INTERVALS_MAX = 2

interface LockRequest {
  readonly path: string
  /** The program and its arguments. */
  readonly words: readonly string[]
  /** The longest wait for other holders. */
  readonly waitMs: number
  readonly conflictExitCode: number
}

export async function lock(
  flags: Flags,
  [path = '', ...words]: readonly string[],
  output: Output,
): Promise<number> {
  const fault = validatePath(path)
  if (fault !== undefined) throw usageFailure(`${path}: ${fault}`)
  if (words[0] === '') throw usageFailure('the name of the command is empty')
  if (!HAS_SIGNALS)
    throw usageFailure(
      'lock needs Unix, because Windows has no process groups: use WSL or a container',
    )
  const request = {
    path,
    words,
    waitMs: lockWaitMsOf(flags),
    conflictExitCode: conflictExitCodeOf(flags),
  }
  const timeoutText = flagValue(flags, 'session-timeout') ?? '20s'
  const sessionTimeoutMs = parseDuration('--session-timeout', timeoutText)
  // Accessing `process.stderr` also opens the stream. If it were opened later, a pipe shared with
  // the command would become non-blocking.
  process.stderr.on('error', () => undefined)
  // The callback may use `run`, because events arrive only after a watch is set.
  const remote = await openRemote(flags, () => run.wake(), sessionTimeoutMs)
  const run: LockRun = new LockRun(remote, request, output)
  return run.finish()
}

class LockRun {
  readonly #request: LockRequest
  readonly #output: Output
  readonly #remote: Remote
  readonly #contender: LockContender
  readonly #lease: LockLease
  readonly #waitsUntilMono: number
  /**
   * Aborted to cut short the sleep between two heartbeats, when the lock must be checked again at
   * once.
   */
  #wakeUp = new AbortController()
  #onInterrupt: ((exitCode: number) => void) | undefined
  #onOutcome: ((outcome: Outcome) => void) | undefined
  #command: GuardedCommand | undefined
  #hasReportedWait: boolean = false
  #isOver: boolean = false

  constructor(remote: Remote, request: LockRequest, output: Output) {
    this.#request = request
    this.#output = output
    this.#remote = remote
    this.#contender = new LockContender(remote.toServer(request.path))
    this.#lease = new LockLease(remote.client.timeoutMs, remote.client.openedAt)
    this.#waitsUntilMono = now().mono + request.waitMs
  }

  wake(): void {
    this.#wakeUp.abort()
  }

  /** Waits for the lock, runs the command, and releases the lock. Resolves with the exit code. */
  async finish(): Promise<number> {
    for (const signal of SIGNALS) process.on(signal, this.#onSignal)
    const ended = new Promise<number | Outcome>((resolve) => {
      this.#onInterrupt = resolve
      this.#onOutcome = resolve
    })
    try {
      const lost = this.#remote.client.keepAlive(() => this.wake())
      const first = await Promise.race([ended, this.#contend(), lost]).catch((error: unknown) =>
        this.#onLoss(error),
      )
      return typeof first === 'number' ? first : this.#exitCodeOf(first)
    } finally {
      this.#isOver = true
      this.wake()
      for (const signal of SIGNALS) process.off(signal, this.#onSignal)
      await this.#remote.close()
    }
  }

  /**
   * Handles the loss of the session or of the lock's znode. Another process may hold the lock
   * already, so the command gets no grace period.
   */
  #onLoss(error: unknown): Promise<Outcome> {
    if (this.#command === undefined) throw error
    this.#command.kill(failureOf(error).message)
    return this.#command.ended
  }

  /**
   * Sends heartbeats until the run is over, and starts the command once the lock is acquired. It
   * resolves only after the exit code has been decided elsewhere, so its own result is never used.
   */
  async #contend(): Promise<number> {
    while (!this.#isOver) {
      this.#wakeUp = new AbortController()
      const position = await this.#poll()
      if (this.#isOver) break
      if (position !== undefined) this.#onPosition(position)
      const dueMono = Math.min(this.#lease.dueMono, this.#nextDeadlineMono)
      const pauseMs =
        position === undefined ? RETRY_DELAY_MS : Math.max(1, dueMono - now().mono + 1)
      await timers
        .setTimeout(pauseMs, undefined, { signal: this.#wakeUp.signal })
        .catch(ignoring('pause', 'ABORT_ERR'))
    }
    return EXIT.ok
  }

  /**
   * The deadline of `--wait` on the monotonic clock; Infinity if it has passed, or if the command
   * is running.
   */
  get #nextDeadlineMono(): number {
    const isAhead = this.#command === undefined && this.#waitsUntilMono > now().mono
    return isAhead ? this.#waitsUntilMono : Infinity
  }

  /**
   * Sends one heartbeat, and returns the position in the wait queue; `undefined` if the connection
   * was lost.
   */
  async #poll(): Promise<LockPosition | undefined> {
    const { client } = this.#remote
    const timer = setTimeout(
      () => client.switchServer(),
      ANSWER_INTERVALS_MAX * this.#lease.intervalMs,
    )
    try {
      const sent = now()
      const position = await this.#contender.poll(client)
      this.#lease.confirm(sent)
      return position
    } catch (error) {
      if (failureOf(error).code !== 'CONNECTION_LOSS') throw error
      return undefined
    } finally {
      clearTimeout(timer)
    }
  }

  #onPosition({ token, before }: LockPosition): void {
    const { end, graceMs } = this.#lease
    if (this.#command !== undefined) this.#command.extend(end)
    else if (before.length > 0) this.#onHeldByOther(before)
    // After a time without a connection, the lease is too short for a start. Further heartbeats
    // extend it.
    else if (msUntil(end) > 3 * graceMs) this.#start(token)
  }

  #onHeldByOther([holder, ...waiters]: readonly string[]): void {
    const { path, conflictExitCode } = this.#request
    const others = waiters.length === 0 ? '' : `, and ${waiters.length} more came earlier`
    const state = `${holder} holds it${others}`
    if (now().mono >= this.#waitsUntilMono) {
      throw new Failure(conflictExitCode, 'LOCK_TAKEN', `the lock ${path} is not free: ${state}`)
    }
    if (!this.#hasReportedWait) this.#output.note(`waits for the lock ${path}: ${state}`)
    this.#hasReportedWait = true
  }

  #start(token: string): void {
    const { path, words } = this.#request
    const { end, graceMs } = this.#lease
    const env = { ...process.env, VIVARIUM_LOCK_TOKEN: token }
    this.#command = new GuardedCommand({ kind: 'run', words, env, end, graceMs }, () => {
      this.#output.note(`holds ${path} until the processes end that ${words[0]} has left running`)
    })
    void this.#command.ended.then(this.#onOutcome)
  }

  readonly #onSignal = (signal: (typeof SIGNALS)[number]): void => {
    const command = this.#command
    if (signal === 'SIGTSTP') {
      // Ctrl-Z suspends the command and this process. The guard keeps running, and kills the
      // command if the lease expires meanwhile.
      if (command === undefined) stopThisProcess()
      else command.signal('SIGSTOP', stopThisProcess)
    } else if (command !== undefined) command.signal(signal)
    else if (CANCEL_SIGNALS.some((each) => each === signal)) {
      this.#isOver = true
      this.#onInterrupt?.(128 + constants.signals[signal])
    }
  }

  #exitCodeOf(outcome: Outcome): number {
    if (outcome.kind === 'ended') return outcome.exitCode
    const { path, words } = this.#request
    if (outcome.kind === 'failed') {
      const isMissing = outcome.code === 'ENOENT'
      const message = `${words[0]} cannot be started: ${isMissing ? 'there is no such program' : outcome.reason}`
      throw new Failure(isMissing ? EXIT.notFound : EXIT.notExecutable, outcome.code, message)
    }
    const reason = outcome.kind === 'killed' ? outcome.reason : 'no quorum has confirmed it in time'
    const message = `${words[0]} was ended, because the lock ${path} is lost or in doubt: ${reason}`
    throw new Failure(EXIT.lockLost, 'LOCK_LOST', message)
  }
}

function stopThisProcess(): void {
  process.kill(process.pid, 'SIGSTOP')
}

/** Returns the longest wait for the lock in ms. */
function lockWaitMsOf(flags: Flags): number {
  const text = flagValue(flags, 'wait')
  if (text === undefined) return isSet(flags, 'nonblock') ? 0 : Infinity
  if (isSet(flags, 'nonblock')) throw usageFailure('--nonblock does not go with --wait')
  return parseDuration('--wait', text, 0, { maxMs: Infinity })
}

function conflictExitCodeOf(flags: Flags): number {
  const text = flagValue(flags, 'conflict-exit-code') ?? String(EXIT.refused)
  if (/^\d{1,3}$/.test(text) && Number(text) <= 255) return Number(text)
  throw usageFailure(`--conflict-exit-code ${text}: expected a number from 0 to 255`)
}
