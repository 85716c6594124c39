/**
 * Converts messages between members to frames and back. A frame holds the messages that are sent to
 * one peer together, in order.
 *
 * Decoding any bytes gives messages whose fields all have valid types and ranges, or a `WireError`,
 * which ends the peer's link. The meaning of a message is not checked here.
 */
import { Buffer } from 'node:buffer'
import { assert } from '../../core/base/assert.js'
import { FRAME_BYTES_MAX, SESSIONS_PER_VIEW_MAX } from '../../core/base/limits.js'
import { WATCH_KEYS } from '../../core/protocol/watch-keys.js'
import type { Message, SessionReport } from '../../core/replica/message.js'
import { BatchWriter, readBatch } from './batch.js'
import type { BatchFormat } from './batch.js'
import { list, optional, union } from './codec.js'
import type { Codec } from './codec.js'
import { readEntries, writeEntries } from './entry.js'
import {
  booleanOf,
  countOf,
  fieldsOf,
  finiteOf,
  nameOf,
  uint32Of,
  unexpected,
  zxidOf,
} from './field.js'
import { INCARNATION } from './identity.js'
import type { Reader } from './reader.js'
import { readRequests, writeRequests } from './request.js'
import { Slabs } from './slab.js'
import { SESSION, SNAPSHOT_TAIL, packZnodes, readKnownZnodes } from './snapshot.js'
import { decodeTxn } from './txn.js'
import type { Writer } from './writer.js'
import { ZAB_MESSAGES, checkProposed } from './zab-message.js'

/** Maximum number of sessions in one heartbeat report. A report covers all Views of a replica. */
const SESSIONS_PER_REPORT_MAX = 100 * SESSIONS_PER_VIEW_MAX

export const SESSION_REPORT: Codec<SessionReport> = list(
  {
    encode: (pair) => pair,
    decode: (value) => {
      const fields = fieldsOf(value, 2)
      return [zxidOf(fields[0]), countOf(fields[1])]
    },
  },
  SESSIONS_PER_REPORT_MAX,
)

export const WATCH_KEY_LIST: Codec<readonly number[]> = list((value) => {
  const key = countOf(value)
  if (key >= WATCH_KEYS) throw unexpected(`the key of a watch, below ${WATCH_KEYS}`, key)
  return key
}, WATCH_KEYS)

const FORWARD = 15
const SNAP_NODES = 18
const SESSIONS = list(SESSION)

/** The messages that `write` and `read` do not handle themselves. */
const OTHER = union<Exclude<Message, { readonly kind: 'forward' | 'snapNodes' }>>({
  ...ZAB_MESSAGES,
  report: [16, { sessions: SESSION_REPORT }],
  lease: [17, { sessions: SESSION_REPORT }],
  snapAck: [19, { slice: countOf }],
  snapEnd: [20, { tail: SNAPSHOT_TAIL }],
  divergence: [21, { zxid: zxidOf }],
  oldCopy: [22, { newest: INCARNATION }],
  watching: [24, { added: WATCH_KEY_LIST, removed: WATCH_KEY_LIST }],
  sync: [25, { number: countOf }],
  synced: [26, { number: countOf, zxid: zxidOf }],
  standing: [28, { zone: nameOf, mainId: uint32Of, startedAt: finiteOf, isLeaving: booleanOf }],
  verdict: [29, { isSettled: booleanOf, isReleased: booleanOf }],
  directLink: [31, { id: optional(countOf) }],
})

/**
 * A frame ends once it reaches this many bytes, so that the receiver can start on its messages
 * while later frames are still on their way.
 */
const FRAME_BYTES_WANTED = 512 * 1024

const [PROPOSAL] = ZAB_MESSAGES.proposal
const [ACK] = ZAB_MESSAGES.ack
const [COMMIT] = ZAB_MESSAGES.commit

/**
 * Encodes a message. Large and frequent kinds are written field by field, for speed. The flag
 * `isLarge` of a `forward` message is not sent.
 */
