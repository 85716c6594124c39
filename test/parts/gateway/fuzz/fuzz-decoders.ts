/**
 * Decodes random bytes. The result must be a JuteError, or a record that is the same after encoding
 * and decoding it again. No sockets or gateway are used.
 */
import { Random } from '../../../../lib/core/base/random.js'
import {
  decodeConnectRequest,
  decodeConnectResponse,
  encodeConnectRequest,
  encodeConnectResponse,
} from '../../../../lib/shell/jute/connect.js'
import { FrameSplitter } from '../../../../lib/shell/jute/frames.js'
import { JuteError } from '../../../../lib/shell/jute/jute-error.js'
import {
  decodeNotification,
  decodeReply,
  writeNotification,
} from '../../../../lib/shell/jute/replies.js'
import { decodeRequest } from '../../../../lib/shell/jute/requests.js'
import { JuteWriter } from '../../../../lib/shell/jute/writer.js'
import { encodeReply, encodeRequest } from '../../jute/encode.js'
import {
  bytesOf,
  CONNECT_REQUESTS,
  CONNECT_RESPONSES,
  NOTIFICATIONS,
  REPLIES,
  REQUESTS,
} from '../../jute/jute-samples.js'
import { framed, mutated, randomBytes } from './mutations.js'

export interface DecoderTotals {
  readonly cases: number
  readonly refused: number
}

interface Target {
  readonly sample: Buffer
  /**
   * Decodes a frame and encodes the result again, with the frame's length.
   *
   * @throws JuteError
   */
  readonly again: (frame: Uint8Array) => Uint8Array
}

const TARGETS: readonly Target[] = [
  ...REQUESTS.map(({ bytes }) => ({ sample: bytesOf(bytes), again: requestAgain })),
  ...REPLIES.map(({ bytes, kind }) => ({
    sample: bytesOf(bytes),
    again: (frame: Uint8Array) => {
      const reply = decodeReply(frame, kind)
      return encodeReply(reply, reply.body)
    },
  })),
  ...NOTIFICATIONS.map(({ bytes }) => ({ sample: bytesOf(bytes), again: notificationAgain })),
  ...CONNECT_REQUESTS.map(({ bytes }) => ({
    sample: bytesOf(bytes),
    again: (frame: Uint8Array) => encodeConnectRequest(decodeConnectRequest(frame)),
  })),
  ...CONNECT_RESPONSES.map(({ bytes }) => ({
    sample: bytesOf(bytes),
    again: (frame: Uint8Array) => encodeConnectResponse(decodeConnectResponse(frame)),
  })),
]

/** @throws Error for any error that is not a JuteError, with the bytes that caused it. */
export function fuzzDecoders(seed: number, cases: number): DecoderTotals {
  const random = new Random(seed)
  let refused = 0
  for (let index = 0; index < cases; index++) {
    const target = random.pick(TARGETS)
    const isRandom = random.chance(0.1)
    const frame = isRandom
      ? randomBytes(random, random.integer(60))
      : mutated(random, target.sample)
    try {
      if (!isStable(target, frame)) refused += 1
      if (index % 8 === 0) cutUp(random, frame)
    } catch (error) {
      throw new Error(`seed ${seed}, case ${index}: ${frame.toString('hex')}`, { cause: error })
    }
  }
  return { cases, refused }
}

/**
 * Checks that a decoded record is the same after encoding and decoding it again.
 *
 * @returns false if the frame was refused.
 */
function isStable(target: Target, frame: Uint8Array): boolean {
  let once: Uint8Array
  try {
    once = target.again(frame)
  } catch (error) {
    if (error instanceof JuteError) return false
    throw error
  }
  const twice = target.again(once.subarray(4))
  if (Buffer.compare(once, twice) !== 0) throw new Error('the record is another when read again')
  return true
}

/** Checks that a stream gives the same frames wherever it is cut. */
function cutUp(random: Random, frame: Uint8Array): void {
  const stream = random.chance(0.5) ? Buffer.concat([framed(frame), framed(frame)]) : frame
  const whole = framesOf([stream])
  const cut = random.integer(stream.length + 1)
  const cutTwice = framesOf([stream.subarray(0, cut), stream.subarray(cut)])
  if (whole !== cutTwice) throw new Error(`cut at ${cut}, a stream has other frames`)
}

function framesOf(chunks: readonly Uint8Array[]): string {
  const splitter = new FrameSplitter()
  const frames: string[] = []
  try {
    for (const chunk of chunks) {
      splitter.push(chunk)
      for (let frame = splitter.next(); frame !== undefined; frame = splitter.next()) {
        frames.push(Buffer.from(frame).toString('hex'))
      }
    }
  } catch (error) {
    if (!(error instanceof JuteError)) throw error
    frames.push(error.code)
  }
  return frames.join(' ')
}

function requestAgain(frame: Uint8Array): Uint8Array {
  const { xid, request } = decodeRequest(frame)
  return encodeRequest(xid, request)
}

function notificationAgain(frame: Uint8Array): Uint8Array {
  const writer = new JuteWriter()
  writeNotification(writer, decodeNotification(frame))
  return writer.take()
}
