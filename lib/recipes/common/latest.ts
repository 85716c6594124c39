/**
 * Async iterators over a value that changes. Each returns the newest value. If a reader is slow, it
 * misses values in between.
 */
import type { End } from '../../app/api/buffered-iterator.js'
import { BufferedIterator } from '../../app/api/buffered-iterator.js'
import { codeOf } from '../../core/base/kind.js'

/** Publishes a changing value to any number of iterators. */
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

  /** Like `push`, but each iterator gets its own result of `copy`. */
  pushCopies(copy: () => T): void {
    for (const iterator of this.#iterators) iterator.push(copy())
  }

  /**
   * Called when the session has ended. Each iterator returns its unread value, then throws `reason`
   * once. If the session has expired and `resumes` is set, the iterators continue instead.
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
    const iterator = new LatestIterator<T>()
    iterator.onEnd(() => this.#iterators.delete(iterator))
    if (first !== undefined) iterator.push(first.value)
    if (this.#end === undefined) this.#iterators.add(iterator)
    else iterator.end(this.#end.how)
    return iterator
  }

  #endAll(how: End): void {
    for (const iterator of this.#iterators) iterator.end(how)
  }
}

/** An iterator that buffers only the newest value. */
export class LatestIterator<T> extends BufferedIterator<T> {
  readonly #isSame: ((left: T, right: T) => boolean) | undefined
  #next: { readonly value: T } | undefined
  /** The value that the reader received last. */
  #taken: { readonly value: T } | undefined

  /** @param isSame If it is given, the iterator never returns the same value twice in a row. */
  constructor(isSame?: (left: T, right: T) => boolean) {
    super()
    this.#isSame = isSame
  }

  push(value: T): void {
    if (this.isOver) return
    const isOld = this.#taken !== undefined && this.#isSame?.(this.#taken.value, value) === true
    this.#next = isOld ? undefined : { value }
    this.deliver()
  }

  protected get isEmpty(): boolean {
    return this.#next === undefined
  }

  protected takeNext(): { readonly value: T } | undefined {
    this.#taken = this.#next
    this.clear()
    return this.#taken
  }

  protected clear(): void {
    this.#next = undefined
  }
}
