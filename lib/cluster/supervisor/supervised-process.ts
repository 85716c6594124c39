/** Everything that the supervisor knows about one process. The object is dropped at its exit. */
import { Deferred } from '../../app/api/deferred.js'
import { HEARTBEAT_MS } from '../messages.js'
import type { Heartbeat } from '../messages.js'
import type { Report } from '../report.js'
import type { Death } from '../worker-status.js'
import type { Context, ProcessEvents, WorkerProcess } from './machine.js'
import { Offers } from './offers.js'
import { Termination } from './termination.js'

/** The interval of the periodic checks. */
export const STALL_CHECK_MS = 500
/** A process that is blocked for this long counts as hung. */
export const HUNG_MS = 10_000

export interface Owner extends Pick<ProcessEvents, 'onExit'> {
  readonly number: number
  readonly startedAt: number
  readonly hasPassedProbation: boolean
  onChange(): void
  onMove(): void
}

export class SupervisedProcess {
  readonly offers: Offers
  readonly ended: Deferred<void> = new Deferred()
  heartbeat: Heartbeat | undefined
  /** Its memory when it had become ready. */
  firstResidentBytes: number | undefined
  /** True if nothing was missing at its latest event. */
  isReady = false
  /** Monotonic time in ms at which its probation began. */
  firstReadyAt: number | undefined
  isExcused = false
  /** The number of periodic checks in a row that have found it broken. */
  faultChecks = 0
  /** Monotonic time in ms since which a replacement has found it broken. */
  faultSince: number | undefined
  /** True if it was told to stop, so that its exit is no death. */
  isStopped = false
  /** Why it must exit: its replica has failed, it hangs, or it is suspended and blocks others. */
  failure: Error | undefined
  termination: Termination | undefined
  readonly #owner: Owner
  readonly #context: Context
  readonly #requestsEnded = new Deferred<void>()
  /** True once it has loaded its program: it has joined, and serves or takes jobs. */
  #hasLoaded = false
  /** Checks are counted instead of time, so that a pause of the primary is blamed on no worker. */
  #silentChecks = 0
  /** The number of checks in a row that have found it suspended, and blocking the others. */
  #stalledChecks = 0
  #hasWarnedOfHang = false

  /** @param former The offers of the worker's former process. */
  constructor(owner: Owner, context: Context, former?: Offers) {
    this.#owner = owner
    this.#context = context
    this.offers = new Offers(former, context.settings.hasStrictPorts)
  }

  /** `undefined` until `launch`. */
  get child(): WorkerProcess | undefined {
    return this.offers.child
  }

  get report(): Report {
    return this.offers.report
  }

  get isStopping(): boolean {
    return this.isStopped || this.failure !== undefined
  }

  get wasReady(): boolean {
    return this.firstReadyAt !== undefined
  }

