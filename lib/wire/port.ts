/**
 * Encodes the messages between a replica and a View. Each batch of messages is one `ArrayBuffer`, which is posted to
 * the other thread. Both ends run the same version of this library, so no version is checked. The size of a batch is
 * not limited.
 */
import type {
  PeerStatus,
  ReplicaRole,
  ReplicaStatus,
  SnapshotTrace,
  Trace,
  TraceKind,
  ViewInput,
  ViewOutput,
} from '../replica/view-message.js'
import type { ZnodeRecord } from '../tree/record.js'
import { BatchWriter, readBatch } from './batch.js'
import type { BatchFormat } from './batch.js'
import { list, optional, record, union, word } from './codec.js'
import type { Codec } from './codec.js'
import { ENTRY } from './entry.js'
import {
  booleanOf,
  bytesOf,
  countOf,
  digestOf,
  epochOf,
  fieldsOf,
  finiteOf,
  listOf,
  nameOf,
  textOf,
  uint32Of,
  zxidOf,
} from './field.js'
import { SESSION_REPORT } from './message.js'
import { pack, unpackOwn } from './pack.js'
import { REQUEST } from './request.js'
import { SNAPSHOT_TAIL, packZnodes, unpackOwnZnodes } from './snapshot.js'
import { decodePart } from './txn.js'

const TXNS = 5

const BATCH: Codec<readonly ZnodeRecord[]> = {
  encode: packZnodes,
  decode: (value) => unpackOwnZnodes(bytesOf(value)),
}

const COUNTERS: Codec<ReplicaStatus['counters']> = {
  encode: (counters) => Object.entries(counters),
  decode: (value) =>
    Object.fromEntries(
      listOf(value, Infinity, (pair) => {
        const fields = fieldsOf(pair, 2)
        return [nameOf(fields[0]), finiteOf(fields[1])]
      }),
    ),
}

const TRACE_KIND: Codec<TraceKind> = word(['election', 'snapshot', 'fsync'])
const ROLE: Codec<ReplicaRole> = word(['looking', 'following', 'leading', 'observing'])
const ACTION = word<SnapshotTrace['action']>(['taken', 'sent', 'received'])
const TIMED = { start: finiteOf, durationMs: finiteOf }

const TRACE: Codec<Trace> = union({
  election: [0, { ...TIMED, epoch: epochOf, leader: uint32Of, role: ROLE }],
  snapshot: [
    1,
    {
      ...TIMED,
      action: ACTION,
      peer: optional(uint32Of),
      bytes: countOf,
      znodes: countOf,
      zxid: zxidOf,
    },
  ],
  fsync: [2, { ...TIMED, writes: countOf, bytes: countOf }],
})

const PEER = record<PeerStatus>({
  id: uint32Of,
  voter: booleanOf,
  connected: booleanOf,
  state: optional(word(['synchronizing', 'upToDate'] as const)),
  acked: optional(zxidOf),
  lagTxns: optional(countOf),
  lagBytes: optional(countOf),
  adopter: optional(uint32Of),
})

const STATUS = record<ReplicaStatus>({
  id: uint32Of,
  role: ROLE,
  epoch: epochOf,
  leader: optional(uint32Of),
  established: booleanOf,
  voter: booleanOf,
  lastLogged: zxidOf,
  lastCommitted: zxidOf,
  connected: list(uint32Of),
  peers: list(PEER),
  voters: list(uint32Of),
  clusterId: nameOf,
  waitingFor: optional(textOf),
  counters: COUNTERS,
})

const VIEW_INPUT = union<ViewInput>({
  attached: [1, { replica: uint32Of, incarnationKey: uint32Of, view: countOf }],
  snapshotBegin: [2, {}],
  snapshotNodes: [3, { nodes: BATCH }],
  snapshotEnd: [4, { tail: SNAPSHOT_TAIL, entries: list(ENTRY) }],
  txns: [TXNS, { entries: list(ENTRY) }],
  lease: [6, { sessions: SESSION_REPORT }],
  status: [7, { status: STATUS }],
  failed: [8, { reason: textOf, code: nameOf }],
  divergence: [9, { zxid: zxidOf }],
  trace: [10, { traces: list(TRACE) }],
  creditWanted: [11, {}],
  served: [13, {}],
  retry: [12, { attempt: countOf, delayMs: countOf, reason: textOf }],
})

const INPUTS: BatchFormat<ViewInput> = {
  message: VIEW_INPUT,
  entriesCode: TXNS,
  messageOf: (entries) => ({ kind: 'txns', entries }),
  decodeTxn: decodePart,
}

const writer = new BatchWriter()

const VIEW_OUTPUT = union<ViewOutput>({
  requests: [1, { requests: list(REQUEST) }],
  heartbeat: [2, { heartbeat: countOf, sessions: list(zxidOf) }],
  credit: [3, { messages: countOf, lastZxid: zxidOf, digest: digestOf }],
  diverged: [4, { zxid: zxidOf }],
  trace: [5, { on: list(TRACE_KIND) }],
})

/** Replica → View. */
export function encodeViewInputs(inputs: readonly ViewInput[]): ArrayBuffer {
  writer.reset()
  for (const input of inputs) {
    if (input.kind === 'txns') writer.addEntries(TXNS, input.entries)
    else writer.add(VIEW_INPUT.encode(input))
  }
  return new Uint8Array(writer.take()).buffer
}

export function decodeViewInputs(buffer: ArrayBuffer): ViewInput[] {
  return readBatch(new Uint8Array(buffer), INPUTS)
}

/** View → replica. */
export function encodeViewOutputs(outputs: readonly ViewOutput[]): ArrayBuffer {
  return pack(outputs.map(VIEW_OUTPUT.encode)).buffer
}

export function decodeViewOutputs(buffer: ArrayBuffer): ViewOutput[] {
  return listOf(unpackOwn(new Uint8Array(buffer)), Infinity, VIEW_OUTPUT.decode)
}
