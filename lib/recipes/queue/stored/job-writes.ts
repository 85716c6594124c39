/**
 * The writes of a queue. To those of a log, it adds the segment of each batch, and commands that
 * are chosen only when their batch is sent.
 */
import { parentOf } from '../../../core/protocol/path.js'
import { handled } from '../../../app/api/deferred.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { stateBytesOf } from '../../common/budgets.js'
import { payloadBytesOf } from '../../common/multis.js'
import { reserveOps } from '../../common/reserve.js'
import { BatchedCall } from '../../common/timeouts.js'
import type { CallLimits } from '../../common/timeouts.js'
import { CALL_LANE, Read } from '../../log/log-calls.js'
import type { LogWrite } from '../../log/log-calls.js'
import { LogWrites } from '../../log/log-writes.js'
import type { Batch, BatchHooks } from '../../log/log-writes.js'
import { useReserve } from '../../log/log-znodes.js'
import type { ReadableLog } from '../../log/log-znodes.js'
import type { Upload } from '../../log/uploads.js'
import { VERSION } from '../table/commands.js'
import type { Command, Complete, Header, Put, Replace, Result } from '../table/commands.js'
import { log as debugLog } from './debug-log.js'
import type { JobCopy } from './job-copy.js'
import { uploadOf } from './job-uploads.js'
import type { QueueSpace } from './queue-space.js'
import {
  RefusedBatches,
  addsJob,
  mayUseReserve,
  omitNotes,
  putsOf,
  queueFullError,
  shorten,
} from './refused-batches.js'
import type { Refusal } from './refused-batches.js'
import { segmentPath } from './segments.js'
import type { Room } from './table-limit.js'
import { logWrite } from './write-log.js'

/** A worker copies a whole segment to read one value of it. */
const BATCH_BYTES_MAX = 128 * 1024
/** An upper bound for a command without its texts, its options and its offered jobs. */
const COMMAND_BYTES = 100
/** The limits of the results that are stored in their records: of one, and of those of a batch. */
const RECORD_NOTE_BYTES_MAX = 200
const RECORD_NOTES_BYTES_MAX = 600
/** The approximate bytes of a job in a checkpoint. */
const ROW_BYTES = 100
/** From this share of the state's limit on, a batch asks for the reserve at its first attempt. */
const FULL_SHARE = 0.95

/**
 * The lane of a worker's writes. A large result also holds up its session's takes, or else results
 * could pile up in memory.
 */
const WORK_LANE = 2
/**
 * Any other command is in both lanes. So `update`, `requeue` and `bury` keep their order among the
 * program's calls, and among the writes of their job.
 */
const LANES: Partial<Record<Command[0], number>> = {
  put: CALL_LANE,
  putAll: CALL_LANE,
  replace: CALL_LANE,
  cancel: CALL_LANE,
  purge: CALL_LANE,
  runNow: CALL_LANE,
  pause: CALL_LANE,
  resume: CALL_LANE,
  await: CALL_LANE,
  remove: CALL_LANE,
  retry: CALL_LANE,
  take: WORK_LANE,
  progress: WORK_LANE,
  complete: WORK_LANE,
  fail: WORK_LANE,
  backOff: WORK_LANE,
  hasten: WORK_LANE,
  trim: WORK_LANE,
  move: WORK_LANE,
  excuse: WORK_LANE,
  leave: WORK_LANE,
}

export type Payload = string | Uint8Array

export class JobWrite implements LogWrite {
  readonly answer: BatchedCall<unknown>
  /** If this is a function, it is called when the batch is sent. `undefined` writes nothing. */
  command: Command | (() => Command | undefined)
  /** It has as many bytes as the command says. */
  payload: Payload | undefined
  ops: readonly Op[] | undefined
  upload: Upload | undefined
  /** Returns what takes the place of a `complete` that has returned `'awaited'`. */
  withNote: (() => readonly [Command, string]) | undefined
  /** The refusal for which the payload was left out. */
  omittedFor: Refusal | undefined
  /** True if a call of the program has asked for this command of a worker. */
  isCalled = false
  /** These two belong to refused-batches.ts. */
  isShortened = false
  wasRefused = false
  /** These two are those of its batch. */
  batchId = ''
  zxid = 0

