/**
 * The Views of the application's threads, as the replica's thread sees them. Each has its own port,
 * so its messages do not pass through the main thread. When a worker thread exits for any reason,
 * its port closes. The replica then detaches the View and ends its sessions.
 */
import type { MessagePort } from 'node:worker_threads'
import type { ViewInput } from '../../core/replica/view-message.js'
import { free } from '../memory/free.js'
import { decodeViewOutputs } from '../wire/port.js'
import { GREETING } from './attach-port.js'
import type { Host } from '../host/host.js'
import { isBatch, postBatch } from './thread-options.js'
import type { AttachMessage, CloseMessage, FromView, Port } from './thread-options.js'
import { ViewSender } from './view-sender.js'

/**
 * The ticks of the event loop that the host needs to request closing a detached View's sessions. In
 * the first tick the replica learns that the View is gone. In the second it sends the requests to
 * the leader, which may be itself.
 */
const TICKS = 2

export class AttachedViews {
  readonly #host: () => Host | undefined
  readonly #wantSize: (size: number) => void
  /** The ports that were returned by `attach` and have no View yet. */
  readonly #unclaimed = new Set<MessagePort>()
  /** The ports of the Views in worker threads, by the number of the View. */
  readonly #ports = new Map<number, MessagePort>()
  readonly #senders = new Map<number, ViewSender>()
  /** The target size of each View's resize in progress. */
  readonly #wantedSizes = new Map<number, number>()
  /**
   * The number of the next View. Numbers are never reused, because they identify the View in a
   * `SessionOrigin`.
   */
  #next = 0
  #isClosing = false
  #onEmpty: (() => void) | undefined

  constructor(host: () => Host | undefined, wantSize: (size: number) => void) {
    this.#host = host
    this.#wantSize = wantSize
  }

  /** Attaches the View at the other end of the port. Returns its number. */
  attach(port: Port, taken: Int32Array): number {
    const view = this.#next++
    this.#senders.set(view, new ViewSender(taken, (batch) => postBatch(port, batch)))
    this.#host()?.attachView(view)
    return view
  }

  #add({ port, taken }: Pick<AttachMessage, 'port' | 'taken'>): void {
    if (this.#isClosing) return port.close()
    this.#unclaimed.add(port)
    let view: number | undefined
    port.on('message', (message: FromView | typeof GREETING) => {
      if (message === GREETING) view ??= this.#claim(port, taken)
      else if (view !== undefined) this.onMessage(view, message)
      // A first message other than the greeting comes from application code, not from a View.
      else port.close()
    })
    port.on('close', () => {
      this.#unclaimed.delete(port)
      if (view !== undefined) this.#detach(view)
    })
  }

  toView(view: number, inputs: readonly ViewInput[], isPreload = false): void {
    const sender = this.#senders.get(view)
    if (isPreload) sender?.awaitCapacity()
    sender?.send(inputs)
  }

  /**
   * Asks the Views in worker threads to end their sessions. Resolves when they have done so, or
   * after the timeout.
   *
   * A View in a blocked thread misses the request and still trusts its lease. So its port stays
   * open here. `end` closes the port later, after the shared flag `gone` has ended all leases.
   */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosing = true
    for (const port of this.#unclaimed) port.close()
    if (this.#ports.size === 0) return
    const message: CloseMessage = { kind: 'close', timeoutMs }
    for (const port of this.#ports.values()) port.postMessage(message)
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, timeoutMs)
      this.#onEmpty = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  /**
   * Detaches the remaining Views and closes their ports. Resolves after the host has had time to
   * request closing their sessions, so that other clients need not wait for the session timeout.
   */
  async end(): Promise<void> {
    this.#isClosing = true
    for (const port of this.#unclaimed) port.close()
    for (const [view, port] of this.#ports) {
      port.close()
      this.#detach(view)
    }
    for (let tick = 0; tick < TICKS; tick += 1) {
      await new Promise((resolve) => setImmediate(resolve))
    }
  }

  #claim(port: MessagePort, taken: Int32Array): number {
    this.#unclaimed.delete(port)
    const view = this.attach(port, taken)
    this.#ports.set(view, port)
    return view
  }

  #detach(view: number): void {
    if (!this.#ports.delete(view)) return
    this.#senders.delete(view)
    if (this.#wantedSizes.has(view)) this.#setWantedSize(view, 0)
    this.#host()?.detachView(view)
    if (this.#ports.size === 0) this.#onEmpty?.()
  }

  #setWantedSize(view: number, size: number): void {
    if (size === 0) this.#wantedSizes.delete(view)
    else this.#wantedSizes.set(view, size)
    this.#wantSize(Math.max(0, ...this.#wantedSizes.values()))
  }

  onMessage(view: number, message: FromView): void {
    if (isBatch(message)) this.#onBatch(view, message)
    else if (message.kind === 'wantSize') this.#setWantedSize(view, message.size)
    else this.#add(message)
  }

  #onBatch(view: number, batch: ArrayBuffer): void {
    this.#host()?.onView(view, decodeViewOutputs(batch))
    free(batch)
  }
}
