/**
 * An async iterator over the latest value in the local state. It has no buffer that could overflow: a slow reader gets
 * only the newest value.
 */
import { codeOf } from '../../core/base/kind.js'
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { onAliveChange } from '../common/session-life.js'
import type { WatchEvent } from '../common/persistent-watch.js'

/** Sets a one-shot watch on a znode (existing or not) or on its children. */
export type Watch = (path: string, kind: 'data' | 'child') => void

interface Waiting<T> {
  readonly resolve: (result: IteratorResult<T, undefined>) => void
  readonly reject: (error: unknown) => void
}

export class Observation<T> implements AsyncIterableIterator<T, undefined> {
  readonly #session: Coordinator
  readonly #read: (watch: Watch) => T
  readonly #isSame: (left: T, right: T) => boolean
  readonly #waiting: Waiting<T>[] = []
  readonly #watched = new Set<string>()
  readonly #stops: (() => void)[] = []
  /** The value that the next call of `next` returns, if the reader has not got it yet. */
  #next: { readonly value: T } | undefined
  #delivered: { readonly value: T } | undefined
  #isOver = false
  #error: { readonly reason: unknown } | undefined

  /**
   * @param read Returns the value, and sets a watch on everything that the value depends on.
   * @param follow Gets a function that reads the value again. Its result is called once when the iterator ends.
   */
  constructor(
    session: Coordinator,
    read: (watch: Watch) => T,
    isSame: (left: T, right: T) => boolean,
    signal: AbortSignal | undefined,
    follow: (refresh: () => void) => () => void,
  ) {
    this.#session = session
    this.#read = read
    this.#isSame = isSame
    if (signal?.aborted === true) {
      this.#end({ reason: signal.reason })
      return
    }
    this.#stops.push(follow(() => this.#refresh()))
    this.#stops.push(onAliveChange(session, () => this.#refresh()))
    if (signal !== undefined) {
      this.#stops.push(onAbort(signal, () => this.#end({ reason: signal.reason })))
    }
    this.#refresh()
  }

  next(): Promise<IteratorResult<T, undefined>> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject })
      this.#deliver()
    })
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.#next = undefined
    this.#end(undefined)
    return Promise.resolve({ value: undefined, done: true })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  /** Reads the value again. This function is also the listener of the watches. */
  readonly #refresh = (event?: WatchEvent): void => {
    if (this.#isOver) return
    if (event !== undefined) this.#watched.delete(event.path)
    try {
      const value = this.#read(this.#watch)
      const isOld = this.#delivered !== undefined && this.#isSame(this.#delivered.value, value)
      this.#next = isOld ? undefined : { value }
      this.#deliver()
    } catch (error) {
      // CONNECTION_LOSS: a diverged replica is being repaired, or a client has not read the value yet. A call follows.
      if (codeOf(error) !== 'CONNECTION_LOSS') this.#end({ reason: error })
    }
  }

  readonly #watch: Watch = (path, kind) => {
    this.#watched.add(path)
    if (kind === 'data') this.#session.local.existsSync(path, { watch: this.#refresh })
    else this.#session.local.getChildrenSync(path, { watch: this.#refresh })
  }

  #deliver(): void {
    while (this.#waiting.length > 0) {
      if (this.#next !== undefined) {
        const { value } = this.#next
        this.#delivered = this.#next
        this.#next = undefined
        this.#waiting.shift()?.resolve({ value, done: false })
      } else if (this.#isOver) {
        const error = this.#error
        this.#error = undefined
        const waiting = this.#waiting.shift()
        if (error === undefined) waiting?.resolve({ value: undefined, done: true })
        else waiting?.reject(error.reason)
      } else {
        return
      }
    }
  }

  #end(error: { readonly reason: unknown } | undefined): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#error = error
    for (const stop of this.#stops) stop()
    for (const path of this.#watched) {
      this.#session.removeWatches(path, this.#refresh).catch(() => undefined)
    }
    this.#deliver()
  }
}