  constructor(
    answer: BatchedCall<unknown>,
    command: JobWrite['command'],
    payload: Payload | undefined,
  ) {
    this.answer = answer
    this.command = command
    this.payload = payload
  }

  get lanes(): number {
    const { command } = this
    const lane = LANES[typeof command === 'function' ? 'take' : command[0]]
    return lane === undefined || this.isCalled ? CALL_LANE | WORK_LANE : lane
  }

  /** A worker could complete a new job before a later batch has marked it as awaited. */
  get isAttached(): boolean {
    return typeof this.command !== 'function' && this.command[0] === 'await'
  }

  get result(): Promise<Result> {
    return this.answer.promise as Promise<Result>
  }
}

/** Holds calls back, and enqueues them again later. */
export interface Gate {
  holds(call: JobWrite | Read): boolean
  /** Returns the limits for a call that may be held. */
  extend(limits: CallLimits): CallLimits
}

/** The waiting writes of the session that has last used any queue of one replica or client. */
class LastCaller {
  held: ReadableLog['session']['scope']['held'] | undefined
}

export class JobWrites extends LogWrites<JobWrite, Result> {
  gate: Gate | undefined
  protected readonly keepsOrder = true
  protected override readonly batchBytesMax: number = BATCH_BYTES_MAX
  readonly #copy: JobCopy
  /** A timeout names the queue, and not its log. */
  readonly #target: Pick<ReadableLog, 'session' | 'path'>
  readonly #lastCaller: LastCaller
  readonly #refused: RefusedBatches<JobWrite>
  /** The new jobs in the batches that are sent without waiting for earlier ones. */
  #jobsInFlight = 0

