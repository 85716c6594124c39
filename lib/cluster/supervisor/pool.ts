/**
 * The current workers of one call of `startWorkers`. Starts, restarts and changes of their number
 * wait here for conditions, which are checked after each change of a worker.
 */
import { onAbort } from '../../app/api/abort.js'
import { refusalError } from '../../app/api/refusal.js'
import { assert } from '../../core/base/assert.js'
import type { WorkerStatus } from '../worker-status.js'
import type { Condition } from './condition.js'
import { log } from './machine.js'
import type { Context } from './machine.js'
import { ServiceOffers, among, union, without } from './offers.js'
import { FAILURES_MAX, SupervisedWorker } from './supervised-worker.js'

/** How long a process that is ready may take for what its predecessor has offered. */
const OFFER_WAIT_MS = 10_000
/**
 * How often `until` polls. Events are not enough, because some conditions depend on elapsed time.
 */
const CHECK_MS = 100
/** A port or channel also closes just before an exit, and while a lock passes to another worker. */
const FAULT_CHECKS = 2

export interface Wait {
  /** Returns the reason why the wait fails because of that worker. */
  readonly faultOf?: (worker: SupervisedWorker) => string | undefined
  readonly signal?: AbortSignal | undefined
}

interface Waiting {
  /** Completes the words "waits for". */
  readonly awaited: string
  readonly since: number
}

