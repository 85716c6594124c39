/**
 * The stored format of *large data*: bytes that one request cannot carry. They are split into
 * *chunks*, which an *upload* creates ahead of their batch. Only that batch makes them visible. It
 * refers to them by a `LargeRef`, and so may the rows of later checkpoints.
 *
 * - `<kind>-chunk-<id>.<index>`, in the log: a chunk that each copy of the table needs.
 * - `segment-<id>.<index>`, beside the log of a queue: a chunk that is read on demand.
 * - `<kind>-upload-<id>`, in the log: the upload's *record*, with the numbers of its chunks.
 * - `<kind>-uploading-<id>`, in the log: its *lease*, an ephemeral of the writer.
 *
 * The record and the lease are created together before the first chunk, and the multi of the batch
 * deletes both. So a record without a lease is *abandoned*: its batch was not written and never
 * will be, and any process may delete its chunks.
 */
import { joinPath, parentOf } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import { LARGE_FORMAT } from './log-znodes.js'
import type { LogRef } from './log-znodes.js'

/** The session's other requests wait behind a few chunks, so they are much smaller than a znode. */
export const CHUNK_BYTES_MAX: number = 256 * 1024

/** Identifies large data. All its chunks but the last have `chunkBytes`. */
export interface LargeRef {
  readonly id: string
  readonly bytes: number
  readonly chunkBytes: number
}

/** An upload has large data for one of these places, or for both. */
export type ByPlace<T> = { readonly [Place in 'inLog' | 'beside']?: T | undefined }
export type Place = keyof ByPlace<unknown>
export const PLACES: readonly Place[] = ['inLog', 'beside']

type Log = Pick<LogRef, 'path' | 'kind'>

export function isLarge(value: unknown): value is LargeRef {
  return typeof value === 'object' && value !== null && 'chunkBytes' in value
}

export function chunkCountOf({ bytes, chunkBytes }: Omit<LargeRef, 'id'>): number {
  return Math.ceil(bytes / chunkBytes)
}

/** The name of a chunk in the log. */
export function chunkName(kind: Log['kind'], id: string, index: number): string {
  return `${kind}-chunk-${id}.${index}`
}

export function chunkPath({ path, kind }: Log, place: Place, id: string, index: number): string {
  return place === 'inLog'
    ? joinPath(path, chunkName(kind, id, index))
    : joinPath(parentOf(path), `segment-${id}.${index}`)
}

export function recordPath({ path, kind }: Log, id: string): string {
  return joinPath(path, `${kind}-upload-${id}`)
}

export function leasePath({ path, kind }: Log, id: string): string {
  return joinPath(path, `${kind}-uploading-${id}`)
}

/** The operations of an upload, without the ACL of its znodes. */
export interface UploadPlan {
  /** The multi that comes first. */
  readonly begin: readonly Op[]
  /** The data of each chunk, by its path. */
  readonly chunks: ReadonlyMap<string, Uint8Array>
  /** One multi for each chunk. It fails unless the multis before it have succeeded. */
  readonly steps: readonly (readonly Op[])[]
  /** These belong into the multi of the batch, which then fails unless all chunks exist. */
  readonly commit: readonly Op[]
}

export function planUpload(
  log: Log,
  id: string,
  data: ByPlace<Uint8Array>,
  chunkBytes: number,
): UploadPlan {
  const [record, lease] = [recordPath(log, id), leasePath(log, id)]
  const chunks = new Map<string, Uint8Array>()
  const counts: Partial<Record<Place, number>> = {}
  for (const place of PLACES) {
    const bytes = data[place] ?? new Uint8Array()
    counts[place] = chunkCountOf({ bytes: bytes.length, chunkBytes })
    for (let index = 0, at = 0; at < bytes.length; index++, at += chunkBytes)
      chunks.set(chunkPath(log, place, id, index), bytes.subarray(at, at + chunkBytes))
  }
  const paths = [record, ...chunks.keys()]
  const takeLease = op.create(lease, '', { ephemeral: true })
  return {
    // A session that may not delete is refused here, before it has stored a chunk.
    begin: [
      op.create(record, JSON.stringify({ format: LARGE_FORMAT, ...counts })),
      takeLease,
      op.delete(lease),
      takeLease,
    ],
    chunks,
    steps: Array.from(chunks, ([path, bytes], at) => [
      op.create(path, bytes),
      op.check(paths[at]!),
      op.check(lease),
    ]),
    commit: [op.check(paths.at(-1)!), op.delete(lease), op.delete(record)],
  }
}

/**
 * Returns the chunks of large data; `undefined` if one was deleted or changed.
 *
 * @param read Returns the data of the chunk with that index.
 */
export function collectChunks<Data extends Uint8Array>(
  ref: LargeRef,
  read: (index: number) => Data | undefined,
): Data[] | undefined {
  const chunks: Data[] = []
  for (let at = 0; at < ref.bytes; at += ref.chunkBytes) {
    const chunk = read(chunks.length)
    if (!chunk?.length || chunk.length !== Math.min(ref.chunkBytes, ref.bytes - at))
      return undefined
    chunks.push(chunk)
  }
  return chunks
}
