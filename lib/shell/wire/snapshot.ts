/**
 * Encodes snapshots: batches of znodes, and the tail with everything else. The format is the same
 * on disk, between members and for Views. So a change here changes the disk format, as for txns.
 *
 * A batch is one flat array with the fields of all znodes. That takes half the time of an array per
 * znode.
 */
import { REQUESTS_PER_SESSION_MAX } from '../../core/base/limits.js'
import type {
  KeptOutcome,
  MemberRecord,
  SessionRecord,
  SnapshotTail,
  ZnodeRecord,
} from '../../core/tree/record.js'
import { list, optional, record } from './codec.js'
import type { Codec } from './codec.js'
import { countOf, digestOf, int32Of, passwordOf, uint32Of, unexpected, zxidOf } from './field.js'
import { INCARNATION, PROCESS, SESSION_ORIGIN } from './identity.js'
import { OUTCOME } from './outcome.js'
import { pack, unpack } from './pack.js'
import { encodeRecordProperties, withRecordProperties } from './properties.js'
import { Reader } from './reader.js'
import { copyOf, viewOf } from './slab.js'
import { Writer } from './writer.js'

const ZNODE_FIELDS = 11

/** The bytes of each batch, so that the disk and the Views share one encoding. */
const known = new WeakMap<readonly ZnodeRecord[], Uint8Array>()
const writer = new Writer()

/** Encodes a batch of znodes. Do not change or transfer the result. */
export function packZnodes(nodes: readonly ZnodeRecord[]): Uint8Array {
  let bytes = known.get(nodes)
  if (bytes !== undefined) return bytes
  writer.at = 0
  writeZnodes(writer, nodes)
  bytes = writer.take().slice()
  known.set(nodes, bytes)
  return bytes
}

/** @throws WireError if the bytes do not have the expected format. */
export function unpackZnodes(bytes: Uint8Array): readonly ZnodeRecord[] {
  const reader = new Reader(viewOf(bytes, 0, bytes.length), 0, bytes.length)
  const nodes = readZnodes(reader)
  reader.finish()
  known.set(nodes, bytes)
  return nodes
}

/** Must be called before the bytes that `unpackZnodes` has read are freed. */
export function forgetBytesOf(nodes: readonly ZnodeRecord[]): void {
  known.delete(nodes)
}

/** Reads a batch that will be encoded again, and keeps a copy of its bytes for that. */
export function readKnownZnodes(reader: Reader): readonly ZnodeRecord[] {
  const begin = reader.at
  const nodes = readZnodes(reader)
  known.set(nodes, new Uint8Array(viewOf(reader.bytes, begin, reader.at)))
  return nodes
}

/** Encodes a snapshot's tail in its own buffer. */
export function packSnapshotTail(tail: SnapshotTail): Uint8Array<ArrayBuffer> {
  return pack(SNAPSHOT_TAIL.encode(tail))
}

/** @throws WireError if the bytes do not have the expected format. */
export function unpackSnapshotTail(bytes: Uint8Array): SnapshotTail {
  return SNAPSHOT_TAIL.decode(unpack(bytes))
}

function writeZnodes(to: Writer, nodes: readonly ZnodeRecord[]): void {
  to.array(nodes.length * ZNODE_FIELDS)
  for (const node of nodes) {
    to.text(node.path)
    to.bytes(node.data)
    to.number(node.czxid)
    to.number(node.ctime)
    to.number(node.mzxid)
    to.number(node.mtime)
    to.number(node.pzxid)
    to.number(node.version)
    to.number(node.created)
    to.number(node.owner)
    to.value(encodeRecordProperties(node))
  }
}

export function readZnodes(reader: Reader): ZnodeRecord[] {
  const fields = reader.array()
  if (fields % ZNODE_FIELDS !== 0)
    throw unexpected(`a multiple of ${ZNODE_FIELDS} fields in a batch of znodes`, fields)
  const nodes: ZnodeRecord[] = []
  while (nodes.length * ZNODE_FIELDS < fields) nodes.push(readZnode(reader))
  return nodes
}

function readZnode(reader: Reader): ZnodeRecord {
  const record: ZnodeRecord = {
    path: reader.path(),
    data: reader.data(copyOf),
    czxid: zxidOf(reader.number()),
    ctime: reader.number(),
    mzxid: zxidOf(reader.number()),
    mtime: reader.number(),
    pzxid: zxidOf(reader.number()),
    version: int32Of(reader.number()),
    created: countOf(reader.number()),
    owner: zxidOf(reader.number()),
  }
  return reader.takesNil() ? record : withRecordProperties(record, reader.value())
}

const KEPT_OUTCOME = record<KeptOutcome>({ cxid: countOf, outcome: OUTCOME })

export const SESSION: Codec<SessionRecord> = record({
  id: zxidOf,
  timeoutMs: countOf,
  origin: SESSION_ORIGIN,
  lastCxid: countOf,
  outcomes: list(KEPT_OUTCOME, REQUESTS_PER_SESSION_MAX),
  password: optional(passwordOf),
  attached: optional(zxidOf),
})

export const SNAPSHOT_TAIL: Codec<SnapshotTail> = record({
  start: zxidOf,
  end: zxidOf,
  digest: digestOf,
  sessions: list(SESSION),
  members: list(
    record<MemberRecord>({ replica: uint32Of, incarnation: INCARNATION, process: PROCESS }),
  ),
})
