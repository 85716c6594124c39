/**
 * The socket of one client. request-processor.ts interprets the requests. Invalid input ends only
 * this connection. No error is thrown to the callers, which are the socket, a timer and the replica
 * while it applies txns.
 *
 * Reading from the socket pauses while the session is being opened, while too many requests are
 * unanswered, and while too much output is unsent. Answers and events are buffered and written
 * together in a microtask.
 */
import type { Socket } from 'node:net'
import { Log } from '../app/api/log.js'
import { explain } from '../core/base/explanation.js'
import { isError, reasonOf } from '../core/base/kind.js'
import type { Identity } from '../core/protocol/acl.js'
import type { WatchEvent } from '../core/protocol/watch-event.js'
import { ZooKeeperError } from '../core/protocol/zookeeper-error.js'
import { microtask } from '../app/api/microtask.js'
import { warnOnce } from '../app/api/warning.js'
import type { RemoteClient, RemoteEnd, RemoteSession } from '../app/view/gateway-port.js'
import { isClientHello } from '../shell/tls/acceptor.js'
import { certifiedOf } from '../shell/tls/subject.js'
import { wallMs } from '../shell/time/real-time.js'
import { Backlog } from './backlog.js'
import {
  CONNECT_BYTES_MAX,
  OUTPUT_BYTES_LIMIT,
  OUTPUT_BYTES_MAX,
  HANDSHAKE_MS_MAX,
  LINGER_MS_MAX,
  STALLED_MS_MAX,
  WRITE_BYTES,
  OUTSTANDING_BYTES_MAX,
  OUTSTANDING_REQUESTS_MAX,
} from './bounds.js'
import type { CloseReason } from './close-reason.js'
import { RequestProcessor } from './request-processor.js'
import type { Link } from './request-processor.js'
import { Counters } from './counters.js'
import type { LastRequest } from './counters.js'
import { answerWord, refusedWord } from './four-letter.js'
import { connectAccepted, admit, connectExpired, ConnectRefused } from './handshake.js'
import { decodeConnectRequest } from '../shell/jute/connect.js'
import type { ConnectRequest } from '../shell/jute/connect.js'
import { FrameSplitter } from '../shell/jute/frames.js'
import { JuteError } from '../shell/jute/jute-error.js'
import { NAME_LENGTH_BYTES } from '../shell/jute/large-messages.js'
import type { PagedAnswer } from '../shell/jute/large-messages.js'
import { JuteWriter } from '../shell/jute/writer.js'
import type { ConnectionReport, GatewayReport } from './report.js'
import { isKnownWord, isWord } from './words.js'

const log = new Log('gateway')

/** The part of the gateway that its connections use. */
export interface ConnectionHost {
  readonly report: GatewayReport
  /** Monotonic time in ms. */
  now(): number
  refused(reason: CloseReason): void
  /** Called once, when the socket is closed. */
  closed(connection: Connection): void
}

/** In the phase `ending`, output is still sent, and input is dropped. */
type Phase = 'greeting' | 'opening' | 'open' | 'ending' | 'closed'

const ENDS: Readonly<Record<RemoteEnd, CloseReason | undefined>> = {
  closed: undefined,
  expired: 'SESSION_EXPIRED',
  moved: 'SESSION_MOVED',
  failed: 'REPLICA_FAILED',
}

export class Connection implements RemoteClient, ConnectionReport, Link {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly identities: readonly Identity[]
  readonly establishedAt: number = wallMs()
  readonly counters: Counters = new Counters()
  readonly gateway: GatewayReport
  readonly #socket: Socket
  readonly #host: ConnectionHost
  readonly #splitter: FrameSplitter
  /** Queued output, which is sent before the output in `#writer`. */
  readonly #backlog: Backlog = new Backlog()
  readonly #writer: JuteWriter = new JuteWriter()
  readonly #processor: RequestProcessor
  #phase: Phase = 'greeting'
  /** The time at which the phase began. */
  #since: number
  /**
   * The number of unfinished socket writes. `#progressAt` is when a write last finished, or began
   * on an idle socket.
   */
  #writes = 0
  #progressAt: number
  #isPumping = false
  #isMicrotaskScheduled = false
  #isHeld = false

