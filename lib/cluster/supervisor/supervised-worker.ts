/**
 * Supervises one worker of `startWorkers`. A worker keeps its number, while its process may be
 * restarted or replaced.
 *
 * An unexpected exit of the process is a *death*, after which it is restarted with exponential
 * backoff. If the replica of a process has failed permanently, the process is terminated, which
 * also counts as a death.
 */
import { assert } from '../../core/base/assert.js'
import { causeOfDeath } from '../worker-status.js'
import type { Death, WorkerState, WorkerStatus } from '../worker-status.js'
import { conditionOf } from './condition.js'
import type { Condition, Demand, Expected } from './condition.js'
import { log } from './machine.js'
import type { Cancel, Context } from './machine.js'
import { RestartHistory } from './restart-history.js'
import { SupervisedProcess } from './supervised-process.js'

/** After this many deaths in a row, calls that wait for a worker reject. It is still restarted. */
export const FAILURES_MAX = 3
const RETRY_MS_MIN = 100
/**
 * If a worker was ready for this long, its count of consecutive deaths is reset. If its process
 * runs for this long without being ready, it counts as stuck.
 */
const STABLE_MS = 10_000
/** How long each worker must be ready without interruption before a restart continues. */
const STEADY_MS = 500

interface Overlap {
  readonly predecessor: SupervisedWorker
  /** True if the predecessor did not serve yet when the overlap began. */
  isWarmingUp: boolean
  demand: Demand
}

export class SupervisedWorker {
  readonly number: number
  history: RestartHistory = new RestartHistory()
  /** The running process, or else the one that is going to be launched. */
  process: SupervisedProcess
  /** Set until this worker has taken over from the one beside it. */
  overlap: Overlap | undefined
  /** Monotonic time in ms at which the latest process was started. */
  startedAt = 0
  /** Monotonic time in ms at which the worker last started, became ready or stopped being ready. */
  since = 0
  /** The number of deaths in a row. */
  failures = 0
  /** The latest death, with the start of its process, and the exception that has caused it. */
  lastDeath: { death: Death; startedAt: number; exception: string | undefined } | undefined
  /** True if the worker gets no further process. */
  isRetired = false
  readonly #context: Context
  readonly #onChange: () => void
  #cancelRetry: Cancel | undefined

  constructor(number: number, context: Context, onChange: () => void) {
    this.number = number
    this.#context = context
    this.#onChange = onChange
    this.process = new SupervisedProcess(this, context)
  }

  get state(): WorkerState {
    const { child, isStopping, isReady } = this.process
    if (child === undefined) return this.#cancelRetry === undefined ? 'stopped' : 'waiting'
    if (isStopping) return 'stopping'
    return isReady ? 'ready' : 'starting'
  }

  /** The time in ms since `since`. */
  get unchangedMs(): number {
    return this.#context.machine.now() - this.since
  }

