/** The status of a worker, as the program of the primary process sees it. */
import type { Status } from '../app/session/handle.js'

/**
 * The state of a worker.
 *
 * - `starting`: the process runs, but its program has not called {@link ready}. A process also
 *   returns to this state while it has no leader, or lacks something that its worker has offered.
 * - `ready`: the program has called {@link ready}, and the process offers what it did then.
 * - `stopping`: the process was told to exit.
 * - `waiting`: the process has exited unexpectedly, and will be restarted after a backoff delay.
 * - `stopped`: the process has exited, and will not be restarted.
 */
export type WorkerState = 'starting' | 'ready' | 'stopping' | 'waiting' | 'stopped'

/** The status of one worker, from {@link Workers.status} or the event `worker`. */
export interface WorkerStatus {
  /** The number of the worker, from 1 on. It stays the same when the process is replaced. */
  readonly number: number
  /** Where the worker is in its life cycle. */
  readonly state: WorkerState
  /** The id of the worker's process; `undefined` while it has none. */
  readonly pid: number | undefined
  /** The id of the worker's replica; `undefined` until the program has joined. */
  readonly replica: number | undefined
  /** The role of the worker's replica in the ensemble; `undefined` until the program has joined. */
  readonly role: Status['role'] | undefined
  /**
   * True if the process hosts a voter: its own replica, or a voter that it took over from a process
   * that is gone.
   */
  readonly votes: boolean
  /** True if the ensemble's leader is in this process. */
  readonly leads: boolean
  /**
   * The number of unexpected exits in a row. The count starts again after a process has run for ten
   * seconds, or a longer `minUptime`, and at a `restart`.
   */
  readonly failures: number
  /**
   * The latest unexpected exit of this worker's process. An exit through `restart` or `close`
   * neither sets nor clears it.
   */
  readonly death: Death | undefined
}

/** An unexpected exit of a worker's process. */
export interface Death {
  /**
   * The exit code; `null` if a signal has terminated the process, or if it could not be started.
   */
  readonly code: number | null
  /** The signal that has terminated the process, such as `SIGKILL`; otherwise `null`. */
  readonly signal: string | null
  /**
   * Why the process could not be started, why its replica has failed, or why it was killed.
   */
  readonly error?: Error
}

/** @internal Completes the words "has died with". */
export function causeOfDeath(death: Death | undefined): string {
  return death?.error?.message ?? death?.signal ?? `exit code ${death?.code ?? 'unknown'}`
}
