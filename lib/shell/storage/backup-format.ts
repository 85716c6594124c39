/**
 * The format of a backup: a first line with the format's name and version, then frames. The frames'
 * contents are encoded as on disk, so a backup has the version of the disk format.
 *
 * Like a database, a backup holds a fuzzy snapshot (one taken while writes went on) and the log
 * entries that make the snapshot consistent. The frames come in this order: `about`, any number of
 * `znodes`, `tail` (absent if there is no snapshot), any number of `log`, `end`. A frame has a
 * kind, a length, a checksum that also covers its index, and its bytes.
 */
import { crc32 } from 'node:zlib'
import type { SnapshotTail, ZnodeRecord } from '../../core/tree/record.js'
import type { Digest, Txn } from '../../core/tree/txn.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { ENTRY } from '../wire/entry.js'
import { countOf, digestOf, fieldsOf, finiteOf, listOf, textOf, zxidOf } from '../wire/field.js'
import { pack, unpack } from '../wire/pack.js'
import { packSnapshotTail, packZnodes, unpackSnapshotTail, unpackZnodes } from '../wire/snapshot.js'
import type { Entry } from '../../core/zab/entry.js'
import { checksumOf } from './checksum.js'
import { FORMAT_VERSION } from './database-file.js'

const NAME = 'vivarium backup, format '

/** The first line of a backup file. */
export const MAGIC: Uint8Array = Buffer.from(`${NAME}${FORMAT_VERSION}\n`)

/** Parses the format version from a file's first line; `undefined` if the file is not a backup. */
export function formatIn(line: Uint8Array): number | undefined {
  const text = Buffer.from(line).toString('latin1')
  const digits = text.startsWith(NAME) ? /^(\d+)\n/.exec(text.slice(NAME.length)) : null
  return digits === null ? undefined : Number(digits[1])
}

/** Says from which ensemble a backup was taken, and when. */
export interface BackupOrigin {
  /** The id of the ensemble from which the backup was taken. */
  readonly clusterId: string
  /** The replica ids of the ensemble's voters at that time, in ascending order. */
  readonly voterIds: readonly number[]
  /** When the backup was made, in ms since 1970. */
  readonly time: number
}

/** Identifies the state that a backup contains. */
export interface BackupEnd {
  /** The id of the last transaction that the backup contains. */
  readonly zxid: Zxid
  /** The hash of the state at `zxid`. A restore verifies it. */
  readonly digest: Digest
}

export type BackupPart =
  /**
   * The first part. If it comes again, the sender has started from the beginning: discard
   * everything before it.
   */
  | { readonly kind: 'about'; readonly origin: BackupOrigin }
  | { readonly kind: 'znodes'; readonly nodes: readonly ZnodeRecord[] }
  | { readonly kind: 'tail'; readonly tail: SnapshotTail }
  | { readonly kind: 'log'; readonly entries: readonly Entry<Txn>[] }
  | { readonly kind: 'end'; readonly end: BackupEnd }

const KINDS = ['about', 'znodes', 'tail', 'log', 'end'] as const

/** Kind, length and checksum: a byte and two uint32s. */
export const HEADER_BYTES = 9

export interface FrameHeader {
  readonly kind: BackupPart['kind']
  readonly length: number
  readonly checksum: number
}

/** Encodes each `BackupPart` as one frame of the backup file. */
export class BackupEncoder {
  #frameIndex = 0

  encode(part: BackupPart): Uint8Array {
    if (part.kind === 'about') this.#frameIndex = 0
    const bytes = bytesOf(part)
    const frame = Buffer.allocUnsafe(HEADER_BYTES + bytes.length)
    const kind = KINDS.indexOf(part.kind)
    frame.writeUInt8(kind, 0)
    frame.writeUInt32LE(bytes.length, 1)
    frame.writeUInt32LE(checksumOf(keyOf(this.#frameIndex, kind), bytes), 5)
    frame.set(bytes, HEADER_BYTES)
    this.#frameIndex += 1
    return frame
  }
}

/** Parses a frame header; `undefined` if its first byte is not a known frame kind. */
export function readHeader(bytes: Uint8Array): FrameHeader | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const kind = KINDS[view.getUint8(0)]
  if (kind === undefined) return undefined
  return { kind, length: view.getUint32(1, true), checksum: view.getUint32(5, true) }
}

/**
 * True if the frame's checksum is right.
 *
 * @param index The index of the frame in the file, from 0.
 * @param pieces The bytes of the frame, in at least one piece.
 */
export function isIntact(
  { kind, checksum }: FrameHeader,
  index: number,
  pieces: Iterable<Uint8Array>,
): boolean {
  let sum: number | undefined
  for (const bytes of pieces) {
    sum =
      sum === undefined ? checksumOf(keyOf(index, KINDS.indexOf(kind)), bytes) : crc32(bytes, sum)
  }
  return sum === checksum
}

function keyOf(index: number, kind: number): number {
  return index * KINDS.length + kind
}

function bytesOf(part: BackupPart): Uint8Array {
  switch (part.kind) {
    case 'about': {
      const { clusterId, voterIds, time } = part.origin
      return pack([clusterId, voterIds, time])
    }
    case 'znodes':
      return packZnodes(part.nodes)
    case 'tail':
      return packSnapshotTail(part.tail)
    case 'log':
      return pack(part.entries.map(ENTRY.encode))
    case 'end':
      return pack([part.end.zxid, part.end.digest])
  }
}

/** @throws WireError if the bytes are not a valid part of that kind. */
export function decodePart(kind: BackupPart['kind'], bytes: Uint8Array): BackupPart {
  switch (kind) {
    case 'about': {
      const [clusterId, voterIds, time] = fieldsOf(unpack(bytes), 3)
      const origin = {
        clusterId: textOf(clusterId),
        voterIds: listOf(voterIds, Infinity, countOf),
        time: finiteOf(time),
      }
      return { kind, origin }
    }
    case 'znodes':
      return { kind, nodes: unpackZnodes(bytes) }
    case 'tail':
      return { kind, tail: unpackSnapshotTail(bytes) }
    case 'log':
      return { kind, entries: listOf(unpack(bytes), Infinity, ENTRY.decode) }
    case 'end': {
      const [zxid, digest] = fieldsOf(unpack(bytes), 2)
      return {
        kind,
        end: { zxid: zxidOf(zxid), digest: digestOf(digest) },
      }
    }
  }
}