  constructor(socket: Socket, host: ConnectionHost) {
    this.#socket = socket
    this.#host = host
    this.gateway = host.report
    this.#since = host.now()
    this.#progressAt = this.#since
    this.remoteAddress = plainAddress(socket.remoteAddress)
    this.remotePort = socket.remotePort ?? 0
    this.identities = [{ scheme: 'ip', id: this.remoteAddress }, ...certifiedOf(socket)]
    this.#splitter = new FrameSplitter(
      Math.min(CONNECT_BYTES_MAX, host.report.options.frameBytesMax),
    )
    this.#processor = new RequestProcessor(this)
    socket.setNoDelay(true)
    socket.on('data', (chunk: Buffer) => this.#onData(chunk))
    socket.on('drain', () => this.#scheduleReadAndFlush())
    socket.on('error', (error) => {
      log.debug('%s: %s', this.name, error.message)
      // Without this call, a TLS socket would stay open after an invalid TLS record, and buffer all
      // further input.
      socket.destroy()
    })
    socket.once('close', () => this.#onClosed())
  }

  get name(): string {
    return `${this.remoteAddress}:${this.remotePort}`
  }

  get sessionId(): number {
    return this.#processor.session?.id ?? 0
  }

  get timeoutMs(): number {
    return this.#processor.session?.timeoutMs ?? 0
  }

  get outstanding(): number {
    return this.#processor.outstanding
  }

  get isPaused(): boolean {
    return this.#isHeld
  }

  get last(): LastRequest {
    return this.#processor.last
  }

  get auth(): readonly Identity[] {
    return this.#processor.auth
  }

  /** True from the client's connect request until the connection begins to close. */
  get isGreeted(): boolean {
    return this.#phase === 'opening' || this.#phase === 'open'
  }

  /** True if the session only reads, because there is no leader. */
  get isReadOnly(): boolean {
    return this.#processor.session?.isReadOnly === true
  }

  get #isOver(): boolean {
    return this.#phase === 'ending' || this.#phase === 'closed'
  }

  watchedPaths(): readonly string[] {
    const { session } = this.#processor
    return session === undefined ? [] : [...session.watchedPaths()]
  }

  resetCounters(): void {
    this.counters.reset()
    this.#processor.resetLast()
  }

  now(): number {
    return this.#host.now()
  }

  onEvent(event: WatchEvent): void {
    this.#processor.notify(event)
  }

  onEnd(reason: RemoteEnd): void {
    this.#processor.lose()
    const why = ENDS[reason]
    if (why === undefined) this.end()
    else this.refuse(why, `the connection lost its session (${reason})`)
  }

  write(
    append: (writer: JuteWriter) => void,
    onError: (error: unknown) => void = (error) => this.fault(error),
  ): void {
    if (this.#isOver) return
    const { length } = this.#writer
    try {
      append(this.#writer)
    } catch (error) {
      // The output must not end with a part of a frame.
      this.#writer.truncate(length)
      return onError(error)
    }
    this.counters.sent += 1
    this.gateway.counters.sent += 1
    if (this.#waiting > OUTPUT_BYTES_LIMIT)
      this.#abort('OUTPUT_OVERFLOW', 'the client does not read its output')
    else if (this.#writer.length > WRITE_BYTES) this.#flush()
    else this.#scheduleReadAndFlush()
  }

  /**
   * Queues the pages of a long listing. A queued name is only a reference to a string of the tree,
   * so its text does not count against the output limits yet.
   */
  writePages({ pages, nameCount }: PagedAnswer): void {
    if (this.#isOver) return
    const { length } = this.#writer
    if (length > 0) this.#backlog.push([this.#writer.take()].values(), length)
    this.#backlog.push(pages, NAME_LENGTH_BYTES * nameCount)
  }

  acceptFrames(bytesMax: number): void {
    this.#splitter.frameBytesMax = bytesMax
  }

  settled(): void {
    if (this.#isHeld) this.#scheduleReadAndFlush()
  }

  /**
   * Closes the connection because of the client's input, or because the request cannot be served.
   * Output that was written before is still sent.
   */
  refuse(reason: CloseReason, detail: string): void {
    if (this.#isOver) return
    log.debug('%s: %s: %s', this.name, reason, detail)
    this.#host.refused(reason)
    this.end()
  }

  fault(error: unknown): void {
    if (error instanceof JuteError) return this.refuse(error.code, error.message)
    if (!this.#isOver) this.reportDefect(error, 'has closed the connection')
    this.destroy()
  }

  reportDefect(error: unknown, consequence: string): void {
    const stack = isError(error) ? (error.stack ?? '') : ''
    log.failure(error, '%s: INTERNAL_ERROR', this.name)
    this.#host.refused('INTERNAL_ERROR')
    // Each request may meet the same defect, with other values in its message. So its source
    // location identifies the defect.
    const place = /^\s+(at (?!.*node:).*)$/m.exec(stack)?.[1] ?? 'at an unknown place'
    warnOnce(
      `the gateway had an internal error with the client ${this.name}, and ${consequence}: ${explain(error)} (${place}). This is a bug in Vivarium: please report it`,
      `gateway ${consequence} ${place}`,
    )
  }

  /**
   * Sends the output that was written before, then closes the socket. The session stays, unless the
   * client has closed it.
   */
  end(): void {
    if (this.#isOver) return
    this.#processor.leave()
    this.#flush(Infinity)
    this.#phase = 'ending'
    this.#since = this.now()
    this.#socket.end()
    // Further input is read and dropped. If bytes stayed unread, the system would reset the
    // connection, and the client could lose the last answer.
    this.#hold(false)
  }

  /** Closes the socket at once and drops all output. */
  destroy(): void {
    this.#processor.leave()
    if (this.#phase !== 'closed') this.#phase = 'ending'
    this.#socket.destroy()
  }

  /**
   * Called at intervals. Closes the connection if the connect request, the shutdown or a socket
   * write has timed out. Resumes reading if the reason for a pause has ended.
   */
  sweep(now: number): void {
    const lasted = now - this.#since
    if (this.#phase === 'greeting' && lasted > HANDSHAKE_MS_MAX) {
      this.refuse('GREETING_TIMEOUT', 'the client sent no complete connect request in time')
    } else if (this.#phase === 'ending' && lasted > LINGER_MS_MAX) {
      this.#socket.destroy()
    } else if (this.#writes > 0 && now - this.#progressAt > STALLED_MS_MAX) {
      this.#abort('STALLED', 'the client reads none of its pending output')
    } else if (this.#isHeld) {
      this.#scheduleReadAndFlush()
    }
  }

  /** The number of output bytes that are still buffered, here or in the socket. */
  get #waiting(): number {
    return this.#backlog.bytes + this.#writer.length + this.#socket.writableLength
  }

  #onData(chunk: Uint8Array): void {
    if (this.#isOver) return
    if (this.#phase === 'greeting' && !this.#splitter.isInsideFrame && isClientHello(chunk)) {
      return this.refuse('TLS_MISMATCH', 'the client uses TLS, but this gateway does not')
    }
    this.#splitter.push(chunk)
    this.#pump()
  }

  /** Reads frames until reading must pause or there are no more. */
  #pump(): void {
    if (this.#isPumping || this.#isOver) return
    this.#isPumping = true
    try {
      while (this.#mayRead() && this.#step());
    } catch (error) {
      this.fault(error)
    }
    this.#isPumping = false
    if (!this.#isOver) this.#hold(!this.#mayRead())
  }

  /**
   * Reads one frame or four-letter word.
   *
   * @returns true if a frame was read. After a four-letter word the connection ends, so the result
   *   is false.
   */
  #step(): boolean {
    const word = this.#phase === 'greeting' ? this.#splitter.word() : undefined
    if (word !== undefined && isKnownWord(word)) {
      this.#received()
      this.#answer(word)
      return false
    }
    const frame = this.#splitter.next()
    if (frame === undefined) return false
    this.#received()
    if (this.#phase === 'greeting') this.#handshake(frame)
    else this.#processor.receive(frame)
    return true
  }

  #received(): void {
    this.counters.received += 1
    this.gateway.counters.received += 1
  }

  #mayRead(): boolean {
    if (this.#phase === 'greeting') return true
    if (this.#phase !== 'open') return false
    const { outstanding, outstandingBytes, isClosing, isReconfiguring } = this.#processor
    if (isReconfiguring) return false
    const { isServing, isFull } = this.gateway.sessions
    if (isClosing || (!isServing && !this.isReadOnly) || (isFull && outstanding > 0)) return false
    if (outstanding >= OUTSTANDING_REQUESTS_MAX) return false
    return outstandingBytes < OUTSTANDING_BYTES_MAX && this.#waiting < OUTPUT_BYTES_MAX
  }

  #hold(isHeld: boolean): void {
    if (this.#isHeld === isHeld) return
    this.#isHeld = isHeld
    if (isHeld) this.#socket.pause()
    else this.#socket.resume()
  }

  #answer(word: string): void {
    const { options } = this.gateway
    const isAllowed = isWord(word) && options.words.has(word)
    const text = isAllowed ? answerWord(word, this.gateway) : refusedWord(word)
    this.write((writer) => writer.bytes(Buffer.from(text)))
    this.end()
  }

  #handshake(frame: Uint8Array): void {
    this.#splitter.frameBytesMax = this.gateway.options.frameBytesMax
    const asked = decodeConnectRequest(frame)
    this.#phase = 'opening'
    admit(asked, this.gateway, this)
      .then(
        (session) => this.#open(asked, session),
        (error: unknown) => this.#onRefusal(asked, error),
      )
      .catch((error: unknown) => this.fault(error))
  }

  #open(asked: ConnectRequest, session: RemoteSession): void {
    if (this.#phase !== 'opening') {
      // The connection ended while its session was being opened. A new session is closed, because
      // the client never got its id. An existing session stays open, so that the client can
      // reconnect to it.
      if (asked.sessionId === 0 && !session.isReadOnly)
        session.request({ kind: 'closeSession' }, () => undefined)
      else session.detach()
      return
    }
    this.#phase = 'open'
    this.#processor.begin(session)
    this.write((writer) => writer.bytes(connectAccepted(session, asked)))
    this.#pump()
  }

  #onRefusal(asked: ConnectRequest, error: unknown): void {
    const code = error instanceof ZooKeeperError ? error.code : undefined
    const detail = reasonOf(error)
    if (code === 'SESSION_EXPIRED') {
      this.write((writer) => writer.bytes(connectExpired(asked)))
      this.refuse('SESSION_REFUSED', detail)
    } else if (error instanceof ConnectRefused) this.refuse(error.reason, detail)
    else if (code === undefined) this.fault(error)
    else this.refuse(code === 'SESSION_MOVED' ? code : 'SESSION_UNAVAILABLE', detail)
  }

  /** Schedules one microtask, which resumes reading if allowed and sends the buffered output. */
  #scheduleReadAndFlush(): void {
    if (this.#isMicrotaskScheduled) return
    this.#isMicrotaskScheduled = true
    microtask(() => {
      this.#isMicrotaskScheduled = false
      if (this.#isHeld) this.#pump()
      this.#flush()
    })
  }

  /**
   * @param bufferedBytesMax Further pages wait while the socket has buffered at least this many
   *   bytes.
   */
  #flush(bufferedBytesMax: number = WRITE_BYTES): void {
    if (this.#isOver) return
    for (
      let chunk;
      this.#socket.writableLength < bufferedBytesMax && (chunk = this.#backlog.shift());
    )
      this.#send(chunk)
    if (this.#backlog.isEmpty && this.#writer.length > 0) this.#send(this.#writer.take())
  }

  #send(chunk: Uint8Array): void {
    if (this.#writes === 0) this.#progressAt = this.now()
    this.#writes += 1
    this.#socket.write(chunk, () => {
      this.#writes -= 1
      this.#progressAt = this.now()
      if (!this.#backlog.isEmpty) this.#scheduleReadAndFlush()
    })
  }

  #abort(reason: CloseReason, detail: string): void {
    if (!this.#isOver) {
      log.debug('%s: %s: %s', this.name, reason, detail)
      this.#host.refused(reason)
    }
    this.destroy()
  }

  #onClosed(): void {
    const isCut = !this.#isOver && this.#splitter.isInsideFrame
    if (isCut) this.#host.refused('TRUNCATED')
    this.#processor.leave()
    this.#phase = 'closed'
    this.#host.closed(this)
  }
}

/** Returns an IPv4 address in its usual form, also if the socket uses IPv6. */
function plainAddress(address: string | undefined): string {
  const text = address ?? ''
  return text.startsWith('::ffff:') && text.includes('.') ? text.slice('::ffff:'.length) : text
}
