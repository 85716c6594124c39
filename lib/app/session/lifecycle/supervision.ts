/**
 * Connects `join` and each kind of shutdown with the supervisor of a worker process. The worker's
 * preload (cluster/worker.ts) installs the other end. It is a separate copy of this package.
 */
export const SUPERVISION: unique symbol = Symbol.for('vivarium.supervision')

export interface RunningWork {
  readonly requests: number
  /** The names of jobs. */
  readonly jobs: readonly string[]
}

export interface Supervision {
  /**
   * Set during the time of `--drain-timeout`, and resolves at its end. Meanwhile a shutdown waits
   * for its jobs before its own timeout begins.
   */
  readonly extension: Promise<void> | undefined
  /** Tells what a shutdown no longer waits for, which may be nothing. */
  cutOff(work: RunningWork): void
  /**
   * Called before a `join` that founds an ensemble if `dir` has no data. Rejects if the process
   * would lose the data of its service by that.
   */
  checkFounding(dir: string): Promise<void> | undefined
  /** Called by each `join`, after any check. Returns the function to call at the join's end. */
  beginJoin(): () => void
}

export function supervision(): Supervision | undefined {
  return (globalThis as { [SUPERVISION]?: Supervision })[SUPERVISION]
}
