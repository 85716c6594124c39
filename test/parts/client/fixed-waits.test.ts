/** How long a client waits for and between its attempts to connect, and which sizes it probes. */
import test from 'ava'
import { Link } from '../../../lib/client/link/link.js'
import type { ChannelListener } from '../../../lib/client/link/network.js'
import { ServerBuffer } from '../../../lib/client/link/server-buffer.js'
import { ServerRotation } from '../../../lib/client/link/server-rotation.js'
import { encodeConnectResponse } from '../../../lib/shell/jute/connect.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import { answerToHello } from '../gateway/scripted-server.js'

/** Options whose names are never resolved. `fire` runs the newest timer, and returns its delay. */
function unresolved(count: number) {
  let timer = { delayMs: 0, run: () => {} }
  const clock = {
    setTimer: (delayMs: number, run: () => void) => (timer = { delayMs, run }),
    clearTimer: () => {},
  }
  const servers = Array.from({ length: count }, () => ({ name: 'a', host: 'a', port: 1 }))
  const fire = (): number => {
    const { delayMs, run } = timer
    run()
    return delayMs
  }
  return { options: { servers, clock, network: { resolve: () => {} } }, fire }
}

test('the session timeout and the number of servers give a fixed time for a first attempt', (t) => {
  for (const [sessionTimeoutMs, count, attemptMs] of [
    [4000, 1, 2000],
    [10_001, 3, 2501],
    [30_000, 5, 6000],
    [30_000, 40, 2000],
  ] as const) {
    const { options, fire } = unresolved(count)
    void new Link({ ...options, sessionTimeoutMs } as never, {} as never)
    t.deepEqual([fire(), fire()], [0, attemptMs])
  }
})

test('the pauses between rounds double up to a tenth of the session timeout, or a second', (t) => {
  for (const [timeoutMs, count, random, pausesMs] of [
    [30_000, 1, 0, [0, 50, 100, 200, 400, 800, 1000]],
    [3000, 1, 0, [0, 50, 100, 200, 300, 300, 300]],
    [3000, 1, 0.5, [0, 38, 75, 150, 225, 225, 225]],
    [3000, 2, 0, [0, 0, 50, 0, 100, 0, 200]],
  ] as const) {
    const { options, fire } = unresolved(count)
    const rotation = new ServerRotation({ ...options, random: { next: () => random } } as never, {
      onTarget: () => {},
      onUnresolved: () => {},
    })
    for (const pauseMs of pausesMs) {
      rotation.next(timeoutMs, 7)
      t.deepEqual([fire(), fire()], [pauseMs, 7])
    }
  }
})

/** A server that takes paths up to that length, and notes the length of each one. */
function networkOf(pathBytesMax: number, lengths: number[]): object {
  const password = new Uint8Array(16)
  const session = { protocolVersion: 0, timeoutMs: 9000, sessionId: 1, password, readOnly: false }
  const dial = (_: unknown, listener: ChannelListener) => {
    let isGreeted = false
    const answer = (frame: Buffer): void => {
      if (!isGreeted) {
        isGreeted = true
        return listener.onData(encodeConnectResponse(session))
      }
      const hello = answerToHello(decodeRequest(frame.subarray(4)))
      if (hello !== undefined) return listener.onData(hello)
      const isExists = frame.readInt32BE(8) === 3
      if (isExists) lengths.push(frame.readInt32BE(12))
      if (isExists && lengths.at(-1)! > pathBytesMax) return listener.onClose(undefined)
      // A reply with the xid of the request, and NO_NODE for an `exists`.
      const reply = Buffer.alloc(20)
      reply.writeInt32BE(16)
      frame.copy(reply, 4, 4, 8)
      reply.writeInt32BE(isExists ? -101 : 0, 16)
      listener.onData(reply)
    }
    queueMicrotask(() => listener.onOpen())
    const write = (bytes: Uint8Array): void => {
      for (let rest = Buffer.from(bytes); rest.length > 0;) {
        const frame = rest.subarray(0, 4 + rest.readInt32BE())
        rest = rest.subarray(frame.length)
        queueMicrotask(() => answer(frame))
      }
    }
    return { write, destroy: () => {} }
  }
  return { dial, resolve: (host: string, done: (found: string[]) => void) => done([host]) }
}

test("a server's buffer is probed with the wanted size, then by doubling and bisection", async (t) => {
  const lengths: number[] = []
  let now = 0
  const clock = {
    mono: () => now,
    wall: () => now,
    setTimer: (delayMs: number, run: () => void) => delayMs < 1000 && queueMicrotask(run),
    clearTimer: () => {},
  }
  const network = networkOf(350, lengths)
  const options = { ...unresolved(1).options, clock, network, sessionTimeoutMs: 9000 }
  const buffer = new ServerBuffer({
    requestBytesMax: 90,
    optionsForSameServer: () => options,
  } as never)
  for (let round = 0; round < 6; round++) await buffer.probe(100)
  t.deepEqual([lengths, buffer.bytes], [[100, 200, 400, 300, 350, 375], 350])
  now = 59_999
  t.is(buffer.probe(375), undefined)
  now = 60_000
  await buffer.probe(375)
  t.is(lengths.at(-1), 700)
})
