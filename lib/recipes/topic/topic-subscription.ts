/**
 * A subscription to a topic, as an async iterator. A *feed* supplies the topic's writes, each with
 * one message per line: topic-writes.ts on a replica, and topic-client-feed.ts on a client. The
 * writes are buffered as text, so each subscriber decodes its own values.
 */
import { BufferedIterator } from '../../app/api/buffered-iterator.js'
import { bindContext, withoutContext } from '../../app/api/caller-context.js'
import { Fifo } from '../../core/base/fifo.js'
import { parentOf } from '../../core/protocol/path.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { onAbort } from '../../app/api/abort.js'
import { checkRequestOptions } from '../../app/api/arguments.js'
import type { RequestOptions } from '../../app/api/arguments.js'
import { attempt } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { codeOf } from '../../core/base/kind.js'
import { abortable } from '../common/requests.js'
import { ClientFeed } from './topic-client-feed.js'
import { feed } from './topic-writes.js'
import type { FeedCallbacks } from './topic-writes.js'
import { fromLine } from './topic-messages.js'
import { SESSION_ENDED, ignore } from '../../app/api/ignored-errors.js'
import { Log, errorName } from '../../app/api/log.js'

const log = new Log('topic')

/** The options of a topic's `subscribe`. */
export interface SubscribeOptions {
  /** Aborting this signal ends the subscription. The iterator then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called with a `MESSAGES_MISSED` error at the point in the stream where messages may be missing.
   * The subscription then continues, so reload your state or drop your cache here. Without this
   * option, the iterator throws the error.
   *
   * A gap occurs if the buffer overflows, if the process has caught up by a snapshot, if a client
   * was disconnected for more than about 10 s, or if another program has written something that is
   * not a message.
   */
  readonly onMissed?: ((error: ZooKeeperError) => void) | undefined
  /**
   * The approximate number of bytes that are buffered for a slow subscriber, a positive integer.
   * Further messages are dropped, and the subscriber gets `MESSAGES_MISSED`. Publishers never wait
   * for subscribers.
   *
   * @default 33554432 (32 MiB)
   */
  readonly maxBufferBytes?: number | undefined
}

/**
 * The messages of a {@link Topic}, for a `for await` loop. Leaving the loop, or an `await using`
 * block, unsubscribes.
 */
export interface Subscription<T> extends AsyncIterableIterator<T, undefined>, AsyncDisposable {
  /**
   * Resolves when the subscription receives the messages of all processes, or has ended. On a
   * replica that is the case from the start. On a client, only the messages of its own session are
   * guaranteed until then.
   */
  ready(options?: RequestOptions): Promise<this>
  /** Unsubscribes, and drops the buffered messages. */
  return(): Promise<IteratorResult<T, undefined>>
}

/**
 * Four times what a replica sends to a thread at once, so that a burst does not fill the buffer of
 * a quick subscriber.
 */
const BUFFER_BYTES = 32 * 1024 * 1024
/** The memory that one write takes in the buffer, besides its text. */
const WRITE_BYTES = 32

export class TopicSubscription<T> extends BufferedIterator<T> implements Subscription<T> {
  readonly #topic: string
  readonly #onMissed: SubscribeOptions['onMissed']
  readonly #bytesMax: number
  /** The lines of each write, and an error for each gap. */
  readonly #buffer = new Fifo<string | ZooKeeperError>()
  #started: Promise<void> | undefined
  #bytes = 0
  /** Where the next line begins in the first write of the buffer. */
  #offset = 0

