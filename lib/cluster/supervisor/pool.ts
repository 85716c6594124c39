/**
 * The current workers of one call of `startWorkers`. Starts, restarts and changes of their number
 * wait here for conditions, which are checked after each change of a worker.
 */
import { onAbort } from '../../app/api/abort.js'
import { refusalError } from '../../app/api/refusal.js'
import { assert } from '../../core/base/assert.js'
import { causeOfDeath } from '../worker-status.js'
import type { WorkerStatus } from '../worker-status.js'
import { PortPeaks } from './expected-ports.js'
import { log } from './machine.js'
import type { Context } from './machine.js'
import { SupervisedWorker } from './supervised-worker.js'

/**
 * After this many deaths of a worker in a row, calls that wait for it reject. It is still started
 * again.
 */
const FAILURES_MAX = 3
/**
 * If a worker has been ready for this long without listening on a port, it is assumed that it never
 * will.
 */
const SERVE_WAIT_MS = 10_000
/**
 * How often `until` polls. Events are not enough, because some conditions depend on elapsed time.
 */
const CHECK_MS = 100
/** A port or channel also closes just before an exit, and while a lock passes to another worker. */
const OUTAGE_CHECKS = 2

export interface Wait {
  /** Returns the reason why the wait fails because of that worker. */
  readonly faultOf: (worker: SupervisedWorker) => string | undefined
  readonly signal?: AbortSignal | undefined
}

export interface Awaited {
  /** Completes the words "waits for". */
  readonly what: string
  readonly since: number
}

interface Outage {
  readonly pid: number | undefined
  /** The number of calls of `observe` in a row that have found it. */
  readonly checks: number
}

export class Pool {
  /** The time for running jobs that a replaced or surplus process gets, before `stopTimeout`. */
  drainMs: number
  readonly #context: Context
  readonly #onStatus: (status: WorkerStatus) => void
  /** The pending calls of `until`. */
  readonly #checks = new Map<() => void, Awaited>()
  readonly #reported = new WeakMap<SupervisedWorker, string>()
  readonly #portPeaks = new PortPeaks()
  /** Why a worker that was ready no longer serves, as of the last `observe`. */
  readonly #outages = new WeakMap<SupervisedWorker, Outage>()
  #workers: readonly SupervisedWorker[] = []
  /**
   * The peak number of workers that have served (listened on a port or called `ready`) at the same
   * time. While that many workers serve, a new process can be ready without serving.
   */
  #servingPeak = 0
  #isClosing = false

  constructor(context: Context, onStatus: (status: WorkerStatus) => void) {
    this.drainMs = context.settings.drainMs
    this.#context = context
    this.#onStatus = onStatus
  }

  /** In the order of their numbers. While two processes overlap, the older one comes first. */
  get workers(): readonly SupervisedWorker[] {
    return this.#workers
  }

  get isClosing(): boolean {
    return this.#isClosing
  }

  /** What the pending calls and the stopping processes wait for. */
  get awaited(): Awaited[] {
    const stops = this.#workers.flatMap(({ termination }) => termination ?? [])
    return [
      ...this.#checks.values(),
      ...stops.map(({ awaited, since }) => ({ what: awaited, since })),
    ]
  }

