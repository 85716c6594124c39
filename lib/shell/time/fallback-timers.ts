/**
 * Fallback timers that do not use `node:timers`, for a process that has installed fake timers
 * before it loads this package. They wait with `Atomics.waitAsync`, which does not keep a process
 * running. So a message port does that for them.
 */
import { AsyncResource } from 'node:async_hooks'
import type { MessagePort } from 'node:worker_threads'

// In Bun, a port has the method `on` only after this module was loaded.
if (process.versions['bun'] !== undefined) process.getBuiltinModule('worker_threads')

export interface Timer {
  /** From now on the timer does not keep the process running. */
  unref(): Timer
}

export interface Timers {
  readonly setTimeout: (fire: (nothing: void) => void, delayMs: number) => Timer
  readonly setInterval: (fire: () => void, delayMs: number) => Timer
  readonly setImmediate: (fire: (nothing: void) => void) => void
  readonly clearTimeout: (timer: Timer | undefined) => void
}

export const FALLBACK_TIMERS: Timers = {
  setTimeout: (fire, delayMs) => new FallbackTimer(fire, delayMs, false),
  setInterval: (fire, delayMs) => new FallbackTimer(fire, delayMs, true),
  setImmediate: (fire) => tickQueue().next(fire),
  clearTimeout: (timer) => (timer as FallbackTimer | undefined)?.clear(),
}

/**
 * Runs callbacks in later ticks of the event loop, and keeps the process running while something is
 * due.
 */
class TickQueue {
  readonly #channel = new MessageChannel()
  readonly #due: (() => void)[] = []
  #holds = 0

  constructor() {
    this.#receiver.on('message', () => {
      this.hold(-1)
      this.#due.shift()?.()
    })
    this.#receiver.unref()
    // A port handles up to 1,000 messages in one tick, including those that its listener has sent.
    // So each message first goes to the other port, which returns it.
    const { port2 } = this.#channel
    port2.on('message', () => port2.postMessage(0))
    port2.unref()
  }

  get #receiver(): MessagePort {
    return this.#channel.port1
  }

  next(fire: () => void): void {
    this.hold(1)
    // Like Node's timers, these keep the `AsyncLocalStorage` context of their caller.
    this.#due.push(AsyncResource.bind(fire))
    this.#receiver.postMessage(0)
  }

  hold(change: 1 | -1): void {
    this.#holds += change
    if (this.#holds === 0) this.#receiver.unref()
    else this.#receiver.ref()
  }
}

let shared: TickQueue | undefined

function tickQueue(): TickQueue {
  shared ??= new TickQueue()
  return shared
}

class FallbackTimer implements Timer {
  readonly #cell = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  readonly #fire: () => void
  readonly #delayMs: number
  readonly #repeats: boolean
  #isCleared = false
  #isHolding = true

  constructor(fire: () => void, delayMs: number, repeats: boolean) {
    this.#fire = fire
    this.#delayMs = delayMs >= 1 ? delayMs : 1
    this.#repeats = repeats
    tickQueue().hold(1)
    this.#wait()
  }

  unref(): Timer {
    if (this.#isHolding) tickQueue().hold(-1)
    this.#isHolding = false
    return this
  }

  clear(): void {
    this.#isCleared = true
    this.unref()
    Atomics.notify(this.#cell, 0)
  }

  #wait(): void {
    const { value } = Atomics.waitAsync(this.#cell, 0, 0, this.#delayMs)
    // In a tick of its own, an error of the callback is an uncaught exception, as with Node's
    // timers.
    void Promise.resolve(value).then(() => {
      if (!this.#isCleared) tickQueue().next(() => this.#onDue())
    })
  }

  #onDue(): void {
    if (this.#isCleared) return
    if (this.#repeats) this.#wait()
    else this.unref()
    this.#fire()
  }
}
