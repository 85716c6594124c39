/**
 * The write path of a log. It collects one session's calls, writes their commands as a *batch*
 * znode, and settles each call with the result that the local copy (log-copy.ts) gets by applying
 * the batch.
 *
 * Normally one batch is in flight at a time. The calls that are made meanwhile, and until the end
 * of that tick of the event loop, form the next batch. But when the session is about to send
 * another request, all waiting calls are sent first, so that they keep their place in the session's
 * order. A read that must follow all earlier calls waits in the same queue.
 *
 * A call with large data is *set aside* while its chunks are written (uploads.ts), and so are the
 * later calls that must follow it (log-calls.ts), and further large ones. All other calls, and the
 * session's other requests, overtake them. Afterwards they return to the front of the queue.
 */
import { Fifo } from '../../core/base/fifo.js'
import { codeOf } from '../../core/base/kind.js'
import { nameOf } from '../../core/protocol/path.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import type { Log } from '../../app/api/log.js'
import { microtask } from '../../app/api/microtask.js'
import type { Op } from '../../app/api/op.js'
import { outcomeUnknown, refusalError } from '../../app/api/refusal.js'
import { rejectCall } from '../common/call-lifecycle.js'
import { failedOp, payloadBytesOf } from '../common/multis.js'
import { SharedRequest } from '../common/timeouts.js'
import { BatchWriter } from './batch-writer.js'
import { debugLogOf, failureText, logQuota } from './debug-log.js'
import { NO_LANE, Read } from './log-calls.js'
import type { LogWrite } from './log-calls.js'
import type { LogCopy } from './log-copy.js'
import { answerInOrder } from './log-reads.js'
import type { LogTable } from './log-table.js'
import { batchIdOf, createBatch, syncAhead, useReserve } from './log-znodes.js'
import type { BatchReply, ReadableLog } from './log-znodes.js'

const COMMANDS_MAX = 1000
/** An upper bound for the bytes of an empty batch. */
export const BATCH_BYTES = 256

/**
 * Lets the owner of the log delay writes for compactions. Each hook may return a promise to wait
 * for, and must not fail.
 */
export interface BatchHooks {
  readonly beforeWrite: () => Promise<void> | undefined
  /** Called after a batch was written, and before its calls are settled. */
  readonly afterWrite: () => Promise<void> | undefined
}

/** What one multi writes for some calls. */
export interface Batch {
  /** In their stored form. */
  readonly commands: readonly unknown[]
  /** The number of results. Those of the calls come first. */
  readonly results: number
  /** Further operations of the multi. */
  readonly ops?: readonly Op[]
  /** Called if the batch is known not to be written. */
  readonly onRefused?: () => void
}

/** The calls of one batch. */
interface Calls<Write> {
  readonly writes: Write[]
  readonly reads: Read[]
  /** True if the next call is a large one, whose batch must wait for those in flight. */
  readonly mustWait?: boolean
}

export abstract class LogWrites<Write extends LogWrite, Result> {
  /** The last batch whose results this process has received. */
  last: Pick<BatchReply, 'position' | 'zxid'> | undefined
  protected readonly log: ReadableLog
  protected readonly writer: BatchWriter
  protected readonly waiting: Fifo<Write | Read> = new Fifo()
  /** False if other requests of the session may overtake the waiting calls. */
  protected abstract readonly keepsOrder: boolean
  /** A larger call gets a batch of its own. */
  protected readonly batchBytesMax: number = Infinity
  readonly #copy: LogCopy<LogTable, Result>
  readonly #debugLog: Log
  readonly #hooks: BatchHooks
  #isBusy = false
  /** Resolves when the calls that `sendAll` has sent ahead of their normal time are settled. */
  #sentEarly: Promise<unknown> | undefined
  /**
   * The number of calls that have timed out or were aborted since such calls were last removed from
   * `waiting`.
   */
  #dropped = 0
  /** Resolves when the chunks of failed calls are deleted. The next upload may need their space. */
  #discarding: Promise<unknown> | undefined
  /** The calls that are set aside, and all their lanes. It exists during an upload. */
  #aside: { readonly calls: Fifo<Write | Read>; lanes: number } | undefined
  /** Continues `#run` if that waits for an upload. */
  #wake: (() => void) | undefined

