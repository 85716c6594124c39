/**
 * The accepting side of TLS. It takes sockets from any listener. A socket is passed on when it is
 * encrypted and its certificate or secret is accepted. The first byte of a connection shows whether
 * the other side uses TLS.
 */
import type { Socket } from 'node:net'
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls'
import { clearTimeout, setTimeout } from '../time/real-time.js'
import type { Timer } from '../time/real-time.js'
import type { Credentials } from './credentials.js'
import { finish } from './finish.js'
import {
  certificateObjection,
  certificateOf,
  namesIn,
  objectionIn,
  reasonOfCode,
} from './objections.js'
import {
  SECRET_ADVICE,
  SHARED_KEY_CONTEXT,
  acceptingSecrets,
  hasOtherSecret,
  usesSecret,
} from './shared-key.js'

/**
 * The first byte of every TLS connection. Members and clients without TLS begin with other bytes.
 */
const HANDSHAKE_RECORD = 0x16

export function isClientHello(bytes: Uint8Array): boolean {
  return bytes[0] === HANDSHAKE_RECORD
}

export type TlsRefusal =
  /** The certificate of the other side is missing or not accepted. */
  | 'BAD_CERTIFICATE'
  /** The other side does not know the secret. */
  | 'BAD_PROOF'
  /** Only one side uses TLS, or only one has certificates. */
  | 'TLS_MISMATCH'
  /** Any other failure. An example: the two sides have no common TLS version. */
  | 'TLS_FAILED'

export interface AcceptorEvents {
  /** The socket is encrypted, or certificates are not required and the other side uses no TLS. */
  accepted(socket: Socket): void
  refused(refusal: TlsRefusal, detail: string): void
}

export interface AcceptorOptions {
  readonly timeoutMs: number
  /** The maximum number of unfinished handshakes. If there is one more, the oldest is closed. */
  readonly pendingMax: number
  /** True if the reason of a refusal is sent to the other side as text. */
  readonly explains: boolean
  /** A client with one of these secrets needs no certificate (shared-key.ts). */
  readonly secrets?: readonly Uint8Array[]
}

interface Pending {
  readonly socket: Socket
  readonly timer: Timer
}

export class Acceptor {
  readonly #credentials: Credentials | undefined
  readonly #options: AcceptorOptions
  readonly #events: AcceptorEvents
  readonly #server: Server
  #context: SecureContextOptions
  /** The unfinished handshakes, oldest first. The key contains the addresses of the socket. */
  readonly #pending = new Map<string, Pending>()

  constructor(
    credentials: Credentials | undefined,
    options: AcceptorOptions,
    events: AcceptorEvents,
  ) {
    this.#credentials = credentials
    this.#options = options
    this.#events = events
    this.#context = credentials?.context ?? SHARED_KEY_CONTEXT
    const requestCert = credentials?.hasAuthorities === true
    // The reason of a refusal can be sent only after a completed handshake. So with `explains`,
    // Node.js must accept every certificate, and `#onSecure` checks it.
    const rejectUnauthorized = !options.explains
    this.#server = createServer({
      ...this.#context,
      ...acceptingSecrets(options.secrets ?? []),
      requestCert,
      rejectUnauthorized,
    })
    this.#server.on('secureConnection', (socket) => this.#onSecure(socket))
    this.#server.on('tlsClientError', (error, socket) => this.#onFailure(error, socket))
  }

  accept(socket: Socket): void {
    const { pendingMax, timeoutMs } = this.#options
    const key = keyOf(socket)
    const [oldest] = this.#pending
    if (oldest !== undefined && this.#pending.size >= pendingMax) {
      const [oldestKey, { socket: evicted }] = oldest
      // The entry is removed now, because more connections may arrive before the socket emits
      // 'close'.
      this.#finish(oldestKey)
      this.#fail(evicted, `more than ${pendingMax} TLS handshakes are unfinished`)
    }
    const timer = setTimeout(() => {
      this.#fail(socket, 'the TLS handshake took too long')
    }, timeoutMs)
    this.#pending.set(key, { socket, timer })
    socket.once('close', () => {
      clearTimeout(timer)
      // Delete only this socket's entry: a newer connection may have the same addresses, and so the
      // same key.
      if (this.#pending.get(key)?.socket === socket) this.#pending.delete(key)
    })
    socket.on('error', () => undefined)
    socket.once('data', (chunk: Buffer) => {
      socket.pause()
      socket.unshift(chunk)
      if (isClientHello(chunk)) return this.#secure(socket)
      this.#finish(key)
      if (this.#credentials === undefined || this.#credentials.allowPlain) {
        this.#events.accepted(socket)
        socket.resume()
        return
      }
      const detail = `${String(socket.remoteAddress)} does not use TLS, which is required here`
      socket.destroy()
      this.#events.refused('TLS_MISMATCH', detail)
    })
  }

  close(): void {
    for (const { socket } of this.#pending.values()) socket.destroy()
  }

  #secure(socket: Socket): void {
    const context = this.#credentials?.context ?? this.#context
    if (context !== this.#context) this.#server.setSecureContext(context)
    this.#context = context
    this.#server.emit('connection', socket)
  }

  #onSecure(socket: TLSSocket): void {
    this.#finish(keyOf(socket))
    const needsCertificate = this.#credentials?.hasAuthorities === true && !usesSecret(socket)
    const objection = needsCertificate ? certificateObjection(socket) : undefined
    if (objection === undefined) return this.#events.accepted(socket)
    this.#events.refused('BAD_CERTIFICATE', describe(socket, objection))
    socket.on('error', () => socket.destroy())
    explain(socket, objection)
  }

  #onFailure(error: Error, socket: TLSSocket): void {
    // If the certificate is not valid, Node.js puts the reason in `authorizationError`, not in
    // `error`.
    const code = socket.authorizationError as unknown
    const objection = typeof code === 'string' ? reasonOfCode(code) : objectionIn(error)
    const who = String(socket.remoteAddress)
    socket.destroy()
    if (hasOtherSecret(socket))
      return this.#events.refused('BAD_PROOF', `${who} does not know the secret. ${SECRET_ADVICE}`)
    // A connection reset is not reported here: the other side closed the connection, and reports
    // its own reason.
    if (objection === undefined && 'code' in error && error.code === 'ECONNRESET') return
    if (this.#credentials === undefined) {
      const detail = `${who} uses TLS with certificates, but this replica has only a secret`
      return this.#events.refused('TLS_MISMATCH', detail)
    }
    const refusal = objection === undefined ? 'TLS_FAILED' : 'BAD_CERTIFICATE'
    this.#events.refused(refusal, describe(socket, objection ?? error.message))
  }

  #fail(socket: Socket, why: string): void {
    const who = String(socket.remoteAddress)
    socket.destroy()
    this.#events.refused('TLS_FAILED', `${who} was refused: ${why}`)
  }

  #finish(key: string): void {
    clearTimeout(this.#pending.get(key)?.timer)
    this.#pending.delete(key)
  }
}

/** Sends the reason of a refusal and closes the connection. */
export function explain(socket: Socket, reason: string): void {
  socket.write(reason)
  finish(socket)
}

/**
 * Returns the key of a socket. An encrypted socket has the same addresses as the plain one below
 * it.
 */
function keyOf(socket: Socket): string {
  const { remoteAddress, remotePort, localAddress, localPort } = socket
  return [remoteAddress, remotePort, localAddress, localPort].join(' ')
}

function describe(socket: TLSSocket, objection: string): string {
  return `${String(socket.remoteAddress)} (${namesIn(certificateOf(socket))}) was refused: ${objection}`
}
