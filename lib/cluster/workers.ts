/** `startWorkers`, and the public interface to its workers: start, restart, scaling and stop. */
import cluster from 'node:cluster'
import { throwIfAborted } from '../app/api/abort.js'
import {
  badArguments,
  checkBoolean,
  checkOptions,
  checkSignal,
  describe,
} from '../app/api/arguments.js'
import { ignoring } from '../app/api/ignored-errors.js'
import { Listeners } from '../app/api/listeners.js'
import { warn, warningsDelivered } from '../app/api/warning.js'
import { reasonOf } from '../core/base/kind.js'
import type { EnvFile } from './env-file.js'
import { Launcher } from './launcher.js'
import { checkWorkersOptions, optionalDuration, WORKERS_MAX } from './options.js'
import type { CheckedWorkers, OpenWorkersOptions, WorkersOptions } from './options.js'
import { outputDelivered } from './output.js'
import { realMachine } from './real-machine.js'
import { namedWorkingDirectory, otherCopyOf, realPathOf } from './release-links.js'
import type { ChangeOptions } from './supervisor/change.js'
import { workerFailed } from './supervisor/pool.js'
import { Supervisor } from './supervisor/supervisor.js'
import type { WorkerStatus } from './worker-status.js'

/** The events of {@link Workers}, with the types of their listeners. */
export type WorkersEvents = {
  /**
   * The state, process or role of a worker has changed, or it has died. `status()` already shows
   * the change.
   */
  worker: (worker: WorkerStatus) => void
}

/** The options of {@link Workers.scale}. */
export interface ScaleOptions {
  /** Replaces the option `readyTimeout` of {@link startWorkers} for this call. */
  readonly readyTimeout?: number | undefined
  /**
   * Replaces the option `drainTimeout` of {@link startWorkers} for this call. It also limits the
   * time of the processes that are stopping already.
   */
  readonly drainTimeout?: number | undefined
}

/** The options of {@link Workers.restart}. */
export interface RestartOptions extends ScaleOptions {
  /**
   * Accepts a deliberate change: a new process may lack addresses, background work or data of the
   * old one, or connect to another server. It never accepts another directory in place of the old
   * one. Also accepts a program that does not call {@link ready}. Such a process takes over once it
   * has everything that the old one has.
   *
   * @default false
   */
  readonly force?: boolean | undefined
  /** Aborts the restart. Workers that were not replaced yet continue unchanged. */
  readonly signal?: AbortSignal | undefined
}

/**
 * The worker processes that {@link startWorkers} supervises. A worker that exits unexpectedly,
 * hangs, or whose replica has failed, is restarted. Three such exits in a row cause a warning, and
 * so does an event loop that is blocked for ten seconds. If this process dies, the workers shut
 * down as on SIGTERM.
 */
export class Workers {
  readonly #supervisor: Supervisor
  readonly #launcher: Launcher
  readonly #listeners = new Listeners<WorkersEvents>(['worker'])
  readonly #envFile: EnvFile
  /** The link to the working directory of this process, if new processes do not follow it. */
  readonly #link: string | undefined
  #closed: Promise<void> | undefined