  constructor(log: ReadableLog, copy: LogCopy<LogTable, Result>, hooks: BatchHooks) {
    this.log = log
    this.writer = new BatchWriter(log, copy)
    this.#copy = copy
    this.#debugLog = debugLogOf(log)
    this.#hooks = hooks
  }

  /**
   * Returns the function that gets each call of the next batch. It may settle the call, which is
   * then not written, or give it an `upload`. It returns an upper bound for the call's bytes.
   */
  protected abstract admission(): (call: Write) => number

  /**
   * Reserves space for calls that are sent without waiting for earlier ones. Returns the function
   * that releases it.
   */
  protected abstract reserve(calls: readonly Write[]): () => void

  /** Called instead of a write if the log cannot be read. It may make the log readable. */
  protected abstract onUnreadable(calls: readonly Write[]): Promise<void> | undefined

  protected abstract batchOf(calls: readonly Write[], batchId: string): Batch

  /** @param zxid That of the batch. */
  protected abstract deliver(call: Write, result: Result, zxid: number): void

  /**
   * Settles the calls of a batch that was refused with `QUOTA_EXCEEDED`, by `sendBatch` or
   * `refuse`. Must not fail.
   */
  protected abstract onNoSpace(calls: readonly Write[], error: unknown): Promise<void>

  /** Returns true if it has changed the calls, so that they may need fewer permissions. */
  protected onNoAuth?(calls: readonly Write[]): boolean

  /** Called by `end`. */
  protected abstract onEnd(call: Write): void

  protected abstract isRefusal(result: Result): boolean

  /**
   * False if a batch can be written before the table is loaded, so that only its results must wait.
   * A client always needs the table.
   */
  protected get needsTable(): boolean {
    return true
  }

  /** Call this once when a call was written or has failed, or is dropped. */
  protected end(call: Write): void {
    if (call.upload !== undefined) this.#discarding = call.upload.discard() ?? this.#discarding
    this.onEnd(call)
  }

  get isBusy(): boolean {
    return this.#isBusy
  }

  /**
   * The position to acknowledge in the next batch: that of this process's last batch, as long as
   * its reply is still cached.
   */
  get acked(): number | undefined {
    const cached = this.#copy.replies.get(this.last?.position ?? -1)
    if (cached?.zxid !== this.last?.zxid) this.last = undefined
    return this.last?.position
  }

  enqueue(call: Write | Read): void {
    this.waiting.push(call)
    this.#wake?.()
    this.flush()
    if (this.keepsOrder) this.log.session.scope.held.hold(this.sendInOrder)
  }

  /**
   * Brings the time of all copies up to the leader's clock. A table takes its time only from the
   * batches that it applies, so that all copies are equal. So this writes a batch,
   * which is empty if no call is waiting.
   */
  publishLeaderTime(): void {
    this.flush()
  }

