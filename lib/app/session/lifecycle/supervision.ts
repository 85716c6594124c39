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
