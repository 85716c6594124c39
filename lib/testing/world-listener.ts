/**
 * Observes a simulated world. Examples are the simulator's checkers and its workload. A method is
 * called for each event, at the moment when it happens. It must not change the world.
 */
import type { Zxid } from '../core/protocol/zxid.js'
import type { Random } from '../core/base/random.js'
import type { Effect } from '../core/replica/effect.js'
import type { Input } from '../core/replica/input.js'
import type { ViewInput } from '../core/replica/view-message.js'
import type { SnapshotTail } from '../core/tree/record.js'
import type { Tree } from '../core/tree/tree.js'
import type { Txn } from '../core/tree/txn.js'
import type { Entry } from '../core/zab/entry.js'
import type { Process } from './process.js'
import type { ViewHost } from './view-host.js'

export interface WorldListener {
  /** A replica has handled an input. Its effects are not executed yet. */
  stepped(process: Process, input: Input, effects: readonly Effect[]): void
  /** A replica has applied `entry`. `after` is the zxid of the preceding txn. */
  applied(process: Process, after: Zxid, entry: Entry<Txn>): void
  /** Reports the current tree of a replica or View. `where` names that replica or View. */
  state(where: string, tree: Tree): void
  /** A snapshot is complete on a disk. */
  snapshotTaken(process: Process, tail: SnapshotTail): void
  /** A leader of a new epoch considers itself established. */
  established(process: Process, epoch: number): void
  /** A disk has truncated or reset its log. */
  logTruncated(process: Process): void
  processEnded(process: Process): void
  viewStarted(view: ViewHost, random: Random): void
  /** A View is about to handle inputs from its replica. */
  viewTaking(view: ViewHost, inputs: readonly ViewInput[]): void
  /** A View has handled inputs from its replica, and its last applied zxid has changed. */
  viewAdvanced(view: ViewHost): void
  viewEnded(view: ViewHost): void
  /** A View or a replica has failed although no fault explains it, which shows a defect. */
  failed(what: string, message: string): void
}

const nothing = (): void => undefined

/**
 * A listener that ignores all events. To handle only some events, spread it and override their
 * methods.
 */
export const SILENT: WorldListener = {
  stepped: nothing,
  applied: nothing,
  state: nothing,
  snapshotTaken: nothing,
  established: nothing,
  logTruncated: nothing,
  processEnded: nothing,
  viewStarted: nothing,
  viewTaking: nothing,
  viewAdvanced: nothing,
  viewEnded: nothing,
  failed: nothing,
}