  /**
   * Starts sending the waiting calls, unless that is already in progress. If no call is waiting,
   * writes an empty batch.
   */
  flush(): void {
    if (this.#isBusy) return
    this.#isBusy = true
    const { session, path } = this.log
    const endJob = session.jobs.begin({
      name: `a write to ${path}`,
      onClose: this.sendAll,
      isPipeline: true,
      isWrite: true,
    })
    const isEmpty = this.waiting.length === 0
    microtask(() => void this.#run(isEmpty).then(endJob))
  }

  async #run(isEmpty: boolean): Promise<void> {
    const { clock } = this.log.session
    if (isEmpty) await this.sendBatch([], true)
    while (this.waiting.length > 0 || this.#sentEarly !== undefined || this.#aside !== undefined) {
      if (this.waiting.length === 0 && this.#sentEarly === undefined) {
        await new Promise<void>((resolve) => (this.#wake = resolve))
        this.#wake = undefined
      }
      // Wait for the end of the tick, so that its calls, such as those that a sync has just
      // unblocked, share a txn. A sync waits for the end of the tick by itself, so a batch that
      // ends with a sync need not wait here.
      const { last } = this.waiting
      const isWriting = last !== undefined && !(last instanceof Read)
      if (isWriting) await new Promise<void>((resolve) => clock.afterTurn(resolve))
      const preparing = this.#hooks.beforeWrite()
      if (preparing !== undefined) await preparing
      const sentEarly = this.#sentEarly
      this.#sentEarly = undefined
      await (sentEarly ?? this.#sendNext())
    }
    this.log.session.scope.held.release(this.sendInOrder)
    this.#isBusy = false
  }

  /**
   * Removes timed-out and aborted calls from `waiting`. During an outage no batch is sent, so they
   * would pile up.
   */
  readonly onDrop = (): void => {
    this.#dropped += 1
    if (2 * this.#dropped < this.waiting.length + (this.#aside?.calls.length ?? 0)) return
    this.#dropped = 0
    if (this.#aside !== undefined) this.#removeDropped(this.#aside.calls)
    this.#removeDropped(this.waiting)
  }

  #removeDropped(queue: Fifo<Write | Read>): void {
    const calls = queue.toArray()
    queue.clear()
    for (const call of calls) {
      if (call.answer.isOpen) queue.push(call)
      else if (!(call instanceof Read)) this.end(call)
    }
  }

  /**
   * Sends the waiting calls now, except those that an upload holds up. Also runs when `close` no
   * longer waits: like any other write, a call that was made before `close` takes effect.
   */
  readonly sendAll = (): void => {
    while (this.waiting.length > 0) {
      const calls = this.#takeCalls(true)
      if (calls.mustWait === true) return
      const endReservation = this.reserve(calls.writes)
      const sending = this.#sendNext(calls).then(endReservation)
      this.#sentEarly = this.#sentEarly?.then(() => sending) ?? sending
    }
  }

  /**
   * Sends the waiting calls now, if that keeps their order. Called before the session's next
   * request, which must not overtake them.
   */
  readonly sendInOrder = (): void => {
    if (this.writer.retrying > 0) return
    // Only a write that needs the table must finish loading it at once.
    const isReading = this.#copy.loadInSlices() !== undefined
    const onlyReads = isReading && this.waiting.toArray().every((call) => call instanceof Read)
    if (onlyReads || this.#isAheadOfLoad) this.sendAll()
    else if (!this.#copy.isSequenceLow && this.writer.isPrepared) this.sendAll()
  }

  get #isAheadOfLoad(): boolean {
    return this.#copy.mayAppendToLoad && !this.needsTable
  }

  /** Sends one batch, and has its reads answered. Never rejects. */
  async #sendNext({ writes, reads } = this.#takeCalls(false)): Promise<void> {
    const sending = writes.length > 0 ? this.sendBatch(writes, false) : undefined
    if (reads.length > 0) await answerInOrder(this.log, this.#copy, reads, sending)
    if (sending !== undefined) await sending
  }

  /** The first call that is set aside starts its upload. */
  #setAside(call: Write | Read): void {
    if (this.#aside === undefined) {
      const calls = new Fifo<Write | Read>()
      this.#aside = { calls, lanes: NO_LANE }
      microtask(() => void this.#upload(call as Write).then(() => this.#putBack(calls)))
    }
    this.#aside.calls.push(call)
    this.#aside.lanes |= call.lanes
  }

  #putBack(aside: Fifo<Write | Read>): void {
    const calls = [...aside.toArray(), ...this.waiting.toArray()]
    this.#aside = undefined
    this.waiting.clear()
    for (const call of calls) this.waiting.push(call)
    this.#wake?.()
  }

  /** Writes the chunks of that call. Never rejects. */
  async #upload(call: Write): Promise<void> {
    try {
      if (!this.writer.isPrepared) await this.writer.prepareClient(this.#hooks.beforeWrite)
      await this.#discarding
      await call.upload!.send(() => call.answer.isOpen)
    } catch (error) {
      this.#reject([call], error)
    }
  }

  #reject(calls: readonly Write[], error: unknown): void {
    for (const { answer } of calls) rejectCall(answer, this.log.session, undefined, error)
  }

  protected refuse(calls: readonly Write[], error: unknown): void {
    this.#reject(calls, error)
    for (const call of calls) this.end(call)
  }

  /** @param isEarly True if further batches may follow without waiting for this one. */
  #takeCalls(isEarly: boolean): Calls<Write> {
    const { session } = this.log
    const writes: Write[] = []
    const reads: Read[] = []
    const admit = this.admission()
    const requestBytes = payloadBytesOf(session) - BATCH_BYTES
    const bytesMax = Math.min(requestBytes, this.batchBytesMax)
    // During an outage a call with a timeout gets a batch of its own, so that the timeout can
    // cancel that batch.
    const isOutage = session.state !== 'connected'
    let bytes = 0
    for (let call = this.waiting.first; call !== undefined; call = this.waiting.first) {
      const { answer } = call
      if (this.#aside !== undefined && (call.lanes & this.#aside.lanes) !== NO_LANE) {
        this.#setAside(this.waiting.shift()!)
        continue
      }
      if (!(call instanceof Read)) {
        const callBytes = admit(call)
        if (answer.isOpen) bytes += callBytes
        else this.end(call)
      }
      if (answer.isOpen) {
        const count = writes.length + reads.length
        const isApart =
          (isOutage && (answer.isTimed || (writes[0] ?? reads[0])?.answer.isTimed === true)) ||
          (!(call instanceof Read) && startsBatch(call, writes, reads))
        const isFull = count >= COMMANDS_MAX || ((bytes > bytesMax || isApart) && count > 0)
        if (isFull && !(bytes <= requestBytes && joinsBatch(call, writes))) break
        if (call instanceof Read) reads.push(call)
        else if (call.upload === undefined) writes.push(call)
        else if (!call.upload.isSent) this.#setAside(call)
        else if (isEarly) return { writes, reads, mustWait: true }
        else writes.push(call)
      }
      this.waiting.shift()
    }
    return { writes, reads }
  }

  /**
   * Writes the calls as one batch, and settles them. Resolves with true if that batch is known to
   * be applied. Never rejects.
   *
   * @param onNoSpace Takes the place of the method.
   */
  protected async sendBatch(
    batch: readonly Write[],
    usesReserve: boolean,
    onNoSpace?: (calls: readonly Write[], error: unknown) => void,
  ): Promise<boolean> {
    let isApplied = false
    let calls = batch
    let refusal: unknown
    // A large call may need another upload, so no later batch may be sent meanwhile.
    const held = batch[0]?.upload === undefined ? 0 : 1
    this.writer.retrying += held
    try {
      const isUnreadable = !this.#isAheadOfLoad && this.#copy.tryRead() === undefined
      const repairing = isUnreadable ? this.onUnreadable(batch) : undefined
      if (repairing !== undefined) await repairing
      if (!this.writer.isPrepared) await this.writer.prepareClient(this.#hooks.beforeWrite)
      calls = batch.filter(({ answer }) => answer.isOpen)
      if (calls[0]?.upload?.isSent === false) {
        await calls[0].upload.send(() => batch[0]!.answer.isOpen)
        calls = batch.filter(({ answer }) => answer.isOpen)
      }
      const reply =
        calls.length > 0 || batch.length === 0 ? await this.#write(calls, usesReserve) : undefined
      isApplied = reply !== undefined
      const throttling = this.#hooks.afterWrite()
      if (throttling !== undefined) await throttling
      for (const [index, call] of calls.entries())
        this.deliver(call, reply!.results[index]!, reply!.zxid)
    } catch (error) {
      if (this.#debugLog.isEnabled)
        this.#debugLog.debug(
          '%s: a batch has failed (calls: %d): %s',
          this.log.path,
          calls.length,
          failureText(error),
        )
      if (codeOf(error) === 'QUOTA_EXCEEDED') logQuota(this.log)
      const upload = calls[0]?.upload
      const isLost = upload?.isLost(error) === true
      if (isLost || (upload && codeOf(error) !== 'OUTCOME_UNKNOWN')) await upload.discard()
      if (calls[0]?.answer.request?.isAbandoned === true) await this.#awaitAbandoned(calls, error)
      else if (codeOf(error) === 'QUOTA_EXCEEDED' && calls.length > 0) refusal = error
      else if (isLost || (codeOf(error) === 'NO_AUTH' && this.onNoAuth?.(calls) === true))
        return this.sendBatch(batch, usesReserve, onNoSpace)
      else this.#reject(calls, error)
    } finally {
      this.writer.retrying -= held
      if (held > 0 && this.waiting.length > 0) this.log.session.scope.held.hold(this.sendInOrder)
    }
    for (const call of batch) if (refusal === undefined || !calls.includes(call)) this.end(call)
    if (refusal === undefined) return isApplied
    if (onNoSpace === undefined) await this.onNoSpace(calls, refusal)
    else onNoSpace(calls, refusal)
    return false
  }

  /**
   * Waits while a timed-out batch is still in flight. Later calls must stay queued here, where a
   * timeout can still cancel them.
   */
  async #awaitAbandoned(calls: readonly Write[], error: unknown): Promise<void> {
    for (const { answer } of calls) if (answer.request === undefined) answer.rejectQuietly(error)
    if (codeOf(error) === 'OUTCOME_UNKNOWN')
      await syncAhead(this.log).catch(ignoring('wait for a batch that has timed out', INTERRUPTED))
  }

  /** Nothing may be written after a batch that cannot be read. */
  #checkWritable(): void {
    if (this.log.session.scope.isReadable) this.#copy.read()
    if (!this.#copy.isSequenceLow) return
    const message = `${this.log.path} takes no writes until its imported znodes have been compacted`
    throw refusalError({ code: 'BAD_DATA', message })
  }

  /** Resolves with `undefined` for an empty batch. */
  async #write(
    calls: readonly Write[],
    usesReserve: boolean,
  ): Promise<BatchReply<Result> | undefined> {
    const { session, path } = this.log
    if (!this.#isAheadOfLoad) this.#checkWritable()
    const batchId = batchIdOf(session)
    const { acked } = this
    const reserving = usesReserve ? useReserve(this.log) : []
    const upload = calls[0]?.upload
    const committing = upload?.commitOps() ?? []
    const batch = this.batchOf(calls, batchId)
    const opsOf = (): Op[] => [
      createBatch(this.log, batch.commands, acked, batchId, upload?.refOf('inLog') !== undefined),
      ...(batch.ops ?? []),
      ...committing,
      ...(calls[0]?.ops ?? []),
      ...reserving,
    ]
    const ops = opsOf()
    const sentAt = session.clock.wall()
    const replyTo = this.#copy.expect(batchId)
    // During an outage, attached calls must not keep a timeout from withdrawing the batch.
    const owners = session.state === 'connected' ? calls : calls.filter(isOwner)
    const request = new SharedRequest(owners.map(({ answer }) => answer))
    const [created] = await this.writer.commit(ops, opsOf, request).catch((error: unknown) => {
      replyTo(undefined)
      upload?.onRefusal(failedOp(ops, error), error)
      if (codeOf(error) !== 'OUTCOME_UNKNOWN') batch.onRefused?.()
      throw error
    })
    if (created?.kind !== 'create') throw new TypeError('the first result must be a create')
    upload?.onCommit()
    this.#copy.onOwnWrite(created.stat.ctime, sentAt)
    if ((calls.length > 0 && this.log.source.isRemote) || this.#isAheadOfLoad)
      await this.#copy.catchUp()
    this.#copy.tryRead()
    const reply = replyTo(created.stat.czxid)
    if (this.#debugLog.isEnabled)
      this.#debugLog.debug(
        '%s: wrote %s (calls: %d, refused by a limit: %d, still waiting: %d)',
        path,
        nameOf(created.path),
        calls.length,
        reply?.results.filter((result) => this.isRefusal(result)).length ?? 0,
        this.waiting.length,
      )
    if (calls.length === 0) return undefined
    this.last = reply && { position: reply.position, zxid: reply.zxid }
    if (reply?.results.length === batch.results) return reply
    const { failure } = this.#copy
    throw outcomeUnknown(
      `the write to ${path} was made, but its result can no longer be read`,
      failure,
    )
  }
}

/**
 * A batch exceeds its usual size only to keep attached writes with the write that they follow. A
 * read after an attached write joins too, or else it would keep further ones out.
 */
function joinsBatch(call: LogWrite | Read, writes: readonly LogWrite[]): boolean {
  if (writes.every(({ isAttached }) => isAttached) || writes[0]!.ops !== undefined) return false
  return (call instanceof Read ? writes.at(-1)! : call).isAttached === true
}

function isOwner({ isAttached }: LogWrite, index: number): boolean {
  return index === 0 || isAttached !== true
}

function startsBatch(call: LogWrite, writes: readonly LogWrite[], reads: readonly Read[]): boolean {
  if (isAlone(call)) return true
  return writes.length > 0 ? isAlone(writes[0]!) : reads.at(-1)?.goesFirst === true
}

function isAlone({ ops, upload }: LogWrite): boolean {
  return ops !== undefined || upload !== undefined
}
