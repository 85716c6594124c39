/**
 * Supervises one worker of `startWorkers`. A worker keeps its number, while its process may be
 * restarted or replaced.
 *
 * An unexpected exit of the process is a *death*, after which it is restarted with exponential
 * backoff. If the replica of a process has failed permanently, the process is terminated, which
 * also counts as a death.
 */
import { Deferred } from '../../app/api/deferred.js'
import { assert } from '../../core/base/assert.js'
import type { Heartbeat } from '../messages.js'
import { NO_REPLICA } from '../report.js'
import type { Report } from '../report.js'
import { causeOfDeath } from '../worker-status.js'
import type { Death, WorkerState, WorkerStatus } from '../worker-status.js'
import { ExpectedPorts } from './expected-ports.js'
import { log } from './machine.js'
import type { Cancel, Context, WorkerProcess } from './machine.js'
import { RestartHistory } from './restart-history.js'
import { Termination } from './termination.js'
import { HUNG_MS, Watchdog } from './watchdog.js'

const RETRY_MS_MIN = 100
/**
 * If a worker was ready for this long, its count of consecutive deaths is reset. If its process
 * runs for this long without being ready, it counts as stuck.
 */
const STABLE_MS = 10_000
/** How long each worker must be ready without interruption before a restart continues. */
const STEADY_MS = 500

interface Offer {
  readonly serves: boolean
  /** True if the process did not serve yet when the overlap began. */
  readonly isWarmingUp: boolean
  readonly portCount: number
  /** How many of them must not get their number from the system. */
  readonly fixedCount: number
}

export class SupervisedWorker {
  readonly number: number
  history: RestartHistory = new RestartHistory()
  readonly expectedPorts: ExpectedPorts = new ExpectedPorts()
  /** This and the next three belong to the current process. */
  child: WorkerProcess | undefined
  watchdog: Watchdog = new Watchdog()
  termination: Termination | undefined
  /** Its memory when it had become ready. */
  firstResidentBytes: number | undefined
  readonly #context: Context
  readonly #onChange: () => void
  #ended: Promise<void> = Promise.resolve()
  #onRequestsEnded: (() => void) | undefined
  #isStopping = false
  /**
   * The reason why the process must exit: its replica has failed, it hangs, or it is suspended and
   * blocks the others.
   */
  #failure: Error | undefined
  #isRetired = false
  /** What the process beside this one offers. It is set until this one has taken over. */
  #predecessor: Offer | undefined
  #cancelRetry: Cancel | undefined
  #report = NO_REPLICA
  #isListening = false
  #hasSentReady = false
  /**
   * True if this worker need not listen on a port or call `ready` to be ready, because enough other
   * workers do.
   */
  #isServingWaived = false
  #isReady = false
  /** True once the process has loaded its program: it has joined, and serves or takes jobs. */
  #hasLoaded = false
  #since = 0
  #startedAt = 0
  #firstReadyAt: number | undefined
  #deadProcessStartedAt = -Infinity
  #exception: string | undefined
  #failures = 0
  #death: Death | undefined

