/**
 * The write path of a store or rate limiter. It collects one session's calls for a key set (the
 * keys of one path), writes their commands as a *batch* znode, and settles each call with the
 * result that the local copy (key-copy.ts) gets by applying the batch.
 *
 * Normally one batch is in flight at a time. The calls that are made meanwhile, and until the end
 * of that tick of the event loop, form the next batch. But when the session is about to send
 * another request, a store first sends all its waiting calls, so that they keep their place in the
 * session's order. A read that must follow all earlier calls waits in the same queue.
 */
import { handled } from '../../app/api/deferred.js'
import { Fifo } from '../../core/base/fifo.js'
import { codeOf } from '../../core/base/kind.js'
import { microtask } from '../../app/api/microtask.js'
import { outcomeUnknown, refusalError } from '../../app/api/refusal.js'
import { warn } from '../../app/api/warning.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { rejectCall } from '../common/call-lifecycle.js'
import { payloadBytesOf } from '../common/multis.js'
import { SharedRequest, BatchedCall } from '../common/timeouts.js'
import { deleteOverflow } from './key-compaction.js'
import type { KeyCopy } from './key-copy.js'
import { checkPoints } from './key-points.js'
import type { Consumption } from './key-points.js'
import { Write } from './key-calls.js'
import type { CallOptions, Convert, Read } from './key-calls.js'
import { COMMAND_BYTES, NO_LIMIT, bytesAtMost } from './key-commands.js'
import type { Command, KeyLimit } from './key-commands.js'
import { intervalChangeOf, pointsIn } from './key-table.js'
import type { Result } from './key-table.js'
import { ResultEviction } from './result-eviction.js'
import { PendingKeys } from './pending-keys.js'
import { nameOf } from '../../core/protocol/path.js'
import { batchIdOf, createBatch, numberOf, syncAhead, useReserve } from './key-znodes.js'
import type { BatchReply, KeySet } from './key-znodes.js'
import { createParent } from '../common/parents.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import { failureText, log, logQuota } from './key-log.js'

const COMMANDS_MAX = 1000

/**
 * Lets shared-keys.ts delay writes for compactions. Each hook may return a promise to wait for, and
 * must not fail.
 */
export interface BatchHooks {
  readonly beforeWrite: () => Promise<void> | undefined
  /** Called after a batch was written, and before its calls are settled. */
  readonly afterWrite: () => Promise<void> | undefined
  /** Gets the reads whose turn has come, and the batch that was just sent, if any. */
  readonly answerReads: (reads: readonly Read[], sending?: Promise<boolean>) => Promise<void>
}

export class KeyWrites {
  /** The last batch whose results this process has received. */
  last: Pick<BatchReply, 'position' | 'zxid'> | undefined
  /** The keys with unfinished writes, not counting a `take`. */
  readonly pending: PendingKeys = new PendingKeys()
  readonly #keySet: KeySet
  readonly #copy: KeyCopy
  readonly #eviction: ResultEviction
  readonly #hooks: BatchHooks
  readonly #waiting = new Fifo<Write | Read>()
  #isBusy = false
  /** Resolves when the calls that `#sendAll` has sent ahead of their normal time are settled. */
  #sentEarly: Promise<unknown> | undefined
  /**
   * The number of calls that have timed out or were aborted since such calls were last removed from
   * `#waiting`.
   */
  #dropped = 0
  /**
   * Local serial numbers: of the last batch that was sent, and of the last batch that was written.
   */
  #sent = 0
  #written = 0
  /**
   * The number of batches that wait for a retry, or for preparations such as a client's first read.
   * No later batch is sent meanwhile.
   */
  #retrying = 0

