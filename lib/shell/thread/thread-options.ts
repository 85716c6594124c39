/** The options and messages that the application's thread and the replica's thread exchange. */
import type { MessagePort } from 'node:worker_threads'
import type { TimeBudget } from '../../core/base/time-budget.js'
import type { ErrorCode } from '../../core/protocol/error-code.js'
import type { ListedServer } from '../../core/protocol/voter-list.js'
import type { ArchiveAnswer } from '../../core/replica/instance/events.js'
import type { ReplicaBounds, ReplicaTiming } from '../../core/replica/options.js'
import type { TraceKind } from '../../core/replica/view-message.js'
import type { CheckedTls } from '../tls/credentials.js'
import type { Ensemble } from '../directory/slots.js'

export interface ThreadOptions {
  /** An absolute path without symbolic links. */
  readonly dir: string
  /**
   * The absolute path that the program has passed, if it differs from `dir`. It may be a symbolic
   * link.
   */
  readonly givenDir?: string | undefined
  readonly ensemble: Ensemble
  /**
   * Set for the replica of an adopted slot. It opens only the slot `id`, whose own process is gone.
   * The process of the replica `adopter` hosts it.
   */
  readonly hosted?: { readonly id: number; readonly adopter: number } | undefined
  /**
   * True for a CLI command. It takes and adopts no voting slot, because its user may suspend or
   * kill it at any time.
   */
  readonly isVisitor?: boolean | undefined
  /**
   * What shows that this member has had data. If its database is missing, the new one counts as
   * damaged: it can be refilled by a leader, but takes no part in founding an ensemble.
   */
  readonly loss?: string | undefined
  /** True for a CLI command that joins a running service. It does not lower the state's limit. */
  readonly isCommand?: boolean | undefined
  /** The servers of a configuration file, with their ports for clients. */
  readonly servers?: readonly ListedServer[] | undefined
  readonly secret: Uint8Array | undefined
  /** The option `acceptSecret`, if it is set. */
  readonly otherSecrets?: readonly Uint8Array[] | undefined
  readonly insecure: boolean
  readonly hasArchive?: boolean | undefined
  readonly tls: CheckedTls | undefined
  /** True if the application reads nothing before the replica first has a leader. */
  readonly areViewsWaiting?: boolean | undefined
  /**
   * The limit on the size of the state. Default: derived from the available memory
   * (memory-limit.ts).
   */
  readonly maxStateBytes?: number | undefined
  /** The bytes that the state can take in the heap of the application's thread. */
  readonly heapBytes?: number | undefined
  /** The kinds of traces that the main thread's View gets from the start. */
  readonly traced?: readonly TraceKind[] | undefined
  /** The timeouts of a failover. Default: those of the default `electionTimeout`. */
  readonly budget?: TimeBudget | undefined
  /** Limits for tests. Low values trigger events that are rare in production. */
  readonly bounds: Partial<ReplicaBounds>
  readonly timing: Partial<ReplicaTiming>
}

/** Indexes of the flags that the application's thread and the replica's thread share in memory. */
export const FLAG_GONE = 0
export const FLAG_RELEASED = 1
/** Counts the heartbeats of the replica's thread (thread-heartbeat.ts). */
export const FLAG_HEARTBEAT = 2
export const FLAGS = 3

/** Creates the shared memory that counts the batches which the thread of a View has received. */
export function makeBatchCounter(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
}

/** Counts a received batch. Called in the thread of the View. */
export function countBatch(taken: Int32Array): void {
  Atomics.add(taken, 0, 1)
}

/** A `MessagePort` or a `Worker`. */
export type Port = Pick<MessagePort, 'postMessage'>

/**
 * A batch below this size is copied to the other thread, which is faster than transferring its
 * buffer.
 */
const TRANSFER_BYTES_MIN = 4096

export function postBatch(port: Port, batch: ArrayBuffer): void {
  if (batch.byteLength < TRANSFER_BYTES_MIN) port.postMessage(batch)
  else port.postMessage(batch, [batch])
}

export function isBatch(message: ArrayBuffer | { readonly kind: string }): message is ArrayBuffer {
  return !('kind' in message)
}

/** Messages from the View to the replica's thread. An ArrayBuffer is a batch of outputs. */
export type FromView = ArrayBuffer | AttachMessage | WantSizeMessage

/** Messages from the replica's thread to the View. An ArrayBuffer is a batch of inputs. */
export type ToAttached = ArrayBuffer | CloseMessage

/** Announces that another View may attach through `port`. */
export interface AttachMessage {
  readonly kind: 'attach'
  readonly port: MessagePort
  /** Counts the batches that the View has received. The same shared memory as `PortInfo.taken`. */
  readonly taken: Int32Array
}

/**
 * Tells the replica's thread that the ensemble is being resized to `size` voters. `size` 0 ends the
 * resize.
 */
export interface WantSizeMessage {
  readonly kind: 'wantSize'
  readonly size: number
}

/** The replica is about to close. Sessions have `timeoutMs` to end before that. */
export interface CloseMessage {
  readonly kind: 'close'
  readonly timeoutMs: number
}

/**
 * Messages from the application's thread to the replica's thread. An ArrayBuffer is a batch of
 * outputs of the View.
 */
export type ToThread =
  | FromView
  | CloseMessage
  | { readonly kind: 'exit' }
  /**
   * The replica will close soon. `isGraceful`: this is a graceful shutdown, and not a plain close
   * (file-watch.ts).
   */
  | { readonly kind: 'shutdown'; readonly isGraceful: boolean }
  /** Tells an instance to hand over its vote. The reply is `left`. */
  | { readonly kind: 'leave' }
  /** Answers the oldest pending `askArchive`. */
  | { readonly kind: 'archive'; readonly answer: ArchiveAnswer }
  /** Answers the `lookUp` with that number. */
  | {
      readonly kind: 'listed'
      readonly number: number
      readonly addresses: readonly string[]
      readonly failure?: string
    }

/**
 * Messages from the replica's thread to the application's thread. An ArrayBuffer is a batch of
 * inputs for the View.
 */
export type FromThread =
  | ArrayBuffer
  /** The replica has taken its slot and runs. */
  | { readonly kind: 'ready'; readonly id: number }
  /** The replica cannot start. Its files and sockets are closed. */
  | { readonly kind: 'refused'; readonly code: ErrorCode; readonly reason: string }
  | { readonly kind: 'failed'; readonly code: ErrorCode; readonly reason: string }
  /**
   * The slot that this process first asked for has become free, and its replica still waits for a
   * leader.
   */
  | { readonly kind: 'vacant' }
  /** The voters in the log of a hosted replica, including changes that are not decided yet. */
  | { readonly kind: 'voters'; readonly voterIds: readonly number[] }
  /** Deleted files were put back into `dir`, which may be a new directory. */
  | { readonly kind: 'filesRestored'; readonly id: number; readonly dir: string }
  | { readonly kind: 'warn'; readonly text: string }
  /**
   * An instance asks for the addresses of the option `discover`, whose function runs in the
   * application's thread.
   */
  | { readonly kind: 'lookUp'; readonly number: number }
  | { readonly kind: 'askArchive'; readonly isFirst: boolean }
  | { readonly kind: 'left' }
  /** `FLAG_GONE` is set, and the replica is about to release its slot. */
  | { readonly kind: 'gone' }
  /** The databases are closed, but the thread may not end by itself. */
  | { readonly kind: 'stuck' }