  /** @param path The znode of the messages. */
  constructor(session: Coordinator, path: string, options: SubscribeOptions) {
    super()
    const { signal, onMissed, maxBufferBytes = BUFFER_BYTES } = options
    this.#topic = parentOf(path)
    this.#onMissed = onMissed && bindContext(onMissed.bind(this))
    this.#bytesMax = maxBufferBytes
    const reason: unknown =
      signal?.aborted === true ? signal.reason : (session.endReason ?? refusalOf(session, path))
    if (reason !== undefined) {
      if (log.isEnabled) log.debug('%s: cannot subscribe: %s', this.#topic, errorName(reason))
      this.end({ reason })
      return
    }
    const callbacks: FeedCallbacks = {
      onLines: (lines) => this.#onLines(lines),
      onGap: (cause) => this.#onGap(cause),
      onEnd: (error) => {
        log.debug('%s: a subscription ends with %s', this.#topic, errorName(error))
        this.end(codeOf(error) === 'SESSION_CLOSED' ? undefined : { reason: error })
      },
    }
    log.debug('%s: subscribes', this.#topic)
    const clientFeed = session.hasWholeTree
      ? undefined
      : withoutContext(() => new ClientFeed(session, path, callbacks))
    this.#started = clientFeed?.started
    this.onEnd(clientFeed?.stop ?? feed(session, path, callbacks))
    this.onEnd(signal && onAbort(signal, () => this.drop({ reason: signal.reason })))
  }

  ready(options?: RequestOptions): Promise<this> {
    return attempt(() => {
      checkRequestOptions(options)
      const started = Promise.resolve(this.#started).then(() => this)
      return abortable(started, options?.signal)
    })
  }

  #onLines(lines: string): void {
    if (this.isOver || lines === '') return
    const bytes = lines.length + WRITE_BYTES
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax)
      return this.#onGap(`its buffer of ${this.#bytesMax} bytes was full`)
    this.#bytes += bytes
    this.#buffer.push(lines)
    this.deliver()
  }

  #onGap(cause: string): void {
    if (this.isOver || typeof this.#buffer.last === 'object') return
    const error = this.#missed(cause)
    if (this.#onMissed === undefined) return this.end({ reason: error })
    this.#buffer.push(error)
    this.deliver()
  }

  #missed(cause: string): ZooKeeperError {
    log.debug('%s: a subscriber may have missed messages, because %s', this.#topic, cause)
    const message = `a subscriber of ${this.#topic} may have missed messages, because ${cause}`
    return new ZooKeeperError('MESSAGES_MISSED', message, { path: this.#topic })
  }

  protected get isEmpty(): boolean {
    return this.#buffer.length === 0
  }

  protected takeNext(): { readonly value: T } | undefined {
    const lines = this.#buffer.first
    if (typeof lines !== 'string') return this.#report(this.#buffer.shift() as ZooKeeperError)
    const found = lines.indexOf('\n', this.#offset)
    const line = lines.slice(this.#offset, found < 0 ? undefined : found)
    this.#offset = found + 1
    if (found < 0) {
      this.#buffer.shift()
      this.#bytes -= lines.length + WRITE_BYTES
    }
    try {
      return { value: fromLine(line) as T }
    } catch (error) {
      // Another program has written the znode.
      ignore(error, 'parse a message', 'SyntaxError')
      if (line.trim() === '') return undefined
      return this.#report(this.#missed('a line was neither JSON nor bytes'))
    }
  }

  protected clear(): void {
    this.#buffer.clear()
  }

  #report(error: ZooKeeperError): undefined {
    try {
      if (this.#onMissed === undefined) throw error
      this.#onMissed(error)
    } catch (reason) {
      this.drop({ reason })
    }
  }
}

/** Returns the error if an ACL hides the messages. A watch would just stay silent. */
function refusalOf(session: Coordinator, path: string): unknown {
  for (const each of [parentOf(path), path]) {
    try {
      session.local.getDataSync(each, { encoding: 'utf8' })
    } catch (error) {
      if (codeOf(error) === 'NO_AUTH') return error
      // A client reports UNIMPLEMENTED for a znode that it has not cached.
      ignore(
        error,
        'check the ACL of a topic',
        'NO_NODE',
        'BAD_DATA',
        'CONNECTION_LOSS',
        'UNIMPLEMENTED',
        SESSION_ENDED,
      )
    }
  }
  return undefined
}
