/**
 * Replaces running processes, one at a time: all of them in a rolling restart, or one that uses too
 * much memory. With the option `overlap`, the new process (the *successor*) is a second entry of
 * the pool with the same number, and only one of the two stays.
 */
import { warn } from '../app/api/warning.js'
import { reasonOf } from '../core/base/kind.js'
import { performance } from '../shell/time/real-time.js'
import type { CheckedWorkers } from './options.js'
import { crashFaultOf, inOrderOfStopping, timeoutFaultOf } from './pool.js'
import type { Pool, Wait } from './pool.js'
import { canSpare, PING } from './report.js'
import type { SupervisedWorker } from './supervised-worker.js'

/** How long to wait for another process to take over the vote of a voter whose process is gone. */
const MISSING_MS = 10_000
/**
 * A process is replaced for its memory at the earliest this long after its start, or after a failed
 * attempt. A limit that every process exceeds would otherwise keep the machine busy with starts.
 */
const MEMORY_PAUSE_MS = 10_000
const MIB = 2 ** 20

type Settings = Pick<CheckedWorkers, 'overlaps' | 'readyMs'>

export class Replacements {
  readonly #pool: Pool
  readonly #settings: Settings
  /** The new process of an overlap, until it is decided which process stays. */
  #successor: SupervisedWorker | undefined
  #restarts = 0
  #memoryPausedUntil = 0

  constructor(pool: Pool, settings: Settings) {
    this.#pool = pool
    this.#settings = settings
  }

  /**
   * Replaces the processes that were started before this call. If several calls overlap, all of
   * them choose the same process next. So only one is replaced at a time.
   */
  async restart(signal: AbortSignal | undefined): Promise<void> {
    const pool = this.#pool
    const start = performance.now()
    // A successor of an earlier call may hang, and would have to be replaced anyway.
    if (this.#successor !== undefined) void pool.remove(this.#successor)
    // Crashed workers skip their backoff delay, because their program may have been repaired.
    for (const worker of pool.workers) worker.resetFailures()
    const wait = { signal, faultOf: (worker: SupervisedWorker) => this.#faultOf(worker, start) }
    const isDone = (): boolean =>
      pool.workers.every(({ hasPassedProbation, startedAt }) => {
        return hasPassedProbation && startedAt >= start
      })
    this.#restarts += 1
    try {
      for (;;) {
        await pool.until(() => isDone() || this.#next(start) !== undefined, wait)
        // A concurrent call may have begun to replace that worker during the `await`.
        const next = this.#next(start)
        if (next !== undefined) await this.#replace(next, wait)
        else if (isDone()) return
      }
    } finally {
      this.#restarts -= 1
    }
  }

  /** Replaces the oldest process that has exceeded `maxMemory`, if no other is being replaced. */
  async replaceOversized(): Promise<void> {
    const start = performance.now()
    if (this.#restarts > 0 || this.#isBusy || start < this.#memoryPausedUntil) return
    const [worker] = this.#pool.workers
      .filter(({ report, state }) => report.excessiveBytes !== undefined && state === 'ready')
      .filter((each) => start - each.startedAt >= MEMORY_PAUSE_MS && this.#canSpare(each, 0))
      .toSorted((a, b) => a.startedAt - b.startedAt)
    // Without overlap, a broken program must not take one worker after the other.
    const mayGoOn = this.#settings.overlaps || this.#areHealthy(0)
    if (worker === undefined || !mayGoOn) return
    const { number, pid } = worker.status()
    const used = Math.ceil((worker.report.excessiveBytes ?? 0) / MIB)
    warn(
      `worker ${number} is replaced: process ${pid} has exceeded its memory limit with ${used} MiB`,
    )
    const faultOf: Wait['faultOf'] = (each) =>
      each === this.#successor ? this.#faultOf(each, start) : undefined
    try {
      await this.#replace(worker, { faultOf })
    } catch (error) {
      this.#memoryPausedUntil = performance.now() + MEMORY_PAUSE_MS
      if (this.#pool.isClosing) return
      warn(`process ${pid} keeps running above its memory limit: ${reasonOf(error)}`)
    }
  }

  /** Returns the reason why a replacement that began at `start` fails because of that worker. */
  #faultOf(worker: SupervisedWorker, start: number): string | undefined {
    if (worker.startedAt < start) return undefined
    const { overlaps, readyMs } = this.#settings
    // With overlap the old process still serves, and a further attempt would only fail requests.
    const limit = overlaps && worker.deadProcessStartedAt >= start ? 0 : undefined
    return crashFaultOf(worker, limit) ?? timeoutFaultOf(worker, readyMs)
  }

  /** Returns the worker that must be replaced next; `undefined` if none may be replaced now. */
  #next(start: number): SupervisedWorker | undefined {
    if (this.#isBusy) return undefined
    const old = inOrderOfStopping(this.#pool.workers)
      .flat()
      .filter((worker) => worker.startedAt < start && this.#canSpare(worker, start))
    // Wait to learn whether the replacement of such a worker must serve too.
    if (old.some((worker) => this.#pool.mayStillServe(worker))) return undefined
    // A stuck worker is replaced first, because the others may be waiting for it.
    return old.find(({ isStuck }) => isStuck) ?? (this.#areHealthy(start) ? old[0] : undefined)
  }

  /** True if all workers are ready, and those started since `start` have passed their probation. */
  #areHealthy(start: number): boolean {
    return this.#pool.workers.every((worker) =>
      worker.startedAt < start ? worker.isSteady : worker.hasPassedProbation,
    )
  }

  get #isBusy(): boolean {
    const isLeaving = ({ state, isRetired }: SupervisedWorker): boolean =>
      state === 'stopping' || isRetired
    return this.#successor !== undefined || this.#pool.workers.some(isLeaving)
  }

  #canSpare(worker: SupervisedWorker, start: number): boolean {
    const { workers } = this.#pool
    const changedAt = Math.max(start, ...workers.map(({ since }) => since))
    const reports = workers.map(({ report }) => report)
    return canSpare(worker.report, reports, performance.now() - changedAt >= MISSING_MS)
  }

  async #replace(worker: SupervisedWorker, wait: Wait): Promise<void> {
    // A process that is neither ready nor serving is of no use, and its successor may need its
    // slot.
    const isUseful = worker.state === 'ready' || worker.serves
    if (this.#settings.overlaps && isUseful) return this.#overlap(worker, wait)
    await worker.stop()
    worker.start()
  }

  async #overlap(worker: SupervisedWorker, wait: Wait): Promise<void> {
    const successor = this.#pool.add(worker.number)
    this.#successor = successor
    let leaving = successor
    try {
      successor.startBeside(worker)
      const canTakeOver = (): boolean => successor.hasPassedProbation && this.#canSpare(worker, 0)
      await this.#pool.until(() => successor.isRetired || canTakeOver(), wait)
      await this.#ping(successor, wait)
      if (successor.isRetired) return
      successor.takeOver()
      leaving = worker
    } finally {
      this.#successor = undefined
      await this.#pool.remove(leaving)
    }
  }

  /** A process in an endless loop does not die, and its last report says that it is ready. */
  #ping(successor: SupervisedWorker, { faultOf, signal }: Wait): Promise<void> {
    const { readyMs } = this.#settings
    const deadline = performance.now() + readyMs
    const blocked = `the event loop of worker ${successor.number} was blocked for ${readyMs} ms`
    successor.send(PING)
    return this.#pool.until(() => successor.isRetired || successor.report.isPinged !== false, {
      faultOf: (worker) => faultOf(worker) ?? (performance.now() < deadline ? undefined : blocked),
      signal,
    })
  }
}