export class Pool {
  isClosing = false
  /** In the order of their numbers. While two processes overlap, the older one comes first. */
  workers: readonly SupervisedWorker[] = []
  readonly offers: ServiceOffers = new ServiceOffers(() => this.#staying)
  /** The pending calls that have their own time for jobs, oldest first. */
  readonly drains: Set<{ readonly drainMs: number }> = new Set()
  readonly #context: Context
  readonly #onStatus: (status: WorkerStatus) => void
  /** The pending calls of `until`. */
  readonly #checks = new Map<() => void, Waiting>()
  readonly #reported = new WeakMap<SupervisedWorker, string>()

  constructor(context: Context, onStatus: (status: WorkerStatus) => void) {
    this.#context = context
    this.#onStatus = onStatus
  }

  /** The time for running jobs that a replaced or surplus process gets, before `stopTimeout`. */
  get drainMs(): number {
    return ([...this.drains].at(-1) ?? this.#context.settings).drainMs
  }

  /** What the pending calls and the stopping processes wait for. */
  get waits(): Waiting[] {
    const stops = this.workers.flatMap(({ process }) => process.termination ?? [])
    return [...this.#checks.values(), ...stops]
  }

  /** Adds a worker without starting it. */
  add(number: number): SupervisedWorker {
    assert(!this.isClosing, 'no worker may be added after the close')
    const twins = this.workers.filter((each) => each.number === number)
    assert(twins.length < 2, 'at most two processes may have the same number')
    const worker = new SupervisedWorker(number, this.#context, () => this.#onChange(worker))
    this.workers = [...this.workers, worker].sort((a, b) => a.number - b.number)
    return worker
  }

  /** Stops a worker for good, and forgets it once its process has exited. */
  async remove(worker: SupervisedWorker, drainMs: number = this.drainMs): Promise<void> {
    worker.isRetired = true
    await worker.stop(this.isClosing ? 0 : drainMs)
    this.workers = this.workers.filter((each) => each !== worker)
  }

  /** Removes the workers with numbers above `count`. */
  async shrink(count: number): Promise<void> {
    const surplus = this.workers.filter(({ number }) => number > count)
    const { offers } = this
    const idleCount = offers.servingPeak - offers.servingCount
    for (const worker of surplus) worker.isRetired = true
    offers.servingPeak = Math.min(count, offers.servingCount + idleCount)
    const [observers = [], ...voters] = inOrderOfStopping(surplus)
    await Promise.all(observers.map((worker) => this.remove(worker)))
    // Voters leave one at a time, so that the other workers can take over their votes.
    for (const worker of voters.flat()) {
      for (let other; (other = this.stoppingVoterBeside(worker));) await other.process.ended.promise
      await this.remove(worker)
    }
  }

  /** If the worker has a vote, returns another one that has a vote and is stopping. */
  stoppingVoterBeside(worker: SupervisedWorker): SupervisedWorker | undefined {
    if (rankOf(worker) === 0) return undefined
    return this.workers.find(
      (other) => other !== worker && other.state === 'stopping' && rankOf(other) > 0,
    )
  }

  /** What `vivarium workers` shows. */
  conditionOf(worker: SupervisedWorker): Condition {
    return worker.condition({ lost: this.offers.lostBy(worker.process.offers) })
  }

  /** Compares a new process with what the service has offered before its replacement began. */
  conditionOfNew(worker: SupervisedWorker): Condition {
    const { offers } = worker.process
    // The process beside a successor still listens, but is about to stop.
    const lost = worker.overlap ? without(offers.kept, offers.open) : this.offers.lostBy(offers)
    const first = this.workers.find(({ number }) => number === worker.number) ?? worker
    return worker.condition({
      lost: among(this.offers.former, among(lost, offers.kept)),
      pending: worker.unchangedMs < OFFER_WAIT_MS ? this.pendingOf(worker) : [],
      formerCount: first.process.offers.expected.length,
    })
  }

  /**
   * Returns what the former process has offered, and the new one does not yet. In an overlap, a
   * port or queue that none of the other workers has may belong to that one process.
   */
  pendingOf({ number, overlap, process: { offers } }: SupervisedWorker): string[] {
    if (overlap === undefined) return without(this.offers.lostBy(offers), offers.kept)
    if (this.#context.settings.waitsForReady) return []
    const others = this.workers.filter((each) => each.number !== number)
    const { open, work } = overlap.predecessor.process.offers
    // A queue may be named after the pid, so only the numbers are compared.
    const lacksWork = (offers.report.work?.length ?? Infinity) < work.length
    const all = lacksWork ? union(open, work) : open
    const common = union(openIn(others), ...others.map(({ process }) => process.offers.work))
    const awaited = others.length === 0 ? all : among(all, common)
    return without(among(this.offers.former, awaited), union(offers.open, offers.work))
  }

  /** Returns a worker's ports, without those of its own if other workers have theirs too. */
  commonPortsOf(worker: SupervisedWorker): readonly string[] {
    const { expected } = worker.process.offers
    const others = openIn(this.workers.filter((each) => each !== worker))
    return without(others, expected).length === 0 ? expected : among(expected, others)
  }

  /** Like the worker's own status, but a process is ready only as long as it serves. */
  statusOf(worker: SupervisedWorker): WorkerStatus {
    const status = worker.status()
    const wasBroken = status.state === 'ready' && worker.process.faultChecks >= FAULT_CHECKS
    return wasBroken && this.conditionOf(worker).fault ? { ...status, state: 'starting' } : status
  }

  /** Looks at the ports and channels, whose changes cause no event. Must be called periodically. */
  observe(): void {
    for (const worker of this.#staying) {
      const { process, state, number } = worker
      if (!process.isStopping && process.offers.observe(this.#context.machine.now())) {
        this.offers.servingPeak = Math.max(this.offers.servingPeak - 1, 0)
        this.#onChange(worker)
      }
      const fault = state === 'ready' ? this.conditionOf(worker).fault : undefined
      if (fault === undefined && process.faultChecks === 0) continue
      process.faultChecks = fault === undefined ? 0 : process.faultChecks + 1
      if (process.faultChecks === FAULT_CHECKS)
        this.#context.notify('note', `worker ${number} is not ready: ${fault}`)
      this.#onChange(worker)
    }
  }

  get #staying(): SupervisedWorker[] {
    return this.workers.filter(({ isRetired }) => !isRetired)
  }

  /** Shortens the time for the jobs of the processes that are stopping already. */
  limitDrains(drainMs: number): void {
    for (const { process } of this.workers) process.termination?.limitDrain(drainMs)
  }

  /** Rejects all waits. No process is started from now on. */
  beginClosing(): void {
    this.isClosing = true
    for (const check of this.#checks.keys()) check()
    for (const worker of this.workers) worker.isRetired = true
    this.limitDrains(0)
  }

  /** True if the worker became ready recently, and may still begin to serve as others have. */
  mayStillServe({ state, process, unchangedMs }: SupervisedWorker): boolean {
    const isYoung = state === 'ready' && unchangedMs < OFFER_WAIT_MS
    return this.offers.servingPeak > 0 && isYoung && !process.serves
  }

  /**
   * Resolves when `awaited`, which tells what the caller waits for, returns `undefined`.
   *
   * @throws ZooKeeperError `WORKER_FAILED` if a worker has a fault, or the workers are closed.
   */
  until(awaited: () => string | undefined, { faultOf, signal }: Wait): Promise<void> {
    const { machine } = this.#context
    return new Promise((resolve, reject) => {
      const settle = (run: () => void): void => {
        this.#checks.delete(check)
        cancelTimer()
        stopListening?.()
        run()
      }
      const check = (): void => {
        const message = this.isClosing
          ? 'the workers were closed before the start or restart had finished'
          : this.workers.map((each) => (each.isRetired ? undefined : faultOf?.(each))).find(Boolean)
        if (signal?.aborted === true) settle(() => reject(signal.reason))
        else if (message) settle(() => reject(refusalError({ code: 'WORKER_FAILED', message })))
        else waitFor(awaited())
      }
      const waitFor = (what: string | undefined): void => {
        if (what === undefined) return settle(resolve)
        if (what === this.#checks.get(check)?.awaited) return
        log.debug('waits for %s', what)
        this.#checks.set(check, { awaited: what, since: machine.now() })
      }
      const cancelTimer = machine.every(CHECK_MS, check)
      const stopListening = signal === undefined ? undefined : onAbort(signal, check)
      check()
    })
  }

  #onChange(worker: SupervisedWorker): void {
    const { offers } = this
    offers.servingPeak = Math.max(offers.servingPeak, offers.servingCount)
    // If only some workers have a port, another one may have taken that task over.
    if (offers.servingCount === offers.servingPeak) for (const each of this.workers) each.excuse()
    offers.record()
    const status = this.statusOf(worker)
    const text = JSON.stringify(status)
    if (this.#reported.get(worker) !== text) {
      this.#reported.set(worker, text)
      log.debug('worker %d is %s (process %s)', status.number, status.state, status.pid ?? 'none')
      const isCrashLoop = status.state === 'waiting' && status.failures === FAILURES_MAX
      // A pending start or restart rejects with the same text.
      if (isCrashLoop && this.#checks.size === 0) this.#context.notify('warning', worker.deathsText)
      this.#onStatus(status)
    }
    for (const check of this.#checks.keys()) check()
  }
}

export function openIn(workers: readonly SupervisedWorker[]): string[] {
  return union(...workers.map(({ process }) => process.offers.open))
}

/** Returns three groups: the workers without a vote, the followers, and the leader. */
export function inOrderOfStopping(workers: readonly SupervisedWorker[]): SupervisedWorker[][] {
  return [0, 1, 2].map((rank) => workers.filter((worker) => rankOf(worker) === rank))
}

function rankOf({ process: { report } }: SupervisedWorker): number {
  if (report.leads) return 2
  return report.votes.length > 0 ? 1 : 0
}
