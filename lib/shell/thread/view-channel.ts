/**
 * The connection of a View (an application thread's copy of the tree) to the replica's thread, as
 * the View's thread sees it. The main thread's View uses the port of the worker itself (thread.ts),
 * so that it gets its last batches before the report of a failure. A View in another thread uses a
 * port from `attach` (attached-thread.ts).
 */
import type { MessagePort } from 'node:worker_threads'
import { free } from '../memory/free.js'
import { makeAttachPort } from './attach-port.js'
import { postBatch } from './thread-options.js'
import type { Port } from './thread-options.js'

/** This error can only be caused by a defect of Vivarium. */
export const UNREADABLE = 'the thread of the replica sent a message that cannot be decoded'

export abstract class ViewChannel {
  /** Shared memory. Element 0 becomes 1 when the replica has stopped or its thread has exited. */
  abstract readonly gone: Int32Array
  /** The directory of the replica's files. */
  abstract readonly dir: string
  /** Resolves when the connection has ended for any reason. */
  abstract readonly ended: Promise<void>
  protected abstract readonly port: Port

  /** Reports a failure, because the replica has sent a batch that cannot be decoded. */
  abstract reject(cause: unknown): void

  /** Ends the connection. Idempotent. */
  abstract close(timeoutMs: number): Promise<void>

  /**
   * Hands over the vote of an instance. `undefined` unless this channel owns the replica of an
   * instance.
   */
  leave(): Promise<void> | undefined {
    return undefined
  }

  /**
   * Tells the replica that it will close soon. Only the thread that has started the replica does
   * so.
   */
  beginShutdown(_isGraceful: boolean): void {
    // An attached View can end while the process goes on.
  }

  /** @param batch The encoded outputs of the View. The caller must not use the buffer again. */
  send(batch: ArrayBuffer): void {
    postBatch(this.port, batch)
  }

  /** Frees a received batch that was decoded. */
  free(batch: ArrayBuffer): void {
    free(batch)
  }

  /** Returns the port for a View in another thread of this process. */
  attach(): MessagePort {
    return makeAttachPort(this.dir, this.gone, this.port)
  }

  /**
   * Runs replicas in the free slots that a change to `size` voters needs. `wantSize(0)` cancels
   * this.
   */
  wantSize(size: number): void {
    this.port.postMessage({ kind: 'wantSize', size })
  }
}
