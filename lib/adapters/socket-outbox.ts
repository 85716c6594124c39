/**
 * Flow control for the socket.io adapter: publishes texts in order, with only a few megabytes in
 * flight. Otherwise the session's other requests would wait behind a large message, and a Vivarium
 * client would read its own messages only after they have been deleted.
 */
import { Fifo } from '../core/base/fifo.js'
import type { Coordinator } from '../app/session/coordinator.js'
import type { Topic } from '../recipes/topic/topic.js'

/** UTF-16 code units of the texts that are published but not committed. */
const WINDOW_UNITS = 2 * 1024 * 1024

export class Outbox {
  readonly #session: Coordinator
  readonly #topic: Topic<string>
  /** Each function publishes one text. */
  readonly #waiting = new Fifo<() => void>()
  #units = 0
  #endJob: (() => void) | undefined

  constructor(session: Coordinator, topic: Topic<string>) {
    this.#session = session
    this.#topic = topic
  }

  publish(text: string): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(() => resolve(this.#publish(text)))
      this.#release(WINDOW_UNITS)
    })
  }

  async #publish(text: string): Promise<void> {
    this.#units += text.length
    try {
      await this.#topic.publish(text)
    } finally {
      this.#units -= text.length
      this.#release(WINDOW_UNITS)
    }
  }

  /**
   * Publishes waiting texts while fewer than `unitsMax` code units are in flight. While any still
   * wait, a job makes a drain wait too.
   */
  #release(unitsMax: number): void {
    while (this.#waiting.length > 0 && this.#units < unitsMax) this.#waiting.shift()?.()
    if (this.#waiting.length > 0) {
      const name = `a message to ${this.#topic.path}`
      this.#endJob ??= this.#session.jobs.begin({
        name,
        onClose: () => this.#release(Infinity),
        isPipeline: true,
        isWrite: true,
      })
    } else {
      this.#endJob?.()
      this.#endJob = undefined
    }
  }
}
