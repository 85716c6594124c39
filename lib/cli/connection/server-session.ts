/**
 * A minimal ZooKeeper client for one command: a promise API over `Link`, the client library's
 * connection to a list of servers. The session fails when its first connection is lost, unless the
 * command has called `keepAlive`. Errors keep the server's own codes and numbers.
 */
import { ClientError, connectionLoss, refusalOf } from '../../client/link/client-error.js'
import { LINK_CLOCK } from '../../client/link/network.js'
import type { Server } from '../../client/link/connect-string.js'
import { Link } from '../../client/link/link.js'
import type { UserRequest, Credential, LinkOptions } from '../../client/link/link.js'
import type { PersistentMode } from '../../client/link/server-watches.js'
import type { Long } from '../../shell/jute/long.js'
import { ADD_WATCH_MODE } from '../../shell/jute/opcodes.js'
import type { Notification, ReplyBodyOf, ReplyHeader } from '../../shell/jute/replies.js'
import type { RequestKind } from '../../shell/jute/requests.js'
import type { Moment } from '../../app/api/lease.js'
import { EXIT, Failure } from '../failure.js'
import { now } from '../lock/lock-lease.js'
import { explained } from '../refusal-text.js'

/** The delay between two rounds of connection attempts. */
export const RETRY_DELAY_MS = 50
/** How long `close` tries to reach a server if there is no connection. */
const CLOSE_TIMEOUT_MS = 2000

export interface ServerSessionOptions extends Pick<
  LinkOptions,
  'servers' | 'network' | 'credentials'
> {
  /** The timeout for opening the session, and for closing it. */
  readonly timeoutMs: number
  /** Default: `timeoutMs`. */
  readonly sessionTimeoutMs?: number | undefined
  readonly onEvent?: ((event: Notification) => void) | undefined
}

/**
 * An answer whose header has no error code. This includes a failed multi, whose error is in its
 * results.
 */
export interface Answer<Kind extends RequestKind> extends ReplyHeader {
  readonly body: ReplyBodyOf<Kind>
}

export class ServerSession {
  /**
   * Resolves when the first serving server has opened the session.
   *
   * @throws Failure (unreachable) with the error of each server, if none serves.
   * @throws ClientError `AUTH_FAILED` if a server refuses a credential.
   */
  readonly opened: Promise<void>
  readonly #options: ServerSessionOptions
  readonly #link: Link
  #openedAt: Moment = now()
  /** The errors of the current round of connection attempts, while no session is open yet. */
  #errors: ClientError[] = []
  #deadlineMono: number
  #isOpen: boolean = false
  #onConnected: (() => void) | undefined
  #onEnd: ((error: Error) => void) | undefined
  #isKeptAlive: boolean = false
  #end: Error | undefined

