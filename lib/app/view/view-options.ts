/** What a `View` needs from its owner, and the callbacks by which it reports to it. */
import type { Zxid } from '../../core/protocol/zxid.js'
import type { DialDirectly } from '../../core/replica/direct-link.js'
import type { ReplicaStatus, TraceKind } from '../../core/replica/view-message.js'
import type { DiskRetry } from '../session/handle.js'
import type { Clock, PublishedReader, ViewPort } from '../session/lifecycle/port.js'
import type { OnClose } from '../session/lifecycle/session-chain.js'
import type { ReplicaHandle } from '../session/session.js'

export interface ViewOptions {
  readonly port: ViewPort
  readonly clock: Clock
  /**
   * Reads the last committed zxid that an ensemble's only voter publishes. If absent, syncs always
   * ask the leader.
   */
  readonly published?: PublishedReader | undefined
  /** Connects to a leader in the same directory. If absent, all requests go through `port`. */
  readonly dial?: DialDirectly | undefined
  /** Shared memory. Element 0 becomes nonzero when the replica has stopped. */
  readonly gone?: Int32Array | undefined
  /** If true, the View answers asynchronous reads and opens sessions even without a leader. */
  readonly readOnly?: boolean | undefined
  /** `user:hash` of the superuser. A session that proves this identity may do everything. */
  readonly superDigest?: string | undefined
  /** The kinds of traces that the replica reports to this View from its start. */
  readonly traced?: readonly TraceKind[] | undefined
  /** Called with each status of the replica. None of the callbacks in these options may throw. */
  readonly onStatus?: ((status: ReplicaStatus) => void) | undefined
  /**
   * Called when the state of this View or of its replica differs from the leader's. That state is
   * being replaced.
   */
  readonly onDivergence?: ((zxid: Zxid) => void) | undefined
  /** The replica's disk has failed. The replica opens its database again after the delay. */
  readonly onRetry?: ((retry: DiskRetry) => void) | undefined
  /**
   * The replica has stopped permanently, or this View has failed. All sessions are in the state
   * `failed` already.
   */
  readonly onFailure?: ((error: Error) => void) | undefined
}

/** The replica of a session, and the cleanup to run when the session is closed. */
export interface SessionOwner {
  readonly replica: ReplicaHandle
  /**
   * Called once by the session's `close`. `close` resolves only after the session has ended and the
   * promise of `onClose` has resolved.
   */
  readonly onClose?: OnClose | undefined
  /**
   * Called by the session's `drain`. Returns true if all sessions of the View will end with this
   * one.
   */
  readonly onLeave?: (() => boolean) | undefined
}
