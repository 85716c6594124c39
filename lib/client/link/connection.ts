/**
 * One connection to one server, which may be vivarium or Apache ZooKeeper. Requests are sent and
 * answered in the order of the calls, and they are pipelined. link.ts continues a session on
 * further connections.
 */
import { Fifo } from '../../core/base/fifo.js'
import { DATA_BYTES_MAX } from '../../core/base/limits.js'
import { PROTOCOL_RANGE, releaseErrorOf } from '../../core/protocol/upgrade.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { microtask } from '../../app/api/microtask.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import { decodeConnectResponse, encodeConnectRequest } from '../../shell/jute/connect.js'
import type { ConnectRequest, ConnectResponse } from '../../shell/jute/connect.js'
import { decodeHello, encodeHello, LEASE_PATH } from '../../shell/jute/extensions.js'
import { FrameSplitter } from '../../shell/jute/frames.js'
import { JuteError } from '../../shell/jute/jute-error.js'
import { isRewrite, ReceivedPages, rewriteBytesMax } from '../../shell/jute/large-messages.js'
import { hexOfLong } from '../../shell/jute/long.js'
import { WIRE_ERROR, XID } from '../../shell/jute/opcodes.js'
import { decodeNotification, decodeReply, decodeReplyHeader } from '../../shell/jute/replies.js'
import type { Notification, Reply } from '../../shell/jute/replies.js'
import { writeRequest } from '../../shell/jute/requests.js'
import type { ClientRequest } from '../../shell/jute/requests.js'
import { JuteWriter } from '../../shell/jute/writer.js'
import { ClientError, connectionLoss } from './client-error.js'
import type { Channel, ChannelListener, Network, Target } from './network.js'
import type { OperationResult } from '../../shell/jute/results.js'

export type Sendable = Exclude<ClientRequest, { kind: 'unknown' }>

/**
 * The callback for the answer, which is `undefined` if the connection has ended first. The request
 * may then have taken effect.
 */
export type Receiver = (reply: Reply | undefined) => void

export type Silence = 'half' | 'two thirds'

export interface ConnectionOptions {
  readonly target: Target
  readonly network: Network
  readonly clock: Clock
  readonly greeting: ConnectRequest
  /** The timeout for the answer to the connect request. */
  readonly timeoutMs: number
  /** After this fraction of the session timeout, a silent connection is dropped. */
  readonly silence: Silence
  /**
   * Default: 64 MiB, because lists of children may be long. A `multiRead` may get that much for
   * each of its listings.
   */
  readonly replyBytesMax?: number | undefined
  /** The xid before the first one. Default: 0. */
  readonly xid?: number | undefined
}

export interface ConnectionListener {
  /** The server has confirmed the session. */
  onOpen(session: ConnectResponse): void
  /**
   * Called before the receiver. This method may end the connection, and the receiver then gets
   * `undefined`.
   */
  onReply(request: Sendable, reply: Reply): void
  /** An event comes before the answers that the server has sent after it. */
  onEvent(event: Notification): void
  /**
   * Called once. `failAll` calls the receivers of the unanswered requests. The listener must call
   * `failAll` before it returns.
   */
  onEnd(reason: ClientError, failAll: () => void): void
}

interface Pending {
  readonly xid: number
  readonly request: Sendable
  readonly receiver: Receiver
}

const REPLY_BYTES_MAX_DEFAULT = 64 * 1024 * 1024
const SILENCES: Readonly<Record<Silence, number>> = { half: 1 / 2, 'two thirds': 2 / 3 }
const XID_MAX = 0x7fff_ffff
const LENGTH_BYTES = 4
/** The longest interval between pings, because routers drop connections that are idle for long. */
const PING_MS_MAX = 10_000
/**
 * After a blocked event loop, timers run before sockets are read. So a deadline gets this much more
 * time, once.
 */
const LAST_READ_MS = 10
const PING: Sendable = { kind: 'ping' }
/** The requests whose answers can have any size. */
const LONG_READS: ReadonlySet<string> = new Set(['multiRead', 'getChildren2', 'getEphemerals'])

const HELLO: Sendable = { kind: 'getData', path: encodeHello(PROTOCOL_RANGE), watch: false }
/** Apache ZooKeeper treats the empty path as the root, and every gateway answers `NO_NODE`. */
const EMPTY_PATH: Sendable = { kind: 'exists', path: '', watch: false }

/** A request for the lease that overtakes others. */
export const URGENT_LEASE: Sendable = { kind: 'getData', path: LEASE_PATH, watch: false }

export const IGNORE: Receiver = () => undefined

