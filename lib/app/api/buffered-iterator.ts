/**
 * The base of all async iterators that this library feeds. A subclass has the buffer: a list, or
 * only the newest value.
 *
 * When the iterator ends, it first returns the buffered values. It then throws the reason once, if
 * there is one, and is done.
 */
import { Fifo } from '../../core/base/fifo.js'
import { Deferred } from './deferred.js'

/** How an iterator ends: it throws the reason, or is done at once if this is `undefined`. */
export type End = { readonly reason: unknown } | undefined

export abstract class BufferedIterator<T> implements AsyncIterableIterator<T, undefined> {
  readonly #waiting = new Fifo<Deferred<IteratorResult<T, undefined>>>()
  readonly #stops: (() => void)[] = []
  #isOver = false
  #end: End

  /** If true, the iterator accepts no more values. */
  get isOver(): boolean {
    return this.#isOver
  }

  protected abstract get isEmpty(): boolean

  /**
   * Removes the first item of the buffer. Returns `undefined` if that item yields no value and must
   * be skipped.
   */
  protected abstract takeNext(): { readonly value: T } | undefined

  protected abstract clear(): void

  next(): Promise<IteratorResult<T, undefined>> {
    const answer = new Deferred<IteratorResult<T, undefined>>()
    this.#waiting.push(answer)
    this.deliver()
    return answer.promise
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.drop(undefined)
    return Promise.resolve({ value: undefined, done: true })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  /** Calls `stop` once when the iterator ends. */
  onEnd(stop: (() => void) | undefined): void {
    if (stop !== undefined) this.#stops.push(stop)
  }

  /** Ends the iterator after the values in its buffer. */
  end(end?: End): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#end = end
    for (const stop of this.#stops.splice(0)) stop()
    this.deliver()
  }

  /**
   * Discards the buffered values and ends the iterator. Replaces the reason of an earlier `end`.
   */
  protected drop(end: End): void {
    this.clear()
    this.#isOver = false
    this.end(end)
  }

  /** Call it after each addition to the buffer. */
  protected deliver(): void {
    while (this.#waiting.length > 0) {
      if (!this.isEmpty) {
        const next = this.takeNext()
        if (next !== undefined) this.#waiting.shift()?.resolve({ value: next.value, done: false })
      } else if (this.#isOver) {
        const [answer, end] = [this.#waiting.shift(), this.#end]
        this.#end = undefined
        if (end === undefined) answer?.resolve({ value: undefined, done: true })
        else answer?.rejectQuietly(end.reason)
      } else return
    }
  }
}
