/**
 * The events of one persistent watch as an async iterator. It ends with `OVERLOADED` if its buffer
 * overflows.
 */
import { Fifo } from '../../core/base/fifo.js'
import { WATCH_EVENTS_BUFFERED_MAX } from '../../core/base/limits.js'
import type { WatchEvent } from '../../core/protocol/watch-event.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { BufferedIterator } from './buffered-iterator.js'

export class WatchIterator extends BufferedIterator<WatchEvent> {
  readonly #buffer = new Fifo<WatchEvent>()

  /** Adds an event. Call it before any read can see the new state. */
  push(event: WatchEvent): void {
    if (this.isOver) return
    if (this.#buffer.length >= WATCH_EVENTS_BUFFERED_MAX) {
      const message = `${WATCH_EVENTS_BUFFERED_MAX} watch events were not consumed in time; read the state again`
      return this.end({ reason: new ZooKeeperError('OVERLOADED', message, { path: event.path }) })
    }
    this.#buffer.push(event)
    this.deliver()
  }

  protected get isEmpty(): boolean {
    return this.#buffer.length === 0
  }

  protected takeNext(): { readonly value: WatchEvent } {
    return { value: this.#buffer.shift()! }
  }

  protected clear(): void {
    this.#buffer.clear()
  }
}