  constructor(log: ReadableLog, copy: JobCopy, space: QueueSpace, hooks: BatchHooks) {
    super(log, copy, hooks)
    this.#lastCaller = log.session.origin.context.of(LastCaller)
    this.#refused = new RefusedBatches(log, space, {
      attempt: (calls, usesReserve) => this.#attempt(calls, usesReserve),
      refuse: (calls, error) => calls.forEach((call) => this.#refuseUnlessDuplicate(call, error)),
      isSending: () => copy.ownBatches.size > 0,
      loading: () => copy.loadLocally(),
    })
    this.#copy = copy
    this.#target = { session: log.session, path: parentOf(log.path) }
  }

  override enqueue(call: JobWrite | Read): void {
    // A job that has ended in another session of this process must be finished for this call.
    const { held } = this.log.session.scope
    if (this.#lastCaller.held !== held) this.#lastCaller.held?.submitAll()
    this.#lastCaller.held = held
    if (this.gate?.holds(call) !== true) super.enqueue(call)
  }

  /** Answers the last read before later writes, unless earlier ones are still waiting. */
  readFirst(): void {
    const { last } = this.waiting
    if (last instanceof Read) last.goesFirst = true
  }

  submit(command: JobWrite['command'], payload?: Payload, limits: CallLimits = {}): JobWrite {
    const { failure } = this.#copy
    const answer = new BatchedCall<unknown>(
      this.#target,
      this.gate?.extend(limits) ?? limits,
      this.onDrop,
      this.#copy.loadLocally(),
    )
    const write = new JobWrite(answer, command, payload)
    if (debugLog.isEnabled) logWrite(this.#target, this.#copy.table, write)
    if (limits.signal?.aborted === true) answer.rejectQuietly(limits.signal.reason)
    else if (failure !== undefined) answer.rejectQuietly(failure)
    else this.enqueue(write)
    return write
  }

  /**
   * Writes the command and the operations in one multi.
   */
  sendWith(ops: readonly Op[], command: Command, payload?: Payload): Promise<Result> {
    const write = this.submit(command, payload)
    write.ops = ops
    return write.result
  }

  /** For a command whose failure needs no handling, because its need is found again. */
  send(command: Command, payload?: Payload): Promise<Result> {
    // A session that is closing gets no second try.
    if (command[0] === 'leave' || command[0] === 'excuse')
      return handled(this.sendWith(useReserve(this.log), command))
    return handled(this.submit(command, payload).result)
  }

  /** Writes a command that frees space at once, ahead of the waiting calls. */
  async sendAhead(command: Command): Promise<Result> {
    const write = new JobWrite(new BatchedCall(this.#target, {}, this.onDrop), command, undefined)
    const result = handled(write.result)
    if (debugLog.isEnabled) logWrite(this.#target, this.#copy.table, write)
    await this.sendBatch([write], true, (calls, error) => this.refuse(calls, error))
    return result
  }

  /**
   * Near the limit of the table, only all its rows tell whether new jobs fit. The estimate lacks
   * the ids and keys of unloaded jobs, so new processes can exceed the limit by those.
   */
  protected override get needsTable(): boolean {
    const { limit, table, checkpointRows } = this.#copy
    const unloaded = Math.max(checkpointRows - table.rows.size, 0)
    return ROW_BYTES * (unloaded + this.#jobsInFlight + this.waiting.length) > limit.room().bytes
  }

  protected admission(): (call: JobWrite) => number {
    let room: Room | undefined
    let jobs = this.#jobsInFlight
    // The paths of a request are left out here, because they have no more than the other half.
    const smallBytes = payloadBytesOf(this.log.session) / 2
    return (call) => {
      const command = typeof call.command === 'function' ? call.command() : call.command
      if (command === undefined) call.answer.resolve(false)
      else call.command = command
      if (command !== undefined && addsJob(call)) {
        room ??= this.#copy.limit.room()
        const puts = putsOf(call)
        if (ROW_BYTES * (jobs + puts.length) > room.bytes && !puts.every(this.#hasId))
          call.answer.reject(queueFullError(this.#target.path, room.limit))
        else jobs += puts.length
      }
      if (command === undefined || call.upload !== undefined) return 0
      const bytes = bytesAtMost(command, call.payload)
      if ((bytes <= smallBytes && call.ops === undefined) || !call.answer.isOpen) return bytes
      if (this.#isFull) shorten(call)
      call.upload = uploadOf(this.log, call)
      return bytes
    }
  }

  get #isFull(): boolean {
    const { session } = this.log
    return stateBytesOf(session) > FULL_SHARE * session.origin.stateLimitBytes()
  }

  readonly #hasId = ([, , id]: Put | Replace): boolean => {
    const state = id === null ? undefined : this.#copy.table.find(id)?.state
    return state === 'waiting' || state === 'running'
  }

  /** A duplicate needs no space. An earlier call may free its id, so a read must confirm it. */
  #refuseUnlessDuplicate(call: JobWrite, error: unknown): void {
    const kind = (call.command as Command)[0]
    const isDuplicate = (): boolean => putsOf(call).every(this.#hasId)
    if ((kind !== 'put' && kind !== 'putAll') || call.ops !== undefined || !isDuplicate())
      return this.refuse([call], error)
    const confirm = (): Result => {
      if (!isDuplicate()) throw error
      return 0
    }
    this.end(call)
    this.enqueue(new Read(confirm, call.answer))
  }

  protected batchOf(calls: readonly JobWrite[], batchId: string): Batch {
    const { log } = this
    const upload = calls[0]?.upload
    const reserves = this.#isFull && calls.length > 0 && !upload && calls.every(mayUseReserve)
    if (reserves) calls.forEach(shorten)
    const hasSegment = needsSegment(calls)
    let segmentBytes = 0
    let addsJobs = false
    let isShortened = false
    const commands = calls.map((call) => {
      const command = call.command as Command
      call.batchId = batchId
      if (call.payload === undefined) return command
      isShortened ||= call.isShortened
      if (!hasSegment)
        return ['complete', 0, ...command.slice(2, 5), call.payload, ...command.slice(6)]
      segmentBytes += command[1] as number
      addsJobs ||= addsJob(call)
      return upload?.refOf('inLog') ?? command
    })
    const large = upload?.refOf('beside')
    const header: Header = large ? [VERSION, segmentBytes, large] : [VERSION, segmentBytes]
    if (calls.length > 0) this.#copy.ownBatches.add(batchId)
    // The leader recognizes these operations by their order (core/protocol/queue-writes.ts).
    const ops: Op[] = addsJobs ? [op.check(log.path)] : []
    if (segmentBytes > 0 && large === undefined) {
      const acl = log.source.childAcl()
      ops.push(op.create(segmentPath(log, batchId), segmentOf(calls, segmentBytes), { acl }))
    }
    if (isShortened && segmentBytes > 0) ops.push(...reserveOps('persistent', log.path))
    else if (isShortened || reserves) ops.push(...useReserve(log))
    return {
      commands: calls.length > 0 ? [header, ...commands] : [],
      results: calls.length,
      ops,
      onRefused: () => void this.#copy.ownBatches.delete(batchId),
    }
  }

  protected deliver(call: JobWrite, result: Result, zxid: number): void {
    call.zxid = zxid
    if (result !== 'awaited') return call.answer.resolve(result)
    // If the note was refused, the job must end without it.
    const plain = (call.command as Command).slice(0, 5) as unknown as Command
    ;[call.command, call.payload] = call.withNote?.() ?? [plain, undefined]
    call.withNote = undefined
    this.enqueue(call)
  }

  protected async onNoSpace(calls: readonly JobWrite[], error: unknown): Promise<void> {
    this.writer.retrying += 1
    await this.#refused.retry(calls, error)
    this.writer.retrying -= 1
  }

  /** A job must end although its worker may create no segment. */
  protected override onNoAuth(calls: readonly JobWrite[]): boolean {
    return omitNotes(calls, 'NO_AUTH')
  }

  async #attempt(calls: readonly JobWrite[], usesReserve: boolean): Promise<unknown> {
    let refusal: unknown
    await this.sendBatch(calls, usesReserve, (_, error) => (refusal = error))
    return refusal
  }

  protected onEnd(call: JobWrite): void {
    this.#copy.ownBatches.delete(call.batchId)
    if (this.writer.retrying > 0 && call.batchId !== '') this.#refused.onEnd(call)
  }

  protected isRefusal(): boolean {
    return false
  }

  protected onUnreadable(): undefined {}

  protected reserve(calls: readonly JobWrite[]): () => void {
    const jobs = calls.reduce((sum, call) => sum + putsOf(call).length, 0)
    this.#jobsInFlight += jobs
    return () => void (this.#jobsInFlight -= jobs)
  }
}

/** A segment for a few short results would cost more than it saves in checkpoints. */
function needsSegment(calls: readonly JobWrite[]): boolean {
  let allBytes = 0
  for (const { command, payload } of calls) {
    if (payload === undefined) continue
    const { 0: kind, 1: bytes } = command as Complete
    allBytes += bytes
    if (kind !== 'complete' || bytes > RECORD_NOTE_BYTES_MAX) return true
  }
  return allBytes > RECORD_NOTES_BYTES_MAX
}

function segmentOf(calls: readonly JobWrite[], bytes: number): Buffer {
  const segment = Buffer.allocUnsafe(bytes)
  let offset = 0
  for (const { payload } of calls) {
    if (payload === undefined) continue
    if (typeof payload === 'string') offset += segment.write(payload, offset)
    else {
      segment.set(payload, offset)
      offset += payload.length
    }
  }
  return segment
}

/** JSON needs at most six bytes for a UTF-16 code unit. */
function bytesAtMost(command: Command, payload: Payload | undefined): number {
  const payloadBytes = payload === undefined ? 0 : (command[1] as number)
  // A note in the command is escaped once more.
  let bytes = COMMAND_BYTES + payloadBytes + Math.min(payloadBytes, RECORD_NOTE_BYTES_MAX)
  for (const field of command) {
    if (typeof field === 'string') bytes += 6 * field.length
    else if (typeof field === 'object' && field !== null)
      bytes += Buffer.byteLength(JSON.stringify(field))
  }
  return bytes
}
