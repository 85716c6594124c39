/**
 * Decides when a log is compacted. These are pure functions: compactor.ts and the owner of the log
 * collect their inputs, and carry out their decisions.
 */

/** The rate limit for background work on one log, in bytes read or written per ms. */
export const IDLE_BYTES_PER_MS = 20
/** The log is compacted when it is larger than this size, and larger than a checkpoint. */
const LOG_BYTES_MIN = 1024 * 1024
/**
 * The log is also compacted after this time, or later if checkpoints would otherwise write more
 * than `IDLE_BYTES_PER_MS`.
 */
export const LOG_MS_MIN = 5000
/**
 * In a tight state, the log is compacted at this fraction of a checkpoint's size, but not below
 * `TIGHT_LOG_BYTES_MIN`.
 */
const TIGHT_LOG_SHARE = 1 / 4
const TIGHT_LOG_BYTES_MIN = 128 * 1024

export interface LogState {
  readonly logBytes: number
  /** The approximate size of a checkpoint. */
  readonly tableBytes: number
  /** The size at which the log is compacted, if its owner decides that. */
  readonly logBytesMax?: number | undefined
  readonly isCompactingHere: boolean
  /** True if any session has the compaction lock. */
  readonly isLocked: boolean
  /** True if other processes compact faster than this one can read. */
  readonly isOutrun: boolean
  readonly hasJustFailed: boolean
}

/**
 * `write`: no compaction is due. `compact`: one runs beside the write. `compactFirst`: the write
 * waits for it. `breakHold`: a reading client may lose the lock. Otherwise one is due, but this
 * process does not start it now.
 */
export type WritePlan =
  | 'write'
  | 'compact'
  | 'compactFirst'
  | 'breakHold'
  | 'postpone'
  | 'leaveToOthers'

/** Decides what happens before a batch is written. */
export function planWrite(state: LogState): WritePlan {
  const bytesMax = state.logBytesMax ?? Math.max(LOG_BYTES_MIN, state.tableBytes)
  if (state.logBytes < bytesMax) return 'write'
  if (state.isOutrun) return 'leaveToOthers'
  const isOverdue = state.logBytes > 2 * bytesMax
  if (!state.isCompactingHere) {
    if (state.isLocked && isOverdue) return 'breakHold'
    if (state.isLocked || state.hasJustFailed) return 'postpone'
  }
  // Without the wait, processes that exit right after their write would never finish a compaction.
  return isOverdue ? 'compactFirst' : 'compact'
}

export interface Contents {
  /** `log` if the path has znodes besides those of its newest checkpoint. */
  readonly znodes: 'none' | 'checkpoint' | 'log'
  readonly tableBytes: number
  /** Includes the expired keys. */
  readonly keys: number
  readonly expiredKeys: number
  /** True if there are cached replies, and a new checkpoint would have to keep all of them. */
  readonly needsReplies: boolean
  /** True if a writer has ended between the chunks of a large value. */
  readonly hasAbandonedUpload?: boolean
}

/** True if a compaction would remove something. */
export function hasGarbage({ znodes, keys, expiredKeys, needsReplies }: Contents): boolean {
  if (znodes !== 'checkpoint') return znodes === 'log'
  return keys > 0 ? expiredKeys > 0 : !needsReplies
}

/**
 * Decides on a compaction that the log's size does not force.
 *
 * @param isQuiet True if nothing was written since the last check.
 */
export function isDueInBackground(
  contents: Contents,
  isQuiet: boolean,
  checkpointAgeMs: number,
): boolean {
  if (contents.hasAbandonedUpload === true) return true
  if (isQuiet && contents.expiredKeys === contents.keys) return hasGarbage(contents)
  return contents.znodes === 'log' && checkpointAgeMs >= idleMsOf(contents.tableBytes)
}

/** The interval between background compactions. */
export function idleMsOf(tableBytes: number): number {
  return Math.max(LOG_MS_MIN, tableBytes / IDLE_BYTES_PER_MS)
}

/** The log's size relative to its limit in a tight state. At 1 or more, the log is too long. */
export function tightLogShareOf(logBytes: number, tableBytes: number): number {
  return logBytes / Math.max(TIGHT_LOG_BYTES_MIN, TIGHT_LOG_SHARE * tableBytes)
}
