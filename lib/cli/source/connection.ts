/**
 * A small client of ZooKeeper's protocol, for the command and for tests. It has one connection to one server, which may
 * be vivarium or Apache ZooKeeper. It does not reconnect and does not remember watches. For that, see reconnect.ts.
 */
import type { Socket } from 'node:net'
import { DATA_BYTES_MAX } from '../../core/base/limits.js'
import { decodeConnectResponse, encodeConnectRequest } from '../../shell/jute/connect.js'
import type { ConnectResponse } from '../../shell/jute/connect.js'
import { FrameCutter } from '../../shell/jute/frames.js'
import { JuteError } from '../../shell/jute/jute-error.js'
import { hexOfLong } from '../../shell/jute/long.js'
import type { Long } from '../../shell/jute/long.js'
import { errorName, WIRE_ERROR, XID } from '../../shell/jute/opcodes.js'
import type { WireErrorName } from '../../shell/jute/opcodes.js'
import { decodeNotification, decodeReply, decodeReplyHeader } from '../../shell/jute/replies.js'
import type { Notification, Reply, ReplyBodyOf, ReplyHeader } from '../../shell/jute/replies.js'
import { writeRequest } from '../../shell/jute/requests.js'
import type { ClientRequest, RequestKind } from '../../shell/jute/requests.js'
import { JuteWriter } from '../../shell/jute/writer.js'
import type { Moment } from '../../app/api/lease.js'
import { now } from '../lock/lock-lease.js'
import { openSocket } from './server-socket.js'
import type { ClientTls } from './server-socket.js'

/** `UNKNOWN_ERROR` is used for numbers that ZooKeeper's table does not have. */
type ClientErrorCode = WireErrorName | 'UNKNOWN_ERROR'

/**
 * The error of a request or of the connection.
 *
 * `CONNECTION_LOSS`: the connection has ended, or there never was one. The request may have taken effect.
 * `SESSION_EXPIRED`: the server does not know the session. Any other code is the answer of the server.
 */
export class ClientError extends Error {
  override readonly name = 'ClientError'
  readonly code: ClientErrorCode
  /** ZooKeeper's number for the error. */
  readonly errno: number
  readonly path: string | undefined

  constructor(errno: number, message: string, path?: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = errorName(errno) ?? 'UNKNOWN_ERROR'
    this.errno = errno
    this.path = path
  }
}

function connectionLoss(message: string, cause?: unknown): ClientError {
  return new ClientError(WIRE_ERROR.CONNECTION_LOSS, message, undefined, cause)
}

/**
 * True if a server runs but does not accept clients: it closed the connection, as it does without a leader, or did not
 * answer in time.
 */
export function isTurnedAway(error: unknown): boolean {
  return (
    error instanceof ClientError && error.code === 'CONNECTION_LOSS' && error.cause === undefined
  )
}

export interface Credential {
  readonly scheme: string
  readonly auth: string | Uint8Array
}

/** The data that is needed to continue a session on another server. */
export interface ClientSession {
  readonly id: Long
  readonly password: Uint8Array
  /**
   * The newest zxid in an answer. All watch events up to this zxid have arrived. A server with an older state refuses
   * the client.
   */
  readonly lastZxid: Long
}

export interface ConnectOptions {
  readonly host: string
  readonly port: number
  /** The options of TLS. Default: no TLS. */
  readonly tls?: ClientTls | undefined
  /** Opens the connection, instead of `host`, `port` and `tls`. */
  readonly dial?: (() => Socket) | undefined
  /** The longest wait for the connection in ms. */
  readonly timeoutMs: number
  /** The requested session timeout in ms. Default: `timeoutMs`. */
  readonly sessionTimeoutMs?: number | undefined
  /** Also accept a server that has no quorum and therefore serves only reads. */
  readonly readOnly?: boolean | undefined
  /** A session to continue. Default: a new one. */
  readonly session?: ClientSession | undefined
  /** The credentials for `addAuth`. They are sent in this order before any request. */
  readonly auth?: readonly Credential[] | undefined
  /**
   * Called for each watch event, in the order of arrival. An event comes before the answers that the server has sent
   * after it.
   */
  readonly onEvent?: ((event: Notification) => void) | undefined
  /** Called once when the connection has ended. All unanswered requests were rejected before. */
  readonly onEnd?: ((reason: ClientError) => void) | undefined
  /** The greatest size of an answer in bytes. Default: 64 MiB, because lists of children may be long. */
  readonly frameBytesMax?: number | undefined
}

