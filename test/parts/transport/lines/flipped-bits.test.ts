/**
 * A line that sometimes flips a bit. The link ends and is dialled again, and no wrong data is
 * delivered.
 */
import { createHash } from 'node:crypto'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { join } from 'node:path'
import { Random } from '../../../../lib/core/base/random.js'
import { SocketTransport } from '../../../../lib/shell/transport/socket-transport.js'
import type { Lane } from '../../../../lib/shell/transport/transport.js'
import { Recorder, memberOf, temporaryDirectory } from '../support.js'
import { onUnix } from '../../../systems.js'

const ROUNDS = 25
const HASH_BYTES = 20

/** Forwards all bytes, and flips one bit when the test requests it. */
class Line {
  /** The number of bytes before the flipped one. */
  flipAfter = Infinity
  readonly #random: Random
  readonly #server: Server
  readonly #sockets = new Set<Socket>()

  constructor(from: string, to: string, random: Random) {
    this.#random = random
    this.#server = createServer((socket) => {
      const out = connect(to)
      for (const [end, other] of [
        [socket, out],
        [out, socket],
      ] as const) {
        this.#sockets.add(end)
        end.on('error', () => undefined)
        end.on('close', () => other.destroy())
      }
      socket.on('data', (chunk: Buffer) => void out.write(this.#pass(chunk)))
    })
    this.#server.listen(from)
  }

  close(): void {
    this.#server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #pass(chunk: Buffer): Buffer {
    if (this.flipAfter < chunk.length) {
      chunk[this.flipAfter]! ^= 1 << this.#random.integer(8)
      this.flipAfter = Infinity
    }
    this.flipAfter -= chunk.length
    return chunk
  }
}

/** Returns a frame that contains a hash of its content. */
function frameOf(content: Buffer): Buffer {
  return Buffer.concat([createHash('sha1').update(content).digest(), content])
}

function isWhole(frame: Uint8Array): boolean {
  return frameOf(Buffer.from(frame.subarray(HASH_BYTES))).equals(frame)
}

onUnix('a flip of any bit in transit ends the link, and the next one continues', async (t) => {
  const random = new Random(5)
  const directory = temporaryDirectory()
  const path = (name: string): string => join(directory.path, name)
  const lines = [new Line(path('1-2'), path('2'), random), new Line(path('2-1'), path('1'), random)]
  const hosts = [new Recorder(), new Recorder()] as const
  let wrong = 0
  const transports = [1, 2].map((id, index) => {
    hosts[index]!.onFrame = (frame) => void (wrong += isWhole(frame) ? 0 : 1)
    return new SocketTransport({
      identity: () => memberOf(id),
      accept: () => undefined,
      listen: `unix:${path(String(id))}`,
      peers: new Map([[3 - id, `unix:${path(`${id}-${3 - id}`)}`]]),
    })
  })
  try {
    for (const [index, transport] of transports.entries()) await transport.start(hosts[index]!)
    for (let round = 1; round <= ROUNDS; round++) {
      const links = [await hosts[0].linkTo(2), await hosts[1].linkTo(1)]
      random.pick(lines).flipAfter = random.pick([1, 50, 1000, 100_000]) + random.integer(100)
      while (hosts.every((host) => host.of('down').length < round)) {
        const content = Buffer.alloc(random.pick([0, 30, 20_000]) + random.integer(30), round)
        for (const link of links) link.send(frameOf(content), random.integer(4) as Lane)
        await new Promise(setImmediate)
      }
      for (const host of hosts) await host.until(() => host.of('up').length > round)
    }
    t.is(wrong, 0)
    const refusals = hosts.flatMap((host) => host.refusals)
    t.deepEqual(refusals, Array(ROUNDS).fill('FRAME_DAMAGED'))
    for (const host of hosts) t.deepEqual(host.violations, [])
  } finally {
    for (const line of lines) line.close()
    for (const transport of transports) await transport.close()
    directory.remove()
  }
})
