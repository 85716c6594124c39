/**
 * Decides what becomes of the calls of a batch that the state or a quota had no space for. One job
 * that does not fit must not fail the other calls, and nothing may keep a queue from being emptied.
 *
 * 1. If the queue can free space (queue-space.ts), the batch is sent again.
 * 2. A batch with new jobs is split, until those that do not fit are refused alone.
 * 3. The other calls are sent with short errors and results, which a full state has a reserve for.
 * 4. They are sent without errors and results, in the reserve of the log.
 */
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { parentOf } from '../../../core/protocol/path.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import { syncAhead } from '../../log/log-znodes.js'
import type { LogRef } from '../../log/log-znodes.js'
import type { Upload } from '../../log/uploads.js'
import type { Command, Put, Replace } from '../table/commands.js'
import type { Note } from './notes.js'
import type { QueueSpace } from './queue-space.js'

/** The commands whose payload is a note, without which they still work. */
const ENDING = new Set<Command[0]>(['complete', 'fail', 'backOff', 'bury'])
const WITH_VALUE = new Set<Command[0]>(['put', 'putAll', 'replace', 'update'])
/** The calls of a program that must not overtake each other. */
const ORDERED = new Set<Command[0]>([
  'put',
  'putAll',
  'replace',
  'update',
  'cancel',
  'purge',
  'runNow',
  'pause',
  'resume',
])
const ERROR_LENGTH_MAX = 300
const RESULT_BYTES_MAX = 8192
/** If freeing space has not helped, errors and results do not wait for it again for this long. */
const FUTILE_MS = 1000

const NO_SPACE = 'the write was refused with QUOTA_EXCEEDED'

export type Refusal = 'QUOTA_EXCEEDED' | 'NO_AUTH'

/** What this file needs of a write (job-writes.ts). */
export interface RefusableWrite {
  command: Command | (() => Command | undefined)
  payload: string | Uint8Array | undefined
  upload?: Upload | undefined
  /** Why its error or its result was left out. */
  omittedFor: Refusal | undefined
  isShortened: boolean
  wasRefused: boolean
}

export interface Writer<Write> {
  /** Resolves with the error if there is no space. In any other case, it settles the calls. */
  attempt(calls: readonly Write[], usesReserve: boolean): Promise<unknown>
  refuse(calls: readonly Write[], error: unknown): void
  /** True while a batch of this process is unanswered. */
  isSending(): boolean
  /** Returns the load of the table, if one is in progress. It never rejects. */
  loading(): Promise<void> | undefined
}

function kindOf({ command }: RefusableWrite): Command[0] {
  return (command as Command)[0]
}

/** True if the call stores the value of a job. */
export function addsJob(call: RefusableWrite): boolean {
  return WITH_VALUE.has(kindOf(call))
}

/** Returns the commands of the call that may add a row to the table. */
export function putsOf(call: RefusableWrite): readonly (Put | Replace)[] {
  const command = call.command as Command
  if (command[0] === 'putAll') return command[2]
  return command[0] === 'put' || command[0] === 'replace' ? [command] : []
}

export function hasNote(call: RefusableWrite): boolean {
  return call.payload !== undefined && ENDING.has(kindOf(call))
}

/** True if the call adds nothing that stays, besides a note. */
export function mayUseReserve(call: RefusableWrite): boolean {
  return call.payload === undefined || hasNote(call)
}

/** @param limit What the queue has used up. */
export function queueFullError(path: string, limit: string, cause?: unknown): ZooKeeperError {
  const message = `the queue is full: ${path} has used up ${limit}`
  return new ZooKeeperError('QUOTA_EXCEEDED', message, { path, cause })
}

function setNote(call: RefusableWrite, note: string | undefined): void {
  const bytes = note === undefined ? 0 : Buffer.byteLength(note)
  call.command = (call.command as readonly unknown[]).with(1, bytes) as unknown as Command
  call.payload = note
  void call.upload?.discard()
  call.upload = undefined
}

/** Returns true if any call had a note. */
export function omitNotes(calls: readonly RefusableWrite[], refusal: Refusal): boolean {
  const noted = calls.filter(hasNote)
  for (const call of noted) {
    call.omittedFor = refusal
    setNote(call, undefined)
  }
  return noted.length > 0
}

/** Cuts an error, and leaves out a stack or a large result. */
export function shorten(call: RefusableWrite): void {
  if (!hasNote(call) || call.isShortened) return
  call.isShortened = true
  const isResult = kindOf(call) === 'complete'
  if (isResult && bytesOf(call) <= RESULT_BYTES_MAX) return
  const { error, startedAt } = JSON.parse(call.payload as string) as Note
  if (isResult) call.omittedFor = 'QUOTA_EXCEEDED'
  const note: Note = { error: isResult ? NO_SPACE : error?.slice(0, ERROR_LENGTH_MAX), startedAt }
  setNote(call, JSON.stringify(note))
}

function bytesOf({ command }: RefusableWrite): number {
  return (command as Command)[1] as number
}