export class Connection implements ChannelListener {
  readonly #options: ConnectionOptions
  readonly #listener: ConnectionListener
  readonly #channel: Channel
  readonly #splitter: FrameSplitter
  readonly #writer: JuteWriter = new JuteWriter()
  readonly #pending = new Fifo<Pending>()
  /**
   * Pings, credentials and `URGENT_LEASE` have fixed xids. Each kind is answered in its order, but
   * may overtake other requests.
   */
  readonly #unnumbered: Pending[] = []
  /** The granted session timeout; 0 until the server has confirmed the session. */
  #timeoutMs: number = 0
  #xid: number
  #timer: TimerHandle
  #heardMono: number
  #sentMono: number
  /** The time since which at least one answer has been outstanding. */
  #waitingMono: number
  #wasIdle: boolean = false
  #isOverdue: boolean = false
  #isFlushScheduled: boolean = false
  #isEnded: boolean = false
  /** True once a gateway has answered the hello (shell/jute/large-messages.ts). */
  #hasLargeMessages: boolean = false
  /** The pages that have come for the next answer. */
  #pages: ReceivedPages | undefined

  constructor(options: ConnectionOptions, listener: ConnectionListener) {
    const { clock, network, target, timeoutMs } = options
    this.#options = options
    this.#listener = listener
    this.#xid = options.xid ?? 0
    this.#splitter = new FrameSplitter()
    this.#heardMono = clock.mono()
    this.#sentMono = this.#heardMono
    this.#waitingMono = this.#heardMono
    this.#timer = clock.setTimer(timeoutMs, this.#onTimer)
    this.#channel = network.dial(target, this)
  }

  /** When the server last sent data. */
  get heardMono(): number {
    return this.#heardMono
  }

  /** True if no answer is outstanding. */
  get isIdle(): boolean {
    return this.#pending.length === 0 && this.#unnumbered.length === 0
  }

