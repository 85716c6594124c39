/**
 * Everything that the supervisor knows about one process, and the rule for killing it: only if it
 * is silent, or overdue and not saving.
 */
import { Deferred } from '../../app/api/deferred.js'
import { HEARTBEAT_MS } from '../messages.js'
import { missingOf } from '../offers.js'
import type { Offers } from '../offers.js'
import { NO_REPLICA } from '../report.js'
import type { Report } from '../report.js'
import { causeOfDeath } from '../worker-status.js'
import type { Death } from '../worker-status.js'
import { CHECK_MS, log } from './machine.js'
import type { Context, Launch, WorkerProcess } from './machine.js'
import { describeWork, outcomeOf } from './stop-outcome.js'
import type { StopOutcome } from './stop-outcome.js'

/** A process that is blocked, or has no leader, for this long is sick. */
export const SICK_MS = 10_000
/** The last save protects a process from being killed only while it reports this often. */
const SAVE_SILENCE_MS_MAX = 30_000

export const NOT_ANNOUNCED = 'it has not called ready()'

export class SupervisedProcess {
  readonly number: number
  readonly child: WorkerProcess
  readonly startedAt: number
  report: Report = NO_REPLICA
  /** What it has offered with its call of `ready`. */
  announced: Offers | undefined
  /** When it has called `ready`, and when it was first in sync. */
  announcedAt: number | undefined
  syncedAt: number | undefined
  /** When it was last seen with a leader, or without data. */
  ledAt: number
  /** Its memory when it had become ready. */
  firstResidentBytes: number | undefined
  /** The resident memory with which it has exceeded `maxMemory`. */
  excessiveBytes: number | undefined
  /** Why it must exit, which counts as a death: its replica has failed, or it is silent. */
  failure: Error | undefined
  /** When it was told to stop. Its exit is no death then. */
  stoppedAt: number | undefined
  /** Set at its exit. */
  death: Death | undefined
  readonly #context: Context
  readonly #onChange: () => void
  readonly #exited = new Deferred<StopOutcome>()
  /**
   * The time that the periodic checks have counted. All limits for a kill use it instead of the
   * clock, so that a pause of the primary is blamed on no worker.
   */
  #ageMs = 0
  /** These are values of `#ageMs`. */
  #heardAt: number | undefined
  #blockingSince: number | undefined
  #dueAt = Infinity
  #allowedUntil = 0
  #pings = 0
  #isKilled = false
  #hasWarnedOfHang = false

  /** @throws If the process cannot be started. */
  constructor(launch: Launch, context: Context, onChange: () => void) {
    this.number = launch.number
    this.#context = context
    this.#onChange = onChange
    this.ledAt = this.startedAt = context.machine.now()
    this.child = context.machine.launch(launch, {
      onReport: (report) => this.#onReport(report),
      onReady: (offers) => {
        this.announced = offers
        this.announcedAt = context.machine.now()
        this.firstResidentBytes = this.report.residentBytes
        onChange()
      },
      onWarning: (text) => context.notify('warning', `worker ${this.number} ${text}`),
      onExit: (death) => this.#onExit(death),
    })
  }

  get name(): string {
    return `process ${this.child.pid} of worker ${this.number}`
  }

  get isStopping(): boolean {
    return this.stoppedAt !== undefined || this.failure !== undefined
  }

  /** A process without data needs no leader. */
  get hasLeader(): boolean {
    return this.report.inSync || this.child.offers.data.length === 0
  }

  /** Its event loop has been blocked for at least this time. Without a channel, nobody knows. */
  get blockedMs(): number {
    return this.child.isConnected ? this.#silentMs : 0
  }

  /** Loading a program may block its process, so it gets `readyTimeout` for that. */
  get isLoading(): boolean {
    return this.announced === undefined && this.#ageMs < this.#context.settings.readyMs
  }

  get isHung(): boolean {
    return this.blockedMs >= SICK_MS && !this.isLoading
  }

  /** What a stopping process is doing. Completes the words "waits for". */
  get awaited(): string {
    const { running, lastSave } = this.report.shutdown ?? {}
    const work = lastSave === 'running' ? 'its last backup' : describeWork(running)
    const blocked = this.blockedMs > 0 ? ', but its event loop is blocked' : ''
    return `${this.name} to ${work === '' ? 'exit' : `finish ${work}`}${blocked}`
  }

  /** Describes its exit. Completes the words "has died with". */
  get cause(): string {
    const { exception } = this.report
    return `${causeOfDeath(this.death)}; see its output${exception ? `:\n${exception}` : ''}`
  }

  /** Says what it lacks of these offers; `undefined` if it has all. */
  lossOf(expected: Offers): string | undefined {
    if (!this.child.isConnected) return 'it has closed its channel to the primary'
    const missing = missingOf(expected, this.child.offers)
    return missing && `it lacks ${missing}`
  }

