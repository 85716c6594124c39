/**
 * The events of one persistent watch as an async iterator.
 *
 * The View adds events to a buffer, and the application takes them from it. The buffer has a limit. If it overflows,
 * the session ends or the signal is aborted, the iterator first returns the buffered events. It then throws the reason
 * once and is done. If the session was closed, the iterator throws nothing. Leaving the loop removes the watch.
 */
import { assert } from '../../core/base/assert.js'
import { Fifo } from '../../core/base/fifo.js'
import { WATCH_EVENTS_BUFFERED_MAX } from '../../core/base/limits.js'
import type { WatchEvent } from '../../core/protocol/watch-event.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'

interface Waiting {
  readonly resolve: (result: IteratorResult<WatchEvent, undefined>) => void
  readonly reject: (error: unknown) => void
}

export class WatchIterator implements AsyncIterableIterator<WatchEvent, undefined> {
  readonly #buffer = new Fifo<WatchEvent>()
  readonly #waiting: Waiting[] = []
  #ended = false
  #error: { readonly reason: unknown } | undefined
  readonly #remove: () => void

  /** @param remove Removes the watch. Called once, when no more events can be delivered. */
  constructor(remove: () => void) {
    this.#remove = remove
  }

  /** Adds an event. Call it before any read can see the new state. */
  push(event: WatchEvent): void {
    if (this.#ended) return
    const waiting = this.#waiting.shift()
    if (waiting !== undefined) {
      waiting.resolve({ value: event, done: false })
    } else if (this.#buffer.length < WATCH_EVENTS_BUFFERED_MAX) {
      this.#buffer.push(event)
    } else {
      const message = `${WATCH_EVENTS_BUFFERED_MAX} watch events were not consumed in time; read the state again`
      this.end({ reason: new ZooKeeperError('OVERLOADED', message, { path: event.path }) })
    }
  }

  /** Ends the iterator after the buffered events. With `error`, it throws `error.reason` after those events. */
  end(error?: { readonly reason: unknown }): void {
    if (this.#ended) return
    this.#ended = true
    this.#error = error
    this.#remove()
    if (this.#waiting.length === 0) return
    assert(this.#buffer.length === 0, 'a call of next() must not wait while events are buffered')
    for (const waiting of this.#waiting.splice(0)) this.#finish(waiting)
  }

  next(): Promise<IteratorResult<WatchEvent, undefined>> {
    return new Promise((resolve, reject) => {
      const event = this.#buffer.shift()
      if (event !== undefined) resolve({ value: event, done: false })
      else if (this.#ended) this.#finish({ resolve, reject })
      else this.#waiting.push({ resolve, reject })
    })
  }

  return(): Promise<IteratorResult<WatchEvent, undefined>> {
    this.end()
    this.#buffer.clear()
    this.#error = undefined
    return Promise.resolve({ value: undefined, done: true })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #finish(waiting: Waiting): void {
    const error = this.#error
    this.#error = undefined
    if (error === undefined) waiting.resolve({ value: undefined, done: true })
    else waiting.reject(error.reason)
  }
}
