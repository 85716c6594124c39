/**
 * Cuts the sessions of a snapshot into slices that fit a message, and joins them again.
 *
 * One session may keep thousands of outcomes, each of a multi with a thousand results. It is then
 * sent as several consecutive records, each with some of the outcomes.
 */
import { assert } from '../../base/assert.js'
import { SNAPSHOT_SLICE_BYTES } from '../../base/limits.js'
import type { KeptOutcome, SessionRecord } from '../../tree/record.js'

const SESSION_BYTES = 128
const OUTCOME_BYTES = 192
const RESULT_BYTES = 192

export function sliceSessions(sessions: readonly SessionRecord[]): SessionRecord[][] {
  const slices: SessionRecord[][] = []
  let slice: SessionRecord[] = []
  let bytes = 0
  for (const record of sessions) {
    for (const outcomes of sliceOutcomes(record.outcomes)) {
      const size = SESSION_BYTES + sizeOf(outcomes)
      if (slice.length > 0 && bytes + size > SNAPSHOT_SLICE_BYTES) {
        slices.push(slice)
        slice = []
        bytes = 0
      }
      slice.push({ ...record, outcomes })
      bytes += size
    }
  }
  if (slice.length > 0) slices.push(slice)
  return slices
}

/**
 * Appends the records in `slice` to `sessions`, and merges consecutive records of the same session.
 */
export function joinSessions(sessions: SessionRecord[], slice: readonly SessionRecord[]): void {
  for (const record of slice) {
    const last = sessions.at(-1)
    if (last?.id !== record.id) {
      sessions.push(record)
      continue
    }
    assert(
      last.lastCxid === record.lastCxid,
      'all records of a session must have the same lastCxid',
    )
    sessions[sessions.length - 1] = { ...last, outcomes: [...last.outcomes, ...record.outcomes] }
  }
}

/**
 * Splits a session's stored request outcomes into parts. Returns at least one part, which may be
 * empty.
 */
function sliceOutcomes(outcomes: readonly KeptOutcome[]): KeptOutcome[][] {
  const parts: KeptOutcome[][] = [[]]
  let bytes = 0
  for (const kept of outcomes) {
    const size = sizeOf([kept])
    if (bytes > 0 && bytes + size > SNAPSHOT_SLICE_BYTES) {
      parts.push([])
      bytes = 0
    }
    parts.at(-1)?.push(kept)
    bytes += size
  }
  return parts
}

function sizeOf(outcomes: readonly KeptOutcome[]): number {
  let bytes = 0
  for (const { outcome } of outcomes) {
    bytes += OUTCOME_BYTES
    if (outcome.kind !== 'ok') continue
    const { result } = outcome
    if (result.kind === 'create') bytes += result.path.length
    if (result.kind !== 'multi') continue
    for (const each of result.results) {
      bytes += RESULT_BYTES + (each.kind === 'create' ? each.path.length : 0)
    }
  }
  return bytes
}
