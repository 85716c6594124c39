/**
 * Encodes snapshots: batches of znodes, and the tail with everything else. The format is the same on disk, between
 * members and for Views. So a change here changes the disk format, as for txns.
 *
 * A batch is one flat array with the fields of all znodes. That takes half the time of an array per znode.
 */
import { REQUESTS_PER_SESSION_MAX } from '../base/limits.js'
import type {
  KeptOutcome,
  MemberRecord,
  SessionRecord,
  SnapshotTail,
  ZnodeRecord,
} from '../tree/record.js'
import { list, optional, record } from './codec.js'
import type { Codec } from './codec.js'
import {
  countOf,
  dataOf,
  digestOf,
  finiteOf,
  int32Of,
  passwordOf,
  pathOf,
  uint32Of,
  unexpected,
  zxidOf,
} from './field.js'
import { INCARNATION, PROCESS, SESSION_ORIGIN } from './identity.js'
import { OUTCOME } from './outcome.js'
import { pack, unpack, unpackOwn } from './pack.js'
import type { Packable } from './pack.js'
import { encodeRecordProperties, withRecordProperties } from './properties.js'

const ZNODE_FIELDS = 11

/** The bytes of each batch, so that the disk and the Views share one encoding. */
const known = new WeakMap<readonly ZnodeRecord[], Uint8Array>()

/** Encodes a batch of znodes. Do not change or transfer the result. */
export function packZnodes(nodes: readonly ZnodeRecord[]): Uint8Array {
  const bytes = known.get(nodes) ?? pack(ZNODES.encode(nodes))
  known.set(nodes, bytes)
  return bytes
}

/** @throws WireError if the bytes do not have the expected format. */
export function unpackZnodes(bytes: Uint8Array): readonly ZnodeRecord[] {
  const nodes = ZNODES.decode(unpack(bytes))
  known.set(nodes, bytes)
  return nodes
}

/** Decodes a batch that this process has encoded, and so skips the check of its MessagePack shape. */
export function unpackOwnZnodes(bytes: Uint8Array): readonly ZnodeRecord[] {
  return ZNODES.decode(unpackOwn(bytes))
}

/** Encodes a snapshot's tail in its own buffer. */
export function packSnapshotTail(tail: SnapshotTail): Uint8Array<ArrayBuffer> {
  return pack(SNAPSHOT_TAIL.encode(tail))
}

/** @throws WireError if the bytes do not have the expected format. */
export function unpackSnapshotTail(bytes: Uint8Array): SnapshotTail {
  return SNAPSHOT_TAIL.decode(unpack(bytes))
}

function encodeZnodes(nodes: readonly ZnodeRecord[]): Packable {
  const flat: Packable[] = []
  for (const node of nodes) {
    flat.push(
      node.path,
      node.data,
      node.czxid,
      node.ctime,
      node.mzxid,
      node.mtime,
      node.pzxid,
      node.version,
      node.created,
      node.owner,
      encodeRecordProperties(node),
    )
  }
  return flat
}

function decodeZnodes(value: unknown): ZnodeRecord[] {
  if (!Array.isArray(value)) throw unexpected('znodes', value)
  const flat: readonly unknown[] = value
  if (flat.length % ZNODE_FIELDS !== 0)
    throw unexpected(`a multiple of ${ZNODE_FIELDS} fields in a batch of znodes`, flat.length)
  const nodes: ZnodeRecord[] = []
  for (let at = 0; at < flat.length; at += ZNODE_FIELDS) nodes.push(decodeZnode(flat, at))
  return nodes
}

function decodeZnode(flat: readonly unknown[], at: number): ZnodeRecord {
  const record: ZnodeRecord = {
    path: pathOf(flat[at]),
    data: dataOf(flat[at + 1]),
    czxid: zxidOf(flat[at + 2]),
    ctime: finiteOf(flat[at + 3]),
    mzxid: zxidOf(flat[at + 4]),
    mtime: finiteOf(flat[at + 5]),
    pzxid: zxidOf(flat[at + 6]),
    version: int32Of(flat[at + 7]),
    created: countOf(flat[at + 8]),
    owner: zxidOf(flat[at + 9]),
  }
  return withRecordProperties(record, flat[at + 10])
}

export const ZNODES: Codec<readonly ZnodeRecord[]> = { encode: encodeZnodes, decode: decodeZnodes }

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