  constructor(keySet: KeySet, copy: KeyCopy, hooks: BatchHooks) {
    this.#keySet = keySet
    this.#copy = copy
    this.#eviction = new ResultEviction(keySet, copy)
    this.#hooks = hooks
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

  /** False while a client must first read the keys or the path's ACL. */
  get #isPrepared(): boolean {
    const { source } = this.#keySet
    return (!source.isRemote || this.#copy.tryRead() !== undefined) && source.isPrepared
  }

  submit<T>(command: Command, convert: Convert<T>, options: CallOptions = {}): Promise<T> {
    const { signal } = options
    if (signal?.aborted === true) return handled(Promise.reject(signal.reason))
    if (this.#copy.failure !== undefined) return handled(Promise.reject(this.#copy.failure))
    const answer = new BatchedCall<unknown>(
      this.#keySet,
      options,
      this.onDrop,
      this.#copy.loadLocally(),
    )
    const write = new Write(command, convert, answer, options)
    write.serial = this.#copy.readOrder.addWrite()
    write.group = this.pending.add(command)
    this.enqueue(write)
    return answer.promise as Promise<T>
  }

  enqueue(call: Write | Read): void {
    this.#waiting.push(call)
    this.flush()
    if (this.#keySet.kind === 'store') this.#keySet.session.scope.held.hold(this.#sendInOrder)
  }

  /**
   * Returns the refusal of a `take` if the local copy already shows that its points do not fit.
   * Such a call needs no write.
   */
  refusalOf(command: Command): Consumption | undefined {
    if (command.kind !== 'take' || this.#copy.loadInSlices() !== undefined) return undefined
    const { key, count, limit, intervalMs } = command
    const row = this.#copy.tryRead()?.rows.get(key)
    // A new interval must be written, also if the points do not fit.
    if (row === undefined || intervalChangeOf(row, intervalMs) !== 0 || this.pending.has(key))
      return undefined
    const consumption = checkPoints(pointsIn(row), this.#copy.now(), count, limit, intervalMs)
    if (consumption.allowed) return undefined
    if (log.isEnabled)
      log.debug(
        '%s: refuses a key for %d ms: its limit is %d points in %d ms',
        this.#keySet.path,
        consumption.retryAfter,
        limit,
        intervalMs,
      )
    return consumption
  }

  /**
   * Brings the time of all copies up to the leader's clock. A table takes its time only from the
   * batches that it applies, so that all processes expire the same keys. So this writes a batch,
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
    const { session, path } = this.#keySet
    const endJob = session.jobs.begin({
      name: `a write to ${path}`,
      onClose: this.#sendAll,
      isPipeline: true,
      isWrite: true,
    })
    const isEmpty = this.#waiting.length === 0
    microtask(() => void this.#run(isEmpty).then(endJob))
  }

  async #run(isEmpty: boolean): Promise<void> {
    const { clock } = this.#keySet.session
    if (isEmpty) await this.#send([], true)
    while (this.#waiting.length > 0 || this.#sentEarly !== undefined) {
      // Wait for the end of the tick, so that its calls, such as those that a sync has just
      // unblocked, share a txn. A sync waits for the end of the tick by itself, so a batch that
      // ends with a sync need not wait here.
      const isWriting = this.#waiting.last instanceof Write
      if (isWriting) await new Promise<void>((resolve) => clock.afterTurn(resolve))
      const preparing = this.#hooks.beforeWrite()
      if (preparing !== undefined) await preparing
      const evicting = this.#eviction.startFor(this.#waiting)
      if (evicting !== undefined) await evicting
      const sentEarly = this.#sentEarly
      this.#sentEarly = undefined
      await (sentEarly ?? this.#sendNext())
    }
    this.#keySet.session.scope.held.release(this.#sendInOrder)
    this.#isBusy = false
  }

  /**
   * Removes timed-out and aborted calls from `#waiting`. During an outage no batch is sent, so they
   * would pile up.
   */
  readonly onDrop = (): void => {
    this.#dropped += 1
    if (2 * this.#dropped < this.#waiting.length) return
    const calls = this.#waiting.toArray()
    this.#dropped = 0
    this.#waiting.clear()
    for (const call of calls) {
      if (call.answer.isOpen) this.#waiting.push(call)
      else if (call instanceof Write) this.pending.remove(call.group)
    }
  }

  /**
   * Sends all waiting calls now. Also runs on `close`: like any other write, a call that was made
   * before `close` takes effect.
   */
  readonly #sendAll = (): void => {
    while (this.#waiting.length > 0) {
      const calls = this.#takeCalls(this.#eviction.startFor(this.#waiting) !== undefined)
      const commands = calls.writes.map(({ command }) => command)
      const endReservation = this.#copy.capacity.reserve(commands)
      const sending = this.#sendNext(calls).then(endReservation)
      this.#sentEarly = this.#sentEarly?.then(() => sending) ?? sending
    }
  }

  /** Called before the session's next request, which must not overtake the waiting calls. */
  readonly #sendInOrder = (): void => {
    if (this.#retrying > 0) return
    // Only a write must finish loading the keys at once. Syncs can be sent while the load continues
    // in slices.
    const isReading = this.#copy.loadInSlices() !== undefined
    if (isReading && !this.#waiting.toArray().some((call) => call instanceof Write)) this.#sendAll()
    else if (!this.#copy.isSequenceLow && this.#isPrepared) this.#sendAll()
  }

  /** Sends one batch, and has its reads answered. Never rejects. */
  async #sendNext({ writes, reads } = this.#takeCalls()): Promise<void> {
    const sending = writes.length > 0 ? this.#send(writes, false) : undefined
    if (reads.length > 0) await this.#hooks.answerReads(reads, sending)
    if (sending !== undefined) await sending
  }

  /**
   * Prepares a client for writing: reads the znodes, creates the path if it is missing, and fetches
   * its ACL.
   */
  async #prepareClient(): Promise<void> {
    const { source, path } = this.#keySet
    log.debug('%s: writes wait until this client has read the keys and the ACL', path)
    this.#retrying += 1
    try {
      while (!this.#isPrepared) {
        await this.#copy.catchUp()
        this.#copy.read()
        await source.create()
        await source.prepare()
        // Only now can the client see whether the znodes need a compaction.
        await this.#hooks.beforeWrite()
      }
    } finally {
      this.#retrying -= 1
    }
  }

  /**
   * Deletes all keys if they do not fit into the heap, so that a `clear` or a write that evicts can
   * still succeed.
   */
  async #deleteOverflow(calls: readonly Write[]): Promise<void> {
    const begin = (): boolean => {
      // A cache must not lose its keys because other sets have filled the heap.
      const { hasFilledHeap } = this.#copy.capacity
      const open = calls.filter(
        (call) => mayDeleteAll(call) && call.answer.isOpen && (hasFilledHeap || isClear(call)),
      )
      // From here on, a timeout or an abort gives OUTCOME_UNKNOWN.
      for (const { answer } of open) answer.request = new SharedRequest([])
      if (!open.every(isClear))
        warn(
          `the keys of ${this.#keySet.path} do not fit into this process's heap, and are all evicted`,
        )
      return open.length > 0
    }
    this.#retrying += 1
    await deleteOverflow(this.#keySet, this.#copy, begin).finally(() => (this.#retrying -= 1))
  }

  #reject(calls: readonly Write[], error: unknown): void {
    for (const { answer } of calls) rejectCall(answer, this.#keySet.session, undefined, error)
  }

  #takeCalls(isFreeing = false): { writes: Write[]; reads: Read[] } {
    const { session } = this.#keySet
    const writes: Write[] = []
    const reads: Read[] = []
    const refusals = this.#copy.capacity.refusals(isFreeing)
    const bytesMax = payloadBytesOf(session) - COMMAND_BYTES
    // During an outage a call with a timeout gets a batch of its own, so that the timeout can
    // cancel that batch.
    const isOutage = session.state !== 'connected'
    let bytes = 0
    for (let call = this.#waiting.first; call !== undefined; call = this.#waiting.first) {
      const { answer } = call
      if (call instanceof Write) {
        // The previous batch may have used up the key's points.
        const refusal = this.refusalOf(call.command)
        const error = refusal !== undefined || call.evicts ? undefined : refusals?.(call.command)
        if (refusal !== undefined) call.settle(refusal)
        else if (error !== undefined) answer.reject(error)
        if (answer.isOpen) bytes += bytesAtMost(call.command)
        else this.pending.remove(call.group)
      }
      if (answer.isOpen) {
        const count = writes.length + reads.length
        const isApart =
          isOutage && (answer.isTimed || (writes[0] ?? reads[0])?.answer.isTimed === true)
        if (count === COMMANDS_MAX || ((bytes > bytesMax || isApart) && count > 0)) break
        if (call instanceof Write) writes.push(call)
        else reads.push(call)
      }
      this.#waiting.shift()
    }
    return { writes, reads }
  }

  /**
   * Writes the calls as one batch, and settles them. Resolves with true if the batch is known to be
   * applied. Never rejects.
   */
  async #send(batch: readonly Write[], usesReserve: boolean): Promise<boolean> {
    let isApplied = false
    let calls = batch
    let retries: readonly Write[] = []
    try {
      if (this.#copy.tryRead() === undefined && batch.some(mayDeleteAll))
        await this.#deleteOverflow(batch)
      if (!this.#isPrepared) await this.#prepareClient()
      calls = batch.filter(({ answer }) => answer.isOpen)
      const results =
        calls.length > 0 || batch.length === 0 ? await this.#write(calls, usesReserve) : []
      isApplied = results.length > 0
      const throttling = this.#hooks.afterWrite()
      if (throttling !== undefined) await throttling
      for (const [index, call] of calls.entries())
        this.#copy.readOrder.deliverWrite(call, results[index]!)
    } catch (error) {
      if (log.isEnabled)
        log.debug(
          '%s: a batch has failed (calls: %d): %s',
          this.#keySet.path,
          calls.length,
          failureText(error),
        )
      if (codeOf(error) === 'QUOTA_EXCEEDED') logQuota(this.#keySet.session, this.#keySet.path)
      // When the replicated state is full, deletions are retried with its reserve, so that keys can
      // still be deleted.
      if (codeOf(error) === 'QUOTA_EXCEEDED' && !usesReserve) retries = calls.filter(isDeletion)
      if (calls[0]?.answer.request?.isAbandoned === true) await this.#awaitAbandoned(error)
      else
        this.#reject(retries.length > 0 ? calls.filter((call) => !isDeletion(call)) : calls, error)
    }
    for (const call of batch) if (!retries.includes(call)) this.pending.remove(call.group)
    for (const call of calls) this.#copy.readOrder.removeWrite(call)
    if (retries.length === 0) return isApplied
    log.debug('%s: retries the deletions with the reserve of the state', this.#keySet.path)
    return this.#send(retries, true)
  }

  /**
   * Waits while a timed-out batch is still in flight. Later calls must stay queued here, where a
   * timeout can still cancel them.
   */
  async #awaitAbandoned(error: unknown): Promise<void> {
    if (codeOf(error) === 'OUTCOME_UNKNOWN')
      await syncAhead(this.#keySet).catch(
        ignoring('wait for a batch that has timed out', INTERRUPTED),
      )
  }

  async #write(calls: readonly Write[], usesReserve: boolean): Promise<readonly Result[]> {
    const { session, path } = this.#keySet
    // Nothing may be written after a batch that cannot be read.
    if (session.scope.isReadable) this.#copy.read()
    if (this.#copy.isSequenceLow) {
      const message = `${path} takes no writes until its imported znodes have been compacted`
      throw refusalError({ code: 'BAD_DATA', message })
    }
    const commands = this.#commandsOf(calls)
    const batchId = batchIdOf(session)
    const { acked } = this
    const reserving = usesReserve ? useReserve(this.#keySet) : []
    const opsOf = (): Op[] => [createBatch(this.#keySet, commands, acked, batchId), ...reserving]
    const ops = opsOf()
    const sentAt = session.clock.wall()
    const replyTo = this.#copy.expect(batchId)
    // A command that `#commandsOf` has appended belongs to the last call.
    const writes = commands.map((_, index) => calls[Math.min(index, calls.length - 1)]!)
    this.#copy.readOrder.addBatch(batchId, writes)
    const request = new SharedRequest(calls.map(({ answer }) => answer))
    const [created] = await this.#commit(ops, opsOf, request).catch((error: unknown) => {
      replyTo(undefined)
      if (codeOf(error) !== 'OUTCOME_UNKNOWN') this.#copy.readOrder.removeBatch(batchId)
      throw error
    })
    if (created?.kind !== 'create') throw new TypeError('the first result must be a create')
    this.#copy.onOwnWrite(created.stat.ctime, sentAt)
    if (calls.length > 0 && this.#keySet.source.isRemote) await this.#copy.catchUp()
    this.#copy.tryRead()
    const reply = replyTo(created.stat.czxid)
    if (log.isEnabled)
      log.debug(
        '%s: wrote %s (calls: %d, refused by a limit: %d, still waiting: %d)',
        path,
        nameOf(created.path),
        calls.length,
        reply?.results.filter(isRefusal).length ?? 0,
        this.#waiting.length,
      )
    if (calls.length === 0) return []
    this.last = reply && { position: reply.position, zxid: reply.zxid }
    if (reply?.results.length === commands.length) return reply.results.slice(0, calls.length)
    const { failure } = this.#copy
    throw outcomeUnknown(
      `the write to ${path} was made, but its result can no longer be read`,
      failure,
    )
  }

  /**
   * Returns the commands to write. In a full set, the commands that evict get the number of keys
   * that fit as their `keyLimit`. So all processes evict the same keys. A rate limiter's batch ends
   * with an `evict` instead, which spares the keys that are used most.
   */
  #commandsOf(calls: readonly Write[]): Command[] {
    const commands = calls.map(({ command }) => command)
    if (!calls.some(({ evicts }) => evicts)) return commands
    const { capacity } = this.#copy
    const fitting = capacity.keysThatFit(commands) ?? Infinity
    const withLimit = (keyLimit: KeyLimit, above: number): Command[] =>
      commands.map((command) => {
        const isAbove =
          'keyLimit' in command && command.keyLimit.evicts && command.keyLimit.maxKeys > above
        return isAbove ? { ...command, keyLimit } : command
      })
    if (!capacity.isLimit)
      return fitting === Infinity
        ? commands
        : withLimit({ maxKeys: fitting, evicts: true }, fitting)
    const maxKeys = Math.min(fitting, ...calls.map((call) => call.maxKeys))
    const unlimited = withLimit(NO_LIMIT, -1)
    return maxKeys === Infinity ? unlimited : [...unlimited, { kind: 'evict', key: '', maxKeys }]
  }

  /**
   * Sends a batch's multi. Retries if the path was missing, after creating it, or if the batch got
   * no usable sequence number. Rejects if a retry would be applied after a later batch.
   *
   * @param opsOf Builds the operations again, with a numbered or unnumbered name as is now needed
   *   (key-znodes.ts).
   */
  async #commit(
    first: readonly Op[],
    opsOf: () => readonly Op[],
    request: SharedRequest,
  ): ReturnType<Coordinator['multi']> {
    const { session, path, source } = this.#keySet
    let ops = first
    const number = ++this.#sent
    let isRetrying = false
    let mayRename = true
    try {
      for (;;) {
        const [parents, writing] = session.scope.held.overtake(
          () =>
            [
              createParent(session, path),
              request.send((signal) => session.patient.multi(ops, { signal })),
            ] as const,
        )
        try {
          const results = await writing
          const [made] = results
          if (made?.kind === 'create' && numberOf(nameOf(made.path)) < 0)
            throw refusalError({
              code: 'NODE_EXISTS',
              message: `the server has no more sequence numbers for ${path}`,
            })
          this.#written = number
          return results
        } catch (error) {
          if (codeOf(error) === 'NODE_EXISTS' && mayRename && source.markExhausted()) {
            ops = opsOf()
            mayRename = false
          } else if (codeOf(error) !== 'NO_NODE') throw error
          if (!isRetrying) this.#retrying += 1
          isRetrying = true
          await Promise.all([...parents, syncAhead(this.#keySet)])
          if (this.#written > number) throw error
          log.debug('%s: retries a batch after %s', path, codeOf(error))
        }
      }
    } finally {
      if (isRetrying) this.#retrying -= 1
    }
  }
}

/**
 * True if the call may delete all keys of a set that overflows the heap. A process that cannot load
 * the keys cannot find the oldest.
 */
function mayDeleteAll(call: Write): boolean {
  return isClear(call) || call.evicts || call.isOfCache
}

function isRefusal(result: Result): boolean {
  return result === 'full' || (typeof result === 'object' && !result.allowed)
}

function isClear({ command: { kind } }: Write): boolean {
  return kind === 'clear'
}

function isDeletion({ command: { kind } }: Write): boolean {
  return kind === 'delete' || kind === 'clear'
}
