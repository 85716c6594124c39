/** One reload, scaling, or replacement for memory. The supervisor runs one change at a time. */
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Context } from './machine.js'
import { workerFailed } from './pool.js'
import type { Condition, Pool } from './pool.js'
import type { SupervisedProcess } from './supervised-process.js'

/** The default of `drainTimeout`. */
const DRAIN_MS = 20_000

export interface ChangeOptions {
  /** These two replace the settings of the supervisor. */
  readonly drainMs?: number | undefined
  readonly readyMs?: number | undefined
  /** Accepts a program without `ready`, and a new process that offers less than the old one. */
  readonly force?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

/** A change is complete, but a process that it has stopped has not ended well. */
export class FailedStops extends ZooKeeperError {
  readonly failures: readonly string[]

  constructor(done: string, failures: readonly string[]) {
    super('WORKER_FAILED', `${done}, but ${failures.join('; ')}`)
    this.failures = failures
  }
}

export class Change {
  readonly drainMs: number
  readonly readyMs: number
  readonly force: boolean
  /** The later reload that has taken over from this change. */
  overtakenBy: Promise<void> | undefined
  /** The processes that this change has stopped, and that have not ended well. */
  readonly #failures: string[] = []
  readonly #signal: AbortSignal | undefined
  readonly #pool: Pool
  readonly #context: Context

  constructor({ drainMs, readyMs, force, signal }: ChangeOptions, pool: Pool, context: Context) {
    this.drainMs = drainMs ?? context.settings.drainMs ?? DRAIN_MS
    this.readyMs = readyMs ?? context.settings.readyMs
    this.force = force === true
    this.#signal = signal
    this.#pool = pool
    this.#context = context
  }

  /** Like `Pool.until`, but also rejects once the change is overtaken. */
  until(condition: Condition): Promise<void> {
    return this.#pool.until(() => {
      if (this.overtakenBy !== undefined) throw workerFailed('a later reload has taken over')
      return condition()
    }, this.#signal)
  }

  /** Like `until`, but rejects after `readyTimeout`. The condition learns that the time is up. */
  untilInTime(condition: (isLate: boolean) => string | undefined): Promise<void> {
    const { machine } = this.#context
    const deadline = machine.now() + this.readyMs
    return this.until(() => {
      const isLate = machine.now() >= deadline
      const awaited = condition(isLate)
      if (awaited === undefined || !isLate) return awaited
      throw workerFailed(`gave up after waiting ${this.readyMs} ms for ${awaited}`)
    })
  }

  /** Stops a process, and resolves after its exit. */
  async stop(process: SupervisedProcess, drainMs: number, blamesJobs = false): Promise<void> {
    // The exit of a process that has failed already is not the result of this change.
    const isOwn = !process.isStopping && process.death === undefined
    const { failure } = await process.stop(drainMs, blamesJobs)
    if (isOwn && failure !== undefined) this.#failures.push(failure)
  }

  /** Takes on those of the reload that has overtaken this one. */
  addFailures(failures: readonly string[]): void {
    this.#failures.push(...failures)
  }

  /** @param done What the change has achieved nevertheless. */
  checkStops(done: string): void {
    if (this.#failures.length > 0) throw new FailedStops(done, this.#failures)
  }
}
