/**
 * One socket that was opened to a peer. This side only writes to it. The first frame is the HELLO.
 */
import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { assert } from '../../core/base/assert.js'
import type { Member } from '../../core/protocol/member.js'
import { encrypt, type Encryption, type Mismatch } from '../tls/encrypt.js'
import { finish } from '../tls/finish.js'
import type { Address } from './address.js'
import { NONCE_BYTES, encodeHello } from './handshake.js'
import { dial } from './ipc.js'
import { SendQueue, type KeepAlive } from './send-queue.js'
import { ID_IN_USE, type Lane } from './transport.js'

export interface OutboundOptions {
  readonly address: Address
  readonly member: Member
  /**
   * Set when dialing back while a link is up: the nonce of the peer's HELLO that caused this dial.
   */
  readonly answers: Uint8Array | undefined
  /** The shared secret of the members; empty if none is configured. */
  readonly secret: Uint8Array
  /** `undefined` without TLS. Not used for Unix sockets. */
  readonly encryption: Encryption | undefined
  readonly queueBytesMax: number
}

export interface OutboundEvents {
  /** The socket is open and the HELLO was sent. */
  opened(outbound: Outbound): void
  /** The socket has ended. Called at most once, and not after `hangUp`. */
  ended(outbound: Outbound, reason: string): void
  unexpectedBytes(outbound: Outbound): void
  /** One side has refused the certificate of the other. `ended` follows. */
  refused(detail: string): void
  /** The peer is configured differently. `ended` follows. */
  mismatched(what: Mismatch): void
  /** The peer is linked with another process that has this replica's id. `ended` follows. */
  idInUse(): void
}

export class Outbound {
  readonly nonce: Uint8Array = randomBytes(NONCE_BYTES)
  readonly hello: Uint8Array
  /** The secret with which the HMAC of `hello` was made. */
  readonly secret: Uint8Array
  readonly socket: Socket
  /** True for a TCP socket without TLS. */
  readonly isClear: boolean
  readonly #queueBytesMax: number
  /** `undefined` until the socket is open, and encrypted if TLS is used. */
  #queue: SendQueue | undefined
  /** The encrypted socket on top of `socket`. */
  #encrypted: Socket | undefined
  #isEncrypting = false
  #isSecretRefused = false
  #isClosed = false

  constructor(options: OutboundOptions, events: OutboundEvents) {
    const { address, member, answers, secret, encryption } = options
    this.isClear = address.kind === 'tcp' && encryption === undefined
    this.#queueBytesMax = options.queueBytesMax
    this.secret = secret
    this.hello = encodeHello({ member, answers, nonce: this.nonce }, secret)
    this.socket = dial(address, {
      opened: () => {
        if (this.#isClosed) return
        if (encryption === undefined || address.kind === 'unix') {
          return this.#open(this.socket, events)
        }
        this.#isEncrypting = true
        encrypt(this.socket, address.host, encryption === 'secret' ? secret : encryption, {
          opened: (socket) => {
            this.#encrypted = socket
            this.#open(socket, events)
          },
          refused: (detail) => {
            this.#isEncrypting = false
            if (this.#isClosed) return
            if (detail.endsWith(ID_IN_USE)) events.idInUse()
            else events.refused(detail)
          },
          mismatched: (what) => {
            // A peer without a certificate may accept the next kind of TLS.
            this.#isEncrypting = what === 'no certificate'
            this.#isSecretRefused = what === 'secret'
            if (!this.#isClosed) events.mismatched(what)
          },
        })
      },
      ended: (reason) => {
        if (this.#isClosed) return
        this.hangUp()
        events.ended(this, reason)
      },
      unexpectedBytes: (bytes) => {
        if (this.#isClosed) return
        if (bytes.toString('latin1') !== ID_IN_USE) return events.unexpectedBytes(this)
        events.idInUse()
        this.socket.destroy()
      },
    })
  }

  get isOpen(): boolean {
    return this.wasOpened && !this.#isClosed
  }

  /** True if the HELLO was sent. */
  get wasOpened(): boolean {
    return this.#queue !== undefined
  }

  /**
   * True if the TLS handshake has begun, and has neither succeeded nor been refused. If the socket
   * ends in this state, the peer possibly does not use this kind of TLS.
   */
  get isEncrypting(): boolean {
    return this.#isEncrypting
  }

  /** True if the peer has had the chance to refuse the secret. */
  get hasTriedSecret(): boolean {
    return this.wasOpened || this.#isSecretRefused
  }

  get queuedBytes(): number {
    return this.#isClosed ? 0 : (this.#queue?.queuedBytes ?? 0)
  }

  /** @returns false if the frame would exceed the limit of the queue. Then it is not sent. */
  send(frame: Uint8Array, lane: Lane = 0): boolean {
    return this.#opened.push(frame, lane)
  }

  /** From now on, splits frames into checksummed parts (parts.ts). */
  enableParts(): void {
    this.#opened.enableParts(this.#encrypted !== undefined)
  }

  /** Counts bytes that were received from the peer, and acknowledges them once there are enough. */
  report(bytes: number): void {
    if (!this.#isClosed) this.#opened.report(bytes)
  }

  /** Sends a keep-alive message. */
  keepAlive(keepAlive: KeepAlive): void {
    if (!this.#isClosed) this.#opened.keepAlive(keepAlive)
  }

  /**
   * The peer acknowledges that it has received this many more bytes.
   *
   * @returns false if they were never sent.
   */
  received(bytes: number): boolean {
    return this.#isClosed || this.#opened.received(bytes)
  }

  /**
   * Ends the socket without an event. Data that the kernel has not taken by then is lost. A TLS
   * socket first gets a short time to flush its data.
   */
  hangUp(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#queue?.stop()
    if (this.#encrypted === undefined) this.socket.destroy()
    else finish(this.#encrypted)
  }

  get #opened(): SendQueue {
    assert(this.#queue !== undefined, 'a socket must be open before data is sent on it')
    return this.#queue
  }

  #open(socket: Socket, events: OutboundEvents): void {
    if (this.#isClosed) return
    this.#isEncrypting = false
    this.#queue = new SendQueue(socket, this.#queueBytesMax)
    this.send(this.hello)
    events.opened(this)
  }
}
