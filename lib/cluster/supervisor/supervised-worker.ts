/**
 * Supervises one worker. A worker keeps its number and its offers, while its process may be
 * restarted or replaced.
 *
 * An unexpected exit of the process is a *death*, after which it is restarted with exponential
 * backoff. If the replica of a process has failed permanently, the process is terminated, which
 * also counts as a death.
 */
import { assert } from '../../core/base/assert.js'
import { missingOf } from '../offers.js'
import type { Offers, OpenedData } from '../offers.js'
import { NO_REPLICA } from '../report.js'
import { causeOfDeath } from '../worker-status.js'
import type { Death, WorkerState, WorkerStatus } from '../worker-status.js'
import { log } from './machine.js'
import type { Cancel, Context, Launch } from './machine.js'
import { NOT_ANNOUNCED, SupervisedProcess } from './supervised-process.js'

/** After this many deaths in a row, calls that wait for a worker reject. It is still restarted. */
export const FAILURES_MAX = 3
const RETRY_MS_MIN = 100
/** A death begins a new row if the process was up for this long. */
const STABLE_MS = 10_000

/** What a worker needs of its pool. */
export interface Owner {
  launchOf(number: number, former: readonly OpenedData[], mayMove: boolean): Launch
  /** @param status That of a process that has just exited, if it is no longer listed. */
  onChange(status?: WorkerStatus): void
  onRestart(): void
}

export class SupervisedWorker {
  readonly number: number
  /** `undefined` while the worker waits for its restart, or is retired. */
  process: SupervisedProcess | undefined
  /** During a replacement: first the successor, and after the handover the predecessor. */
  other: SupervisedProcess | undefined
  /** What each of its processes must offer; `undefined` until one has called `ready`. */
  offers: Offers | undefined
  /** The data that a new process must open first. */
  data: readonly OpenedData[]
  /** True if its latest process that had a leader has an archive, and has not saved to it. */
  hadArchive = false
  /** The number of deaths in a row. */
  failures = 0
  /** Its unplanned restarts. A reload is none. */
  restarts = 0
  lastRestart: { readonly at: number; readonly cause: string } | undefined
  /** The times of the latest restarts since the last reload. */
  recentRestarts: readonly number[] = []
  readonly #context: Context
  readonly #owner: Owner
  #lastDeath: { readonly death: Death; readonly cause: string } | undefined
  #isRetired = false
  #cancelRetry: Cancel | undefined

  constructor(number: number, data: readonly OpenedData[], context: Context, owner: Owner) {
    this.number = number
    this.data = data
    this.#context = context
    this.#owner = owner
  }

  /** The running processes, the older one first. */
  get processes(): SupervisedProcess[] {
    const all = [this.process, this.other].filter((each) => each !== undefined)
    return all.sort((a, b) => a.startedAt - b.startedAt)
  }

  /** Set after `FAILURES_MAX` deaths in a row. */
  get crashLoop(): string | undefined {
    if (this.failures < FAILURES_MAX) return undefined
    return `worker ${this.number} has died ${this.failures} times in a row, the last time with ${this.#lastDeath?.cause}`
  }

  /** Says why one of its processes is not ready; `undefined` if it is. */
  whyNotReady(process: SupervisedProcess): string | undefined {
    if (process.announced === undefined) return NOT_ANNOUNCED
    return this.lossOf(process) ?? (process.hasLeader ? undefined : 'it has no leader')
  }

  /** Says what a process that has called `ready` lacks; `undefined` if it lacks nothing. */
  lossOf(process: SupervisedProcess): string | undefined {
    const { announced } = process
    return announced && process.lossOf((process === this.process && this.offers) || announced)
  }