  /** Returns a function that tells whether its event loop has answered since this call. */
  ping(): () => boolean {
    const ping = (this.#pings += 1)
    this.child.send({ act: 'ping', ping })
    return () => (this.report.ping ?? 0) >= ping
  }

  /**
   * Tells it to shut down, and resolves after its exit. A further call can only shorten `drainMs`.
   *
   * @param drainMs The time for running jobs, before `stopTimeout` begins.
   * @param blamesJobs True if the jobs that are cut off count that as a crash.
   */
  stop(drainMs: number, blamesJobs = false): Promise<StopOutcome> {
    if (this.death === undefined) {
      this.#terminate(drainMs, blamesJobs)
      this.stoppedAt ??= this.#context.machine.now()
      this.#onChange()
    }
    return this.#exited.promise
  }

  /**
   * Must be called every `CHECK_MS`.
   *
   * @param isBlocking True if it is suspended, and the other workers have no leader.
   */
  check(isBlocking: boolean): void {
    const { settings, machine, notify } = this.#context
    this.#ageMs += CHECK_MS
    if (this.child.isHeldUp && this.#heardAt !== undefined) this.#heardAt = this.#ageMs
    if (this.hasLeader) this.ledAt = machine.now()
    this.#blockingSince = isBlocking ? (this.#blockingSince ?? this.#ageMs) : undefined
    const { blockedMs } = this
    const blocked = `its event loop has been blocked for ${blockedMs} ms`
    // Both times were set up to one interval after the check that they count from.
    const isOverdue = this.#ageMs - CHECK_MS >= Math.max(this.#dueAt, this.#allowedUntil)
    const isSaving =
      this.report.shutdown?.lastSave === 'running' && this.#silentMs < SAVE_SILENCE_MS_MAX
    if (blockedMs >= settings.hangMs && !this.isLoading && this.report.isDebugged !== true)
      this.#kill(`${blocked}, which exceeds hangTimeout (--hang-timeout)`)
    else if (this.#ageMs - (this.#blockingSince ?? Infinity) >= settings.stallMs)
      this.#kill('it was suspended, and the other workers had no leader')
    else if (isOverdue && !isSaving)
      this.#kill(`it has not ended within stopTimeout (--stop-timeout), ${settings.stopMs} ms`)
    else if (this.isHung && !this.#hasWarnedOfHang) {
      this.#hasWarnedOfHang = true
      notify('warning', `${this.name} hangs: ${blocked}`)
    }
  }

  get #silentMs(): number {
    return Math.max(this.#ageMs - (this.#heardAt ?? Infinity) - CHECK_MS - HEARTBEAT_MS, 0)
  }

  #terminate(drainMs: number, blamesJobs: boolean): void {
    const dueAt = this.#ageMs + drainMs + this.#context.settings.stopMs
    if (dueAt >= this.#dueAt) return
    log.debug('stops %s, with %d ms more for its jobs', this.name, drainMs)
    // The process signals itself, because a signal from here could overtake the order.
    if (this.#heardAt !== undefined && this.child.isConnected)
      this.child.send({ act: 'stop', drainMs, blamesJobs })
    // A program may take a second SIGTERM as a demand to end at once.
    else if (this.#dueAt === Infinity) this.child.kill('SIGTERM')
    this.#dueAt = dueAt
  }

  #kill(reason: string): void {
    if (this.#isKilled) return
    this.#isKilled = true
    this.#context.notify('warning', `${this.name} is killed: ${reason}`)
    this.failure ??= new Error(`SIGKILL, because ${reason}`)
    this.child.kill('SIGKILL')
    this.#onChange()
  }

  #onReport(report: Report): void {
    const { machine, settings, notify } = this.#context
    if (this.#hasWarnedOfHang) notify('note', `${this.name} runs again`)
    this.#hasWarnedOfHang = false
    this.#heardAt = this.#ageMs
    this.#allowedUntil = this.#ageMs + (report.shutdown?.restMs ?? 0)
    this.report = report
    if (this.hasLeader) this.ledAt = machine.now()
    if (report.inSync) this.syncedAt ??= machine.now()
    if ((report.residentBytes ?? 0) > (settings.memoryBytesMax ?? Infinity))
      this.excessiveBytes ??= report.residentBytes
    if (report.failure !== undefined && !this.isStopping) {
      this.failure = new Error(report.failure)
      this.#terminate(0, false)
    }
    this.#onChange()
  }

  #onExit(exit: Death): void {
    this.death = this.failure === undefined ? exit : { ...exit, error: this.failure }
    const outcome = outcomeOf(this.name, this.death, this.report)
    if (this.stoppedAt !== undefined && outcome.cutOff !== undefined)
      this.#context.notify('cutOff', outcome.cutOff)
    this.#onChange()
    this.#exited.resolve(outcome)
  }
}
