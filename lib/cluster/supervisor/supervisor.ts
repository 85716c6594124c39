/**
 * Decides when the processes of workers start and stop. docs/internals/workers.md has the
 * reasons for its rules.
 */
import { throwIfAborted } from '../../app/api/abort.js'
import { handledElsewhere } from '../../app/api/ignored-errors.js'
import { assert } from '../../core/base/assert.js'
import { codeOf, reasonOf } from '../../core/base/kind.js'
import { missingOf } from '../offers.js'
import type { Offers, OpenedData } from '../offers.js'
import type { Settings } from '../options.js'
import type { WorkerStatus } from '../worker-status.js'
import { Change, FailedStops } from './change.js'
import type { ChangeOptions } from './change.js'
import { healthOf, READY_ADVICE } from './health.js'
import type { WorkerHealth } from './health.js'
import { CHECK_MS } from './machine.js'
import type { Cancel, Context, Machine, Notice } from './machine.js'
import { Pool, rankOf, workerFailed } from './pool.js'
import { Replacement, switched } from './replacement.js'
import { blockersAmong } from './stalls.js'
import type { SupervisedWorker } from './supervised-worker.js'

/** If the start takes longer than this, a warning says what it waits for. */
const WARN_AFTER_MS = 10_000
/**
 * A process is replaced for its memory at the earliest this long after its start, or after a failed
 * attempt. A limit that every process exceeds would otherwise keep the machine busy with starts.
 */
const MEMORY_PAUSE_MS = 10_000

export class Supervisor {
  /** True until `start` has succeeded. */
  isStarting = true
  readonly #context: Context
  readonly #pool: Pool
  readonly #noticeListeners = new Set<(notice: Notice) => void>()
  readonly #cancelChecks: Cancel
  /** The first change is running, and the others wait for their turn. */
  readonly #changes = new Set<Change>()
  /** The latest change that replaces processes. The next reload overtakes it. */
  #replacing: Change | undefined
  #memoryPausedUntil = 0
  /** The workers that a scaling is still starting. They may not have reached `ready` yet. */
  #added: readonly SupervisedWorker[] = []