function write(to: Writer, message: Message): void {
  if (message.kind === 'proposal') {
    to.variant(PROPOSAL, 2)
    writeEntries(to, message.entries)
  } else if (message.kind === 'ack') {
    to.variant(ACK, 3)
    to.number(message.zxid)
    to.boolean(message.voter)
  } else if (message.kind === 'commit') {
    to.variant(COMMIT, 2)
    to.number(message.zxid)
  } else if (message.kind === 'forward') {
    to.variant(FORWARD, 2)
    writeRequests(to, message.requests)
  } else if (message.kind === 'snapNodes') {
    to.variant(SNAP_NODES, 4)
    to.number(message.slice)
    to.encoded(packZnodes(message.nodes))
    to.value(SESSIONS.encode(message.sessions))
  } else to.value(OTHER.encode(message))
}

function read(from: Reader): Message {
  if (from.takesVariant(PROPOSAL, 2))
    return { kind: 'proposal', entries: checkProposed(readEntries(from, decodeTxn)) }
  if (from.takesVariant(ACK, 3))
    return { kind: 'ack', zxid: zxidOf(from.number()), voter: from.boolean() }
  if (from.takesVariant(COMMIT, 2)) return { kind: 'commit', zxid: zxidOf(from.number()) }
  if (from.takesVariant(FORWARD, 2)) return { kind: 'forward', requests: readRequests(from) }
  if (!from.takesVariant(SNAP_NODES, 4)) return OTHER.decode(from.value())
  const slice = countOf(from.number())
  const nodes = readKnownZnodes(from)
  return { kind: 'snapNodes', slice, nodes, sessions: SESSIONS.decode(from.value()) }
}

const FRAME: BatchFormat<Message> = { write, read }
const writer = new BatchWriter(FRAME)
const slabs = new Slabs()

/**
 * Encodes the messages as one frame. `encodeFrames` limits the size of frames; this function does
 * not.
 */
export function encodeMessages(messages: readonly Message[]): Uint8Array {
  writer.reset()
  for (const message of messages) writer.add(message)
  return Buffer.from(writer.take())
}

/**
 * Encodes the messages as frames of moderate size, in order. A `proposal` or `forward` message that
 * is too large for one frame is split into several messages.
 */
export function encodeFrames(messages: readonly Message[]): Uint8Array[] {
  const frames: Uint8Array[] = []
  let first = 0
  writer.reset()
  for (let end = 1; end <= messages.length; end++) {
    writer.add(messages[end - 1]!)
    if (writer.length < FRAME_BYTES_WANTED && end < messages.length) continue
    const frame = writer.take()
    if (frame.length <= FRAME_BYTES_MAX) frames.push(slabs.copyAll(frame))
    else frames.push(...encodeHalves(messages.slice(first, end)))
    first = end
  }
  return frames
}

function encodeHalves(messages: readonly Message[]): Uint8Array[] {
  const halves = messages.length > 1 ? halvesOf(messages) : halvesOfOne(messages[0])
  assert(halves !== undefined, 'a message that cannot be split must fit in one frame')
  return halves.flatMap(encodeFrames)
}

function halvesOf<T>(items: readonly T[]): readonly (readonly T[])[] {
  const middle = items.length >>> 1
  return [items.slice(0, middle), items.slice(middle)]
}

/**
 * Splits a message into two that together have the same meaning; `undefined` if that is impossible.
 */
function halvesOfOne(message: Message | undefined): readonly (readonly Message[])[] | undefined {
  if (message?.kind === 'forward' && message.requests.length > 1)
    return halvesOf(message.requests).map((requests) => [{ kind: 'forward', requests }])
  if (message?.kind === 'proposal' && message.entries.length > 1)
    return halvesOf(message.entries).map((entries) => [{ kind: 'proposal', entries }])
  return undefined
}

/**
 * Decodes the messages of a frame. The result does not refer to `frame`.
 *
 * @throws WireError if any part of the frame is invalid. Then none of it may be used.
 */
export function decodeMessages(frame: Uint8Array): Message[] {
  if (frame.length > FRAME_BYTES_MAX)
    throw unexpected(`a frame of at most ${FRAME_BYTES_MAX} bytes`, frame.length)
  return readBatch(frame, FRAME)
}
