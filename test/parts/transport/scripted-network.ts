/**
 * Runs a `SocketTransport` in virtual time, on sockets that never reach the operating system. The
 * test plays the other members. It must be serial.
 */
import { FakeProcess, replace } from '../../fake-process.js'
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { Server, Socket } from 'node:net'
import type { ExecutionContext } from 'ava'
import type { Member } from '../../../lib/core/protocol/member.js'
import {
  clearInterval,
  clearTimeout,
  setInterval,
  setTimeout,
} from '../../../lib/shell/time/real-time.js'
import { prove } from '../../../lib/shell/tls/proofs.js'
import * as handshake from '../../../lib/shell/transport/handshake.js'
import { SocketTransport } from '../../../lib/shell/transport/socket-transport.js'
import type { SocketTransportOptions } from '../../../lib/shell/transport/socket-transport.js'
import { framed } from './fake-peer.js'
import { memberOf } from './support.js'

export const NO_SECRET = new Uint8Array(0)
/** These follow a `FakeProcess`. The transport uses the global ones. */
const TIMERS = { setTimeout, setInterval, clearTimeout, clearInterval }

/** `written` has the bytes that the transport has written. */
export type Scripted = Socket & { written: Buffer; host: string }

/** Replica 1, with peer 2 at the host `b`. `news` returns the events since its last call. */
export async function scripted(t: ExecutionContext, options: Partial<SocketTransportOptions> = {}) {
  const clock = new FakeProcess(t)
  for (const [name, fake] of Object.entries(TIMERS)) replace(t, globalThis, name, fake)
  replace(t, performance, 'now', () => clock.now)
  // The jitter halves each pause between two dials.
  t.teardown(syncBuiltinESMExports)
  replace(t, crypto, 'randomInt', (least: number) => least)
  syncBuiltinESMExports()
  const detach = (socket: Socket, host: string): Scripted => {
    const made = Object.assign(socket, { written: Buffer.of(), host })
    const write = (chunk: Buffer | string, _: unknown, done: () => void): void => {
      made.written = Buffer.concat([made.written, Buffer.from(chunk)])
      done()
    }
    Object.assign(made, { _write: write, _writev: null, _read: () => undefined })
    return made
  }
  const dials: Scripted[] = []
  const servers: Server[] = []
  replace(t, Socket.prototype, 'connect', function (this: Socket, [to]: [{ host: string }]) {
    dials.push(detach(this, to.host))
    return this
  })
  replace(t, Server.prototype, 'listen', function (this: Server, _: object, done: () => void) {
    servers.push(this)
    queueMicrotask(done)
    return this
  })
  const lines: string[] = []
  const transport = new SocketTransport({
    identity: () => memberOf(1),
    accept: () => undefined,
    listen: 'tcp://localhost:1',
    peers: new Map([[2, 'tcp://b:1']]),
    insecure: true,
    ...options,
  })
  t.teardown(() => clock.msOf(transport.close()).then(() => undefined))
  await transport.start({
    up: ({ peer }) => lines.push(`up ${peer.replicaId}`),
    down: ({ peer }, reason) => lines.push(`down ${peer.replicaId}: ${reason}`),
    frame: () => lines.push('frame'),
    heard: () => lines.push('heard'),
    refused: (refusal, detail) => lines.push(`${refusal}: ${detail}`),
  })
  await clock.advance()

  const send = async (socket: Socket, ...frames: Uint8Array[]): Promise<void> => {
    for (const frame of frames) socket.push(framed(frame))
    await clock.advance()
  }
  /** Opens a socket to the transport. */
  const open = (value = '::ffff:192.0.2.1'): Scripted => {
    const socket = Object.defineProperty(detach(new Socket(), value), 'remoteAddress', { value })
    servers.at(-1)?.emit('connection', socket)
    return socket
  }
  /** Lets the latest dial succeed, and returns it with its HELLO. */
  const pickUp = async () => {
    const dial = dials.at(-1)!
    if (dial.written.length === 0) dial.emit('connect')
    await clock.advance()
    const frame = dial.written.subarray(4, 4 + dial.written.readUInt32BE())
    return { dial, ...(handshake.decodeHandshake(frame, memberOf(1)) as handshake.Hello) }
  }
  /** Opens a socket with a HELLO, and waits for the shortest delay between two dials. */
  const greet = async (member: Member, answers?: Uint8Array, from?: string) => {
    const [own, nonce] = [open(from), crypto.randomBytes(16)]
    const hello = handshake.encodeHello({ member, nonce, answers }, NO_SECRET)
    await send(own, hello)
    await clock.advance(20)
    return { own, hello, nonce }
  }
  const link = async (member: Member = memberOf(2)) => {
    const { own, hello } = await greet(member)
    const { dial, nonce, bytes } = await pickUp()
    const answer = handshake.encodeAnswer(nonce, prove(NO_SECRET, hello, bytes))
    await send(own, answer, handshake.encodeWelcome())
    return { own, dial }
  }
  return { clock, transport, dials, news: () => lines.splice(0), send, open, pickUp, greet, link }
}