/**
 * The requests that callers may send. Pings are sent by the client itself. To prove an identity, use {@link
 * ZooKeeperClient.addAuth}.
 */
export type Askable = Exclude<ClientRequest, { kind: 'unknown' | 'ping' | 'auth' }>

/** An answer whose header has no error code. This includes a failed multi, whose error is in its results. */
export interface Answer<Kind extends RequestKind> extends ReplyHeader {
  readonly body: ReplyBodyOf<Kind>
}

type Answerable = Extract<ClientRequest, { kind: RequestKind }>

interface Pending {
  readonly request: Answerable
  readonly resolve: (reply: Reply) => void
  readonly reject: (error: ClientError) => void
}

const REPLY_BYTES_MAX_DEFAULT = 64 * 1024 * 1024
const XID_MAX = 0x7fff_ffff
const CLOSED = 'the client was closed'

/**
 * Connects to a server. Resolves when the server has confirmed the session and accepted the credentials in `auth`.
 *
 * @throws ClientError `SESSION_EXPIRED` if the server does not know the session.
 * @throws ClientError `AUTH_FAILED` if the server refuses a credential.
 * @throws ClientError `CONNECTION_LOSS` if the server cannot be reached, does not serve, or has an older state than the
 *   session has seen.
 */
export async function connect(options: ConnectOptions): Promise<ZooKeeperClient> {
  const client = new ZooKeeperClient(options)
  await client.connected
  try {
    await Promise.all((options.auth ?? []).map((credential) => client.addAuth(credential)))
  } catch (error) {
    client.drop()
    throw error
  }
  return client
}

/**
 * One connection. Requests are sent and answered in the order of the calls. A request does not wait for the answer to
 * the one before.
 */
export class ZooKeeperClient {
  readonly options: ConnectOptions
  /** Resolves when the server has confirmed the session. */
  readonly connected: Promise<void>
  /** A moment before the session was requested. */
  readonly openedAt: Moment = now()
  readonly #socket: Socket
  readonly #cutter: FrameCutter
  readonly #writer: JuteWriter = new JuteWriter()
  readonly #pending = new Map<number, Pending>()
  /** The unanswered `auth` requests. They are answered in their order, but may overtake other requests. */
  readonly #pendingAuth: Pending[] = []
  readonly #onEvent: (event: Notification) => void
  #settleConnected: { resolve: () => void; reject: (error: ClientError) => void } | undefined
  #session: ConnectResponse | undefined
  #lastZxid: Long
  /** The xids of the latest request and of the latest answered one. */
  #xid: number = 0
  #answeredXid: number = 0
  #timer: NodeJS.Timeout
  /** The time since the server last sent data, in thirds of the session timeout. */
  #silentTicks: number = 0
  #isFlushScheduled: boolean = false
  #end: ClientError | undefined