  /** One entry for each process, or a single one without a process. */
  statuses(): WorkerStatus[] {
    const all = this.processes.map((process) => this.statusOf(process))
    if (this.process !== undefined || (this.#isRetired && all.length > 0)) return all
    return [this.statusOf(undefined), ...all]
  }

  statusOf(process: SupervisedProcess | undefined): WorkerStatus {
    const { replica, role, votes, leads } = process?.report ?? NO_REPLICA
    return {
      number: this.number,
      state: this.#stateOf(process),
      pid: process?.child.pid,
      replica: replica === 0 ? undefined : replica,
      role: replica === 0 ? undefined : role,
      votes: votes.length > 0,
      leads,
      failures: this.failures,
      death: this.#lastDeath?.death,
    }
  }

  /** Starts a process. If that fails, it counts as a death. */
  start(): void {
    assert(this.process === undefined && !this.#isRetired, 'a worker must have only one process')
    this.#cancelRetry = undefined
    try {
      this.process = this.#launch(false)
    } catch (error) {
      const death = { code: null, signal: null, error: error as Error }
      this.#onDeath(death, causeOfDeath(death))
    }
    this.#owner.onChange()
  }

  /**
   * Starts a process that is to replace the present one. It is not restarted before `handOver`.
   *
   * @param mayMove True if it may connect to another server than the present one.
   * @throws If the process cannot be started.
   */
  startSuccessor(mayMove: boolean): SupervisedProcess {
    assert(this.other === undefined, 'a worker must have at most two processes')
    const successor = (this.other = this.#launch(mayMove))
    this.#owner.onChange()
    return successor
  }

  /** Makes the successor the worker's process. Returns the predecessor, which must be stopped. */
  handOver(): SupervisedProcess | undefined {
    assert(this.other !== undefined, 'a handover needs a successor')
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    ;[this.process, this.other] = [this.other, this.process]
    this.offers = this.process.announced
    this.data = []
    this.hadArchive = false
    this.failures = 0
    this.#adopt(this.process)
    return this.other
  }

  /** From now on, no process is started. The running ones must be stopped. */
  retire(): void {
    this.#isRetired = true
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    this.#owner.onChange()
  }

  recordRestart(cause: string): void {
    const at = this.#context.machine.now()
    this.restarts += 1
    this.lastRestart = { at, cause }
    this.recentRestarts = [...this.recentRestarts, at].slice(-FAILURES_MAX)
    this.#owner.onRestart()
  }

  #stateOf(process: SupervisedProcess | undefined): WorkerState {
    if (process === undefined) return this.#isRetired ? 'stopped' : 'waiting'
    if (process.isStopping) return 'stopping'
    return this.whyNotReady(process) === undefined ? 'ready' : 'starting'
  }

  #launch(mayMove: boolean): SupervisedProcess {
    const launch = this.#owner.launchOf(this.number, this.data, mayMove)
    const process = new SupervisedProcess(launch, this.#context, () => this.#onChange(process))
    return process
  }

  /** A restarted process may add to the worker's offers. Only a reload can take from them. */
  #adopt({ announced, child, report }: SupervisedProcess): void {
    if (report.inSync) this.hadArchive = report.hasArchive === true
    const isNew = announced !== undefined && announced !== this.offers
    if (isNew && (!this.offers || !missingOf(this.offers, announced))) this.offers = announced
    // Without `ready`, nothing says how much of its data a program needs from the start.
    if (this.offers?.data.length) this.data = this.offers.data
    else if (this.data.length === 0) this.data = child.offers.data.slice(0, 1)
  }

  #onChange(process: SupervisedProcess): void {
    const { death, stoppedAt, announcedAt, syncedAt } = process
    if (death === undefined) {
      if (process === this.process) this.#adopt(process)
      return this.#owner.onChange()
    }
    if (process === this.other) {
      this.other = undefined
      return this.#owner.onChange({ ...this.statusOf(undefined), state: 'stopped' })
    }
    this.process = undefined
    const { hasArchive, shutdown } = process.report
    if (hasArchive && shutdown?.isFinal && shutdown.lastSave === undefined) this.hadArchive = false
    if (stoppedAt === undefined) {
      const { machine, settings } = this.#context
      const upMs = machine.now() - (announcedAt ?? syncedAt ?? Infinity)
      if (upMs >= Math.max(STABLE_MS, settings.uptimeMsMin)) this.failures = 0
      this.#onDeath(death, process.cause, process.report.exception)
    }
    this.#owner.onChange()
  }

  /**
   * The delay doubles with each death, up to `maxRestartDelay`. Up to half of it is random, so that
   * many workers do not start at the same moment.
   */
  #onDeath(death: Death, cause: string, exception?: string): void {
    const { machine, settings } = this.#context
    this.#lastDeath = { death, cause }
    this.failures += 1
    if (this.#isRetired) return
    this.recordRestart(causeOfDeath(death) + (exception ? ` (${exception.split('\n')[0]})` : ''))
    const limitMs = Math.ceil(settings.restartDelayMsMax)
    const mostMs = Math.min(limitMs, RETRY_MS_MIN * 2 ** (this.failures - 1))
    const delayMs = machine.randomBetween(Math.ceil(mostMs / 2), mostMs)
    log.debug('restarts worker %d in %d ms, after %d deaths', this.number, delayMs, this.failures)
    this.#cancelRetry = machine.after(delayMs, () => this.start())
  }
}
