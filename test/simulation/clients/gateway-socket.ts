/**
 * The gateway's end of a simulated connection. It has the methods of a socket that a gateway uses.
 */
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import type { Pipe } from './pipe.js'

type Output = Pick<Pipe, 'write' | 'end'>

export class GatewaySocket extends EventEmitter {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort = 1
  readonly writableLength = 0
  readonly #output: Output
  /** Runs a callback in a later tick of the gateway's thread. */
  readonly #later: (run: () => void) => void
  readonly #unread: (Uint8Array | undefined)[] = []
  #isPaused = false
  #isClosed = false

  constructor(output: Output, later: (run: () => void) => void) {
    super()
    this.#output = output
    this.#later = later
  }

  get asSocket(): Socket {
    return this as EventEmitter as Socket
  }

  /** Called in the gateway's thread with each chunk, and with `undefined` for the end. */
  receive(chunk: Uint8Array | undefined): void {
    this.#unread.push(chunk)
    this.#read()
  }

  setNoDelay(): void {
    // A pipe sends at once.
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    if (this.#unread.length > 0) this.#later(() => this.#read())
  }

  write(bytes: Uint8Array, done: () => void): void {
    this.#output.write(bytes)
    done()
  }

  end(): void {
    this.#output.end()
  }

  destroy(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#output.end()
    this.#later(() => this.emit('close'))
  }

  #read(): void {
    while (!this.#isPaused && !this.#isClosed && this.#unread.length > 0) {
      const chunk = this.#unread.shift()
      if (chunk === undefined) this.destroy()
      else this.emit('data', chunk)
    }
  }
}
