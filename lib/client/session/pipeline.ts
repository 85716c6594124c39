/**
 * Sends the requests of a client's session in their order, without waiting for answers, and decides
 * which ones to retry. A request is *plain*, or it has *backpressure*: it was made through
 * `zk.patient`, as recipes do. If a connection breaks:
 *
 * - A plain write that was sent rejects with `OUTCOME_UNKNOWN`. The plain writes that waited behind
 *   it are not sent, because they may rely on it.
 * - A write with backpressure has a receipt (receipts.ts). It gets its result if it took effect,
 *   and is sent again otherwise.
 * - A read or sync is sent again. A plain read rejects instead if it could then see a later write
 *   of its session.
 * - A server closes the connection at a request above its limit. So the retries of a large request
 *   are limited.
 *
 * If a server throttles a request with backpressure, it is retried after a pause. A plain request
 * rejects with `OVERLOADED`, and so does a write without a receipt that a later one may have
 * overtaken.
 */
import { reasonOf } from '../../core/base/kind.js'
import { MULTI_OPERATIONS_MAX } from '../../core/base/limits.js'
import type { Operation, OperationResult, Outcome } from '../../core/protocol/request.js'
import type { Stat } from '../../core/protocol/stat.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { argumentError } from '../../app/api/arguments.js'
import { rethrowLater } from '../../app/api/listeners.js'
import { outcomeUnknown } from '../../app/api/refusal.js'
import { ignore } from '../../app/api/ignored-errors.js'
import { Log } from '../../app/api/log.js'
import { sessionName } from '../../app/api/session-name.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import type { RequestQueue } from '../../app/session/requests/request-queue.js'
import { WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { Reply } from '../../shell/jute/replies.js'
import type { HeldDeliveries } from '../../app/session/state/held-deliveries.js'
import type { Copy } from '../copy/copy.js'
import type { UserRequest, Link } from '../link/link.js'
import type { ClientWatches } from './client-watches.js'
import { Ephemerals } from './ephemerals.js'
import { InFlightRequests, isWrite } from './in-flight.js'
import type { InFlightRequest, ReadBody, ReadResult } from './in-flight.js'
import { findResults } from './lost-results.js'
import { RECEIPT_OPERATIONS, Receipts, RECEIPTS_MAX, withReceipt } from './receipts.js'
import type { Receipt } from './receipts.js'
import {
  appliedOutcome,
  failureOf,
  INTERRUPTED,
  isThrottled,
  multiResults,
  operationsOf,
  refusedOutcome,
  requestOf,
  resultsOf,
  serverError,
  singleResult,
  statIn,
  statOf,
  wireOperation,
} from './wire.js'
import type { Stamp } from './wire.js'

const log = new Log('client')

/** Every server accepts a request of this size. */
const SMALL_BYTES = 4096
/**
 * A request counts as too large after this many broken connections, if no server has answered one
 * of its size.
 */
const BREAKS_MAX = 10
/** The pause after a server has throttled a request. */
const THROTTLED_MS = 50

export interface PipelineParts {
  readonly link: Link
  readonly queue: RequestQueue
  readonly clock: Clock
  readonly chroot: string
  /**
   * The client's cache of znodes. Requests with backpressure settle only when the cache has caught
   * up with their answers.
   */
  readonly copy: Copy
  readonly watches: ClientWatches
  readonly deliveries: HeldDeliveries
  /** Called when the request that closes the session is next, and all others are settled. */
  readonly close: () => void
}

export class Pipeline {
  readonly inFlight: InFlightRequests
  readonly #parts: PipelineParts
  readonly #link: Link
  readonly #receipts: Receipts
  readonly #ephemerals: Ephemerals
  /** The number of unanswered writes with a receipt, and the receipt of the latest. */
  #unanswered = 0
  #latest: Receipt | undefined
  /**
   * The limit for `#unanswered`. It drops to 1 when a write is retried, because all later writes
   * must be retried too.
   */
  #window: number = RECEIPTS_MAX
  /**
   * True while the unanswered writes were sent after a refused write. Nothing is sent until they
   * are answered.
   */
  #isRewinding = false
  /**
   * True while the unanswered writes also follow a write that will be retried. That write may be
   * the cause of their errors.
   */
  #isBehindRepeat = false
  /** Counts the broken connections. */
  #losses = 0
  /** The size of a request that the servers are known to accept. */
  #acceptedBytes: number = SMALL_BYTES
  #isReady = false
  #isSending = false
  #pause: TimerHandle
  #lastCreated: { readonly path: string; readonly stat: Stat } | undefined

  constructor(parts: PipelineParts) {
    const { link, clock, chroot } = parts
    this.#parts = parts
    this.#link = link
    this.inFlight = new InFlightRequests(parts, () => this.send())
    this.#receipts = new Receipts(link, clock, chroot, () => this.send())
    this.#ephemerals = new Ephemerals(link, clock, chroot, () => this.send())
  }

  /** Sends what may be sent now. */
  send(): void {
    if (this.#isSending || this.#pause !== undefined) return
    this.#isSending = true
    const { inFlight } = this
    while (this.#isReady && !this.#isRewinding && this.#link.isConnected) {
      const pending = inFlight.next()
      if (pending === undefined) break
      if (pending.state !== 'unsent') inFlight.cursor += 1
      else if (pending.request.isSettled) inFlight.drop(pending)
      else if (!this.#start(pending)) break
    }
    this.#isSending = false
  }

  onConnected(): void {
    const lost = this.inFlight.all.filter(({ state }) => state === 'lost')
    if (lost.length === 0) return this.#proceed()
    const losses = this.#losses
    this.#recover(lost, losses).catch((error: unknown) => {
      if (error !== INTERRUPTED) rethrowLater(error)
      else if (losses === this.#losses) this.#link.move()
    })
  }

  onDisconnected(reason: Error): void {
    this.#losses += 1
    this.#isReady = false
    this.#isRewinding = false
    this.#isBehindRepeat = false
    this.#unanswered = 0
    const lost = this.inFlight.all.filter(({ state }) => state === 'lost')
    const largest = lost.reduce((most, one) => (one.bytes > most!.bytes ? one : most), lost[0])
    if (largest !== undefined && largest.bytes > this.#acceptedBytes) largest.breaks += 1
    for (const pending of lost) pending.bytes = 0
    const lastWrite = lost.findLastIndex(isWrite)
    let isOrderBroken = false
    for (const [index, pending] of lost.entries()) {
      const { request } = pending
      if (pending.receipt !== undefined) continue
      if (isWrite(pending)) {
        isOrderBroken = true
        this.#logLostAnswer(pending, 'its outcome is unknown')
        request.fail(outcomeUnknown(`its connection broke: ${reason.message}`, reason))
      } else if (index < lastWrite && !request.isPatient && 'read' in request.body) {
        request.fail(connectionLoss('the read has got no answer', reason))
      }
      pending.state = 'unsent'
    }
    if (!isOrderBroken) return
    const why = 'the write was not sent, because the outcome of an earlier one is unknown'
    for (const request of this.inFlight.unanswered) {
      const { kind } = request.body
      if (kind !== 'sync' && kind !== 'closeSession' && request.isPatient !== true)
        request.fail(connectionLoss(why, reason))
    }
  }

  /** Rejects the plain reads that wait for a connection, unless they resume. */
  failReads(error: () => Error): void {
    for (const request of this.inFlight.unanswered) {
      const waits = request.resumes === true || request.isPatient === true
      if ('read' in request.body && !waits) request.fail(error())
    }
  }

  /**
   * Settles the answered requests, and rejects the writes that may have taken effect. No other
   * write has.
   */
  end(why: string): void {
    this.#losses += 1
    this.#isReady = false
    if (this.#pause !== undefined) this.#parts.clock.clearTimer(this.#pause)
    const doubtful = this.inFlight.all.filter(
      (pending) => isWrite(pending) && (pending.state === 'sent' || pending.state === 'lost'),
    )
    this.inFlight.end()
    for (const { request } of doubtful) request.fail(outcomeUnknown(why))
  }

  #logLostAnswer({ request: { body } }: InFlightRequest, result: string): void {
    if (!log.isEnabled) return
    const path = 'path' in body ? body.path : operationsOf(body)?.[0]?.path
    log.debug(
      '%s has lost the answer to %s %s: %s',
      sessionName(this.#link.sessionId),
      body.kind,
      path,
      result,
    )
  }

  #proceed(): void {
    this.#isReady = true
    this.inFlight.cursor = 0
    this.send()
  }

  /** @returns false if the request must wait. */
  #start(pending: InFlightRequest): boolean {
    const { body, isPatient } = pending.request
    if (body.kind === 'closeSession') {
      if (this.inFlight.cursor === 0) this.#parts.close()
      return false
    }
    if (pending.breaks >= BREAKS_MAX) {
      const why = `the connection broke ${BREAKS_MAX} times at this large request, which took no effect`
      return this.#refuse(
        pending,
        `${why}: is 'maxRequestBytes' above the servers' jute.maxbuffer?`,
      )
    }
    if (body.kind === 'sync') {
      const read = (body as Partial<ReadBody>).read ?? requestOf(body, this.#link)
      // If an earlier write is sent again, so is the read, and the watch of its first try would be
      // left at the server. The first unanswered write is rarely sent again.
      if ('watch' in read && read.watch && this.#unanswered > 1) return false
      return this.#transmit(pending, read)
    }
    const admission = this.#ephemerals.admit(operationsOf(body) ?? [])
    if (admission === 'later') return false
    if (admission !== 'now') return this.#refuse(pending, admission)
    const operations = isPatient ? operationsOf(body) : undefined
    const fits =
      operations !== undefined && operations.length + RECEIPT_OPERATIONS <= MULTI_OPERATIONS_MAX
    if (fits && this.#unanswered >= (pending.isAlone === true ? 1 : this.#window)) return false
    const receipt = fits ? this.#receipts.take(operations[0]?.path ?? '/') : 'none'
    if (receipt === 'later') return false
    if (receipt !== 'none' && 'code' in receipt) return this.#refuse(pending, receipt)
    if (receipt !== 'none') return this.#startWithReceipt(pending, operations!, receipt)
    // After a lost answer, a write with a receipt could be sent again when this one has already
    // taken effect.
    return this.#unanswered === 0 && this.#transmit(pending, requestOf(body, this.#link))
  }

  #startWithReceipt(
    pending: InFlightRequest,
    own: readonly Operation[],
    receipt: Receipt,
  ): boolean {
    const wired = own.map((operation) => wireOperation(operation, this.#link))
    const earlier = this.#unanswered > 0 ? this.#latest : undefined
    const operations = withReceipt(wired, receipt, earlier, 'isRewrite' in pending.request.body)
    const isHandled = this.#transmit(pending, { kind: 'multi', operations }, this.#unanswered > 0)
    if (pending.state !== 'sent') this.#receipts.giveBack(receipt, receipt.version)
    else {
      pending.receipt = receipt
      this.#latest = receipt
      this.#unanswered += 1
    }
    return isHandled
  }

  /**
   * @param hasCheck True if the request checks the receipt of an unanswered write.
   * @returns false if the request must wait.
   */
  #transmit(pending: InFlightRequest, request: UserRequest, hasCheck = false): boolean {
    pending.state = 'sent'
    const tries = ++pending.tries
    let onCounted: ReturnType<Ephemerals['count']>
    try {
      pending.bytes = this.#link.send(request, (reply) => {
        onCounted?.(reply)
        if (pending.state !== 'sent' || pending.tries !== tries) return
        if (reply === undefined) return void (pending.state = 'lost')
        this.#acceptedBytes = Math.max(this.#acceptedBytes, pending.bytes)
        const wasThrottled = isThrottled(this.#link, request, reply.err)
        if (wasThrottled) this.#pauseSending()
        if (pending.receipt !== undefined) this.#onReceipt(pending, reply)
        else if (!wasThrottled || !this.#repeatThrottled(pending)) this.#onAnswer(pending, reply)
      })
      onCounted = this.#ephemerals.count(operationsOf(pending.request.body) ?? [])
      return true
    } catch (error) {
      if (!hasCheck) return this.#refuse(pending, reasonOf(error))
      ignore(error, 'send a write behind another', 'BAD_ARGUMENTS')
      // The request may fit without the check, which it no longer needs once the earlier writes are
      // answered.
      pending.state = 'unsent'
      pending.tries -= 1
      pending.isAlone = true
      return false
    }
  }

  #pauseSending(): void {
    if (log.isEnabled && this.#pause === undefined)
      log.debug(
        '%s is throttled by its server, and pauses for %d ms',
        sessionName(this.#link.sessionId),
        THROTTLED_MS,
      )
    this.#pause ??= this.#parts.clock.setTimer(THROTTLED_MS, () => {
      this.#pause = undefined
      this.send()
    })
  }

  /**
   * Sends a request without a receipt again, as after a lost connection.
   *
   * @returns false if the request is plain, or is a write that a later write may have overtaken.
   */
  #repeatThrottled(pending: InFlightRequest): boolean {
    const later = this.inFlight.all.filter((one) => one.number > pending.number && one.tries > 0)
    const lastWrite = later.findLastIndex((one) => isWrite(one) && one.state !== 'unsent')
    if (!pending.request.isPatient || (isWrite(pending) && lastWrite >= 0)) return false
    for (const { request } of later.slice(0, Math.max(lastWrite, 0))) {
      if ('read' in request.body && !request.isPatient)
        request.fail(serverError('an earlier read', WIRE_ERROR.THROTTLED_OP))
    }
    this.#sendAgain(pending)
    this.inFlight.cursor = 0
    return true
  }

  #refuse(pending: InFlightRequest, why: string | Error): true {
    pending.request.reject(typeof why === 'string' ? argumentError('DATA_TOO_LARGE', why) : why)
    this.inFlight.drop(pending)
    return true
  }

  #onAnswer(pending: InFlightRequest, reply: Reply): void {
    const { body } = pending.request
    const zxid = Number(reply.zxid)
    if ('read' in body) {
      const result: ReadResult = { kind: 'none', reply }
      return this.inFlight.finish(pending, { kind: 'ok', zxid, result })
    }
    const failure = failureOf(reply)
    // A sync that was sent as a `check` succeeds even if an ACL refuses the check.
    const isSynced = body.kind === 'sync' && failure?.err === WIRE_ERROR.NO_AUTH
    if (failure !== undefined && !isSynced)
      this.inFlight.finish(pending, refusedOutcome(body, failure.err, failure.index, zxid))
    else if (body.kind === 'multi') this.#finishMulti(pending, body.operations, reply)
    else this.inFlight.finish(pending, { kind: 'ok', zxid, result: singleResult(reply) })
  }

  /** If the server has sent no stat for a create, a read finds the time of the txn. */
  #finishMulti(pending: InFlightRequest, operations: readonly Operation[], reply: Reply): void {
    const results = resultsOf(reply)
    const mzxid = Number(reply.zxid)
    const outcomeAt = (mtime: number = this.#parts.clock.wall()): Outcome => {
      const all = multiResults(operations, results, { mzxid, mtime }, this.#link.sessionId)
      return appliedOutcome(pending.request.body, all, mzxid)
    }
    const bare = results.findLast((result) => result.kind === 'create')
    const set = results.find((result) => result.kind === 'setData')
    if (bare === undefined || set !== undefined || !this.#link.isConnected)
      return this.inFlight.finish(pending, outcomeAt(set && Number(set.stat.mtime)))
    this.inFlight.hold(pending, outcomeAt())
    this.#link.send({ kind: 'exists', path: bare.path, watch: false }, (answer) => {
      const stat = statIn(answer)
      this.inFlight.finish(pending, outcomeAt(stat?.czxid === mzxid ? stat.ctime : undefined))
    })
  }

  #onReceipt(pending: InFlightRequest, reply: Reply): void {
    const { body } = pending.request
    const operations = operationsOf(body)!
    const receipt = pending.receipt!
    const failure = failureOf(reply)
    pending.receipt = undefined
    this.#unanswered -= 1
    this.#window = Math.min(this.#window + 1, RECEIPTS_MAX)
    if (failure === undefined) {
      this.#receipts.giveBack(receipt, receipt.version + 1)
      const [set, ...results] = resultsOf(reply)
      const stamp = statOf((set as { readonly stat: Stat }).stat)
      const own = multiResults(operations, results, stamp, this.#link.sessionId)
      return this.#finishApplied(pending, own, stamp)
    }
    const { err, index } = failure
    const isAtReceipt = index !== undefined && (index < 1 || index > operations.length)
    const repeats = isAtReceipt || err === WIRE_ERROR.THROTTLED_OP || this.#isBehindRepeat
    // If its own receipt has refused the write, somebody has changed that znode.
    if (index === 0) this.#receipts.discard(receipt)
    else this.#receipts.giveBack(receipt, receipt.version)
    if (repeats) this.#window = 1
    this.#isRewinding = this.#unanswered > 0
    this.#isBehindRepeat = repeats && this.#isRewinding
    this.inFlight.cursor = 0
    if (repeats) this.#sendAgain(pending)
    else {
      const own = index === undefined || body.kind !== 'multi' ? undefined : index - 1
      this.inFlight.finish(pending, refusedOutcome(body, err, own, reply.zxid))
    }
    // The next server tells whether the session has ended.
    if (isAtReceipt && err === WIRE_ERROR.SESSION_EXPIRED) this.#link.move()
    this.send()
  }

  /**
   * Marks a request for a retry. Later reads must not see an older state than that request, so they
   * are retried too.
   */
  #sendAgain(first: InFlightRequest): void {
    first.state = 'unsent'
    for (const pending of this.inFlight.all)
      if (pending.state === 'sent' && !isWrite(pending)) pending.state = 'unsent'
  }

  #finishApplied(
    pending: InFlightRequest,
    results: readonly OperationResult[],
    { mzxid }: Stamp,
  ): void {
    const { body } = pending.request
    const last = operationsOf(body)!.findLastIndex((one) => one.kind === 'create' && one.sequential)
    const created = results[last]
    if (created?.kind === 'create' && !created.path.endsWith('?')) this.#lastCreated = created
    this.inFlight.finish(pending, appliedOutcome(body, results, mzxid))
    this.send()
  }

  /**
   * Finds out whether the writes whose answers were lost took effect, by their receipts. No state
   * of the pipeline changes unless all requests of this recovery are answered.
   */
  async #recover(lost: readonly InFlightRequest[], losses: number): Promise<void> {
    const verdicts = await Promise.all(lost.map(({ receipt }) => this.#receipts.fence(receipt!)))
    const applied = lost.flatMap(({ request }, index) => {
      const stamp = verdicts[index]
      return typeof stamp === 'object' ? { operations: operationsOf(request.body)!, stamp } : []
    })
    if (losses !== this.#losses) return
    const results = await findResults(this.#link, applied, this.#lastCreated)
    for (const [index, pending] of lost.entries()) {
      if (losses !== this.#losses) return
      const [receipt, verdict] = [pending.receipt!, verdicts[index]!]
      pending.receipt = undefined
      pending.state = 'unsent'
      if (verdict === 'unknown') {
        this.#logLostAnswer(pending, 'its receipt does not show the outcome')
        this.#receipts.discard(receipt)
        pending.request.fail(
          outcomeUnknown(
            `somebody has changed its receipt ${receipt.path}, or the server failed to check it`,
          ),
        )
      } else {
        this.#logLostAnswer(pending, verdict === 'void' ? 'it is sent again' : 'it took effect')
        this.#receipts.giveBack(receipt, receipt.version + (verdict === 'void' ? 2 : 1))
        if (verdict !== 'void') this.#finishApplied(pending, results.shift()!, verdict)
      }
    }
    if (losses === this.#losses) this.#proceed()
  }
}

export function connectionLoss(what: string, reason: Error | undefined): ZooKeeperError {
  const message = reason === undefined ? what : `${what}: ${reason.message}`
  return new ZooKeeperError('CONNECTION_LOSS', message, { cause: reason })
}
