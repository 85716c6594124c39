/**
 * Moves the values of old jobs out of segments that are mostly unused, or very small. Otherwise one
 * dead letter would keep the values of its whole batch, and jobs that were put one at a time would
 * each keep a znode.
 */
import { inSlices } from '../../common/slices.js'
import { ZNODE_BYTES } from '../../log/log-copy.js'
import type { LogRef } from '../../log/log-znodes.js'
import type { JobTable } from '../table/job-table.js'
import { Slice } from '../table/job.js'
import type { Segment } from '../table/job.js'
import type { JobWrites } from './job-writes.js'
import type { Segments } from './segments.js'

/** A younger segment is likely to become unused by itself. */
const AGE_MS_MIN = 5000
const MOVES_AT_ONCE = 1000
/** One step reads about this many bytes of segments at most. */
const READ_BYTES_MAX = 4 * 1024 * 1024

function isWasteful({ bytes, usedBytes }: Segment): boolean {
  return bytes + ZNODE_BYTES > 2 * usedBytes
}

interface Move {
  readonly job: number
  readonly slice: Slice
}

/** Returns the first of these moves, and at least one. */
function withinOneRead(moves: Move[]): Move[] {
  const read = new Set<Segment>()
  let bytes = 0
  for (const [at, { slice }] of moves.entries()) {
    if (bytes >= READ_BYTES_MAX) return moves.slice(0, at)
    // Only the chunks of the slice are read.
    if (slice.segment.chunkBytes > 0) bytes += slice.bytes
    else if (!read.has(slice.segment)) bytes += slice.segment.bytes
    read.add(slice.segment)
  }
  return moves
}

/** @throws The error of a read or a write. */
export async function packSegments(
  { session }: LogRef,
  table: JobTable,
  segments: Segments,
  writes: JobWrites,
): Promise<void> {
  const chosen = new Set<Segment>()
  let unusedBytes = 0
  await inSlices(session, table.segments.values(), (segment) => {
    if (!isWasteful(segment) || table.time - segment.writtenAt < AGE_MS_MIN) return
    chosen.add(segment)
    unusedBytes += segment.bytes - segment.usedBytes
  })
  // One small segment would be moved for ever.
  if (chosen.size < 2 && unusedBytes === 0) return
  const moves: Move[] = []
  await inSlices(session, table.jobs.values(), ({ number, value, note }) => {
    for (const slice of [value, note])
      if (slice instanceof Slice && chosen.has(slice.segment)) moves.push({ job: number, slice })
  })
  for (let at = 0; at < moves.length && !session.draining;) {
    const some = withinOneRead(moves.slice(at, at + MOVES_AT_ONCE))
    at += some.length
    const values = await segments.read(some.map(({ slice }) => slice))
    const writing = some.flatMap(({ job, slice: { bytes, segment, start } }, index) => {
      const value = values[index]
      return value ? writes.send(['move', bytes, job, segment.name, start], value) : []
    })
    await Promise.all(writing)
  }
}
