/**
 * Decides when the processes of workers start and stop. docs/internals/workers.md has its
 * invariants.
 */
import { assert } from '../../core/base/assert.js'
import type { CheckedWorkers } from '../options.js'
import type { Report } from '../report.js'
import type { WorkerStatus } from '../worker-status.js'
import { healthOf } from './health.js'
import type { WorkerHealth } from './health.js'
import type { Cancel, Context, Machine, Notice } from './machine.js'
import { inOrderOfStopping, Pool } from './pool.js'
import type { Wait } from './pool.js'
import { Replacements } from './replacements.js'
import { blockersAmong } from './stalls.js'
import { STALL_CHECK_MS } from './supervised-process.js'
import type { SupervisedWorker } from './supervised-worker.js'

/** If the start takes longer than this, a warning names the workers that are not ready. */
const WARN_AFTER_MS = 10_000

export class Supervisor {
  /** True until `start` has succeeded. */
  isStarting = true
  readonly #context: Context
  readonly #pool: Pool
  readonly #replacements: Replacements
  readonly #noticeListeners = new Set<(notice: Notice) => void>()
  readonly #cancelChecks: Cancel
  /** Resolves when the calls of `scale` so far have settled. */
  #scaled: Promise<unknown> = Promise.resolve()

  constructor(
    machine: Machine,
    settings: CheckedWorkers,
    onStatus: (status: WorkerStatus) => void,
  ) {
    const notify: Context['notify'] = (kind, text) => {
      for (const listener of this.#noticeListeners) listener({ kind, text })
    }
    this.#context = { machine, settings, notify }
    this.#pool = new Pool(this.#context, onStatus)
    this.#replacements = new Replacements(this.#pool, this.#context)
    this.#cancelChecks = machine.every(STALL_CHECK_MS, () => {
      const processes = this.#pool.workers.map(({ process }) => process)
      for (const process of processes) process.checkForHang()
      this.#pool.observe()
      const blockers = settings.stallMs === Infinity ? [] : blockersAmong(processes, machine)
      for (const process of processes) process.checkForStall(blockers.includes(process))
      if (settings.program.memoryBytesMax !== undefined) void this.#replacements.replaceOversized()
    })
  }

  get isClosing(): boolean {
    return this.#pool.isClosing
  }

  onNotice(listener: (notice: Notice) => void): Cancel {
    this.#noticeListeners.add(listener)
    return () => this.#noticeListeners.delete(listener)
  }

  status(): WorkerStatus[] {
    return this.#pool.workers.map((worker) => this.#pool.statusOf(worker))
  }

  health(): WorkerHealth[] {
    return this.#pool.workers.map((worker) => healthOf(worker, this.#pool, this.#context))
  }

  /** The latest report of each worker. */
  get reports(): Report[] {
    return this.#pool.workers.map(({ process }) => process.report)
  }

  overlapWarning(): string | undefined {
    return this.#replacements.overlapWarning()
  }

  /** Returns what has been awaited for at least `minMs`. Each completes the words "waits for". */
  awaited(minMs: number): string[] {
    const now = this.#context.machine.now()
    const long = this.#pool.waits.filter(({ since }) => now - since >= minMs)
    return [...new Set(long.map(({ awaited }) => awaited))]
  }

  /** Resolves with the reports of the workers when all are ready. After a failure, call `close`. */
  async start(): Promise<Report[]> {
    const { machine, settings } = this.#context
    const pool = this.#pool
    const cancelWarning = machine.after(WARN_AFTER_MS, () => this.#warnOfWaiting())
    try {
      this.#grow(settings.workers)
      const wait: Wait = { faultOf: (each) => each.startFault(Infinity), signal: settings.signal }
      await pool.until(() => pool.workers.find((each) => !this.#hasStarted(each))?.awaited, wait)
      this.isStarting = false
      return this.reports
    } finally {
      cancelWarning()
    }
  }

  restart(signal?: AbortSignal): Promise<void> {
    return this.#replacements.restart(signal)
  }

  scale(count: number): Promise<void> {
    const scaled = this.#scaled.then(() => this.#scale(count))
    this.#scaled = Promise.allSettled([scaled])
    return scaled
  }

  /**
   * Runs a restart or a scaling with its own time for jobs. Concurrent calls share their steps, so
   * the latest time holds for all. It also limits the processes that are stopping already, or else
   * a rollback would have to wait for them.
   */
  async withDrain(drainMs: number | undefined, run: () => Promise<void>): Promise<void> {
    if (drainMs === undefined) return run()
    const own = { drainMs }
    this.#pool.drains.add(own)
    this.#pool.limitDrains(drainMs)
    try {
      await run()
    } finally {
      this.#pool.drains.delete(own)
    }
  }

  /** Stops all workers, the leader last. Must be called only once. */
  async close(): Promise<void> {
    this.#cancelChecks()
    this.#pool.beginClosing()
    // The order is computed before the first worker is ended, because the leader changes meanwhile.
    const groups = inOrderOfStopping(this.#pool.workers)
    void this.#finishRequests(groups)
    for (const group of groups) await Promise.all(group.map((worker) => worker.stop()))
    const isEmpty = this.#pool.workers.every(({ state }) => state === 'stopped')
    assert(isEmpty, 'no process may outlive the close')
  }

  /** After `close`, signals the later groups too. */
  stopAll(): void {
    for (const worker of this.#pool.workers) void worker.stop()
  }

  /**
   * Lets each group stop taking work before its SIGTERM. A request may await a job that only a
   * later group can still run, and a job may send a request that only a later group can answer.
   */
  async #finishRequests(groups: readonly SupervisedWorker[][]): Promise<void> {
    const runsJobs = ({ process }: SupervisedWorker): boolean =>
      (process.heartbeat?.running?.jobs.length ?? 0) > 0
    for (const [index, group] of groups.entries()) {
      const keepsPorts =
        this.#context.settings.keepsPorts && groups.slice(0, index).flat().some(runsJobs)
      await Promise.all(group.map(({ process }) => process.finishRequests(keepsPorts)))
    }
  }

  #hasStarted({ state, process, hasPassedProbation }: SupervisedWorker): boolean {
    const { uptimeMsMin } = this.#context.settings.program
    return state === 'ready' && (uptimeMsMin === undefined || process.serves || hasPassedProbation)
  }

  get #count(): number {
    return this.#pool.workers.at(-1)?.number ?? 0
  }

  #grow(count: number): void {
    while (this.#count < count && !this.#pool.isClosing) this.#pool.add(this.#count + 1).start()
  }

  async #scale(count: number): Promise<void> {
    const pool = this.#pool
    const before = this.#count
    const isUp = (worker: SupervisedWorker): boolean =>
      worker.number <= before || (worker.hasPassedProbation && !pool.mayStillServe(worker))
    const faultOf = (worker: SupervisedWorker): string | undefined =>
      worker.number <= before ? undefined : worker.startFault(this.#context.settings.readyMs)
    try {
      this.#grow(count)
      await pool.until(() => pool.workers.find((each) => !isUp(each))?.awaited, { faultOf })
    } catch (error) {
      await pool.shrink(before)
      throw error
    }
    await pool.shrink(count)
    assert(this.#count === count, 'a scaling must end with the number of workers that it was given')
  }

  #warnOfWaiting(): void {
    const waiting = this.#pool.workers.filter(({ state }) => state !== 'ready')
    if (waiting.length === 0) return
    const numbers = waiting.map(({ number }) => number).join(', ')
    const reports = waiting.map(({ process }) => process.report)
    let reason = ''
    if (this.#context.settings.waitsForReady && reports.every(({ inSync }) => inSync))
      reason = ": --wait-ready requires a call of ready() or process.send('ready')"
    else if (reports.every(({ replica }) => replica === 0))
      reason = ': their program has not called open or join, or that call waits'
    this.#context.notify('warning', `workers ${numbers} are not ready yet${reason}`)
  }
}
