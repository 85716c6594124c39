/**
 * Supervises one worker of `startWorkers`. A worker keeps its number, while its process may be
 * restarted or replaced.
 *
 * An unexpected exit of the process is a *death*, after which it is restarted with exponential
 * backoff. If the replica of a process has failed permanently, the process is terminated, which
 * also counts as a death.
 */
import type { Worker } from 'node:cluster'
import { randomInt } from 'node:crypto'
import type { Status } from '../app/session/handle.js'
import { warn } from '../app/api/warning.js'
import { clearTimeout, performance, setTimeout } from '../shell/time/real-time.js'
import type { Timer } from '../shell/time/real-time.js'
import { terminate } from '../shell/platform/processes.js'
import { portCountOf } from './handoffs.js'
import type { Launcher } from './launcher.js'
import { CLOSING, NO_REPLICA, reportIn } from './report.js'
import type { PING, Report } from './report.js'

const RETRY_MS_MIN = 100
/**
 * If a worker was ready for this long, its count of consecutive deaths is reset. If its process
 * runs for this long without being ready, it counts as stuck.
 */
const STABLE_MS = 10_000
/** How long each worker must be ready without interruption before a restart continues. */
const STEADY_MS = 500

/**
 * The state of a worker. A worker is ready when its replica is in sync. If earlier processes
 * listened on a port or called {@link ready}, the new one must do so too.
 *
 * - `starting`: the process runs, but is not ready. That includes a healthy process whose replica
 *   has lost its leader.
 * - `ready`: the process is ready.
 * - `stopping`: the process was told to exit.
 * - `waiting`: the process has exited unexpectedly, and will be restarted after a backoff delay.
 * - `stopped`: the process has exited, and will not be restarted.
 */
export type WorkerState = 'starting' | 'ready' | 'stopping' | 'waiting' | 'stopped'

/** The status of one worker, from {@link Workers.status} or the event `worker`. */
export interface WorkerStatus {
  /** The number of the worker, from 1 on. It stays the same when the process is replaced. */
  readonly number: number
  /** Where the worker is in its life cycle. */
  readonly state: WorkerState
  /** The id of the worker's process; `undefined` while it has none. */
  readonly pid: number | undefined
  /** The id of the worker's replica; `undefined` until the program has joined. */
  readonly replica: number | undefined
  /** The role of the worker's replica in the ensemble; `undefined` until the program has joined. */
  readonly role: Status['role'] | undefined
  /**
   * True if the process hosts a voter: its own replica, or a voter that it took over from a process
   * that is gone.
   */
  readonly votes: boolean
  /** True if the ensemble's leader is in this process. */
  readonly leads: boolean
  /**
   * The number of unexpected exits in a row. The count starts again after the worker was ready for
   * ten seconds, or a longer `minUptime`, and at a `restart`.
   */
  readonly failures: number
  /**
   * The latest unexpected exit of this worker's process. An exit through `restart` or `close`
   * neither sets nor clears it.
   */
  readonly death: Death | undefined
}

/** An unexpected exit of a worker's process. */
export interface Death {
  /**
   * The exit code; `null` if a signal has terminated the process, or if it could not be started.
   */
  readonly code: number | null
  /** The signal that has terminated the process, such as `SIGKILL`; otherwise `null`. */
  readonly signal: string | null
  /**
   * Why the process could not be started, why its replica has failed, or why it was killed while it
   * was suspended.
   */
  readonly error?: Error
}

export class SupervisedWorker {
  readonly number: number
  readonly #launcher: Launcher
  readonly #onChange: () => void
  #worker: Worker | undefined
  #ended: Promise<void> = Promise.resolve()
  #onRequestsEnded: (() => void) | undefined
  #isStopping = false
  /**
   * The reason why the process must exit: its replica has failed, or it is suspended and blocks the
   * others.
   */
  #failure: Error | undefined
  #killing: Timer | undefined
  #isRetired = false
  /** What the process beside this one offers. It is set until this one has taken over. */
  #predecessor: { readonly serves: boolean; readonly portCount: number } | undefined
  #retry: Timer | undefined
  #report = NO_REPLICA
  #isListening = false
  /**
   * True if this worker need not listen on a port or call `ready` to be ready, because enough other
   * workers do.
   */
  #isServingWaived = false
  #isReady = false
  #since = 0
  #startedAt = 0
  #firstReadyAt: number | undefined
  #deadProcessStartedAt = -Infinity
  #exception: string | undefined
  #failures = 0
  #death: Death | undefined

  constructor(number: number, launcher: Launcher, onChange: () => void) {
    this.number = number
    this.#launcher = launcher
    this.#onChange = onChange
  }

  get report(): Report {
    return this.#report
  }

  get failures(): number {
    return this.#failures
  }

  /** Monotonic time in ms at which the process was started. */
  get startedAt(): number {
    return this.#startedAt
  }

  /** Monotonic time in ms at which the worker last started, became ready or stopped being ready. */
  get since(): number {
    return this.#since
  }

  /** Monotonic time in ms at which the process of the latest death had been started. */
  get deadProcessStartedAt(): number {
    return this.#deadProcessStartedAt
  }

