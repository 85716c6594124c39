/**
 * Async iterators over a value that changes. Each returns the newest value. If a reader is slow, it misses values in
 * between.
 */
import { codeOf } from '../../core/base/kind.js'

interface Waiting<T> {
  readonly resolve: (result: IteratorResult<T, undefined>) => void
  readonly reject: (error: unknown) => void
}

/** How the iterators end: they throw the reason, or are done if it is `undefined`. */
type End = { readonly reason: unknown } | undefined

export class Latest<T> {
  readonly #resumes: boolean
  readonly #iterators = new Set<LatestIterator<T>>()
  /** How new iterators end; `undefined` while the value can still change. */
  #end: { readonly how: End } | undefined

  /** @param resumes If true, iterators continue when the session expires. */
  constructor(resumes: boolean) {
    this.#resumes = resumes
  }

  get hasIterators(): boolean {
    return this.#iterators.size > 0
  }

  push(value: T): void {
    for (const iterator of this.#iterators) iterator.push(value)
  }

  /**
   * Called when the session has ended. Each iterator returns its unread value, then throws `reason` once. If the
   * session has expired and `resumes` is set, the iterators continue instead.
   */
  end(reason: Error): void {
    const isExpired = codeOf(reason) === 'SESSION_EXPIRED'
    if (!isExpired) this.#end ??= { how: { reason } }
    if (!isExpired || !this.#resumes) this.#endAll({ reason })
  }

  /** Ends all iterators. Idempotent. */
  close(): void {
    this.#end ??= { how: undefined }
    this.#endAll(undefined)
  }

  /** @param first The first value, if there is one yet. */
  iterate(first: { readonly value: T } | undefined): AsyncIterableIterator<T, undefined> {
    const iterator = new LatestIterator<T>(() => this.#iterators.delete(iterator))
    if (first !== undefined) iterator.push(first.value)
    if (this.#end === undefined) this.#iterators.add(iterator)
    else iterator.end(this.#end.how)
    return iterator
  }

  #endAll(how: End): void {
    for (const iterator of this.#iterators) iterator.end(how)
    this.#iterators.clear()
  }
}

class LatestIterator<T> implements AsyncIterableIterator<T, undefined> {
  #next: { readonly value: T } | undefined
  #end: { how: End } | undefined
  readonly #waiting: Waiting<T>[] = []
  readonly #forget: () => void

  constructor(forget: () => void) {
    this.#forget = forget
  }

  push(value: T): void {
    const waiting = this.#waiting.shift()
    if (waiting === undefined) this.#next = { value }
    else waiting.resolve({ value, done: false })
  }

  end(how: End): void {
    this.#end ??= { how }
    for (const waiting of this.#waiting.splice(0)) this.#finish(waiting, this.#end)
  }

  next(): Promise<IteratorResult<T, undefined>> {
    return new Promise((resolve, reject) => {
      const next = this.#next
      this.#next = undefined
      if (next !== undefined) resolve({ value: next.value, done: false })
      else if (this.#end === undefined) this.#waiting.push({ resolve, reject })
      else this.#finish({ resolve, reject }, this.#end)
    })
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.#forget()
    this.#next = undefined
    this.#end = { how: undefined }
    this.end(undefined)
    return Promise.resolve({ value: undefined, done: true })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #finish(waiting: Waiting<T>, end: { how: End }): void {
    const { how } = end
    end.how = undefined
    if (how === undefined) waiting.resolve({ value: undefined, done: true })
    else waiting.reject(how.reason)
  }
}
