/** The znodes of a segment: one, or the chunks of a large one (../../log/chunks.ts). */
import type { Segment, Slice } from '../table/job.js'

export const SEGMENT_PREFIX = 'segment-'

/** The part of a slice that lies in one znode. */
export interface Piece {
  /** The znode's name, and the length that its data must have. */
  readonly name: string
  readonly znodeBytes: number
  readonly start: number
  readonly end: number
}

export function piecesOf({ segment, start, bytes }: Slice): Piece[] {
  const { chunkBytes } = segment
  const [name, end] = [SEGMENT_PREFIX + segment.name, start + bytes]
  if (chunkBytes === 0) return [{ name, znodeBytes: segment.bytes, start, end }]
  const pieces: Piece[] = []
  for (let index = Math.floor(start / chunkBytes); index * chunkBytes < end; index++) {
    const offset = index * chunkBytes
    pieces.push({
      name: `${name}.${index}`,
      znodeBytes: Math.min(chunkBytes, segment.bytes - offset),
      start: Math.max(start - offset, 0),
      end: Math.min(end - offset, chunkBytes),
    })
  }
  return pieces
}

export function znodeNamesOf(segment: Segment): string[] {
  return piecesOf({ segment, start: 0, bytes: segment.bytes }).map(({ name }) => name)
}

/**
 * Returns the bytes of a slice; `undefined` if one of its znodes is missing or changed.
 *
 * @param dataOf Returns the data of the znode with that name.
 */
export function bytesOfSlice(
  slice: Slice,
  dataOf: (name: string) => Buffer | undefined,
): Buffer | undefined {
  const parts: Buffer[] = []
  for (const { name, znodeBytes, start, end } of piecesOf(slice)) {
    const data = dataOf(name)
    if (data?.length !== znodeBytes) return undefined
    parts.push(data.subarray(start, end))
  }
  return parts.length === 1 ? parts[0] : Buffer.concat(parts)
}
