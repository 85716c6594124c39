/** `startWorkers`, and the public interface to its workers: start, restart, scaling and stop. */
import cluster from 'node:cluster'
import { throwIfAborted } from '../app/api/abort.js'
import { badArguments, checkOptions, checkSignal, describe } from '../app/api/arguments.js'
import { Listeners } from '../app/api/listeners.js'
import { warn, warningsDelivered } from '../app/api/warning.js'
import { Launcher } from './launcher.js'
import { checkWorkersOptions, WORKERS_MAX } from './options.js'
import type { CheckedWorkers, OpenWorkersOptions, WorkersOptions } from './options.js'
import type { PinnedDirectories } from './pinned-directories.js'
import { realMachine } from './real-machine.js'
import { watchReleaseLink } from './release-links.js'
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

/** The options of {@link Workers.restart}. */
export interface RestartOptions {
  /** Aborts the restart. Workers that were not replaced yet continue unchanged. */
  readonly signal?: AbortSignal | undefined
}

/**
 * The worker processes that {@link startWorkers} supervises. A worker that exits unexpectedly, or
 * whose replica has failed, is restarted with exponential backoff from 0.1 s up to
 * `maxRestartDelay`. Three such exits in a row cause a warning, and so does an event loop that is
 * blocked for ten seconds. If this process dies, the workers exit too.
 */
export class Workers {
  readonly #supervisor: Supervisor
  readonly #launcher: Launcher
  readonly #listeners = new Listeners<WorkersEvents>(['worker'])
  readonly #oldReleaseWarning: () => string | undefined
  #closed: Promise<void> | undefined

  private constructor(checked: CheckedWorkers) {
    this.#launcher = new Launcher(checked.program)
    this.#oldReleaseWarning = watchReleaseLink(checked.program.exec)
    this.#supervisor = new Supervisor(realMachine(this.#launcher), checked, (status) =>
      this.#listeners.emit('worker', status),
    )
    this.#supervisor.onNotice(({ kind, text }) => {
      if (kind === 'warning') warn(text)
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
      const reports = await this.#supervisor.start()
      if (this.#launcher.program.cwd !== undefined) this.#launcher.pin(reports)
      return this
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** @internal For `vivarium start`. */
  get supervisor(): Supervisor {
    return this.#supervisor
  }

  /** @internal Set after the start, with the option `cwd`. */
  get pinned(): PinnedDirectories | undefined {
    return this.#launcher.pinned
  }

  /**
   * Returns the current status of every worker, in the order of their numbers. With `overlap`, a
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
   * Performs a rolling restart, as for a deployment: replaces the processes one at a time, first
   * those without a vote, and the leader last. The next process is replaced only when all workers
   * are ready again. If there are enough voters, a majority of them must also be in sync without
   * that process.
   *
   * Without the option `overlap`, each process is stopped before its replacement starts, so a
   * single worker refuses connections meanwhile. A program that fails within `minUptime` then
   * affects one worker, and with `overlap` none. The others keep running the old program. Call
   * `restart` again with a repaired program: a stuck process is replaced first.
   *
   * Calls may overlap. A later call does not wait for an earlier call, and also replaces the
   * processes that the earlier call has started so far.
   *
   * @throws ZooKeeperError `WORKER_FAILED` if a new process died three times in a row (with
   *   `overlap`: once) or was not ready within `readyTimeout`, or if the workers were closed. The
   *   other workers continue unchanged.
   * @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if the program's installation of Vivarium cannot
   *   work with that of this process. No worker is stopped.
   * @throws `signal.reason` if the signal is aborted.
   */
  async restart(options: RestartOptions = {}): Promise<void> {
    checkOptions(options, { signal: true })
    const { signal } = options
    checkSignal(signal)
    this.#launcher.checkProgram()
    const warning = this.#oldReleaseWarning()
    if (warning !== undefined) warn(warning)
    await this.#supervisor.restart(signal)
  }

  /**
   * Changes the number of workers. Resolves when the new workers are ready and have run for
   * `minUptime`, or when those with the highest numbers have shut down gracefully. The number of
   * voters stays the same, because the remaining workers take over the votes. Several calls take
   * effect one after the other.
   *
   * @param count The new number of workers, from 1 to 1024.
   * @throws TypeError (`BAD_ARGUMENTS`) if `count` is invalid.
   * @throws ZooKeeperError `WORKER_FAILED` if a new worker died three times in a row or was not
   *   ready within `readyTimeout`, or if the workers were closed. The new workers are stopped
   *   again.
   */
  async scale(count: number): Promise<void> {
    if (!Number.isInteger(count) || count < 1 || count > WORKERS_MAX) {
      throw badArguments(
        `the number of workers must be an integer from 1 to ${WORKERS_MAX}, not ${describe(count)}`,
      )
    }
    await this.#supervisor.scale(count)
  }

  /**
   * Stops all workers with SIGTERM, and resolves when they have exited: first those without a vote,
   * then the followers, then the leader. This order keeps a quorum as long as possible, to commit
   * the end of the workers' sessions. A worker that has not exited after `stopTimeout` is killed.
   * Every call returns the same promise.
   *
   * A worker stops taking requests and jobs as soon as those before it have finished their
   * requests, unless its program has a listener for SIGTERM other than that of `gracefulShutdown`.
   * If running jobs must still call the service, set the option `keepPortsOpen`.
   */
  close(): Promise<void> {
    this.#closed ??= this.#supervisor.close().then(warningsDelivered)
    return this.#closed
  }

  /**
   * @internal Like `close`, but signals all workers at once, and so ends within one `stopTimeout`.
   */
  closeAtOnce(): Promise<void> {
    const closed = this.close()
    this.#supervisor.stopAll()
    return closed
  }

  /** Calls {@link Workers.close}, for `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

/**
 * Starts a program as workers of `node:cluster`, so that their HTTP servers share a port, and
 * restarts workers that die. The program must call `open` or `join` in its main thread, or this
 * call never resolves. A program that calls `open` needs no `dir`. The calling process does not
 * become a replica.
 *
 * Resolves when the replica of every worker is in sync, or `open` has connected the worker as a
 * client. Without `minUptime`, it does not wait for a port or for {@link ready}. If the start
 * fails, all workers are stopped before the call rejects.
 *
 * A worker without a listener for SIGTERM finishes its connections and writes before it exits. With
 * `resume: true`, its running jobs get 70 % of `stopTimeout`. Workers report to this process in
 * messages of the form `{ vivarium: … }`, which your own listeners for `'message'` should ignore.
 *
 * Ctrl-C in a terminal also reaches the workers, but they wait for this process to stop them,
 * unless they have called `gracefulShutdown`.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid, or the calling process is itself a
 *   worker.
 * @throws ZooKeeperError `WORKER_FAILED` if a worker died three times in a row during the start.
 * @throws `signal.reason` if the signal is aborted.
 */
export function startWorkers(options: OpenWorkersOptions): Promise<Workers>
/**
 * Starts a program that joins `dir` as workers of `node:cluster`, and restarts workers that die.
 * The program needs no code for this supervision, but must call `join` or `open` in its main
 * thread. The calling process does not become a replica.
 *
 * Resolves when the replica of every worker is in sync. If the start fails, all workers are stopped
 * before the call rejects.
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
