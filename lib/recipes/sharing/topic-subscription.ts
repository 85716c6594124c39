/** The messages of a topic as an async iterator. They wait in a buffer as text, and each subscriber decodes its own values. */
import { Fifo } from '../../core/base/fifo.js'
import { parentOf } from '../../core/protocol/path.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { onAbort } from '../../app/api/abort.js'
import { checkRequestOptions } from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { attempt, Deferred } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { codeOf } from '../../core/base/kind.js'
import { abortable } from '../common/requests.js'
import { CopiedFeed } from './topic-copied-feed.js'
import { feed } from './topic-feed.js'
import type { FeedCallbacks } from './topic-writes.js'
import { fromLine } from './topic-messages.js'

export interface SubscribeOptions {
  /** Ends the subscription. The iterator then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called with a `MESSAGES_MISSED` error at the place where messages are missing. The subscription then continues.
   * Without this option, the iterator throws the error.
   */
  readonly onMissed?: ((error: ZooKeeperError) => void) | undefined
  /** About this many bytes of messages may wait for the subscriber. It misses further ones. Default: 32 MiB. */
  readonly maxBufferBytes?: number | undefined
}

export interface Subscription<T> extends AsyncIterableIterator<T, undefined>, AsyncDisposable {
  /**
   * Resolves when the subscription gets the messages of all processes, or has ended. On a replica that is so from the
   * start. On a client it holds at first only for the messages of its own session.
   */
  ready(options?: RequestOptions): Promise<this>
  /** Ends the subscription, and drops the messages that wait. */
  return(): Promise<IteratorResult<T, undefined>>
}

/** Four times what a replica sends to a thread at once, so that a burst does not fill the buffer of a quick subscriber. */
const BUFFER_BYTES = 32 * 1024 * 1024
/** The memory that one write takes in the buffer, besides its text. */
const WRITE_BYTES = 32
const DONE = { value: undefined, done: true } as const

export class TopicSubscription<T> implements Subscription<T> {
  readonly #topic: string
  readonly #onMissed: SubscribeOptions['onMissed']
  readonly #bytesMax: number
  /** The lines of each write, and an error for each gap. */
  readonly #buffer = new Fifo<string | ZooKeeperError>()
  readonly #waiting = new Fifo<Deferred<IteratorResult<T, undefined>>>()
  readonly #stops: (() => void)[] = []
  #started: Promise<void> | undefined
  #bytes = 0
  /** Where the next line begins in the first write of the buffer. */
  #offset = 0
  #isOver = false
  #error: { readonly reason: unknown } | undefined

  /** @param path The znode of the messages. */
  constructor(session: Coordinator, path: string, options: SubscribeOptions) {
    const { signal, onMissed, maxBufferBytes = BUFFER_BYTES } = options
    this.#topic = parentOf(path)
    this.#onMissed = onMissed
    this.#bytesMax = maxBufferBytes
    const reason: unknown =
      signal?.aborted === true ? signal.reason : (session.endReason ?? refusalOf(session, path))
    if (reason !== undefined) {
      this.#end({ reason })
      return
    }
    const callbacks: FeedCallbacks = {
      onLines: (lines) => this.#onLines(lines),
      onGap: (cause) => this.#onGap(cause),
      onEnd: (error) =>
        this.#end(codeOf(error) === 'SESSION_CLOSED' ? undefined : { reason: error }),
    }
    const copied = session.hasWholeTree ? undefined : new CopiedFeed(session, path, callbacks)
    this.#started = copied?.started
    this.#stops.push(copied?.stop ?? feed(session, path, callbacks))
    if (signal !== undefined)
      this.#stops.push(onAbort(signal, () => this.#drop({ reason: signal.reason })))
  }

  ready(options?: RequestOptions): Promise<this> {
    return attempt(() => {
      checkRequestOptions(options)
      const started = Promise.resolve(this.#started).then(() => this)
      return abortable(started, options?.signal, () => undefined)
    })
  }

  next(): Promise<IteratorResult<T, undefined>> {
    const answer = new Deferred<IteratorResult<T, undefined>>()
    this.#waiting.push(answer)
    this.#deliver()
    return answer.promise
  }

  return(): Promise<IteratorResult<T, undefined>> {
    this.#drop(undefined)
    return Promise.resolve(DONE)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return()
  }

  #onLines(lines: string): void {
    if (this.#isOver || lines === '') return
    const bytes = lines.length + WRITE_BYTES
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax)
      return this.#onGap(`its buffer of ${this.#bytesMax} bytes was full`)
    this.#bytes += bytes
    this.#buffer.push(lines)
    this.#deliver()
  }

  #onGap(cause: string): void {
    if (this.#isOver || typeof this.#buffer.last === 'object') return
    const error = this.#missed(cause)
    if (this.#onMissed === undefined) return this.#end({ reason: error })
    this.#buffer.push(error)
    this.#deliver()
  }

  #missed(cause: string): ZooKeeperError {
    const message = `a subscriber of ${this.#topic} may have missed messages, because ${cause}`
    return new ZooKeeperError('MESSAGES_MISSED', message, { path: this.#topic })
  }

  #deliver(): void {
    while (this.#waiting.length > 0) {
      const first = this.#buffer.first
      if (typeof first === 'string') this.#deliverLine(first)
      else if (first !== undefined) this.#report(this.#buffer.shift() as ZooKeeperError)
      else if (this.#isOver) this.#finish()
      else return
    }
  }

  #deliverLine(lines: string): void {
    const found = lines.indexOf('\n', this.#offset)
    const line = lines.slice(this.#offset, found < 0 ? undefined : found)
    this.#offset = found + 1
    if (found < 0) {
      this.#buffer.shift()
      this.#bytes -= lines.length + WRITE_BYTES
    }
    let value: T
    try {
      value = fromLine(line) as T
    } catch {
      // Another program has written the znode.
      if (line.trim() !== '') this.#report(this.#missed('a line was neither JSON nor bytes'))
      return
    }
    this.#waiting.shift()?.resolve({ value, done: false })
  }

  #report(error: ZooKeeperError): void {
    try {
      if (this.#onMissed === undefined) throw error
      this.#onMissed(error)
    } catch (reason) {
      this.#drop({ reason })
    }
  }

  #finish(): void {
    const error = this.#error
    const answer = this.#waiting.shift()
    this.#error = undefined
    if (error === undefined) answer?.resolve(DONE)
    else answer?.rejectQuietly(error.reason)
  }

  /** Ends the iterator at once. */
  #drop(error: { readonly reason: unknown } | undefined): void {
    this.#buffer.clear()
    this.#isOver = false
    this.#end(error)
  }

  /** Ends the iterator after the messages in its buffer. */
  #end(error: { readonly reason: unknown } | undefined): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#error = error
    for (const stop of this.#stops.splice(0)) stop()
    this.#deliver()
  }
}

/** Returns the error if an ACL hides the messages. A watch would just stay silent. */
function refusalOf(session: Coordinator, path: string): unknown {
  for (const each of [parentOf(path), path]) {
    try {
      session.local.getDataSync(each, { encoding: 'utf8' })
    } catch (error) {
      if (codeOf(error) === 'NO_AUTH') return error
    }
  }
  return undefined
}