  /** True if it has listened on a port or called `ready`, and is not stopping. */
  get serves(): boolean {
    if (this.isStopping) return false
    if (this.#context.settings.waitsForReady) return this.offers.hasAnnounced
    return this.offers.hasListened || this.report.serves === true
  }

  /** Its event loop has been blocked for at least this time. */
  get blockedMs(): number {
    return Math.max((this.#silentChecks - 1) * STALL_CHECK_MS - HEARTBEAT_MS, 0)
  }

  get isHung(): boolean {
    return this.blockedMs >= Math.max(HUNG_MS, this.wasReady ? 0 : this.#context.settings.readyMs)
  }

  launch(): void {
    const [owner, { offers }, { machine, notify }] = [this.#owner, this, this.#context]
    const onWarning = (text: string): void => notify('warning', `worker ${owner.number} ${text}`)
    offers.child = machine.launch(owner.number, {
      onReport: (report) => this.#onReport(report),
      onHeartbeat: (heartbeat) => this.#onHeartbeat(heartbeat),
      onListening: () => {
        offers.onListening(machine.now(), owner.hasPassedProbation)
        owner.onChange()
      },
      onConnection: (port) => offers.confirm([port]),
      // Express 5 passes the error to the callback of `listen`, which may announce readiness.
      onListenError: (port, code) => (offers.failed = `it could not listen on ${port} (${code})`),
      onReadyMessage: () => {
        offers.onAnnounced()
        owner.onChange()
      },
      onObjection: (reason) => this.kill(reason),
      onWarning,
      onMove: (text) => {
        owner.onMove()
        onWarning(text)
      },
      onExit: (death) => this.#onExit(death),
    })
  }

  /** Must be called after each change. */
  setReady(isReady: boolean): void {
    this.isReady = isReady
    if (isReady) this.firstReadyAt ??= this.#context.machine.now()
    const takesJobs = this.report.takesJobs === true && !this.#context.settings.waitsForReady
    const hasJoined = this.report.inSync || this.wasReady
    this.#hasLoaded ||= hasJoined && (this.serves || takesJobs)
  }

  /** Warns of a process that hangs, or kills it. Must be called every `STALL_CHECK_MS`. */
  checkForHang(): void {
    if (this.child === undefined || this.failure !== undefined) return
    // Without a channel, silence means nothing.
    const isWatched = this.child.isConnected && this.heartbeat !== undefined
    this.#silentChecks = isWatched ? this.#silentChecks + 1 : 0
    const [{ blockedMs }, { number }] = [this, this.#owner]
    const reason = `the event loop of process ${this.child.pid} has been blocked for ${blockedMs} ms`
    if (blockedMs >= this.#toleratedBlockMs) {
      this.#context.notify('warning', `worker ${number} is killed: ${reason}`)
      this.kill(`SIGKILL, because its event loop was blocked for ${blockedMs} ms`)
    } else if (this.isHung && !this.#hasWarnedOfHang) {
      this.#hasWarnedOfHang = true
      this.#context.notify('warning', `worker ${number} hangs: ${reason}`)
    }
  }

  /** Kills it after `stallTimeout` of blocking others. Must be called every `STALL_CHECK_MS`. */
  checkForStall(isBlocking: boolean): void {
    const stalledMs = this.#stalledChecks * STALL_CHECK_MS
    this.#stalledChecks = isBlocking ? this.#stalledChecks + 1 : 0
    if (!isBlocking || this.isStopping || stalledMs < this.#context.settings.stallMs) return
    const reason = `process ${this.child?.pid} was stopped, and the other workers had no leader`
    this.#context.notify('warning', `worker ${this.#owner.number} is replaced: ${reason}`)
    this.kill(reason)
  }

  /** Asks it to take no more work. Resolves when its requests have ended, or it exits. */
  async finishRequests(keepsPorts: boolean): Promise<void> {
    this.child?.send({ act: 'closing', keepsPorts })
    if (this.report.haveRequestsEnded === true) return
    await Promise.race([this.#requestsEnded.promise, this.child && this.ended.promise])
  }

  /** Sends SIGTERM, and SIGKILL after the time for its jobs and `stopTimeout`. */
  stop(drainMs: number): void {
    if (this.isStopped) return
    this.isStopped = true
    this.#owner.onChange()
    // If the replica has failed, the process has got SIGTERM already. A program may take a second
    // SIGTERM as a demand to end at once.
    if (this.failure === undefined) this.#terminate(drainMs)
  }

  /** Sends SIGKILL. The exit counts as a death. */
  kill(reason: string): void {
    this.failure ??= new Error(reason)
    this.child?.kill()
    this.#owner.onChange()
  }

  /**
   * Loading a program may block its process, so it gets at least `readyTimeout` for that. What
   * other processes have done must not matter here, because a first start knows nothing of them.
   */
  get #toleratedBlockMs(): number {
    const { hangMs, readyMs } = this.#context.settings
    if (this.#hasLoaded) return hangMs
    if (!this.wasReady) return Math.max(hangMs, readyMs)
    return this.#context.machine.now() - this.#owner.startedAt < readyMs ? Infinity : hangMs
  }

  #onHeartbeat(heartbeat: Heartbeat): void {
    if (this.#hasWarnedOfHang)
      this.#context.notify(
        'note',
        `worker ${this.#owner.number}: process ${this.child?.pid} runs again`,
      )
    this.heartbeat = heartbeat
    this.#silentChecks = 0
    this.#hasWarnedOfHang = false
    if (heartbeat.runsExitHooks === true) this.termination?.onExitHooks()
    if (this.wasReady) this.firstResidentBytes ??= heartbeat.residentBytes
  }

  #onReport(report: Report): void {
    this.offers.report = report
    if (report.serves === true) this.offers.onAnnounced()
    if (report.haveRequestsEnded === true) this.#requestsEnded.resolve()
    if (report.failure !== undefined && !this.isStopping) {
      this.failure = new Error(report.failure)
      this.#terminate(0)
    }
    this.#owner.onChange()
  }

  #terminate(drainMs: number): void {
    if (this.child === undefined) return
    this.termination = new Termination(this.#owner.number, this.child, this, this.#context)
    this.termination.begin(drainMs)
  }

  #onExit(death: Death): void {
    this.termination?.onExit(death)
    this.#owner.onExit(death)
    this.ended.resolve()
  }
}