  private constructor(checked: CheckedWorkers) {
    const named = namedWorkingDirectory()
    this.#link = checked.program.cwd === undefined && named !== realPathOf('.') ? named : undefined
    this.#envFile = checked.envFile
    this.#launcher = new Launcher(checked.program, checked.stopMs)
    this.#supervisor = new Supervisor(realMachine(this.#launcher), checked, (status) =>
      this.#listeners.emit('worker', status),
    )
    this.#supervisor.onNotice(({ kind, text }) => {
      if (kind !== 'note') warn(text)
    })
  }

  /**
   * Starts the workers, and resolves when all are ready. If that fails, all are stopped. Programs
   * call {@link startWorkers} instead.
   */
  static async start(checked: CheckedWorkers): Promise<Workers> {
    return Workers.begin(checked).started
  }

  /** @internal Like `start`, but returns the workers at once. */
  static begin(checked: CheckedWorkers): {
    readonly workers: Workers
    readonly started: Promise<Workers>
  } {
    if (!cluster.isPrimary)
      throw badArguments(
        'startWorkers must be called in the primary process, not in a worker of node:cluster',
      )
    throwIfAborted(checked.signal)
    const workers = new Workers(checked)
    return { workers, started: workers.#start() }
  }

  async #start(): Promise<Workers> {
    try {
      await this.#supervisor.start()
      return this
    } catch (error) {
      await this.close().catch(ignoring('stop the workers of a failed start', 'WORKER_FAILED'))
      throw error
    }
  }

  /** @internal For `vivarium start`. */
  get supervisor(): Supervisor {
    return this.#supervisor
  }

  /**
   * Returns the current status of every worker, in the order of their numbers. A
   * worker that is being replaced has two entries, of which the first is the old process.
   */
  status(): WorkerStatus[] {
    return this.#supervisor.status()
  }

  /**
   * Adds a listener for an event. The only event is `worker`, which reports each change of a
   * worker's status.
   */
  on<Name extends keyof WorkersEvents>(name: Name, listener: WorkersEvents[Name]): this {
    this.#listeners.add(name, listener, false)
    return this
  }

  /** Removes a listener that was added with `on`. */
  off<Name extends keyof WorkersEvents>(name: Name, listener: WorkersEvents[Name]): this {
    this.#listeners.remove(name, listener)
    return this
  }

  /**
   * Performs a rolling restart, as `vivarium reload` does: replaces the processes one at a time,
   * and the leader last. Each new process starts beside the old one, which is stopped when the new
   * one has called {@link ready} with all that the old one offered, and has run for `minUptime`.
   * Both have the same `NODE_APP_INSTANCE`, and both take requests and jobs meanwhile.
   *
   * A later call takes over from one that is still running, and both end with its result. If only
   * the later one has `force`, the earlier one rejects.
   *
   * @throws ZooKeeperError `WORKER_FAILED` if the program has not called {@link ready}, or if a new
   *   process lacks something, dies, does not answer, or is not ready within `readyTimeout`. The
   *   old processes that are left go on. Also if the new processes would run an old release or keep
   *   an old variable of an env file, if an old process has not ended well (see
   *   {@link Workers.close}), or if the workers were closed.
   * @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if the program's installation of Vivarium cannot
   *   work with that of this process. No worker is stopped.
   * @throws `signal.reason` if the signal is aborted.
   */
  async restart(options: RestartOptions = {}): Promise<void> {
    checkOptions(options, { force: true, readyTimeout: true, drainTimeout: true, signal: true })
    const { force, signal } = options
    checkBoolean('force', force)
    checkSignal(signal)
    await this.reload({ ...timesOf(options), force, signal }, this.#link)
  }

  /** @internal Like `restart`, for a caller whose folder may show which release it means. */
  async reload(options: ChangeOptions, callerFolder: string | undefined): Promise<void> {
    this.#launcher.checkProgram()
    const { release } = this.#launcher
    const meant = otherCopyOf(release, callerFolder)
    if (meant !== undefined)
      throw workerFailed(
        `the new processes would run ${release}, and not ${meant}. To deploy the latter, switch the link to the current release first, and start the service by a path that leads through that link. To deploy the former, reload from its folder`,
      )
    const stale = this.#staleVariables()
    if (stale.length > 0 && options.force !== true)
      throw workerFailed(
        `${stale.join(', ')} ${stale.length === 1 ? 'has' : 'have'} changed in an env file, but the new processes would keep the value from the environment of the running service. Restart the service with the variable set only in the file, or reload with --force to keep that value`,
      )
    await this.#supervisor.restart(options)
    if (stale.length > 0) this.#envFile.accept()
  }

  #staleVariables(): string[] {
    try {
      return this.#envFile.staleNames()
    } catch (error) {
      throw workerFailed(`an env file is unusable: ${reasonOf(error)}`)
    }
  }

  /**
   * Changes the number of workers. Resolves when the new workers are ready and have run for
   * `minUptime`, or when those with the highest numbers have shut down gracefully. The number of
   * voters stays the same, because the remaining workers take over the votes. Calls of `scale` and
   * `restart` take effect one after the other.
   *
   * @param count The new number of workers, from 1 to 1024.
   * @throws TypeError (`BAD_ARGUMENTS`) if `count` is invalid.
   * @throws ZooKeeperError `WORKER_FAILED` if a new worker died three times in a row or was not
   *   ready within `readyTimeout`. The new workers are stopped again. Also if a surplus process has
   *   not ended well (see {@link Workers.close}), or if the workers were closed.
   */
  async scale(count: number, options: ScaleOptions = {}): Promise<void> {
    if (!Number.isInteger(count) || count < 1 || count > WORKERS_MAX) {
      throw badArguments(
        `the number of workers must be an integer from 1 to ${WORKERS_MAX}, not ${describe(count)}`,
      )
    }
    checkOptions(options, { readyTimeout: true, drainTimeout: true })
    await this.#supervisor.scale(count, timesOf(options))
  }

  /**
   * Stops all workers at once with SIGTERM, and resolves when they have exited and their output is
   * written. A worker that has not exited after `stopTimeout` is killed. Jobs that are cut off are
   * named in a warning, and run again. Every call returns the same promise.
   *
   * @throws ZooKeeperError `WORKER_FAILED`, after all have exited, if a process has not ended well:
   *   it has cut off a request, lacks its last backup, has exited with an error, or was killed.
   */
  close(): Promise<void> {
    return (this.#closed ??= this.#close())
  }

  async #close(): Promise<void> {
    try {
      await this.#supervisor.close()
    } finally {
      await warningsDelivered()
      await outputDelivered()
    }
  }

  /** Calls {@link Workers.close}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

function timesOf({ readyTimeout, drainTimeout }: ScaleOptions): ChangeOptions {
  return {
    readyMs: optionalDuration('readyTimeout', readyTimeout, 1),
    drainMs: optionalDuration('drainTimeout', drainTimeout, 0),
  }
}

/**
 * Starts a program as workers of `node:cluster`, so that their HTTP servers share a port, and
 * restarts workers that die. It is what `vivarium start` does, for a primary process of your own.
 * The program calls `open` or `join` in its main thread, and then {@link ready}. A program that
 * calls `open` needs no `dir`. The calling process does not become a replica.
 *
 * Resolves when every worker has called {@link ready}, or has been in sync for `minUptime` without
 * that call. If the start fails, all workers are stopped before the call rejects.
 *
 * A worker without a listener for SIGTERM shuts down as with `gracefulShutdown`. Ctrl-C in a
 * terminal also reaches the workers, but they wait for this process to stop them, unless they have
 * called `gracefulShutdown`.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid, or the calling process is itself a
 *   worker.
 * @throws ZooKeeperError `WORKER_FAILED` if a worker died three times in a row during the start.
 * @throws `signal.reason` if the signal is aborted.
 */
export function startWorkers(options: OpenWorkersOptions): Promise<Workers>
/**
 * Starts a program that joins `dir` as workers of `node:cluster`, and restarts workers that die.
 * The program calls `join` or `open` in its main thread, and then {@link ready}. The calling
 * process does not become a replica.
 *
 * Resolves when every worker has called {@link ready}, or has been in sync for `minUptime` without
 * that call. If the start fails, all workers are stopped before the call rejects.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid, or the calling process is itself a
 *   worker.
 * @throws ZooKeeperError `WORKER_FAILED` if a worker died three times in a row during the start.
 * @throws `signal.reason` if the signal is aborted.
 */
export function startWorkers(options: WorkersOptions): Promise<Workers>
export async function startWorkers(options: OpenWorkersOptions): Promise<Workers> {
  return Workers.start(checkWorkersOptions(options))
}
