/**
 * The connection between a View in another thread and the replica's thread, over a port from
 * `attach`. For the main thread, thread.ts has the same role. This class starts no thread, and
 * `close` ends only this View.
 */
import type { MessagePort } from 'node:worker_threads'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { GREETING } from './attach-port.js'
import type { AttachPort } from './attach-port.js'
import type { ThreadEvents } from './thread.js'
import { countBatch, isBatch } from './thread-options.js'
import type { ToAttached } from './thread-options.js'
import { UNREADABLE, ViewChannel } from './view-channel.js'

export interface AttachedThreadEvents extends ThreadEvents {
  /**
   * The replica is about to close. It waits up to `timeoutMs` until this View has ended its
   * sessions.
   */
  closing(timeoutMs: number): void
}

export class AttachedThread extends ViewChannel {
  readonly gone: Int32Array
  readonly dir: string
  /** Resolves when either side has closed the port. */
  readonly ended: Promise<void>
  protected readonly port: MessagePort
  readonly #taken: Int32Array
  readonly #events: AttachedThreadEvents

  constructor({ port, gone, taken, dir }: AttachPort, events: AttachedThreadEvents) {
    super()
    this.gone = gone
    this.dir = dir
    this.#taken = taken
    this.port = port
    this.#events = events
    port.on('message', (message: ToAttached) => this.#onMessage(message))
    this.ended = new Promise((resolve) => {
      port.once('close', () => {
        this.#fail('the replica of this process has ended')
        resolve()
      })
    })
    port.postMessage(GREETING)
  }

  reject(cause: unknown): void {
    this.#fail(UNREADABLE, cause)
  }

  close(): Promise<void> {
    this.port.close()
    return this.ended
  }

  #onMessage(message: ToAttached): void {
    if (!isBatch(message)) return this.#events.closing(message.timeoutMs)
    countBatch(this.#taken)
    this.#events.batch(message)
  }

  /** Reports a failure. A View that was closed or has failed before ignores it. */
  #fail(reason: string, cause?: unknown): void {
    this.#events.failed(new ZooKeeperError('REPLICA_FAILED', reason, { cause }))
  }
}