  constructor(number: number, context: Context, onChange: () => void) {
    this.number = number
    this.#context = context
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

  /** True if the current process has been ready at some time. */
  get wasReady(): boolean {
    return this.child !== undefined && this.#firstReadyAt !== undefined
  }

  /** Resolves when the current process has exited. */
  get ended(): Promise<void> {
    return this.#ended
  }

  /** True if the worker gets no further process. */
  get isRetired(): boolean {
    return this.#isRetired
  }

  get state(): WorkerState {
    if (this.child === undefined) return this.#cancelRetry === undefined ? 'stopped' : 'waiting'
    if (this.#isStopping || this.#failure !== undefined) return 'stopping'
    return this.#isReady ? 'ready' : 'starting'
  }

  /** True if the worker has been ready during the last `STEADY_MS`, or a shorter `minUptime`. */
  get isSteady(): boolean {
    const steadyMs = Math.min(STEADY_MS, this.#context.settings.program.uptimeMsMin ?? STEADY_MS)
    return this.state === 'ready' && this.#context.machine.now() - this.#since >= steadyMs
  }

  /** True if a restart may go on to the next worker. An election does not reset the uptime. */
  get hasPassedProbation(): boolean {
    return this.isSteady && this.#hasMinUptime
  }

  get #hasMinUptime(): boolean {
    const uptimeMs = this.#context.machine.now() - (this.#firstReadyAt ?? Infinity)
    return uptimeMs >= (this.#context.settings.program.uptimeMsMin ?? 0)
  }

  get openPorts(): readonly string[] {
    return this.child?.ports ?? []
  }

  get #portCount(): number {
    return this.child?.portCount ?? 0
  }

  /** True if the process is running but has not been ready during the last `STABLE_MS`. */
  get isStuck(): boolean {
    return this.state === 'starting' && this.#isLongUnchanged
  }

  /** True if the process has listened on a port or called `ready`, and is not stopping. */
  get serves(): boolean {
    if (this.state === 'stopping') return false
    if (this.#context.settings.waitsForReady) return this.hasAnnounced
    return this.#isListening || this.#report.serves === true
  }

  /** True if a closed port is a fault. A process that has other work may close one on purpose. */
  get needsItsPorts(): boolean {
    return this.#context.settings.hasStrictPorts || this.#hasNoWork
  }

  /** True if a failed `listen` is a fault, even for a port that the worker has never had. */
  get needsAPort(): boolean {
    return this.#context.settings.hasStrictPorts && this.#hasNoWork && !this.hasAnnounced
  }

  get #hasNoWork(): boolean {
    return this.child?.portCount === 0 && this.#report.takesJobs !== true
  }

  /** True if the program has said that it is ready, in our way or in pm2's. */
  get hasAnnounced(): boolean {
    return this.#hasSentReady || this.#report.serves === true
  }

  /** The reason why the worker is not ready. */
  get missing(): string {
    const { replica, inSync } = this.#report
    if (!inSync && replica === 0)
      return 'its program has not called open or join, or that call waits'
    if (!inSync) return 'its replica is not in sync'
    if (this.#context.settings.waitsForReady)
      return "it has not called ready() or process.send('ready'), which --wait-ready requires"
    if (this.expectedPorts.failed !== undefined) return this.expectedPorts.failed
    if (this.serves && this.#portCount >= (this.#predecessor?.portCount ?? Infinity))
      return 'it listens on a random port instead of a fixed one: is a variable such as PORT missing?'
    if (this.serves && this.#predecessor !== undefined)
      return `it listens on ${this.#portCount} of the ${this.#predecessor.portCount} ports of the former process, and has not called ready()`
    return 'it does not listen on a port as the former process did, and has not called ready()'
  }

  /** The worker's next step. Completes the words "waits for". */
  get awaited(): string {
    const name = `worker ${this.number}`
    if (this.termination !== undefined) return this.termination.awaited
    if (this.isHung) return `the event loop of ${name} to answer`
    if (this.state === 'starting') return `${name} to become ready: ${this.missing}`
    if (this.state !== 'ready') return `${name} to restart`
    return `${name} to ${this.hasPassedProbation ? 'listen on a port' : 'reach its minimum uptime'}`
  }

  status(): WorkerStatus {
    const { replica, role, votes, leads } = this.#report
    const hasJoined = replica !== 0
    return {
      number: this.number,
      state: this.state,
      pid: this.child?.pid,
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
    assert(this.child === undefined, 'a worker must have at most one process')
    this.#launch()
  }

  #launch(): void {
    if (this.#isRetired) return
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    this.#isStopping = false
    this.#startedAt = this.#context.machine.now()
    this.#since = this.#startedAt
    this.#firstReadyAt = undefined
    this.#hasLoaded = false
    try {
      this.#supervise()
    } catch (error) {
      this.#onEnd({ code: null, signal: null, error: error as Error })
    }
  }

  /**
   * Starts a process that is to replace the running one of `other`, and so must serve as it does.
   */
  startBeside(other: SupervisedWorker): void {
    this.#predecessor = other.#offer
    this.start()
  }

  /** The process of `other` may have been warming up when this one started beside it. */
  keepUpWith(other: SupervisedWorker): void {
    const [before, offer] = [this.#predecessor, other.#offer]
    if (before?.isWarmingUp !== true || !offer.serves) return
    if (before.serves && before.portCount === offer.portCount) return
    this.#predecessor = { ...offer, isWarmingUp: true }
    // The probation counts from the time when this process serves too.
    if (!this.#servesEnough) this.#firstReadyAt = undefined
    this.#changed()
  }

  get #offer(): Offer {
    const { hasStrictPorts } = this.#context.settings
    // After a crash, the process may still lack some of the worker's ports.
    const lackingCount = hasStrictPorts ? this.expectedPorts.lackingCount : 0
    return {
      serves: this.serves,
      isWarmingUp: !this.serves,
      portCount: this.#portCount + lackingCount,
      fixedCount: hasStrictPorts ? this.openPorts.length + lackingCount : 0,
    }
  }

  /** Ends the overlap. From now on, this worker is restarted like any other. */
  takeOver(other: SupervisedWorker): void {
    assert(this.state === 'ready', 'a process must be ready when it takes over')
    this.history = other.history
    this.#isServingWaived = true
    this.#predecessor = undefined
  }

  #supervise(): void {
    const ended = new Deferred<void>()
    this.child = this.#context.machine.launch(this.number, {
      onReport: (report) => this.#onReport(report),
      onHeartbeat: (heartbeat) => this.#onHeartbeat(heartbeat),
      onListening: () => {
        this.#isListening = true
        const hasStarted = this.hasPassedProbation
        const lateAt = hasStarted ? this.#context.machine.now() : undefined
        this.expectedPorts.onListening(this.openPorts, this.#report, lateAt)
        this.#changed()
      },
      onListenError: (port, code) => this.expectedPorts.onListenError(port, code),
      onReadyMessage: () => {
        this.#hasSentReady = true
        this.expectedPorts.onAnnounced(this.openPorts)
        this.#changed()
      },
      onObjection: (reason) => this.kill(reason),
      onWarning: (text) => this.#context.notify('warning', `worker ${this.number} ${text}`),
      onMove: (text) => {
        if (this.#failures > 0) this.history.hasMoved = true
        this.#context.notify('warning', `worker ${this.number} ${text}`)
      },
      onExit: (death) => {
        this.#onEnd(death)
        ended.resolve()
      },
    })
    this.#ended = ended.promise
    this.#changed()
  }

  #onHeartbeat(heartbeat: Heartbeat): void {
    if (this.watchdog.hasWarned)
      this.#context.notify('note', `worker ${this.number}: process ${this.child?.pid} runs again`)
    this.watchdog.onHeartbeat(heartbeat)
    if (heartbeat.runsExitHooks === true) this.termination?.onExitHooks()
    if (this.wasReady) this.firstResidentBytes ??= heartbeat.residentBytes
  }

  get isHung(): boolean {
    const { readyMs } = this.#context.settings
    return this.watchdog.blockedMs >= (this.wasReady ? HUNG_MS : Math.max(HUNG_MS, readyMs))
  }

  /**
   * Loading a program may block its process, so it gets at least `readyTimeout` for that. What
   * other processes have done must not matter here, because a first start knows nothing of them.
   */
  get #toleratedBlockMs(): number {
    const { hangMs, readyMs } = this.#context.settings
    if (this.#hasLoaded) return hangMs
    if (!this.wasReady) return Math.max(hangMs, readyMs)
    return this.#context.machine.now() - this.#startedAt < readyMs ? Infinity : hangMs
  }

  /** Warns of a process that hangs, or kills it. Must be called every `STALL_CHECK_MS`. */
  checkForHang(): void {
    const { child, watchdog, number } = this
    if (child === undefined || this.#failure !== undefined) return
    watchdog.check(child.isConnected)
    const { blockedMs } = watchdog
    const reason = `the event loop of process ${child.pid} has been blocked for ${blockedMs} ms`
    if (blockedMs >= this.#toleratedBlockMs) {
      this.#context.notify('warning', `worker ${number} is killed: ${reason}`)
      this.kill(`SIGKILL, because its event loop was blocked for ${blockedMs} ms`)
    } else if (this.isHung && !watchdog.hasWarned) {
      watchdog.hasWarned = true
      this.#context.notify('warning', `worker ${number} hangs: ${reason}`)
    }
  }

  #onReport(report: Report): void {
    this.#report = report
    if (report.serves === true) this.expectedPorts.onAnnounced(this.openPorts)
    if (report.haveRequestsEnded === true) this.#onRequestsEnded?.()
    if (report.failure !== undefined && this.state !== 'stopping') {
      this.#failure = new Error(report.failure)
      this.#terminate(0)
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
    if (this.#cancelRetry !== undefined) this.start()
  }

  /** From now on, a process that has exited is not restarted. */
  retire(): void {
    this.#isRetired = true
  }

  /** Asks the process to take no more work. Resolves when its requests have ended, or it exits. */
  async finishRequests(keepsPorts: boolean): Promise<void> {
    this.child?.send({ act: 'closing', keepsPorts })
    if (this.#report.haveRequestsEnded === true) return
    const reported = new Promise<void>((resolve) => (this.#onRequestsEnded = resolve))
    await Promise.race([reported, this.#ended])
  }

  /**
   * Sends SIGTERM, and SIGKILL after the timeout. Resolves when the process has exited. The process
   * is not restarted automatically.
   *
   * @param drainMs The time for running jobs, before that timeout begins.
   */
  async stop(drainMs = 0): Promise<void> {
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    if (this.child === undefined) return this.#changed()
    if (this.#isStopping) return this.#ended
    this.#isStopping = true
    this.#changed()
    // If the replica has failed, the process has got SIGTERM already. A program may take a second
    // SIGTERM as a demand to end at once.
    if (this.#failure === undefined) this.#terminate(drainMs)
    await this.#ended
  }

  /**
   * Sends SIGKILL to a process that hangs, is suspended, or must not serve. The exit counts as a
   * death.
   */
  kill(reason: string): void {
    this.#failure ??= new Error(reason)
    this.child?.kill()
    this.#changed()
  }

  #terminate(drainMs: number): void {
    if (this.child === undefined) return
    this.termination = new Termination(this.number, this.child, this.watchdog, this.#context)
    this.termination.begin(drainMs)
  }

  #onEnd(death: Death): void {
    this.termination?.onExit(death)
    const { exception } = this.#report
    this.child = undefined
    this.watchdog = new Watchdog()
    this.termination = undefined
    this.firstResidentBytes = undefined
    this.#hasSentReady = false
    this.#report = NO_REPLICA
    this.#isListening = false
    this.#isServingWaived = false
    this.expectedPorts.onExit()
    const failure = this.#failure
    this.#failure = undefined
    if (!this.#isStopping) {
      this.#death = failure === undefined ? death : { ...death, error: failure }
      this.#exception = exception
      this.#deadProcessStartedAt = this.#startedAt
      this.#resetFailuresIfStable()
      this.#failures += 1
      // Otherwise `#changed` would reset the count again.
      this.#since = this.#context.machine.now()
      if (!this.#isRetired && this.#predecessor === undefined) this.#restartLater()
    }
    this.#changed()
  }

  /**
   * The delay doubles with each death, up to `maxRestartDelay`. Up to half of it is random, so that
   * many workers do not start at the same moment.
   */
  #restartLater(): void {
    const { machine, settings } = this.#context
    const thrown = this.#exception === undefined ? '' : ` (${this.#exception.split('\n')[0]})`
    this.history.add(machine.now(), causeOfDeath(this.#death) + thrown)
    const limitMs = Math.ceil(settings.program.restartDelayMsMax)
    const mostMs = Math.min(limitMs, RETRY_MS_MIN * 2 ** (this.#failures - 1))
    const delayMs = machine.randomBetween(Math.ceil(mostMs / 2), mostMs)
    log.debug('restarts worker %d in %d ms, after %d deaths', this.number, delayMs, this.#failures)
    this.#cancelRetry = machine.after(delayMs, () => this.#launch())
  }

  #changed(): void {
    const isReady = this.#report.inSync && this.#servesEnough
    if (isReady !== this.#isReady) {
      this.#resetFailuresIfStable()
      this.#since = this.#context.machine.now()
    }
    this.#isReady = isReady
    const takesJobs = this.#report.takesJobs === true && !this.#context.settings.waitsForReady
    this.#hasLoaded ||= this.#report.inSync && (this.serves || takesJobs)
    if (isReady) this.#firstReadyAt ??= this.#context.machine.now()
    this.#onChange()
  }

  get #servesEnough(): boolean {
    if (this.#context.settings.waitsForReady) return this.hasAnnounced
    if (this.#predecessor === undefined) return this.serves || this.#isServingWaived
    const { serves, portCount, fixedCount } = this.#predecessor
    if (!serves || this.#report.serves === true) return true
    return this.serves && this.#portCount >= portCount && this.openPorts.length >= fixedCount
  }

  /**
   * Sets the number of deaths to 0 if the worker has been ready for `STABLE_MS` and `minUptime`.
   */
  #resetFailuresIfStable(): void {
    if (this.#isReady && this.#isLongUnchanged && this.#hasMinUptime) this.#failures = 0
  }

  get #isLongUnchanged(): boolean {
    return this.#context.machine.now() - this.#since >= STABLE_MS
  }
}