  /**
   * Sends a request in a microtask, together with the others that are made until then. Call it only
   * between `onOpen` and `onEnd`. If it throws, nothing was sent.
   *
   * @returns The size of the request in bytes.
   * @throws ZooKeeperError `BAD_ARGUMENTS` if the request has more than `bytesMax`. A server would
   *   close the connection.
   * @throws RangeError if a number does not fit its field.
   */
  send(request: Sendable, receiver: Receiver, bytesMax: number = Infinity): number {
    const next = this.#xid === XID_MAX ? 1 : this.#xid + 1
    const xid = fixedXidOf(request) ?? next
    const start = this.#writer.length
    writeRequest(this.#writer, xid, request)
    const bytes = this.#writer.length - start - LENGTH_BYTES
    if (bytes > bytesMax && this.#hasLargeMessages && isRewrite(request))
      bytesMax = rewriteBytesMax(bytesMax)
    if (bytes > bytesMax) {
      this.#writer.truncate(start)
      throw tooLarge(request, bytes, bytesMax)
    }
    this.#wasIdle ||= this.isIdle
    if (xid === next) {
      this.#xid = xid
      this.#pending.push({ xid, request, receiver })
    } else this.#unnumbered.push({ xid, request, receiver })
    if (!this.#isFlushScheduled) microtask(this.#flush)
    this.#isFlushScheduled = true
    return bytes
  }

  /**
   * Exchanges protocol versions with a gateway, which also turns on its extensions.
   *
   * @param then Gets the refusal of a gateway that shares no version with this client. It is not
   *   called if the connection ends first.
   */
  sayHello(then: (refusal: ZooKeeperError | undefined) => void): void {
    const gateway = `the gateway at ${this.#options.target.name}`
    this.send(HELLO, (reply) => {
      if (reply?.body?.kind !== 'getData') return
      this.#hasLargeMessages = true
      then(releaseErrorOf(gateway, decodeHello(Buffer.from(reply.body.data ?? []).toString())))
    })
    this.send(EMPTY_PATH, (reply) => {
      if (reply === undefined || this.#hasLargeMessages) return
      then(reply.err === WIRE_ERROR.NO_NODE ? releaseErrorOf(gateway, undefined) : undefined)
    })
  }

  ping(): void {
    this.send(PING, IGNORE)
  }

  /** Closes the connection. The session continues until its timeout has passed. */
  end(reason: ClientError): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#options.clock.clearTimer(this.#timer)
    this.#channel.destroy()
    const unanswered = [...this.#unnumbered.splice(0), ...this.#pending.toArray()]
    this.#pending.clear()
    this.#listener.onEnd(reason, () => {
      for (const { receiver } of unanswered) receiver(undefined)
    })
  }

  onOpen(): void {
    if (!this.#isEnded) this.#channel.write(encodeConnectRequest(this.#options.greeting))
  }

  onData(chunk: Uint8Array): void {
    this.#heardMono = this.#options.clock.mono()
    this.#isOverdue = false
    this.#splitter.push(chunk)
    try {
      while (!this.#isEnded) {
        this.#splitter.frameBytesMax = this.#replyBytesMax
        const frame = this.#splitter.next()
        if (frame === undefined) return
        if (this.#timeoutMs === 0) this.#onConnectResponse(decodeConnectResponse(frame))
        else this.#onFrame(frame)
      }
    } catch (error) {
      if (!(error instanceof JuteError)) throw error
      if (error.code === 'FRAME_TOO_LARGE') this.#refuseLongRead()
      const other = this.#timeoutMs === 0 ? otherProtocol(this.#splitter.headerText) : undefined
      this.end(connectionLoss(other ?? `the server sent invalid data: ${error.message}`, error))
    }
  }

  /**
   * The size limit for the next answer. Each listing of a `multiRead` gets the full limit, as it
   * would in a request of its own.
   */
  get #replyBytesMax(): number {
    const { replyBytesMax = REPLY_BYTES_MAX_DEFAULT } = this.#options
    const request = this.#pending.first?.request
    if (request?.kind !== 'multiRead') return replyBytesMax
    const listings = request.operations.filter(({ kind }) => kind === 'getChildren')
    return replyBytesMax * Math.max(listings.length, 1)
  }

  /**
   * Fails a read whose answer is too large with `BAD_ARGUMENTS`, as a gateway does. A retry would
   * break each later connection.
   */
  #refuseLongRead(): void {
    const pending = this.#pending.first
    if (pending === undefined || !LONG_READS.has(pending.request.kind)) return
    this.#pending.shift()
    pending.receiver({ xid: pending.xid, zxid: 0, err: WIRE_ERROR.BAD_ARGUMENTS, body: undefined })
  }

  onClose(error: Error | undefined): void {
    if (this.#isEnded) return
    const { name } = this.#options.target
    const { closedText = `${name} has closed the connection` } = this.#options.network
    const text = error === undefined ? closedText : `${name}: ${error.message}`
    this.end(connectionLoss(text + this.#sizeHint(), error))
  }

  /** A server closes the connection without an answer if a request is too large. */
  #sizeHint(): string {
    const sizes = this.#pending.toArray().map(({ request }) => {
      return 'data' in request ? (request.data?.length ?? 0) : 0
    })
    const bytes = sizes.find((size) => size >= DATA_BYTES_MAX)
    if (bytes === undefined) return ''
    return `; the data has ${bytes} bytes, and by default a server takes less than ${DATA_BYTES_MAX} (jute.maxbuffer)`
  }

  #onConnectResponse(session: ConnectResponse): void {
    const asked = this.#options.greeting.sessionId
    // Some servers replace an expired session by a new one.
    const isReplaced = asked !== 0 && session.sessionId !== asked && session.readOnly !== true
    if (session.timeoutMs <= 0 || isReplaced) {
      const message = `session 0x${hexOfLong(asked)} has expired or is unknown to the server`
      return this.end(new ClientError(WIRE_ERROR.SESSION_EXPIRED, message))
    }
    this.#timeoutMs = session.timeoutMs
    this.#sentMono = this.#heardMono
    this.#options.clock.clearTimer(this.#timer)
    this.#timer = this.#options.clock.setTimer(this.#pingMs, this.#onTimer)
    this.#listener.onOpen(session)
  }

  #onFrame(frame: Uint8Array): void {
    const { xid } = decodeReplyHeader(frame)
    if (xid === XID.notification) return this.#listener.onEvent(decodeNotification(frame))
    if (xid === XID.page && this.#hasLargeMessages)
      return (this.#pages ??= new ReceivedPages()).add(frame)
    const index = xid > 0 ? -1 : this.#unnumbered.findIndex((each) => each.xid === xid)
    const pending = index === -1 ? this.#pending.first : this.#unnumbered[index]
    if (pending?.xid !== xid) {
      throw new JuteError('BAD_VALUE', `the answer to request ${xid} is out of order`)
    }
    // The request stays pending until here, so that its receiver is called if the connection ends.
    let reply = decodeReply(frame, pending.request.kind)
    if (this.#pages !== undefined && reply.body !== undefined)
      reply = { ...reply, body: this.#pages.complete(reply.body) }
    this.#pages = undefined
    checkResults(pending.request, reply)
    this.#listener.onReply(pending.request, reply)
    if (this.#isEnded) return
    if (index === -1) this.#pending.shift()
    else this.#unnumbered.splice(index, 1)
    pending.receiver(reply)
  }

  readonly #flush = (): void => {
    this.#isFlushScheduled = false
    if (this.#isEnded) return
    this.#sentMono = this.#options.clock.mono()
    if (this.#wasIdle) this.#waitingMono = this.#sentMono
    this.#wasIdle = false
    this.#channel.write(this.#writer.take())
  }

  get #silentMono(): number {
    return this.#heardMono + this.#timeoutMs * SILENCES[this.#options.silence]
  }

  get #pingMs(): number {
    return Math.min(this.#timeoutMs / 3, PING_MS_MAX)
  }

  /**
   * The time at which the connection counts as dead. The server must have been silent for the
   * fraction `silence` of the session timeout, and an answer must have been outstanding for a
   * quarter of that timeout. So a pause of this process does not count against the server.
   */
  get #deadlineMono(): number {
    if (this.#timeoutMs === 0) return -Infinity
    if (this.isIdle || this.#wasIdle) return Infinity
    return Math.max(this.#silentMono, this.#waitingMono + this.#timeoutMs / 4)
  }

  readonly #onTimer = (): void => {
    const { clock, timeoutMs } = this.#options
    const now = clock.mono()
    if (now >= this.#deadlineMono) {
      const silence = `the server has been silent for ${this.#options.silence} of the session timeout`
      const message = this.#timeoutMs === 0 ? `no answer within ${timeoutMs} ms` : silence
      if (this.#isOverdue) return this.end(connectionLoss(message))
      this.#isOverdue = true
      this.#timer = clock.setTimer(LAST_READ_MS, this.#onTimer)
      return
    }
    if (now >= this.#sentMono + this.#pingMs) {
      this.ping()
      this.#sentMono = now
    }
    // A request that is sent from now on cannot be overdue before the later of these two times.
    const soonest = Math.max(this.#silentMono, now + this.#timeoutMs / 4)
    const wake = Math.min(this.#sentMono + this.#pingMs, soonest, this.#deadlineMono)
    this.#timer = clock.setTimer(Math.max(1, Math.ceil(wake - now)), this.#onTimer)
  }
}

function fixedXidOf(request: Sendable): number | undefined {
  if (request === URGENT_LEASE) return XID.lease
  return request.kind === 'ping' || request.kind === 'auth' ? XID[request.kind] : undefined
}

function tooLarge(request: Sendable, bytes: number, bytesMax: number): ZooKeeperError {
  const message = `the request has ${bytes} bytes, but a server takes at most ${bytesMax} (jute.maxbuffer)`
  const path = 'path' in request ? request.path : undefined
  return new ZooKeeperError('BAD_ARGUMENTS', message, { path })
}

/**
 * @throws JuteError if the results in an answer do not belong to the operations of its request.
 *   Later code relies on that.
 */
function checkResults(request: ClientRequest, { body }: Reply): void {
  if (body === undefined || !('results' in body) || !('operations' in request)) return
  const { results } = body
  const { operations } = request
  // The reads of a multiRead fail separately. The writes of a multi fail together.
  const hasFailed = results[0]?.kind === 'error'
  const fits = ({ kind }: OperationResult, index: number): boolean => {
    if (request.kind === 'multi' && hasFailed) return kind === 'error'
    if (request.kind === 'multiRead' && kind === 'error') return true
    const asked = operations[index]!.kind
    return kind === asked || (kind.startsWith('create') && asked.startsWith('create'))
  }
  if (results.length === operations.length && results.every(fits)) return
  throw new JuteError('BAD_VALUE', `the results do not fit the operations of a ${request.kind}`)
}

const WRONG_PORT = 'Check the port: it must be that of a gateway or of ZooKeeper'
/** A TLS record begins with its type, here an alert or a handshake, and the major version 3. */
const TLS_STARTS = ['\u0015\u0003', '\u0016\u0003']
/** A Redis error, such as `-ERR`, `-NOAUTH` or `-DENIED`. */
const REDIS_START = /^-[A-Z]{3}$/

/**
 * Recognizes another protocol than ZooKeeper's by the first four bytes of an answer, and returns
 * the text for an error.
 */
function otherProtocol(start: string): string | undefined {
  if (start === 'HTTP') return `the server answers in HTTP. ${WRONG_PORT}`
  if (REDIS_START.test(start)) return `the server answers like Redis. ${WRONG_PORT}`
  if (!TLS_STARTS.includes(start.slice(0, 2))) return undefined
  return 'the server expects TLS, and this client does not use it. Check the port and the TLS options'
}