  constructor(machine: Machine, settings: Settings, onStatus: (status: WorkerStatus) => void) {
    const notify: Context['notify'] = (kind, text) => {
      for (const listener of this.#noticeListeners) listener({ kind, text })
    }
    this.#context = { machine, settings, notify }
    this.#pool = new Pool(this.#context, onStatus)
    this.#cancelChecks = machine.every(CHECK_MS, () => {
      const { processes } = this.#pool
      const blockers = settings.stallMs === Infinity ? [] : blockersAmong(processes, machine)
      for (const process of processes) process.check(blockers.includes(process))
      this.#pool.check()
      void this.#replaceOversized()
    })
  }

  get isClosing(): boolean {
    return this.#pool.isClosing
  }

  get isChanging(): boolean {
    return this.#changes.size > 0
  }

  /** The data that all workers have opened. */
  get data(): OpenedData[] {
    return this.#pool.commonData
  }

  onNotice(listener: (notice: Notice) => void): Cancel {
    this.#noticeListeners.add(listener)
    return () => this.#noticeListeners.delete(listener)
  }

  status(): WorkerStatus[] {
    return this.#pool.workers.flatMap((worker) => worker.statuses())
  }

  health(): WorkerHealth[] {
    return this.#pool.workers.flatMap((worker) => healthOf(worker, this.#context))
  }

  /** Returns what has been awaited for at least `minMs`. Each completes the words "waits for". */
  awaited(minMs: number): string[] {
    const now = this.#context.machine.now()
    const long = this.#pool.waits.filter(({ since }) => now - since >= minMs)
    return [...new Set(long.map(({ awaited }) => awaited))]
  }

  /** Resolves when all workers have started. After a failure, call `close`. */
  async start(): Promise<void> {
    const { machine, settings, notify } = this.#context
    const cancelWarning = machine.after(WARN_AFTER_MS, () =>
      notify('warning', `the start still waits for ${this.awaited(0).join(', ')}`),
    )
    try {
      this.#pool.grow(settings.workers)
      await this.#pool.until(() => this.#startOf(this.#pool.workers, 0), settings.signal)
      this.isStarting = false
    } finally {
      cancelWarning()
    }
  }

  /** Replaces all processes. An earlier call that is still running ends as this one does. */
  async restart(options: ChangeOptions = {}): Promise<void> {
    const { machine } = this.#context
    throwIfAborted(options.signal)
    const silent = this.#pool.workers.find((each) => !each.offers && !this.#added.includes(each))
    const waitAdvice = silent?.process?.isLoading
      ? 'If it is still starting, try again later. '
      : ''
    if (silent !== undefined && options.force !== true)
      throw workerFailed(
        `worker ${silent.number} has not called ready(), so nothing tells whether a new process works. ${waitAdvice}${READY_ADVICE}. Then reload once with --force, which also accepts a program without that call`,
      )
    const release = machine.release()
    const change = new Change(options, this.#pool, this.#context)
    const replacement = new Replacement(change, release, this.#pool, this.#context)
    const done = this.#inTurn(change, options, () => replacement.replaceAll())
      .catch((error: unknown) => {
        throwIfAborted(options.signal)
        if (change.overtakenBy === undefined) throw error
        return change.overtakenBy.catch((later: unknown) => {
          if (!(later instanceof FailedStops)) throw later
          change.addFailures(later.failures)
        })
      })
      .then(() => {
        if (machine.release() !== release) throw switched(release, machine.release())
        change.checkStops('all workers are replaced')
      })
    if (this.#replacing !== undefined && this.#changes.has(this.#replacing))
      this.#replacing.overtakenBy = forOvertaken(done, change.force && !this.#replacing.force)
    this.#replacing = change
    this.#pool.check()
    await done
  }

  async scale(count: number, options: ChangeOptions = {}): Promise<void> {
    const change = new Change(options, this.#pool, this.#context)
    await this.#inTurn(change, options, async () => {
      await this.#grow(count, change)
      const { workers } = this.#pool
      const dropped = missingOf(offersOf(workers.slice(count)), offersOf(workers.slice(0, count)))
      if (dropped)
        this.#context.notify('warning', `none of the remaining workers offers ${dropped}`)
      await this.#shrink(count, change, change.drainMs)
    })
    change.checkStops(`the number of workers is ${count}`)
  }

  /**
   * Stops all workers at once. Must be called only once.
   *
   * @throws ZooKeeperError `WORKER_FAILED` if a process has not ended well.
   */
  async close(): Promise<void> {
    const pool = this.#pool
    pool.isClosing = true
    const { processes } = pool
    const stops = processes.map((process) => process.stop(0))
    for (const worker of pool.workers) worker.retire()
    pool.check()
    const outcomes = await Promise.all(stops)
    this.#cancelChecks()
    assert(pool.processes.length === 0, 'no process may outlive the close')
    const failures = outcomes.flatMap(({ failure, unsaved }) => failure ?? unsaved ?? [])
    const hadArchive = pool.workers.some((worker) => worker.hadArchive)
    if (hadArchive && !processes.some(({ report }) => report.hasArchive))
      failures.push('no worker was running to make a last backup')
    if (failures.length > 0) throw workerFailed(failures.join('; '))
  }

  /**
   * Runs a change after the earlier ones, and after the processes that they have left stopping. So
   * there is at most one extra process, and at most one voter stops at a time.
   */
  async #inTurn(
    change: Change,
    { drainMs }: ChangeOptions,
    run: () => Promise<void>,
  ): Promise<void> {
    const stopping = (): SupervisedWorker['processes'] =>
      this.#pool.processes.filter(({ stoppedAt }) => stoppedAt !== undefined)
    // A rollback must not have to wait for a long drain.
    if (drainMs !== undefined) for (const process of stopping()) void process.stop(drainMs)
    this.#changes.add(change)
    try {
      await change.until(() => {
        const [first] = this.#changes
        return stopping()[0]?.awaited ?? (first === change ? undefined : 'an earlier change')
      })
      await run()
    } finally {
      this.#changes.delete(change)
      this.#pool.check()
    }
  }

  /**
   * A program that does not call `ready` has started when it has been in sync for `minUptime`.
   *
   * @param uptimeMs How long a process must run after its call of `ready`.
   * @param needsReady True if only that call counts.
   */
  #startOf(
    workers: readonly SupervisedWorker[],
    uptimeMs: number,
    needsReady = false,
  ): string | undefined {
    const { machine, settings } = this.#context
    const crashLoop = workers.find((each) => each.crashLoop)?.crashLoop
    if (crashLoop !== undefined) throw workerFailed(crashLoop)
    for (const { number, process } of workers) {
      if (process === undefined || process.isStopping) return `worker ${number} to restart`
      const { announcedAt, syncedAt, hasLeader } = process
      if (!hasLeader) return `worker ${number} to have a leader`
      if (announcedAt === undefined && needsReady) return `worker ${number} to call ready()`
      if ((announcedAt ?? syncedAt) === undefined)
        return `worker ${number}, whose program has not called open or join, or that call waits`
      const upAt =
        announcedAt === undefined ? syncedAt! + settings.uptimeMsMin : announcedAt + uptimeMs
      if (machine.now() < upAt) return `worker ${number} to reach its minimum uptime`
    }
    return undefined
  }

  /** If a new worker fails, all new ones are stopped again. */
  async #grow(count: number, change: Change): Promise<void> {
    const [pool, { machine, settings }] = [this.#pool, this.#context]
    const before = pool.workers.length
    const needsReady = pool.workers.some(({ offers }) => offers !== undefined)
    const deadline = machine.now() + change.readyMs + settings.uptimeMsMin
    pool.grow(count)
    const added = (this.#added = pool.workers.slice(before))
    try {
      await change.until(() => {
        const awaited = this.#startOf(added, settings.uptimeMsMin, needsReady)
        if (awaited === undefined || machine.now() < deadline) return awaited
        throw workerFailed(`gave up after waiting ${change.readyMs} ms for ${awaited}`)
      })
    } catch (error) {
      await this.#shrink(before, change, 0)
      throw error
    } finally {
      this.#added = []
    }
  }

  /** Voters leave one at a time, so that the other workers can take over their votes. */
  async #shrink(count: number, change: Change, drainMs: number): Promise<void> {
    const surplus = this.#pool.workers.slice(count).sort((a, b) => rankOf(a) - rankOf(b))
    const stop = async ({ process }: SupervisedWorker): Promise<void> =>
      process && change.stop(process, drainMs)
    for (const worker of surplus) worker.retire()
    await Promise.all(surplus.filter((worker) => rankOf(worker) === 0).map(stop))
    for (const worker of surplus) await stop(worker)
    this.#pool.workers = this.#pool.workers.slice(0, count)
  }

  /** Replaces the oldest process that has exceeded `maxMemory`, if no other change is running. */
  async #replaceOversized(): Promise<void> {
    const [pool, { machine, settings, notify }] = [this.#pool, this.#context]
    const now = machine.now()
    if (this.isStarting || this.isClosing || this.isChanging) return
    const [old] = pool.processes
      .filter(({ excessiveBytes, isStopping }) => excessiveBytes !== undefined && !isStopping)
      .sort((a, b) => a.startedAt - b.startedAt)
    if (!old || now < Math.max(old.startedAt + MEMORY_PAUSE_MS, this.#memoryPausedUntil)) return
    const used = `its memory limit with ${Math.ceil(old.excessiveBytes! / 2 ** 20)} MiB`
    notify('warning', `${old.name} is replaced: it has exceeded ${used}`)
    // The process may still be growing, so by default its jobs get no extra time.
    const change = new Change({ drainMs: settings.drainMs ?? 0 }, pool, this.#context)
    const replacement = new Replacement(change, machine.release(), pool, this.#context)
    this.#replacing = change
    try {
      const worker = pool.workers[old.number - 1]!
      await this.#inTurn(change, {}, async () => {
        if (!old.death) await replacement.replace(worker, `exceeding ${used}`)
      })
      change.checkStops('the worker is replaced')
    } catch (error) {
      this.#memoryPausedUntil = machine.now() + MEMORY_PAUSE_MS
      if (!this.isClosing && change.overtakenBy === undefined)
        notify('warning', `the replacement of ${old.name} has failed: ${reasonOf(error)}`)
    }
  }
}

function offersOf(workers: readonly SupervisedWorker[]): Offers {
  return { names: [...new Set(workers.flatMap(({ offers }) => offers?.names ?? []))], data: [] }
}

/**
 * The caller of an overtaken reload has nothing to do with the signal of the later one.
 *
 * @param acceptsMore True if only the later one is forced, so that its success proves too little.
 */
function forOvertaken(later: Promise<void>, acceptsMore: boolean): Promise<void> {
  const outcome = acceptsMore
    ? Promise.reject(workerFailed('a later reload with --force has taken over'))
    : later.catch((error: unknown) => {
        if (codeOf(error) === 'WORKER_FAILED') throw error
        throw workerFailed(`a later reload has taken over, and has ended: ${reasonOf(error)}`)
      })
  // The overtaken change may be a replacement for memory, or may just have ended.
  outcome.catch(handledElsewhere)
  return outcome
}
