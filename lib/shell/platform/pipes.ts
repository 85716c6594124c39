/**
 * Named pipes, which replace Unix sockets on Windows. A pipe has no file and no mode: every user
 * can open it, and can take its name once its listener has died. So the socket's file is a regular
 * file that contains the pipe's random name, a secret and the listener's pid.
 *
 * Each connection begins with mutual authentication (tls/proofs.ts). The dialler sends a nonce with
 * its HMAC, and the listener answers with an HMAC of that message. Neither sends or accepts
 * anything else before the other's proof. Each listener has its own secret, so whoever takes over a
 * dead pipe's name cannot use the received bytes to open another pipe.
 */
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { PROOF_BYTES, isSame, prove, seal } from '../tls/proofs.js'
import type { Endpoint } from './endpoint.js'
import { readText } from './files.js'
import { isKnownPid } from './processes.js'
import { codeOf } from '../../core/base/kind.js'

const PREFIX = '\\\\.\\pipe\\vivarium-'
const FILE = /^([\da-f]{32}) ([\da-f]{32}) ([1-9]\d{0,9})\n$/
const RANDOM_BYTES = 16
/** Beyond this number, the oldest unauthenticated connection is closed. */
const UNPROVED_MAX = 256

const randomText = (): string => randomBytes(RANDOM_BYTES).toString('hex')

/** Writes the file of a new pipe. */
export function createPipe(path: string): Endpoint {
  const [id, secret] = [randomText(), randomText()]
  writeFileSync(path, `${id} ${secret} ${process.pid}\n`, { flag: 'wx' })
  return new Pipe(id, secret)
}

/**
 * Returns the pipe that the file names. If its process is gone, returns a pipe on which nobody
 * listens.
 *
 * @throws If the file exists, but cannot be read.
 */
export function pipeAt(path: string): Endpoint {
  try {
    const [, id, secret, pid] = FILE.exec(readText(path)) ?? []
    if (id !== undefined && isKnownPid(Number(pid))) return new Pipe(id, secret!)
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error
  }
  return absentPipe()
}

export function absentPipe(): Endpoint {
  return new Pipe(randomText(), randomText())
}

class Pipe implements Endpoint {
  readonly name: string
  readonly #secret: Buffer
  readonly #unproved = new Set<Socket>()

  constructor(id: string, secret: string) {
    this.name = PREFIX + id
    this.#secret = Buffer.from(secret)
  }

  onAccepted(socket: Socket, admit: () => void): void {
    const unproved = this.#unproved.add(socket)
    if (unproved.size > UNPROVED_MAX) {
      const [oldest] = unproved
      unproved.delete(oldest!.destroy())
    }
    socket.on('error', () => undefined).once('close', () => unproved.delete(socket))
    takeHead(socket, RANDOM_BYTES + PROOF_BYTES, (hello) => {
      if (!isSame(hello, this.#hello(hello.subarray(0, RANDOM_BYTES)))) return void socket.destroy()
      unproved.delete(socket)
      socket.write(this.#answer(hello))
      admit()
    })
  }

  close(): void {
    for (const socket of this.#unproved) socket.destroy()
  }

  onDialled(socket: Socket, onOpen?: () => void): void {
    const hello = this.#hello(randomBytes(RANDOM_BYTES))
    socket.write(hello)
    socket.cork()
    takeHead(socket, PROOF_BYTES, (answer) => {
      if (!isSame(answer, this.#answer(hello)))
        return void socket.destroy(new Error(`the listener of ${this.name} lacks its secret`))
      socket.uncork()
      onOpen?.()
    })
  }

  #hello(nonce: Buffer): Buffer {
    return Buffer.concat([nonce, seal(this.#secret, nonce)])
  }

  #answer(hello: Buffer): Uint8Array {
    return prove(this.#secret, Buffer.from(this.name), hello)
  }
}

/**
 * Takes the first bytes of a socket, before its listeners see them. If the stream ends earlier,
 * destroys the socket with its unsent writes.
 */
function takeHead(socket: Socket, bytes: number, onHead: (head: Buffer) => void): void {
  const push = socket.push.bind(socket)
  let received = Buffer.alloc(0)
  socket.push = (chunk: Buffer | null): boolean => {
    if (chunk === null) socket.destroy()
    else received = Buffer.concat([received, chunk])
    if (received.length < bytes) return true
    socket.push = push
    onHead(received.subarray(0, bytes))
    return socket.destroyed || received.length === bytes || push(received.subarray(bytes))
  }
}
