/**
 * Random frames that a faulty or hostile client may send, and their expected effects on the
 * connection.
 */
import type { Random } from '../../../../lib/core/base/random.js'
import { JuteError } from '../../../../lib/shell/jute/jute-error.js'
import { XID } from '../../../../lib/shell/jute/opcodes.js'
import { decodeRequest } from '../../../../lib/shell/jute/requests.js'
import { bytesOf, CONNECT_REQUESTS, REQUESTS, UNKNOWN_REQUESTS } from '../../jute/jute-samples.js'
import { framed, mutated, randomBytes } from './mutations.js'

/**
 * The expected effect of a frame.
 *
 * - `answered`: there is one answer with the frame's xid, in order.
 * - `ends`: the frame is refused, and the connection ends.
 * - `parts`: the frame is answered, and then the connection ends. The client has asked for the end,
 *   or for something that does not exist.
 */
export type Fate = 'answered' | 'ends' | 'parts'

/** The xids of watch events, and of answers that may overtake others. */
export const XIDS_OUT_OF_ORDER: ReadonlySet<number> = new Set([-1, -4])

/**
 * Returns the xids that the answers to these frames must have, in order. As in ZooKeeper, a ping is
 * always answered with the xid of pings.
 */
export function xidsInOrder(frames: readonly Uint8Array[]): number[] {
  return frames
    .map((frame) => decodeRequest(frame))
    .map(({ xid, request }) => (request.kind === 'ping' ? XID.ping : xid))
    .filter((xid) => !XIDS_OUT_OF_ORDER.has(xid))
}

const SAMPLES = [...REQUESTS, ...UNKNOWN_REQUESTS].map(({ bytes }) => bytesOf(bytes))
const GREETINGS = CONNECT_REQUESTS.map(({ bytes }) => bytesOf(bytes))
const WORDS = [
  'ruok',
  'srvr',
  'stat',
  'mntr',
  'cons',
  'dump',
  'wchs',
  'isro',
  'conf',
  'envi',
  'abcd',
]

export function fateOf(frame: Uint8Array): Fate {
  try {
    const { xid, request } = decodeRequest(frame)
    switch (request.kind) {
      case 'auth':
        return request.scheme === 'digest' && xid === -4 ? 'answered' : 'parts'
      case 'closeSession':
      case 'sasl':
      case 'unknown':
        return 'parts'
      default:
        return 'answered'
    }
  } catch (error) {
    if (error instanceof JuteError) return 'ends'
    throw error
  }
}

/**
 * Returns a frame that is answered: a correct request, a damaged one that is still valid, or an
 * earlier one.
 */
export function answeredFrame(random: Random, before: readonly Buffer[]): Buffer {
  for (;;) {
    const frame = candidate(random, before)
    if (fateOf(frame) === 'answered') return frame
  }
}

/** Returns a frame that ends the connection. */
export function endingFrame(random: Random): Buffer {
  for (;;) {
    const isRandom = random.chance(0.15)
    const frame = isRandom
      ? randomBytes(random, random.integer(40))
      : mutated(random, random.pick(SAMPLES))
    if (fateOf(frame) === 'ends') return frame
  }
}

export function partingFrame(random: Random): Buffer {
  for (;;) {
    const frame = random.pick(SAMPLES)
    if (fateOf(frame) === 'parts') return frame
  }
}

/** Returns random bytes in place of a connect request. The length before them may be wrong. */
export function noise(random: Random): Buffer {
  switch (random.integer(6)) {
    case 0:
      return randomBytes(random, 1 + random.integer(200))
    case 1:
      return Buffer.from(random.pick(WORDS) + (random.chance(0.5) ? '\n' : 'xyz'))
    case 2:
      return framed(random.pick(SAMPLES))
    case 3:
      return random.chance(0.5) ? excessiveLength(random) : largestLength(random)
    case 4: {
      const length = Buffer.alloc(4)
      length.writeInt32BE(random.integer(2000))
      return Buffer.concat([length, randomBytes(random, random.integer(200))])
    }
    default:
      return framed(mutated(random, random.pick(GREETINGS)))
  }
}

/** Returns a length over the limit, and the beginning of such a frame. */
export function excessiveLength(random: Random): Buffer {
  return announced(random, random.pick([0x10_0000, 2 ** 31 - 1, -1, -(2 ** 31), 0x6162_6364]))
}

/** Returns the greatest valid length, and the beginning of such a frame. */
export function largestLength(random: Random): Buffer {
  return announced(random, 0xf_ffff)
}

function announced(random: Random, bytes: number): Buffer {
  const length = Buffer.alloc(4)
  length.writeInt32BE(bytes)
  return Buffer.concat([length, randomBytes(random, random.integer(50))])
}

/** Cuts a stream into random pieces. */
export function pieces(random: Random, stream: Buffer): Buffer[] {
  const parts: Buffer[] = []
  let at = 0
  while (at < stream.length) {
    const length = 1 + random.integer(random.chance(0.2) ? 3 : stream.length)
    parts.push(stream.subarray(at, at + length))
    at += length
  }
  return parts
}

function candidate(random: Random, before: readonly Buffer[]): Buffer {
  const dice = random.next()
  if (dice < 0.3) return random.pick(SAMPLES)
  if (dice < 0.4 && before.length > 0) return random.pick(before)
  return mutated(random, random.pick(SAMPLES))
}
