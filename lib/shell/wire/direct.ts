/**
 * Encodes the messages of a direct link (core/replica/direct-link.ts). A frame is a length of four
 * bytes and a batch. Both ends must have the same protocol version.
 */
import { Buffer } from 'node:buffer'
import { FRAME_BYTES_MAX } from '../../core/base/limits.js'
import type { SessionRequest } from '../../core/protocol/request.js'
import type { DirectBatch, DirectReply } from '../../core/replica/direct-link.js'
import { BatchWriter, readBatch } from './batch.js'
import type { BatchFormat } from './batch.js'
import { readEntries, writeEntries } from './entry.js'
import { countOf, unexpected, zxidOf } from './field.js'
import { readRequests, writeRequests } from './request.js'
import { decodePart } from './txn.js'
import { checkProposed } from './zab-message.js'

const LENGTH_BYTES = 4
const BATCH = 1
const OPENED = 1
const TXNS = 2
const SYNCED = 3
/** The rounds of a View count from 1. */
const NO_ROUND = 0

/** The format of one direction. */
export class DirectFrames<M> {
  readonly #format: BatchFormat<M>
  readonly #writer: BatchWriter<M>

  constructor(format: BatchFormat<M>) {
    this.#format = format
    this.#writer = new BatchWriter(format)
  }

  encode(messages: readonly M[]): Buffer {
    this.#writer.reset()
    for (const message of messages) this.#writer.add(message)
    const batch = this.#writer.take()
    const frame = Buffer.allocUnsafe(LENGTH_BYTES + batch.length)
    frame.writeUInt32LE(batch.length)
    frame.set(batch, LENGTH_BYTES)
    return frame
  }

  /**
   * Returns a function that takes the chunks of one connection, and returns the messages that each
   * completes. It throws a `WireError` for invalid bytes.
   *
   * @param onFrame Gets the bytes of each valid frame, and must not keep them.
   */
  decoder(onFrame?: (frame: Uint8Array) => void): (chunk: Buffer) => M[] {
    let rest: Buffer | undefined
    return (chunk) => {
      const bytes = rest === undefined ? chunk : Buffer.concat([rest, chunk])
      const messages: M[] = []
      let at = 0
      while (at + LENGTH_BYTES <= bytes.length) {
        const length = bytes.readUInt32LE(at)
        if (length > FRAME_BYTES_MAX)
          throw unexpected(`a frame of at most ${FRAME_BYTES_MAX} bytes`, length)
        if (at + LENGTH_BYTES + length > bytes.length) break
        const batch = new Uint8Array(bytes.buffer, bytes.byteOffset + at + LENGTH_BYTES, length)
        for (const message of readBatch(batch, this.#format)) messages.push(message)
        onFrame?.(bytes.subarray(at, at + LENGTH_BYTES + length))
        at += LENGTH_BYTES + length
      }
      rest = at < bytes.length ? Buffer.from(bytes.subarray(at)) : undefined
      return messages
    }
  }
}

export const DIRECT_BATCHES: DirectFrames<DirectBatch> = new DirectFrames({
  write(to, { position, requests, round }) {
    to.variant(BATCH, 4)
    to.number(position)
    to.number(round ?? NO_ROUND)
    writeRequests(to, requests)
  },
  read(from) {
    if (!from.takesVariant(BATCH, 4)) throw unexpected('a batch of a View', from.value())
    const position = zxidOf(from.number())
    const round = countOf(from.number())
    const requests = readRequests(from)
    if (!requests.every((one): one is SessionRequest => one.kind === 'request'))
      throw unexpected('requests of open sessions', 'createSession')
    return { position, requests, round: round === NO_ROUND ? undefined : round }
  },
})

export const DIRECT_REPLIES: DirectFrames<DirectReply> = new DirectFrames({
  write(to, reply) {
    if (reply.kind === 'txns') {
      to.variant(TXNS, 2)
      writeEntries(to, reply.entries)
    } else if (reply.kind === 'synced') {
      to.variant(SYNCED, 3)
      to.number(reply.round)
      to.number(reply.zxid)
    } else to.variant(OPENED, 1)
  },
  read(from) {
    if (from.takesVariant(TXNS, 2))
      return { kind: 'txns', entries: checkProposed(readEntries(from, decodePart)) }
    if (from.takesVariant(SYNCED, 3))
      return { kind: 'synced', round: countOf(from.number()), zxid: zxidOf(from.number()) }
    if (from.takesVariant(OPENED, 1)) return { kind: 'opened' }
    throw unexpected('a reply of the leader', from.value())
  },
})