  /** The uncaught exception that has caused the latest death. */
  get exception(): string | undefined {
    return this.#exception
  }

  /** True if the worker gets no further process. */
  get isRetired(): boolean {
    return this.#isRetired
  }

  get state(): WorkerState {
    if (this.#worker === undefined) return this.#retry === undefined ? 'stopped' : 'waiting'
    if (this.#isStopping || this.#failure !== undefined) return 'stopping'
    return this.#isReady ? 'ready' : 'starting'
  }

  /** True if the worker has been ready during the last `STEADY_MS`, or a shorter `minUptime`. */
  get isSteady(): boolean {
    const steadyMs = Math.min(STEADY_MS, this.#launcher.program.uptimeMsMin ?? STEADY_MS)
    return this.state === 'ready' && performance.now() - this.#since >= steadyMs
  }

  /** True if a restart may go on to the next worker. An election does not reset the uptime. */
  get hasPassedProbation(): boolean {
    return this.isSteady && this.#hasMinUptime
  }

  get #hasMinUptime(): boolean {
    const uptimeMs = performance.now() - (this.#firstReadyAt ?? Infinity)
    return uptimeMs >= (this.#launcher.program.uptimeMsMin ?? 0)
  }

  get #portCount(): number {
    return this.#worker === undefined ? 0 : portCountOf(this.#worker.process)
  }

  /** True if the process is running but has not been ready during the last `STABLE_MS`. */
  get isStuck(): boolean {
    return this.state === 'starting' && this.#isLongUnchanged
  }

  /** True if the process has listened on a port or called `ready`, and is not stopping. */
  get serves(): boolean {
    return this.state !== 'stopping' && (this.#isListening || this.#report.serves === true)
  }

  /** The reason why the worker is not ready. */
  get missing(): string {
    const { replica, inSync } = this.#report
    if (!inSync) return replica === 0 ? 'its program has not joined' : 'its replica is not in sync'
    if (this.serves && this.#predecessor !== undefined)
      return `it listens on ${this.#portCount} of the ${this.#predecessor.portCount} ports of the former process, and has not called ready()`
    return 'it does not listen on a port as the former process did, and has not called ready()'
  }

  status(): WorkerStatus {
    const { replica, role, votes, leads } = this.#report
    const hasJoined = replica !== 0
    return {
      number: this.number,
      state: this.state,
      pid: this.#worker?.process.pid,
      replica: hasJoined ? replica : undefined,
      role: hasJoined ? role : undefined,
      votes: votes.length > 0,
      leads,
      failures: this.#failures,
      death: this.#death,
    }
  }

  /** Starts a process, unless the worker is retired. If that fails, it counts as a death. */
  start(): void {
    if (this.#isRetired) return
    clearTimeout(this.#retry)
    this.#retry = undefined
    this.#isStopping = false
    this.#startedAt = performance.now()
    this.#since = this.#startedAt
    this.#firstReadyAt = undefined
    try {
      this.#supervise(this.#launcher.fork(this.number))
    } catch (error) {
      this.#onEnd({ code: null, signal: null, error: error as Error })
    }
  }

  /**
   * Starts a process that is to replace the running one of `other`, and so must serve as it does.
   */
  startBeside(other: SupervisedWorker): void {
    this.#predecessor = { serves: other.serves, portCount: other.#portCount }
    this.start()
  }

  /** Ends the overlap. From now on, this worker is restarted like any other. */
  takeOver(): void {
    this.#isServingWaived = true
    this.#predecessor = undefined
  }

  #supervise(worker: Worker): void {
    this.#worker = worker
    worker.on('message', (message: unknown) => {
      const report = reportIn(message)
      if (report === undefined) passToWatcher(message)
      // A message can arrive after the event `exit`.
      else if (this.#worker === worker) this.#onReport(report)
    })
    worker.on('listening', () => {
      if (this.#worker !== worker) return
      this.#isListening = true
      this.#changed()
    })
    this.#ended = new Promise((resolve) => {
      const end = (death: Death): void => {
        this.#onEnd(death)
        resolve()
      }
      worker.once('exit', (code: number | null, signal: string | null) => end({ code, signal }))
      worker.on('error', (error) => {
        // Usually an `exit` event follows. It does not if the process could not be started.
        if (worker.process.pid === undefined) end({ code: null, signal: null, error })
      })
    })
    this.#changed()
  }

  #onReport(report: Report): void {
    const { directories = [] } = report
    const hasJoined = directories.length > (this.#report.directories?.length ?? 0)
    const objection = hasJoined
      ? this.#launcher.pinned?.objectionTo(this.number, directories)
      : undefined
    if (objection !== undefined) return this.kill(objection)
    this.#report = report
    if (report.haveRequestsEnded === true) this.#onRequestsEnded?.()
    if (report.failure !== undefined && this.state !== 'stopping') {
      this.#failure = new Error(report.failure)
      this.#terminate()
    }
    this.#changed()
  }

  /**
   * Lets the worker count as ready without listening on a port or calling `ready`, provided that
   * its replica is in sync.
   */
  waiveServing(): void {
    if (this.#isServingWaived || !this.#report.inSync) return
    this.#isServingWaived = true
    this.#changed()
  }

  /**
   * Sets the number of deaths to 0. If the worker waits for its next start, it is started at once.
   */
  resetFailures(): void {
    this.#failures = 0
    if (this.#retry !== undefined) this.start()
  }

  /** From now on, a process that has exited is not restarted. */
  retire(): void {
    this.#isRetired = true
  }

  send(message: typeof CLOSING | typeof PING): void {
    // The callback gets the error of a closed channel, whose process is exiting already.
    if (this.#worker?.isConnected() === true) this.#worker.send(message, () => undefined)
  }

  /** Asks the process to take no more work. Resolves when its requests have ended, or it exits. */
  async finishRequests(): Promise<void> {
    this.send(CLOSING)
    if (this.#report.haveRequestsEnded === true) return
    const reported = new Promise<void>((resolve) => (this.#onRequestsEnded = resolve))
    await Promise.race([reported, this.#ended])
  }

  /**
   * Sends SIGTERM, and SIGKILL after the timeout. Resolves when the process has exited. The process
   * is not restarted automatically.
   */
  async stop(): Promise<void> {
    clearTimeout(this.#retry)
    this.#retry = undefined
    const worker = this.#worker
    if (worker === undefined) return this.#changed()
    if (this.#isStopping) return this.#ended
    this.#isStopping = true
    this.#changed()
    // If the replica has failed, the process has got SIGTERM already. A program may take a second
    // SIGTERM as a demand to end at once.
    if (this.#failure === undefined) this.#terminate()
    await this.#ended
  }

  /**
   * Sends SIGKILL to a process that is suspended, or must not serve. The exit counts as a death.
   */
  kill(reason: string): void {
    this.#failure ??= new Error(reason)
    this.#worker?.process.kill('SIGKILL')
    this.#changed()
  }

  #terminate(): void {
    const worker = this.#worker
    if (worker !== undefined) terminate(worker)
    const { stopMs } = this.#launcher.program
    this.#killing = setTimeout(() => {
      warn(
        `worker ${this.number} is killed: process ${worker?.process.pid} has not ended within ${stopMs} ms after SIGTERM. The option stopTimeout of startWorkers (--stop-timeout) must be longer than the program's shutdown, including the timeout of drain()`,
      )
      worker?.process.kill('SIGKILL')
    }, stopMs)
  }

  #onEnd(death: Death): void {
    clearTimeout(this.#killing)
    const { exception } = this.#report
    this.#worker = undefined
    this.#report = NO_REPLICA
    this.#isListening = false
    this.#isServingWaived = false
    const failure = this.#failure
    this.#failure = undefined
    if (!this.#isStopping) {
      this.#death = failure === undefined ? death : { ...death, error: failure }
      this.#exception = exception
      this.#deadProcessStartedAt = this.#startedAt
      this.#resetFailuresIfStable()
      this.#failures += 1
      if (!this.#isRetired && this.#predecessor === undefined) {
        const delayMs = retryMs(this.#failures, this.#launcher.program.restartDelayMsMax)
        this.#retry = setTimeout(() => this.start(), delayMs)
      }
    }
    this.#changed()
  }

  #changed(): void {
    const isReady = this.#report.inSync && this.#servesEnough
    if (isReady !== this.#isReady) {
      this.#resetFailuresIfStable()
      this.#since = performance.now()
    }
    this.#isReady = isReady
    if (isReady) this.#firstReadyAt ??= performance.now()
    this.#onChange()
  }

  get #servesEnough(): boolean {
    if (this.#predecessor === undefined) return this.serves || this.#isServingWaived
    const { serves, portCount } = this.#predecessor
    if (!serves || this.#report.serves === true) return true
    return this.serves && this.#portCount >= portCount
  }

  /**
   * Sets the number of deaths to 0 if the worker has been ready for `STABLE_MS` and `minUptime`.
   */
  #resetFailuresIfStable(): void {
    if (this.#isReady && this.#isLongUnchanged && this.#hasMinUptime) this.#failures = 0
  }

  get #isLongUnchanged(): boolean {
    return performance.now() - this.#since >= STABLE_MS
  }
}

/**
 * Under `node --watch`, each process reports the files that it loads to its parent. Forwards the
 * workers' reports to the watcher.
 */
function passToWatcher(message: unknown): void {
  if (process.env['WATCH_REPORT_DEPENDENCIES'] === undefined) return
  if (!['watch:import', 'watch:require'].some((key) => key in Object(message))) return
  // The empty callback swallows the error of a closed channel.
  process.send?.(message, undefined, undefined, () => undefined)
}

/**
 * Returns the delay before the next start. It doubles with each death, up to `limitMs`. Up to half
 * of it is random, so that many workers do not start at the same moment.
 */
function retryMs(failures: number, limitMs: number): number {
  const most = Math.min(Math.ceil(limitMs), RETRY_MS_MIN * 2 ** (failures - 1))
  return randomInt(Math.ceil(most / 2), most + 1)
}
