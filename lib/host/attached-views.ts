/**
 * The Views in other threads of the application, as the replica's thread sees them. Each has its own port, so its
 * messages do not pass through the main thread. When a thread ends for any reason, its port closes. The replica then
 * detaches the View and ends its sessions.
 */
import { types } from 'node:util'
import type { MessagePort } from 'node:worker_threads'
import type { ViewInput } from '../replica/view-message.js'
import { decodeViewOutputs } from '../wire/port.js'
import { GREETING } from './attach-port.js'
import type { AttachMessage, CloseMessage, FromAttached } from './attach-port.js'
import type { Host } from './host.js'
import { ViewSender } from './view-sender.js'

/**
 * The number of turns that the host needs to request the end of the sessions. In the first one the replica learns that
 * a View is gone. In the second one it sends the requests to the leader, which may be the replica itself.
 */
const TURNS = 2

export class AttachedViews {
  readonly #host: () => Host | undefined
  readonly #grow: (size: number) => void
  /** The ports that were returned by `attach` and have no View yet. */
  readonly #unclaimed = new Set<MessagePort>()
  /** The attached Views by their numbers. */
  readonly #views = new Map<number, { readonly port: MessagePort; readonly lane: ViewSender }>()
  /**
   * The last number given to a View. Numbers are never reused, because they identify the View in a `SessionOrigin`. The
   * main thread's View has the number 0.
   */
  #newest = 0
  #isClosing = false
  #onEmpty: (() => void) | undefined

  constructor(host: () => Host | undefined, grow: (size: number) => void) {
    this.#host = host
    this.#grow = grow
  }

  add({ port, taken }: Pick<AttachMessage, 'port' | 'taken'>): void {
    if (this.#isClosing) return port.close()
    this.#unclaimed.add(port)
    let view: number | undefined
    port.on('message', (message: FromAttached) => {
      if (view !== undefined) this.#onMessage(view, message)
      else if (message === GREETING) view = this.#attach(port, taken)
      // A first message other than the greeting comes from application code, not from a View.
      else port.close()
    })
    port.on('close', () => {
      this.#unclaimed.delete(port)
      if (view !== undefined) this.#detach(view)
    })
  }

  toView(view: number, inputs: readonly ViewInput[]): void {
    this.#views.get(view)?.lane.send(inputs)
  }

  /**
   * Asks all Views to end their sessions. Resolves when they have done so, or after the timeout.
   *
   * A View in a blocked thread misses the request and still trusts its lease. So its port stays open here. `end` closes
   * the port later, after the shared flag `gone` has ended all leases.
   */
  async close(timeoutMs: number): Promise<void> {
    this.#isClosing = true
    for (const port of this.#unclaimed) port.close()
    if (this.#views.size === 0) return
    const message: CloseMessage = { kind: 'close', timeoutMs }
    for (const { port } of this.#views.values()) port.postMessage(message)
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, timeoutMs)
      this.#onEmpty = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  /**
   * Closes the ports of the remaining Views after the replica has ended. Resolves when the end of their sessions was
   * requested. So other clients need not wait for the session timeout.
   */
  async end(): Promise<void> {
    this.#isClosing = true
    for (const port of this.#unclaimed) port.close()
    for (const [view, { port }] of this.#views) {
      port.close()
      this.#detach(view)
    }
    for (let turn = 0; turn < TURNS; turn += 1) {
      await new Promise((resolve) => setImmediate(resolve))
    }
  }

  #attach(port: MessagePort, taken: Int32Array): number {
    this.#unclaimed.delete(port)
    this.#newest += 1
    const lane = new ViewSender(taken, (batch) => port.postMessage(batch, [batch]))
    this.#views.set(this.#newest, { port, lane })
    this.#host()?.attachView(this.#newest)
    return this.#newest
  }

  #detach(view: number): void {
    if (!this.#views.delete(view)) return
    this.#host()?.detachView(view)
    if (this.#views.size === 0) this.#onEmpty?.()
  }

  #onMessage(view: number, message: FromAttached): void {
    if (types.isArrayBuffer(message)) this.#host()?.onView(view, decodeViewOutputs(message))
    else if (message === GREETING) return
    else if (message.kind === 'grow') this.#grow(message.size)
    else this.add(message)
  }
}
