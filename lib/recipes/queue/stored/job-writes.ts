/**
 * The writes of a queue. To those of a log, it adds the segment of each batch, and commands that
 * are chosen only when their batch is sent.
 */
import { parentOf } from '../../../core/protocol/path.js'
import { handled } from '../../../app/api/deferred.js'
import { op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { BatchedCall } from '../../common/timeouts.js'
import type { CallLimits } from '../../common/timeouts.js'
import type { LogWrite, Read } from '../../log/log-calls.js'
import { LogWrites } from '../../log/log-writes.js'
import type { Batch, BatchHooks } from '../../log/log-writes.js'
import type { ReadableLog } from '../../log/log-znodes.js'
import { VERSION } from '../table/commands.js'
import type { Command, Header, Result } from '../table/commands.js'
import type { JobCopy } from './job-copy.js'
import { segmentPath } from './segments.js'

/** A worker copies a whole segment to read one value of it. */
const BATCH_BYTES_MAX = 128 * 1024
/** An upper bound for a command without its texts, its options and its offered jobs. */
const COMMAND_BYTES = 100
const RECORD_NOTE_BYTES_MAX = 200
/** Without these commands, a full queue could not be emptied. */
const FREEING = new Set<Command[0]>([
  'take',
  'complete',
  'fail',
  'expire',
  'backOff',
  'excuse',
  'bury',
  'release',
  'leave',
  'cancel',
  'remove',
  'trim',
  'pause',
  'resume',
])

export type Payload = string | Uint8Array

export class JobWrite implements LogWrite {
  readonly answer: BatchedCall<unknown>
  /** If this is a function, it is called when the batch is sent. `undefined` writes nothing. */
  command: Command | (() => Command | undefined)
  /** It has as many bytes as the command says. */
  readonly payload: Payload | undefined
  ops: readonly Op[] | undefined
  /** True if the payload was left out, because the state or a quota is full. */
  isWithoutPayload = false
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

export class JobWrites extends LogWrites<JobWrite, Result> {
  gate: Gate | undefined
  protected readonly keepsOrder = true
  protected override readonly batchBytesMax: number = BATCH_BYTES_MAX
  readonly #copy: JobCopy
  /** A timeout names the queue, and not its log. */
  readonly #target: Pick<ReadableLog, 'session' | 'path'>

  constructor(log: ReadableLog, copy: JobCopy, hooks: BatchHooks) {
    super(log, copy, hooks)
    this.#copy = copy
    this.#target = { session: log.session, path: parentOf(log.path) }
  }

  override enqueue(call: JobWrite | Read): void {
    if (this.gate?.holds(call) !== true) super.enqueue(call)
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
    return handled(this.submit(command, payload).result)
  }

  protected admission(): (call: JobWrite) => number {
    return (call) => {
      const command = typeof call.command === 'function' ? call.command() : call.command
      if (command === undefined) call.answer.resolve(false)
      else call.command = command
      return command === undefined ? 0 : bytesAtMost(command, call.payload)
    }
  }

  protected batchOf(calls: readonly JobWrite[], batchId: string, usesReserve: boolean): Batch {
    let segmentBytes = 0
    const commands = calls.map((call) => {
      const command = call.command as Command
      call.batchId = batchId
      if (call.payload === undefined) return command
      // An error or a result would stay, and exhaust the reserve.
      call.isWithoutPayload = usesReserve
      if (usesReserve) return (command as readonly unknown[]).with(1, 0)
      if (isInRecord(call)) return ['complete', 0, command[2], command[3], command[4], call.payload]
      segmentBytes += command[1] as number
      return command
    })
    const header: Header = [VERSION, segmentBytes]
    const batch = { commands: calls.length > 0 ? [header, ...commands] : [], results: calls.length }
    if (calls.length > 0) this.#copy.ownBatches.add(batchId)
    const onRefused = (): void => void this.#copy.ownBatches.delete(batchId)
    if (segmentBytes === 0) return { ...batch, onRefused }
    const acl = this.log.source.childAcl()
    const segment = op.create(segmentPath(this.log, batchId), segmentOf(calls, segmentBytes), {
      acl,
    })
    return { ...batch, ops: [segment], onRefused }
  }

  protected deliver(call: JobWrite, result: Result, zxid: number): void {
    call.zxid = zxid
    call.answer.resolve(result)
  }

  protected mayUseReserve({ command }: JobWrite): boolean {
    return FREEING.has((command as Command)[0])
  }

  protected onEnd({ batchId }: JobWrite): void {
    this.#copy.ownBatches.delete(batchId)
  }

  protected isRefusal(): boolean {
    return false
  }

  protected freeSpace(): undefined {}
  protected onUnreadable(): undefined {}

  protected reserve(): () => void {
    return () => undefined
  }
}

/** A segment for a few short results would cost more than it saves in checkpoints. */
function isInRecord({ command, payload }: JobWrite): boolean {
  const isResult = (command as Command)[0] === 'complete' && typeof payload === 'string'
  return isResult && ((command as Command)[1] as number) <= RECORD_NOTE_BYTES_MAX
}

function segmentOf(calls: readonly JobWrite[], bytes: number): Buffer {
  const segment = Buffer.allocUnsafe(bytes)
  let offset = 0
  for (const call of calls) {
    const { payload } = call
    if (payload === undefined || isInRecord(call)) continue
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
    else if (typeof field === 'object' && field !== null) bytes += 3 * JSON.stringify(field).length
  }
  return bytes
}
