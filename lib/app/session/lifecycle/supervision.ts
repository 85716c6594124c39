/**
 * Connects `join` and each kind of shutdown with the supervisor of a worker process. The worker's
 * preload (cluster/worker.ts) installs the other end. It is a separate copy of this package.
 */
import { channel } from 'node:diagnostics_channel'
import { PROTOCOL_RANGE, releaseErrorOf } from '../../../core/protocol/upgrade.js'
import type { ProtocolRange } from '../../../core/protocol/upgrade.js'

export const SUPERVISION: unique symbol = Symbol.for('vivarium.supervision')

export interface RunningWork {
  readonly requests: number
  /** The names of jobs. */
  readonly jobs: readonly string[]
}

export interface Supervision {
  /** Tells the protocol versions of the program's copy, and returns those of the preload. */
  hello(range: ProtocolRange): ProtocolRange
  /**
   * The real path of the folder that the next deployment replaces, if the primary follows a link.
   */
  readonly release: string | undefined
  /** How often the primary has restarted a worker, apart from reloads. */
  readonly restarts: number
  /** The timeout of a shutdown or a drain, unless the program passes its own. */
  readonly timeoutMs: number
  /**
   * Set during the time of `drainTimeout`, and resolves at its end. Meanwhile a shutdown waits for
   * its jobs before its own timeout begins.
   */
  readonly extension: Promise<void> | undefined
  /** True if the process is stopped for its memory, so that a job that is cut off has crashed. */
  readonly blamesJobs: boolean
  /**
   * Tells that a shutdown begins a wait of at most this time, in which it must not be killed.
   *
   * @returns A function that tells that the wait has ended early.
   */
  allow(waitMs: number): () => void
  /** Tells that the last save to an archive has begun. */
  saving(save: Promise<unknown>): void
  /** Tells what a shutdown no longer waits for, which may be nothing. */
  cutOff(work: RunningWork): void
  /** Tells that a `close` no longer waits for writes that were called. */
  cutOffWrites(): void
  /**
   * Called before each `join`. Ends the process if it would start empty in place of its service's
   * data.
   *
   * @param mayFound True if the `join` founds an ensemble, unless `dir` has data.
   */
  beforeJoin(dir: string, mayFound: boolean): void
}

export function supervision(): Supervision | undefined {
  return (globalThis as { [SUPERVISION]?: Supervision })[SUPERVISION]
}

/**
 * Must be called before this process opens any data.
 *
 * @throws ZooKeeperError `INCOMPATIBLE_RELEASE` in a worker whose supervisor shares no protocol
 *   version with this copy of the package.
 */
export function checkSupervisor(): void {
  // The preload of every release subscribes to this channel, even one without a `Supervision`.
  if (!channel('vivarium:ready').hasSubscribers) return
  const range = (supervision() as Partial<Supervision> | undefined)?.hello?.(PROTOCOL_RANGE)
  const error = releaseErrorOf('the primary process of this worker', range)
  if (error !== undefined) throw error
}
