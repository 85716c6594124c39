/**
 * A peer that the test controls socket by socket and message by message, so that it can break the
 * protocol.
 */
import { randomBytes } from 'node:crypto'
import { connect, createServer, type Server, type Socket } from 'node:net'
import type { Member } from '../../../lib/core/protocol/member.js'
import {
  decodeHandshake,
  encodeAnswer,
  encodeHello,
  encodeWelcome,
  type Handshake,
  type Hello,
} from '../../../lib/shell/transport/handshake.js'
import { PartReader, sealPart, splitIntoParts } from '../../../lib/shell/transport/parts.js'
import { FrameReader } from '../../../lib/shell/wire/frame.js'
import { prove } from '../../../lib/shell/tls/proofs.js'
import { memberOf } from './support.js'

const ANY_VERSION = { protocol: Infinity, oldestProtocol: 0 }
const FRAME_BYTES_MAX = 1 << 25
const WELCOME = Buffer.from(encodeWelcome())

/** One socket, with its received frames and its end. */
export class Wire {
  readonly socket: Socket
  readonly frames: Uint8Array[] = []
  readonly ended: Promise<void>
  isEnded = false
  #sentParts = 0
  #wake: () => void = () => undefined

  constructor(socket: Socket) {
    this.socket = socket
    const frame = (bytes: Uint8Array): void => {
      this.frames.push(Uint8Array.from(bytes))
      this.#wake()
    }
    let reader: FrameReader | PartReader = new FrameReader(FRAME_BYTES_MAX, (bytes) => {
      frame(bytes)
      if (!WELCOME.equals(bytes)) return
      reader.stop()
      const ignored = { received: () => undefined, receipt: () => true, asked: () => undefined }
      reader = new PartReader(FRAME_BYTES_MAX, { frame, ...ignored })
    })
    socket.on('data', (chunk: Buffer) => {
      for (let at = 0; at < chunk.length;) at += reader.feed(chunk.subarray(at))
    })
    socket.on('error', () => undefined)
    this.ended = new Promise((resolve) => {
      socket.once('close', () => {
        this.isEnded = true
        this.#wake()
        resolve()
      })
    })
  }

  static open(path: string): Wire {
    return new Wire(connect(path))
  }

  /** Sends messages of a handshake. */
  write(...frames: Uint8Array[]): void {
    this.socket.write(Buffer.concat(frames.map(framed)))
  }

  /** Sends a frame on a link. */
  send(frame: Uint8Array): void {
    this.socket.write(this.partsOf(frame))
  }

  /** Returns the bytes of the next frame on a link. */
  partsOf(frame: Uint8Array): Buffer {
    const parts = splitIntoParts(frame)
    for (const [index, part] of parts.entries())
      sealPart(part, 1, index < parts.length - 1, this.#sentParts++)
    return Buffer.concat(parts.flatMap(({ header, content }) => [header, content]))
  }

  /** Resolves with the first message of that kind. */
  async message<K extends Handshake['kind']>(
    kind: K,
    isMeant: (message: Extract<Handshake, { kind: K }>) => boolean = () => true,
  ): Promise<Extract<Handshake, { kind: K }>> {
    for (;;) {
      for (const frame of this.frames) {
        const message = decodeHandshake(frame, ANY_VERSION)
        if (message.kind !== kind) continue
        const found = message as Extract<Handshake, { kind: K }>
        if (isMeant(found)) return found
      }
      if (this.isEnded) throw new Error(`the socket ended before a ${kind}`)
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }
}

export interface FakePair {
  /** The socket that the fake peer has opened. It writes to this one. */
  readonly own: Wire
  /** The socket that the transport has opened. The transport writes to this one. */
  readonly theirs: Wire
}

export class FakePeer {
  readonly member: Member
  readonly secret: Uint8Array
  readonly #targetPath: string
  readonly #server: Server
  readonly #wires: Wire[] = []
  readonly #accepted: Wire[] = []
  #wake: () => void = () => undefined
  #dials = 0

  private constructor(path: string, targetPath: string, member: Member, secret: Uint8Array) {
    this.#targetPath = targetPath
    this.member = member
    this.secret = secret
    this.#server = createServer((socket) => {
      const wire = new Wire(socket)
      this.#wires.push(wire)
      this.#accepted.push(wire)
      this.#dials += 1
      this.#wake()
    })
    this.#server.listen(path)
  }

  static create(options: {
    path: string
    targetPath: string
    member?: Member
    secret?: Uint8Array
  }): FakePeer {
    const { path, targetPath, member = memberOf(2), secret = new Uint8Array(0) } = options
    return new FakePeer(path, targetPath, member, secret)
  }

  /** The number of sockets that the transport has opened to this peer. */
  get dials(): number {
    return this.#dials
  }

  /** Resolves with the next socket that the transport opens to this peer. */
  async accept(): Promise<Wire> {
    for (;;) {
      const wire = this.#accepted.shift()
      if (wire !== undefined && !wire.isEnded) return wire
      if (wire !== undefined) continue
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
  }

  open(): Wire {
    const wire = Wire.open(this.#targetPath)
    this.#wires.push(wire)
    return wire
  }

  hello(
    changes: Partial<Pick<Hello, 'member' | 'nonce' | 'answers'>> = {},
    secret: Uint8Array = this.secret,
  ): Uint8Array {
    const said = { member: this.member, nonce: randomBytes(16), answers: undefined, ...changes }
    return encodeHello(said, secret)
  }

  answerTo(other: Hello, ownHello: Uint8Array): Uint8Array {
    return encodeAnswer(other.nonce, prove(this.secret, ownHello, other.bytes))
  }

  /** Makes a complete correct handshake. */
  async pair(member: Member = this.member): Promise<FakePair> {
    const own = this.open()
    const hello = this.hello({ member })
    own.write(hello)
    const theirs = await this.accept()
    own.write(this.answerTo(await theirs.message('hello'), hello))
    const { nonce } = decodeHandshake(hello, ANY_VERSION) as Hello
    await theirs.message('answer', (answer) => Buffer.compare(answer.nonce, nonce) === 0)
    own.write(encodeWelcome())
    await theirs.message('welcome')
    return { own, theirs }
  }

  async close(): Promise<void> {
    for (const wire of this.#wires) wire.socket.destroy()
    await new Promise<void>((resolve) => {
      this.#server.close(() => resolve())
    })
  }
}

export function framed(frame: Uint8Array): Buffer {
  return Buffer.concat([lengthOf(frame.length), frame])
}

export function lengthOf(length: number): Buffer {
  const header = Buffer.alloc(4)
  header.writeUInt32BE(length)
  return header
}