  /** True if the worker has been ready during the last `STEADY_MS`, or a shorter `minUptime`. */
  get isSteady(): boolean {
    const steadyMs = Math.min(STEADY_MS, this.#context.settings.program.uptimeMsMin ?? STEADY_MS)
    return this.state === 'ready' && this.unchangedMs >= steadyMs
  }

  /** True if a restart may go on to the next worker. An election does not reset the uptime. */
  get hasPassedProbation(): boolean {
    return this.isSteady && this.#hasMinUptime
  }

  get #hasMinUptime(): boolean {
    const uptimeMs = this.#context.machine.now() - (this.process.firstReadyAt ?? Infinity)
    return uptimeMs >= (this.#context.settings.program.uptimeMsMin ?? 0)
  }

  /** True if the process is running but has not been ready during the last `STABLE_MS`. */
  get isStuck(): boolean {
    return this.state === 'starting' && this.unchangedMs >= STABLE_MS
  }

  /** The worker's next step. Completes the words "waits for". */
  get awaited(): string {
    const name = `worker ${this.number}`
    if (this.process.termination !== undefined) return this.process.termination.awaited
    if (this.process.isHung) return `the event loop of ${name} to answer`
    if (this.state === 'starting') return `${name} to become ready: ${this.condition().missing}`
    if (this.state !== 'ready') return `${name} to restart`
    return `${name} to ${this.hasPassedProbation ? 'listen on a port' : 'reach its minimum uptime'}`
  }

  /** @param expected What only the pool knows. */
  condition(expected?: Expected): Condition {
    const demand = this.overlap?.demand
    return conditionOf(this.process, { ...expected, demand }, this.#context.settings)
  }

  get deathsText(): string {
    const times = this.failures <= 1 ? '' : ` ${this.failures} times in a row, the last time`
    return `worker ${this.number} has died${times} with ${causeOfDeath(this.lastDeath?.death)}`
  }

  /** Returns a reason if it has died `deathsMax` times in a row, or was not ready for `readyMs`. */
  startFault(readyMs: number, deathsMax: number = FAILURES_MAX): string | undefined {
    const exception = this.lastDeath?.exception
    if (this.failures >= deathsMax)
      return `${this.deathsText}; see its output${exception === undefined ? '' : `:\n${exception}`}`
    if (this.state !== 'starting' || this.unchangedMs < readyMs) return undefined
    return `worker ${this.number} was not ready within ${readyMs} ms: ${this.condition().missing}`
  }

  status(): WorkerStatus {
    const { replica, role, votes, leads } = this.process.report
    return {
      number: this.number,
      state: this.state,
      pid: this.process.child?.pid,
      replica: replica === 0 ? undefined : replica,
      role: replica === 0 ? undefined : role,
      votes: votes.length > 0,
      leads,
      failures: this.failures,
      death: this.lastDeath?.death,
    }
  }

  /** Starts a process, unless the worker is retired. If that fails, it counts as a death. */
  start(): void {
    assert(this.process.child === undefined, 'a worker must have at most one process')
    if (this.isRetired) return
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    this.since = this.startedAt = this.#context.machine.now()
    try {
      this.process.launch()
    } catch (error) {
      return this.onExit({ code: null, signal: null, error: error as Error })
    }
    this.onChange()
  }

  /** Starts a process that is to replace that of `predecessor`, and must serve like it. */
  startBeside(predecessor: SupervisedWorker, commonPorts: readonly string[]): void {
    const demand = predecessor.#demandWith(commonPorts)
    this.overlap = { predecessor, isWarmingUp: !demand.serves, demand }
    this.process.offers.replaced = predecessor.process.offers.expected
    this.start()
  }

  /** Demands what a predecessor that was warming up has come to offer, unless that was a test. */
  keepUp(): void {
    const { overlap } = this
    if (overlap === undefined) return
    const { predecessor, demand: before } = overlap
    const { isStopping, offers } = predecessor.process
    if (before.serves && !isStopping && offers.hasOnlyTested) {
      overlap.demand = { ...before, serves: false }
      overlap.isWarmingUp = false
      this.process.offers.replaced = []
      return this.onChange()
    }
    if (!overlap.isWarmingUp) return
    const demand = predecessor.#demandWith(before.ports)
    if (!demand.serves || (before.serves && before.portCount === demand.portCount)) return
    overlap.demand = demand
    // The probation counts from the time when this process serves too.
    if (this.condition().missing !== undefined) this.process.firstReadyAt = undefined
    this.onChange()
  }

  #demandWith(commonPorts: readonly string[]): Demand {
    const { hasStrictPorts, needsSamePorts } = this.#context.settings
    const { serves, offers } = this.process
    const { portCount, open, lackingCount: lacking } = offers
    if (!hasStrictPorts) return { serves, portCount, fixedCount: 0, ports: [] }
    const ports = needsSamePorts ? commonPorts : []
    // After a crash, the process may still lack some of the worker's ports.
    return { serves, portCount: portCount + lacking, fixedCount: open.length + lacking, ports }
  }

  /** Ends the overlap. From now on, this worker is restarted like any other. */
  takeOver(predecessor: SupervisedWorker): void {
    assert(this.state === 'ready', 'a process must be ready when it takes over')
    this.history = predecessor.history
    this.process.isExcused = true
    this.overlap = undefined
  }

  /** Lets a process that is in sync count as ready without serving. */
  excuse(): void {
    if (this.process.isExcused || !this.process.report.inSync) return
    this.process.isExcused = true
    this.onChange()
  }

  /** Forgets the deaths. If the worker waits for its next start, it is started at once. */
  resetFailures(): void {
    this.failures = 0
    if (this.#cancelRetry !== undefined) this.start()
  }

  /**
   * Resolves when the process has exited. It is not restarted automatically.
   *
   * @param drainMs The time for running jobs, before `stopTimeout` begins.
   */
  async stop(drainMs = 0): Promise<void> {
    const { process } = this
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    if (process.child === undefined) return this.onChange()
    process.stop(drainMs)
    await process.ended.promise
  }

  onMove(): void {
    if (this.failures > 0) this.history.hasMoved = true
  }

  onChange(): void {
    const isReady = this.condition().missing === undefined
    if (isReady !== this.process.isReady) this.#endPeriod()
    this.process.setReady(isReady)
    this.#onChange()
  }

  onExit(exit: Death): void {
    const { isReady, isStopped, failure, report, offers } = this.process
    if (isReady || !isStopped) this.#endPeriod()
    this.process = new SupervisedProcess(this, this.#context, offers)
    if (!isStopped) {
      const death = failure === undefined ? exit : { ...exit, error: failure }
      this.lastDeath = { death, startedAt: this.startedAt, exception: report.exception }
      this.failures += 1
      if (!this.isRetired && this.overlap === undefined) this.#restartLater(death, report.exception)
    }
    this.onChange()
  }

  /** Forgets the deaths if the worker has been ready for `STABLE_MS` and `minUptime`. */
  #endPeriod(): void {
    if (this.process.isReady && this.unchangedMs >= STABLE_MS && this.#hasMinUptime)
      this.failures = 0
    this.since = this.#context.machine.now()
  }

  /**
   * The delay doubles with each death, up to `maxRestartDelay`. Up to half of it is random, so that
   * many workers do not start at the same moment.
   */
  #restartLater(death: Death, exception: string | undefined): void {
    const { machine, settings } = this.#context
    const thrown = exception === undefined ? '' : ` (${exception.split('\n')[0]})`
    this.history.add(machine.now(), causeOfDeath(death) + thrown)
    const limitMs = Math.ceil(settings.program.restartDelayMsMax)
    const mostMs = Math.min(limitMs, RETRY_MS_MIN * 2 ** (this.failures - 1))
    const delayMs = machine.randomBetween(Math.ceil(mostMs / 2), mostMs)
    log.debug('restarts worker %d in %d ms, after %d deaths', this.number, delayMs, this.failures)
    this.#cancelRetry = machine.after(delayMs, () => this.start())
  }
}
