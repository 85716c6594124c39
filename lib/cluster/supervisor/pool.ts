/**
 * The workers of one call of `startWorkers`. Starts, reloads and scalings wait here for conditions,
 * which are checked after each event of a process, and periodically.
 */
import { onAbort } from '../../app/api/abort.js'
import { refusalError } from '../../app/api/refusal.js'
import type { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { dataBeyond } from '../offers.js'
import type { OpenedData } from '../offers.js'
import type { WorkerStatus } from '../worker-status.js'
import { log } from './machine.js'
import type { Context, Launch } from './machine.js'
import type { SupervisedProcess } from './supervised-process.js'
import { FAILURES_MAX, SupervisedWorker } from './supervised-worker.js'
import type { Owner } from './supervised-worker.js'

/**
 * Returns what it still waits for, which completes the words "waits for", or else `undefined`. It
 * throws to end the wait.
 */
export type Condition = () => string | undefined

interface Waiting {
  readonly awaited: string
  readonly since: number
}

export function workerFailed(message: string): ZooKeeperError {
  return refusalError({ code: 'WORKER_FAILED', message })
}

export class Pool {
  isClosing = false
  /** In the order of their numbers. */
  workers: readonly SupervisedWorker[] = []
  readonly #context: Context
  readonly #onStatus: (status: WorkerStatus) => void
  /** The pending calls of `until`. */
  readonly #checks = new Map<() => void, Waiting | undefined>()
  /** The statuses of each worker, as they were last published. */
  readonly #published = new WeakMap<SupervisedWorker, readonly string[]>()
  #restarts = 0

  constructor(context: Context, onStatus: (status: WorkerStatus) => void) {
    this.#context = context
    this.#onStatus = onStatus
  }

  get processes(): SupervisedProcess[] {
    return this.workers.flatMap(({ processes }) => processes)
  }

  /** The data that all workers have in common, of those that have any. */
  get commonData(): OpenedData[] {
    const all = this.workers.map(({ data }) => data).filter(({ length }) => length > 0)
    return (all[0] ?? []).filter((one) => all.every((data) => !dataBeyond([one], data).length))
  }

  /** What the pending calls and the stopping processes wait for. */
  get waits(): Waiting[] {
    const stops = this.processes.flatMap(({ stoppedAt: since, awaited }) =>
      since === undefined ? [] : { awaited, since },
    )
    return [...[...this.#checks.values()].filter((each) => each !== undefined), ...stops]
  }

  /** Adds and starts workers until there are that many. */
  grow(count: number): void {
    while (this.workers.length < count && !this.isClosing) {
      const owner: Owner = {
        launchOf: (number, former, mayMove) => this.#launchOf(number, former, mayMove),
        onChange: (status) => this.#onChange(worker, status),
        onRestart: () => this.#onRestart(),
      }
      const number = this.workers.length + 1
      const worker = new SupervisedWorker(number, this.commonData, this.#context, owner)
      this.workers = [...this.workers, worker]
      worker.start()
    }
  }

  /** Publishes the changes that cause no event, and checks all conditions. */
  check(): void {
    for (const worker of this.workers) this.#publish(worker)
    for (const check of this.#checks.keys()) check()
  }

  /**
   * Resolves when the condition holds.
   *
   * @throws ZooKeeperError `WORKER_FAILED` if the workers are closed, or what the condition throws.
   */
  until(condition: Condition, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        try {
          if (signal?.aborted === true) throw signal.reason
          if (this.isClosing)
            throw workerFailed('the workers were closed before the start or restart had finished')
          const awaited = condition()
          if (awaited !== undefined) return this.#waitFor(check, awaited)
          resolve()
        } catch (error) {
          reject(error)
        }
        this.#checks.delete(check)
        stopListening?.()
      }
      const stopListening = signal && onAbort(signal, check)
      check()
    })
  }

  #waitFor(check: () => void, awaited: string): void {
    if (awaited === this.#checks.get(check)?.awaited) return
    log.debug('waits for %s', awaited)
    this.#checks.set(check, { awaited, since: this.#context.machine.now() })
  }

  #launchOf(number: number, former: readonly OpenedData[], mayMove: boolean): Launch {
    const places = this.processes.flatMap(({ child }) => child.offers.data.map((one) => one.place))
    // The first workers do not know of each other's data, which they may be creating together.
    const inUse = former.map(({ place }) => place).filter((place) => places.includes(place))
    return { number, guard: { former, inUse, mayMove }, restarts: this.#restarts }
  }

  #onRestart(): void {
    const restarts = (this.#restarts += 1)
    for (const { child } of this.processes) child.send({ act: 'restarts', restarts })
  }

  #onChange(worker: SupervisedWorker, exited: WorkerStatus | undefined): void {
    if (exited !== undefined) this.#onStatus(exited)
    this.#publish(worker)
    for (const check of this.#checks.keys()) check()
  }

  #publish(worker: SupervisedWorker): void {
    const [statuses, before] = [worker.statuses(), this.#published.get(worker) ?? []]
    const texts = statuses.map((status) => JSON.stringify(status))
    this.#published.set(worker, texts)
    for (const status of statuses.filter((_, at) => !before.includes(texts[at]!))) {
      log.debug('worker %d is %s (process %s)', status.number, status.state, status.pid ?? 'none')
      const isCrashLoop = status.state === 'waiting' && status.failures === FAILURES_MAX
      // A pending start or scaling rejects with the same text.
      if (isCrashLoop && this.#checks.size === 0)
        this.#context.notify('warning', worker.crashLoop!.replace(/:?\n.*/s, ''))
      this.#onStatus(status)
    }
  }
}

/** Workers stop in this order: 0 has no vote, 1 follows, and 2 leads. */
export function rankOf({ process }: SupervisedWorker): number {
  if (process?.report.leads === true) return 2
  return process?.report.votes.length ? 1 : 0
}