/** The state of the retries of one batch. */
interface Retry {
  /** `RefusedBatches.#laterCalls` at the refusal. */
  readonly laterCalls: number
  readonly error: unknown
  /** New jobs of this size are refused without a try. */
  refusedBytes: number
}

export class RefusedBatches<Write extends RefusableWrite> {
  readonly #log: LogRef
  readonly #space: QueueSpace
  readonly #writer: Writer<Write>
  /** The batches are retried one after the other, in their order. */
  #last: Promise<void> = Promise.resolve()
  #laterCalls = 0
  #futileUntil = -Infinity

  constructor(log: LogRef, space: QueueSpace, writer: Writer<Write>) {
    this.#log = log
    this.#space = space
    this.#writer = writer
  }

  /** Settles the calls. Never rejects. */
  retry(calls: readonly Write[], error: unknown): Promise<void> {
    const retry = { laterCalls: this.#laterCalls, error, refusedBytes: Infinity }
    for (const call of calls) call.wasRefused = true
    this.#space.onRefusal()
    return (this.#last = this.#last.then(() => this.#retry(calls, retry)))
  }

  /** Call this if a call that was sent ends while batches are being retried. */
  onEnd(call: Write): void {
    if (!call.wasRefused && ORDERED.has(kindOf(call))) this.#laterCalls += 1
  }

  async #retry(calls: readonly Write[], retry: Retry): Promise<void> {
    const { clock } = this.#log.session
    // Only the whole table shows the duplicates, and the completed jobs that can make way.
    const loading = this.#writer.loading()
    if (loading !== undefined) await loading
    if (calls.some((call) => ORDERED.has(kindOf(call)))) await this.#awaitLaterBatches()
    if (calls.some(addsJob) || (calls.some(hasNote) && clock.mono() >= this.#futileUntil)) {
      for (let isFirst = true; await this.#space.makeRoom(isFirst); isFirst = false) {
        calls = this.#sendable(calls, retry)
        if (await this.#fits(calls)) return
      }
      this.#futileUntil = clock.mono() + FUTILE_MS
    }
    // A flood of jobs is refused with the first of them.
    await this.#divide(calls, retry, calls.findIndex(addsJob) + 1)
  }

  async #awaitLaterBatches(): Promise<void> {
    try {
      while (this.#writer.isSending()) await syncAhead(this.#log)
    } catch (error) {
      ignore(error, 'wait for the later batches of a queue', INTERRUPTED)
    }
  }

  /** Refuses the calls that a later one has overtaken, and the jobs that cannot fit. */
  #sendable(calls: readonly Write[], retry: Retry): Write[] {
    const isOvertaken = this.#laterCalls !== retry.laterCalls
    const isRefused = (call: Write): boolean =>
      (isOvertaken && ORDERED.has(kindOf(call))) ||
      (addsJob(call) && bytesOf(call) >= retry.refusedBytes)
    const refused = calls.filter(isRefused)
    if (refused.length > 0) {
      const limit = 'its share of the state, or the hard limit of a quota'
      this.#writer.refuse(refused, queueFullError(parentOf(this.#log.path), limit, retry.error))
    }
    return calls.filter((call) => !isRefused(call))
  }

  async #fits(calls: readonly Write[]): Promise<boolean> {
    return calls.length === 0 || (await this.#writer.attempt(calls, false)) === undefined
  }

  /** Settles calls that were refused together. The first part ends at `cut`. */
  async #divide(calls: readonly Write[], retry: Retry, cut: number): Promise<void> {
    const jobs = calls.filter(addsJob)
    if (jobs.length === 0) return this.#reduce(this.#sendable(calls, retry), retry.error)
    // Beside a result or an error, the job may not be what has not fitted.
    const isCause = jobs.length === 1 && !calls.some(hasNote)
    if (isCause) retry.refusedBytes = Math.floor(bytesOf(jobs[0]!) / 2)
    for (const all of isCause ? [calls] : [calls.slice(0, cut), calls.slice(cut)]) {
      const part = this.#sendable(all, retry)
      if (!(await this.#fits(part))) await this.#divide(part, retry, Math.ceil(part.length / 2))
    }
  }

  /** Settles calls that add no job. */
  async #reduce(all: readonly Write[], error: unknown): Promise<void> {
    const writer = this.#writer
    const calls = all.filter(mayUseReserve)
    writer.refuse(
      all.filter((call) => !mayUseReserve(call)),
      error,
    )
    if (calls.some((call) => hasNote(call) && !call.isShortened)) {
      calls.forEach(shorten)
      if (await this.#fits(calls)) return
    }
    omitNotes(calls, 'QUOTA_EXCEEDED')
    if (calls.length === 0) return
    let refusal = await writer.attempt(calls, true)
    // A long log gets no reserve, and Apache ZooKeeper has none.
    for (let isFirst = true; refusal && (await this.#space.makeRoom(isFirst)); isFirst = false)
      refusal = await writer.attempt(calls, true)
    if (refusal !== undefined) writer.refuse(calls, refusal)
  }
}