  /** Called only by {@link connect}. */
  constructor(options: ConnectOptions) {
    this.options = options
    this.#lastZxid = options.session?.lastZxid ?? 0
    this.#onEvent = options.onEvent ?? (() => undefined)
    this.#cutter = new FrameCutter(options.frameBytesMax ?? REPLY_BYTES_MAX_DEFAULT)
    this.connected = new Promise((resolve, reject) => {
      this.#settleConnected = { resolve, reject }
    })
    this.#timer = setTimeout(() => {
      this.#fail(connectionLoss(`no answer within ${options.timeoutMs} ms`))
    }, options.timeoutMs)
    const { host, port, tls, dial } = options
    this.#socket = dial?.() ?? openSocket(host, port, tls, () => this.#greet())
    if (dial !== undefined) this.#greet()
    this.#listen()
  }

  /** The session as the server has confirmed it, with the newest zxid that this client has seen. */
  get session(): ClientSession & { readonly timeoutMs: number } {
    const session = this.#session
    if (session === undefined) throw connectionLoss('the client is not connected yet')
    return {
      id: session.sessionId,
      password: session.password ?? new Uint8Array(0),
      timeoutMs: session.timeoutMs,
      lastZxid: this.#lastZxid,
    }
  }

  get isConnected(): boolean {
    return this.#session !== undefined && this.#end === undefined
  }

  /**
   * Sends a request in a microtask, together with other requests made before then.
   *
   * @throws ClientError with the server's code if the server refuses the request.
   * @throws ClientError `CONNECTION_LOSS` if the connection ends before the answer. The request may have taken effect.
   * @throws RangeError if a number does not fit its field. Then nothing was sent.
   */
  async request<R extends Askable>(request: R): Promise<Answer<R['kind']>> {
    // The cast is safe, because the reply is decoded according to `request.kind`.
    return (await this.#send(request)) as Answer<R['kind']>
  }

  async addAuth(credential: Credential): Promise<void> {
    const { scheme, auth } = credential
    const bytes = typeof auth === 'string' ? Buffer.from(auth) : auth
    await this.#send({ kind: 'auth', type: 0, scheme, auth: bytes })
  }

  /**
   * Ends the session and the connection. Resolves when the server has answered or the connection is lost, at the latest
   * after `timeoutMs`.
   */
  async close(): Promise<void> {
    if (this.#end !== undefined) return
    const ended = new Promise<void>((resolve) => {
      this.#socket.once('close', () => resolve())
    })
    const deadline = setTimeout(() => this.drop(), this.options.timeoutMs)
    try {
      await this.request({ kind: 'closeSession' })
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      // An error means that the connection or the session has ended already.
    }
    this.#fail(connectionLoss(CLOSED))
    await ended
    clearTimeout(deadline)
  }

  /** Closes the connection. The session continues until its timeout has passed. */
  drop(): void {
    this.#fail(connectionLoss('the connection was dropped'))
  }

  #listen(): void {
    const { host, port, dial } = this.options
    const name = dial === undefined ? `${host}:${port}` : `the ensemble in ${host}`
    const closed = dial === undefined ? 'has closed the connection' : 'has no leader'
    this.#socket.on('data', (chunk) => this.#onChunk(chunk))
    this.#socket.on('error', (error) => {
      this.#fail(connectionLoss(`${name}: ${error.message}${this.#sizeHint()}`, error))
    })
    this.#socket.once('close', () => {
      this.#fail(connectionLoss(`${name} ${closed}${this.#sizeHint()}`))
    })
  }

  /** A server closes the connection without an answer if a request is too large. */
  #sizeHint(): string {
    const sizes = Array.from(this.#pending.values(), ({ request }) => {
      return 'data' in request ? (request.data?.length ?? 0) : 0
    })
    const bytes = sizes.find((size) => size >= DATA_BYTES_MAX)
    if (bytes === undefined) return ''
    return `; the data has ${bytes} bytes, and by default a server takes less than ${DATA_BYTES_MAX} (jute.maxbuffer)`
  }

  #greet(): void {
    const { timeoutMs, sessionTimeoutMs = timeoutMs, session, readOnly } = this.options
    this.#socket.write(
      encodeConnectRequest({
        protocolVersion: 0,
        lastZxidSeen: this.#lastZxid,
        timeoutMs: sessionTimeoutMs,
        sessionId: session?.id ?? 0,
        password: session?.password ?? new Uint8Array(16),
        readOnly: readOnly ?? false,
      }),
    )
  }

  #onChunk(chunk: Uint8Array): void {
    this.#silentTicks = 0
    this.#cutter.push(chunk)
    try {
      for (;;) {
        if (this.#end !== undefined) return
        const frame = this.#cutter.next()
        if (frame === undefined) return
        if (this.#session === undefined) this.#onConnected(frame)
        else this.#onFrame(frame)
      }
    } catch (error) {
      if (!(error instanceof JuteError)) throw error
      this.#fail(connectionLoss(`the server sent ${error.message}`, error))
    }
  }

  #onConnected(frame: Uint8Array): void {
    const session = decodeConnectResponse(frame)
    if (session.timeoutMs <= 0) {
      const asked = hexOfLong(this.options.session?.id ?? 0)
      this.#fail(
        new ClientError(
          WIRE_ERROR.SESSION_EXPIRED,
          `session 0x${asked} has expired or is unknown to the server`,
        ),
      )
      return
    }
    this.#session = session
    clearTimeout(this.#timer)
    this.#timer = setInterval(() => this.#onTick(), session.timeoutMs / 3)
    // Without this call, the timer would keep the process running after the socket is closed.
    this.#timer.unref()
    this.#settleConnected?.resolve()
  }

  /**
   * Sends a ping three times per session timeout. Ends the connection if the server was silent for two whole intervals.
   */
  #onTick(): void {
    this.#silentTicks += 1
    if (this.#silentTicks > 2) {
      this.#fail(connectionLoss('the server has been silent for two thirds of the session timeout'))
      return
    }
    this.#write(XID.ping, { kind: 'ping' })
  }

  #onFrame(frame: Uint8Array): void {
    const { xid } = decodeReplyHeader(frame)
    if (xid === XID.notification) {
      this.#onEvent(decodeNotification(frame))
      this.#pingAfterEvent()
      return
    }
    if (xid === XID.ping) return this.#advanceLastZxid(decodeReply(frame, 'ping').zxid)
    const pending = xid === XID.auth ? this.#pendingAuth[0] : this.#nextPending(xid)
    if (pending === undefined) {
      throw new JuteError('BAD_VALUE', `an answer to request ${xid} out of order`)
    }
    // The request is removed only after its answer was decoded. If decoding throws, the request is still pending, so
    // `#fail` rejects it.
    const reply = decodeReply(frame, pending.request.kind)
    if (xid === XID.auth) this.#pendingAuth.shift()
    else this.#onAnswered(xid)
    this.#advanceLastZxid(reply.zxid)
    if (reply.err === 0) pending.resolve(reply)
    else pending.reject(refusal(reply.err, pending.request))
  }

  /**
   * Sends a ping after a watch event, unless a request is about to be sent anyway. The answer advances `#lastZxid`. An
   * event cannot do so, because only an answer proves that all events up to its zxid have arrived. With an old
   * `#lastZxid`, the server would send the event again after a reconnect.
   */
  #pingAfterEvent(): void {
    if (!this.#isFlushScheduled) this.#write(XID.ping, { kind: 'ping' })
  }

  #nextPending(xid: number): Pending | undefined {
    return xid === following(this.#answeredXid) ? this.#pending.get(xid) : undefined
  }

  #onAnswered(xid: number): void {
    this.#pending.delete(xid)
    this.#answeredXid = xid
  }

  #advanceLastZxid(zxid: Long): void {
    if (zxid > this.#lastZxid) this.#lastZxid = zxid
  }

  #send(request: Answerable): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.#end !== undefined) return reject(connectionLoss(this.#end.message, this.#end))
      const pending = { request, resolve, reject }
      if (request.kind === 'auth') {
        this.#write(XID.auth, request)
        this.#pendingAuth.push(pending)
        return
      }
      const xid = following(this.#xid)
      this.#write(xid, request)
      this.#xid = xid
      this.#pending.set(xid, pending)
    })
  }

  #write(xid: number, request: Answerable): void {
    writeRequest(this.#writer, xid, request)
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    queueMicrotask(() => {
      this.#isFlushScheduled = false
      if (this.#end === undefined) this.#socket.write(this.#writer.take())
    })
  }

  #fail(reason: ClientError): void {
    if (this.#end !== undefined) return
    this.#end = reason
    clearTimeout(this.#timer)
    this.#socket.destroy()
    this.#settleConnected?.reject(reason)
    for (const { request, reject } of [...this.#pending.values(), ...this.#pendingAuth]) {
      reject(new ClientError(reason.errno, `${request.kind}: ${reason.message}`, undefined, reason))
    }
    this.#pending.clear()
    this.#pendingAuth.length = 0
    this.options.onEnd?.(reason)
  }
}

function following(xid: number): number {
  return xid === XID_MAX ? 1 : xid + 1
}

function refusal(err: number, request: Answerable): ClientError {
  const path = 'path' in request ? request.path : undefined
  // The protocol has several kinds of create. The error message calls them all `create`.
  const isCreate = request.kind.startsWith('create')
  const name = isCreate ? 'create' : request.kind
  const what = path === undefined ? name : `${name} ${path}`
  const why = isCreate && err === WIRE_ERROR.NO_NODE ? ', its parent is missing' : ''
  return new ClientError(err, `${what}: ${errorName(err) ?? 'error'} (${err})${why}`, path)
}