  constructor(options: ServerSessionOptions) {
    const { servers, network, credentials, timeoutMs, sessionTimeoutMs = timeoutMs } = options
    this.#options = options
    this.#deadlineMono = now().mono + timeoutMs
    this.opened = new Promise((resolve, reject) => {
      this.#onConnected = resolve
      this.#onEnd = reject
    })
    const access = { servers, network, credentials, clock: LINK_CLOCK }
    const times = {
      sessionTimeoutMs,
      openingMs: timeoutMs,
      expiryMs: Infinity,
      pauseMsMax: RETRY_DELAY_MS,
    }
    // The server decides about sizes, because its `jute.maxbuffer` may be greater than the default.
    this.#link = new Link(
      { ...access, ...times, silence: 'two thirds', requestBytesMax: Infinity },
      {
        onConnected: () => {
          this.#isOpen = true
          this.#onConnected?.()
        },
        onDisconnected: (reason) => this.#onDisconnected(reason),
        onUnreachable: (_server, error) => this.#onUnreachable(error),
        onEnd: (_why, error) => this.#fail(error),
        onEvent: (event) => options.onEvent?.(event),
      },
    )
  }

  get id(): Long {
    return this.#link.sessionId
  }

  /** The session timeout that the server has granted. */
  get timeoutMs(): number {
    return this.#link.timeoutMs
  }

  /** A moment before the session was requested. */
  get openedAt(): Moment {
    return this.#openedAt
  }

  /**
   * @throws ClientError with the server's code if the server refuses the request.
   * @throws ClientError `CONNECTION_LOSS` without a connection, or if it ends before the answer.
   *   The request may then have taken effect.
   */
  request<R extends UserRequest>(request: R): Promise<Answer<R['kind']>> {
    return new Promise((resolve, reject) => {
      if (!this.#link.isConnected) return reject(this.#connectionError(''))
      this.#link.send(request, (reply) => {
        if (reply === undefined) reject(this.#connectionError(`${request.kind}: `))
        else if (reply.err !== 0) reject(refusalOf(reply.err, request))
        // The cast is safe, because the reply is decoded according to `request.kind`.
        else resolve(reply as Answer<R['kind']>)
      })
    })
  }

  addAuth(credential: Credential): Promise<void> {
    return this.#link.addAuth(credential)
  }

  /** Adds a persistent watch. It is registered again after each reconnection. */
  watch(path: string, mode: PersistentMode): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#link.watches.add(path, mode, (err) => {
        if (err === 0) resolve()
        else if (!this.#link.isConnected) reject(this.#connectionError('addWatch: '))
        else reject(refusalOf(err, { kind: 'addWatch', path, mode: ADD_WATCH_MODE[mode] }))
      })
    })
  }

  /**
   * Turns on failover: from now on, the session reconnects after a lost connection. Never resolves.
   * Rejects when a server refuses the session, or when none has accepted it for a whole session
   * timeout.
   *
   * @param onReconnected Called after each reconnection.
   */
  keepAlive(onReconnected?: () => void): Promise<never> {
    this.#isKeptAlive = true
    this.#onConnected = onReconnected
    return new Promise((_resolve, reject) => {
      this.#onEnd = reject
      if (this.#end !== undefined) reject(this.#end)
    })
  }

  /** Drops the current connection, and continues at the next server. */
  switchServer(): void {
    this.#link.move()
  }

  /**
   * Resolves when the server has ended the session or the connection is lost, at the latest after
   * `timeoutMs`.
   */
  async close(): Promise<void> {
    const link = this.#link
    this.#isKeptAlive = false
    if (!link.isConnected) return link.close(CLOSE_TIMEOUT_MS)
    const timer = setTimeout(() => void link.close(0), this.#options.timeoutMs)
    await new Promise((resolve) => link.send({ kind: 'closeSession' }, resolve))
    clearTimeout(timer)
    await link.close(0)
  }

  #connectionError(prefix: string): Error {
    const reason = this.#end ?? this.#link.lastError
    const isRefusal = reason instanceof ClientError && reason.code !== 'CONNECTION_LOSS'
    return isRefusal ? reason : connectionLoss(prefix + (reason?.message ?? ''), reason)
  }

  #onDisconnected(reason: ClientError): void {
    if (this.#isKeptAlive) this.#deadlineMono = now().mono + this.timeoutMs
    else this.#fail(reason)
  }

  /**
   * Decides whether to retry after a failed connection attempt. If a server is running but turns
   * clients away, there is probably a leader election. Elections are short, so all servers are
   * retried until the deadline. If no server is running, a command that has no session yet fails at
   * once.
   */
  #onUnreachable(error: ClientError): void {
    const isLate = now().mono + RETRY_DELAY_MS > this.#deadlineMono
    if (this.#isOpen) return isLate ? this.#fail(error) : undefined
    if (this.id === 0) this.#openedAt = now()
    const { servers } = this.#options
    this.#errors.push(error)
    if (this.#errors.length < servers.length) return
    const errors = this.#errors.splice(0)
    const isTurnedAway = errors.some(({ cause }) => cause === undefined)
    if (isLate || !isTurnedAway) this.#fail(unreachable(servers, errors))
  }

  #fail(error: Error): void {
    this.#end ??= error
    void this.#link.close(0)
    this.#onEnd?.(error)
  }
}

function unreachable(servers: readonly Server[], errors: readonly ClientError[]): Failure {
  const reasons = servers.map(({ name }, index) => {
    const message = explained(errors[index]?.message ?? '')
    return message.includes(name) ? message : `${name}: ${message}`
  })
  return new Failure(EXIT.unreachable, 'CONNECTION_LOSS', reasons.join('; '))
}
