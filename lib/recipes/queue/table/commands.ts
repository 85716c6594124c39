/**
 * The commands of a queue, as they are stored. job-table.ts applies them. Their meaning is part of
 * the stored format, so a command carries everything that decides it, and a new rule needs a new
 * command or a new `VERSION`.
 *
 * A command with `bytes` owns that many bytes of its batch's segment, after those of the commands
 * before it. A command with `run` has an effect only during that run, and one with `version` only
 * while the job has that version.
 */
import { isLarge } from '../../log/chunks.js'
import type { LargeRef } from '../../log/chunks.js'
import type { Adoption } from './adoption.js'
import type { JobOptions, JobState } from './job.js'

/** The version of the commands and of the rows of a checkpoint. */
export const VERSION = 1
/** How long a result stays that is stored only for the calls that have waited for it. */
export const AWAITED_MS = 60_000

/**
 * Adds a job, unless one with its id is waiting or running. Returns its number, or 0; or `'full'`
 * if `maxLength` jobs are unfinished.
 */
export type Put = readonly [
  kind: 'put',
  bytes: number,
  id: string | null,
  key: string | null,
  priority: number,
  delayMs: number,
  options?: JobOptions | null,
  maxLength?: number,
]

/**
 * Applies all these commands, which share its bytes, and returns the number of new jobs. If they
 * would leave more than `maxLength` jobs unfinished, it applies none, and returns `'full'`.
 */
export type PutAll = readonly [
  kind: 'putAll',
  bytes: number,
  puts: readonly Put[],
  maxLength: number | null,
]

/**
 * Like `put`, but an existing job gets the new value. Returns `'conflict'` if that job has another
 * key, or another priority although `mustMatchPriority` is set.
 */
export type Replace = readonly [
  kind: 'replace',
  bytes: number,
  id: string,
  key: string | null,
  priority: number,
  delayMs: number | null,
  mustMatchPriority: boolean,
  options?: JobOptions | null,
  maxLength?: number,
]

/**
 * Starts the first `count` offered jobs that are waiting, due and the first of their key, unless
 * the queue is paused. Returns their numbers. It is applied after all other commands of its batch.
 *
 * `offered` has pairs of a first and a last number.
 */
export type Take = readonly [kind: 'take', owner: string, count: number, offered: readonly number[]]

/**
 * Ends a job with success, and keeps it if there is a note, here or in the segment. That also holds
 * after its run has been lost, while the job waits with the same version.
 *
 * With `onlyIfAwaited`, only an awaited job is kept, and only for `AWAITED_MS`. If the note of such
 * a job is missing, the command has no effect, and returns `'awaited'`.
 */
export type Complete = readonly [
  kind: 'complete',
  bytes: number,
  job: number,
  run: string,
  version: string,
  note?: string | null,
  onlyIfAwaited?: true,
]

/** Returns the job to its place, with one more failure. */
export type Fail = readonly [
  kind: 'fail',
  bytes: number,
  job: number,
  run: string,
  backoffMs: number,
  retryDelayMs: number,
]

/** Returns the job to its place, with a verdict on its last crash. */
export type BackOff = readonly [
  kind: 'backOff',
  bytes: number,
  job: number,
  run: string,
  backoffMs: number,
  isOpen: boolean,
]

/** Removes the oldest ended jobs beyond these bounds, and at most `limit`. Returns their number. */
export type Trim = readonly [
  kind: 'trim',
  state: 'dead' | 'completed',
  limit: number,
  ageMsMin: number,
  ageMsMax: number | null,
  countMax: number | null,
  bytesMax: number | null,
]

/** The id of an unfinished job, or its number and its version. */
export type Target = string | readonly [job: number, version: string]

/** Adds jobs with their history. A job whose id is in use is added without it. */
export type Adopt = readonly [kind: 'adopt', bytes: number, adoption: Adoption]

export type Command =
  | Adopt
  | Put
  | PutAll
  | Replace
  | Take
  | Complete
  | Fail
  | BackOff
  | Trim
  /** Makes the job a dead letter, with one more failure. */
  | readonly [kind: 'bury', bytes: number, job: number, run: string]
  /** Returns the job to its place or, with a delay, to the end of its priority. */
  | readonly [kind: 'release', job: number, run: string, delayMs: number | null]
  /** Returns the job to its place, with one more crash. */
  | readonly [kind: 'expire', job: number, run: string]
  /** Notes that the process has lived on after it lost that run. */
  | readonly [kind: 'survive', job: number, run: string, version: string]
  /** Sets `isExcused` in the present runs of that owner. */
  | readonly [kind: 'excuse', owner: string]
  /** Releases all jobs of that owner. */
  | readonly [kind: 'leave', owner: string]
  | readonly [kind: 'progress', job: number, run: string, text: string]
  /** Gives the job a new value, unless it was replaced. Returns whether the run still exists. */
  | readonly [kind: 'update', bytes: number, job: number, run: string]
  /** Sets `isAwaited` in the unfinished job with that id. Returns its number, or 0. */
  | readonly [kind: 'await', id: string]
  /** Cancels the job with that id even if it runs, and removes all ended jobs with it. */
  | readonly [kind: 'purge', id: string]
  | readonly [kind: 'cancel', target: Target, evenIfRunning: boolean]
  /** Ends the delay or the backoff. */
  | readonly [kind: 'runNow', target: Target]
  /** Shortens a backoff that was computed from a longer `retryDelay`. */
  | readonly [kind: 'hasten', job: number, version: string, byMs: number, retryDelayMs: number]
  | readonly [kind: 'remove', job: number, version: string, state: Exclude<JobState, 'running'>]
  /** Puts a dead letter back as a new job. Returns `'conflict'` if its id is in use. */
  | readonly [kind: 'retry', job: number, version: string]
  /** `null` pauses until `resume`. A pause never shortens another one. */
  | readonly [kind: 'pause', durationMs: number | null]
  | readonly [kind: 'resume']
  /** Gives a value or a note a new place, if it is still in the old one. */
  | readonly [kind: 'move', bytes: number, job: number, segment: string, start: number]

/** The commands that are not described above return whether they had an effect. */
export type Result = boolean | number | 'conflict' | 'full' | 'awaited' | readonly number[]

/** The commands of a batch, after a header. A batch without commands has no header either. */
export type StoredCommands = readonly [] | readonly [Header, ...Command[]]

/** `large` is set if the segment is split into chunks. */
export type Header = readonly [version: number, segmentBytes: number, large?: LargeRef]

/**
 * In a batch, the JSON of the first command may be large data in the log. Returns the commands with
 * that one in place of its reference.
 *
 * @throws TypeError if `readChunks` returns `undefined`.
 */
export function withLargeCommand(
  stored: StoredCommands,
  readChunks: (ref: LargeRef) => readonly Uint8Array[] | undefined,
): StoredCommands {
  const ref: unknown = stored[1]
  if (!isLarge(ref)) return stored
  const chunks = readChunks(ref)
  if (chunks === undefined) throw new TypeError('a chunk of its command was deleted or changed')
  const command = JSON.parse(Buffer.concat(chunks).toString()) as Command
  return [stored[0]!, command, ...(stored.slice(2) as Command[])]
}

export function checkVersion(version: unknown): void {
  if (version !== VERSION) throw new TypeError(`its version is ${String(version)}, not ${VERSION}`)
}