  /** Adds a worker without starting it. */
  add(number: number): SupervisedWorker {
    assert(!this.#isClosing, 'no worker may be added after the close')
    const twins = this.#workers.filter((each) => each.number === number)
    assert(twins.length < 2, 'at most two processes may have the same number')
    const worker = new SupervisedWorker(number, this.#context, () => this.#onChange(worker))
    this.#workers = [...this.#workers, worker].sort((a, b) => a.number - b.number)
    return worker
  }

  /** Stops a worker for good, and forgets it once its process has exited. */
  async remove(worker: SupervisedWorker, drainMs: number = this.drainMs): Promise<void> {
    worker.retire()
    await worker.stop(this.#isClosing ? 0 : drainMs)
    this.#workers = this.#workers.filter((each) => each !== worker)
  }

  /** Removes the workers with numbers above `count`. */
  async shrink(count: number): Promise<void> {
    const surplus = this.#workers.filter(({ number }) => number > count)
    this.#servingPeak = Math.min(count, this.#servingPeak - servingAmong(surplus))
    for (const worker of surplus) worker.retire()
    const [observers = [], ...voters] = inOrderOfStopping(surplus)
    await Promise.all(observers.map((worker) => this.remove(worker)))
    // Voters leave one at a time, so that the other workers can take over their votes.
    for (const worker of voters.flat()) {
      for (let other; (other = this.stoppingVoterBeside(worker));) await other.ended
      await this.remove(worker)
    }
  }

  /** If the worker has a vote, returns another one that has a vote and is stopping. */
  stoppingVoterBeside(worker: SupervisedWorker): SupervisedWorker | undefined {
    if (rankOf(worker) === 0) return undefined
    return this.#workers.find(
      (other) => other !== worker && other.state === 'stopping' && rankOf(other) > 0,
    )
  }

  /** Returns the ports that the worker has lost, and that no other one has taken over. */
  lostPortsOf(worker: SupervisedWorker): string[] {
    return this.#portPeaks.lostBy(worker, this.#staying)
  }

  /** Returns why clients cannot reach the worker as before. It is not restarted for that. */
  outageOf(worker: SupervisedWorker): string | undefined {
    if (worker.child?.isConnected === false) return 'it has closed its channel to the primary'
    const lost = worker.needsItsPorts ? this.lostPortsOf(worker) : []
    if (lost.length > 0) return `it no longer listens on ${lost.join(' and ')}`
    const { failed } = worker.expectedPorts
    return worker.needsAPort ? failed && `${failed}. If it needs no port, call ready()` : undefined
  }

  /** Like the worker's own status, but a process is ready only as long as it serves. */
  statusOf(worker: SupervisedWorker): WorkerStatus {
    const status = worker.status()
    const { pid, checks = 0 } = this.#outages.get(worker) ?? {}
    const isOut = status.state === 'ready' && pid === status.pid && checks >= OUTAGE_CHECKS
    return isOut && this.outageOf(worker) !== undefined ? { ...status, state: 'starting' } : status
  }

  /** Looks at the ports and channels, whose changes cause no event. Must be called periodically. */
  observe(): void {
    for (const worker of this.#staying) {
      worker.expectedPorts.observe(worker.openPorts, this.#context.machine.now())
      const pid = worker.child?.pid
      const before = this.#outages.get(worker)
      const outage = worker.state === 'ready' ? this.outageOf(worker) : undefined
      const checks =
        outage === undefined ? 0 : (before?.pid === pid ? (before?.checks ?? 0) : 0) + 1
      this.#outages.set(worker, { pid, checks })
      if (checks === OUTAGE_CHECKS)
        this.#context.notify('note', `worker ${worker.number} is not ready: ${outage}`)
      if (checks + (before?.checks ?? 0) > 0) this.#onChange(worker)
    }
  }

  get openPorts(): string[] {
    return this.#workers.flatMap(({ openPorts }) => openPorts)
  }

  /** From now on, only the ports of the present processes are expected. */
  onReloaded(): void {
    const { openPorts } = this
    for (const { history, expectedPorts } of this.#workers) {
      history.onReloaded()
      expectedPorts.onReloaded(openPorts)
    }
    this.#portPeaks.reset()
    this.#portPeaks.record(this.#staying)
  }

  get #staying(): SupervisedWorker[] {
    return this.#workers.filter(({ isRetired }) => !isRetired)
  }

  /** Shortens the time for the jobs of the processes that are stopping already. */
  limitDrains(drainMs: number): void {
    for (const { termination } of this.#workers) termination?.limitDrain(drainMs)
  }

  /** Rejects all waits. No process is started from now on. */
  beginClosing(): void {
    this.#isClosing = true
    for (const check of this.#checks.keys()) check()
    for (const worker of this.#workers) worker.retire()
    this.limitDrains(0)
  }

  /** True if the worker became ready recently, and may still begin to serve as others have. */
  mayStillServe({ state, serves, since }: SupervisedWorker): boolean {
    const isYoung = this.#context.machine.now() - since < SERVE_WAIT_MS
    return this.#servingPeak > 0 && state === 'ready' && !serves && isYoung
  }

  /** Returns a port of the worker's former process that its new one may be about to open. */
  awaitedPortOf(worker: SupervisedWorker): string | undefined {
    const { report, since, expectedPorts } = worker
    if (report.serves === true || this.#context.machine.now() - since >= SERVE_WAIT_MS)
      return undefined
    return this.lostPortsOf(worker).find((port) => !expectedPorts.own.has(port))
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
        const message = this.#isClosing
          ? 'the workers were closed before the start or restart had finished'
          : this.#workers.map((each) => (each.isRetired ? undefined : faultOf(each))).find(Boolean)
        if (signal?.aborted === true) settle(() => reject(signal.reason))
        else if (message) settle(() => reject(refusalError({ code: 'WORKER_FAILED', message })))
        else waitFor(awaited())
      }
      const waitFor = (what: string | undefined): void => {
        if (what === undefined) return settle(resolve)
        if (what === this.#checks.get(check)?.what) return
        log.debug('waits for %s', what)
        this.#checks.set(check, { what, since: machine.now() })
      }
      const cancelTimer = machine.every(CHECK_MS, check)
      const stopListening = signal === undefined ? undefined : onAbort(signal, check)
      check()
    })
  }

  #onChange(worker: SupervisedWorker): void {
    const serving = servingAmong(this.#workers)
    this.#servingPeak = Math.max(this.#servingPeak, serving)
    if (serving === this.#servingPeak) for (const each of this.#workers) each.waiveServing()
    this.#portPeaks.record(this.#staying)
    const status = this.statusOf(worker)
    const text = JSON.stringify(status)
    if (this.#reported.get(worker) !== text) {
      this.#reported.set(worker, text)
      log.debug('worker %d is %s (process %s)', status.number, status.state, status.pid ?? 'none')
      const isCrashLoop = status.state === 'waiting' && status.failures === FAILURES_MAX
      // A pending start or restart rejects with the same text.
      if (isCrashLoop && this.#checks.size === 0)
        this.#context.notify('warning', describeDeaths(worker))
      this.#onStatus(status)
    }
    for (const check of this.#checks.keys()) check()
  }
}

/** Two processes that overlap count as one worker. */
function servingAmong(workers: readonly SupervisedWorker[]): number {
  const serving = workers.filter(({ serves, isRetired }) => serves && !isRetired)
  return new Set(serving.map(({ number }) => number)).size
}

/** Returns three groups: the workers without a vote, the followers, and the leader. */
export function inOrderOfStopping(workers: readonly SupervisedWorker[]): SupervisedWorker[][] {
  return [0, 1, 2].map((rank) => workers.filter((worker) => rankOf(worker) === rank))
}

function rankOf({ report: { leads, votes } }: SupervisedWorker): number {
  if (leads) return 2
  return votes.length > 0 ? 1 : 0
}

/** Returns the fault of a worker that has died at least `limit` times in a row. */
export function crashFaultOf(
  worker: SupervisedWorker,
  limit: number = FAILURES_MAX,
): string | undefined {
  if (worker.failures < limit) return undefined
  const { exception } = worker
  return `${describeDeaths(worker)}; see its output${exception === undefined ? '' : `:\n${exception}`}`
}

/** Returns the fault of a worker that has not been ready for `readyTimeout`. */
export function timeoutFaultOf(worker: SupervisedWorker, context: Context): string | undefined {
  const { readyMs } = context.settings
  if (worker.state !== 'starting' || context.machine.now() - worker.since < readyMs)
    return undefined
  return `worker ${worker.number} was not ready within ${readyMs} ms: ${worker.missing}`
}

function describeDeaths(worker: SupervisedWorker): string {
  const status = worker.status()
  const times = status.failures <= 1 ? '' : ` ${status.failures} times in a row, the last time`
  return `worker ${status.number} has died${times} with ${causeOfDeath(status.death)}`
}
