/** A TCP proxy between two members. While enabled, it flips random bits. */
import { connect, createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import type { Random } from '../../../lib/core/base/random.js'

/** One in this many chunks gets a flipped bit. */
const CHUNKS_PER_FLIP = 60

export class FlippingLine {
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  readonly #random: Random
  isFlipping = false
  flips = 0

  /** Listens on `port` and passes everything on to `to`, both on loopback. */
  static async open(port: number, to: number, random: Random): Promise<FlippingLine> {
    const line = new FlippingLine(to, random)
    await new Promise<void>((resolve, reject) => {
      line.#server.once('error', reject)
      line.#server.listen({ port, host: '127.0.0.1', exclusive: true }, resolve)
    })
    return line
  }

  private constructor(to: number, random: Random) {
    this.#random = random
    this.#server = createServer((from) => {
      const onwards = connect(to, '127.0.0.1')
      this.#pass(from, onwards)
      this.#pass(onwards, from)
    })
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve))
    for (const socket of this.#sockets) socket.destroy()
    await closed
  }

  #pass(from: Socket, to: Socket): void {
    this.#sockets.add(from)
    from.on('data', (bytes) => {
      this.#spoil(bytes)
      to.write(bytes)
    })
    from.on('error', () => to.destroy())
    from.on('close', () => {
      this.#sockets.delete(from)
      to.destroy()
    })
  }

  #spoil(bytes: Buffer): void {
    if (!this.isFlipping || this.#random.integer(CHUNKS_PER_FLIP) > 0) return
    const at = this.#random.integer(bytes.length)
    bytes[at] = bytes[at]! ^ (1 << this.#random.integer(8))
    this.flips += 1
  }
}
