/**
 * The unsettled requests of one session in their order, each with the reads that wait for it.
 *
 * A request first waits here until the View's next flush, usually in a microtask. Then it is sent to the replica and
 * gets its cxid, the number of the request within its session. So a request that is withdrawn while unsent leaves no
 * gap in the cxids. Sent requests come first in the queue, and are settled in order. If the limits for requests in
 * flight are reached, further requests stay unsent until earlier ones are settled.
 */
import { assert } from '../../core/base/assert.js'
import { Fifo } from '../../core/base/fifo.js'
import { REQUEST_BYTES_IN_FLIGHT_MAX } from '../../core/base/limits.js'
import type { Identity } from '../../core/protocol/acl.js'
import type {
  Outcome,
  RequestBody,
  SessionId,
  SessionRequest,
} from '../../core/protocol/request.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import type { SessionRecord } from '../../core/tree/record.js'

/** Patient requests leave the rest of the bytes to other requests, which are refused at the limit. */
const PATIENT_BYTES_MAX = REQUEST_BYTES_IN_FLIGHT_MAX / 2

/** An asynchronous read that waits for the session's earlier writes. */
export interface WaitingRead {
  /** True if the read keeps waiting without a leader, and in the next session. */
  readonly resumes?: boolean
  /** Reads the state at the moment of the call and settles the promise with the result. */
  evaluate(): void
  fail(error: unknown): void
}

export interface PendingRequest {
  readonly body: RequestBody
  /** Bytes of the request's paths, data and ACLs. They count toward the limit on bytes in flight. */
  readonly bytes: number
  /** The identities for the permission checks. */
  readonly auth?: readonly Identity[] | undefined
  /** True if the request moves to the next session when this one expires. */
  readonly resumes?: boolean
  /** True if the request waits for room instead of being refused. Its bytes count only once it is sent. */
  readonly isPatient?: boolean
  settle(outcome: Outcome): void
  fail(error: unknown): void
}

/** All sessions of a View share this count. */
interface Budget {
  /** Bytes of the unsettled requests. */
  bytesInFlight: number
}

export interface QueuedRequest {
  readonly request: PendingRequest
  readonly reads: WaitingRead[]
  isUnsent: boolean
  /** True if the request is not sent while there is no leader. */
  readonly needsLeader: boolean
  /** The neighbours of an unsent entry. Any of thousands of requests can be withdrawn in constant time. */
  previous: QueuedRequest | undefined
  next: QueuedRequest | undefined
}

export class RequestQueue {
  /** The number of waiting reads that count toward their limit. */
  readsWaiting = 0
  readonly #budget: Budget
  readonly #sent = new Fifo<QueuedRequest>()
  #firstUnsent: QueuedRequest | undefined
  #lastUnsent: QueuedRequest | undefined
  #length = 0
  #patient = 0
  #lastCxid = 0

  constructor(budget: Budget) {
    this.#budget = budget
  }

  get length(): number {
    return this.#length
  }

  /** The number of requests that are not patient. Only they count toward the limit at which requests are refused. */
  get impatient(): number {
    return this.#length - this.#patient
  }

  get hasUnsent(): boolean {
    return this.#firstUnsent !== undefined
  }

  get #lastSettledCxid(): number {
    return this.#oldestCxid - 1
  }

  /** The cxid of the oldest request that was sent and is not settled. If there is none, the next cxid. */
  get #oldestCxid(): number {
    return this.#lastCxid - this.#sent.length + 1
  }

  push(request: PendingRequest, needsLeader = false): QueuedRequest {
    return this.#append({
      request,
      reads: [],
      isUnsent: true,
      needsLeader,
      previous: undefined,
      next: undefined,
    })
  }

  /** Makes the read wait for the newest request in the queue. The queue must not be empty. */
  wait(read: WaitingRead): void {
    const last = this.#lastUnsent ?? this.#sent.last
    assert(last !== undefined, 'a read must wait only if the queue has a request')
    last.reads.push(read)
  }

  /**
   * Withdraws a request that was not sent yet.
   *
   * @returns `undefined` if it was sent. Otherwise the reads that need not wait any more. The caller must evaluate
   *   them.
   */
  withdraw(entry: QueuedRequest): readonly WaitingRead[] | undefined {
    if (!entry.isUnsent) return undefined
    const earlier = entry.previous ?? this.#sent.last
    this.#forget(entry)
    if (earlier === undefined) return entry.reads
    for (const read of entry.reads) earlier.reads.push(read)
    return []
  }

  /**
   * Returns the unsent requests that have room with their cxids, and marks them as sent.
   *
   * @param attached zxid of the txn that created the session in this View or attached it to this View.
   * @param sentMax The greatest number of requests that are sent and not settled.
   */
  take(
    session: SessionId,
    attached: Zxid,
    sentMax: number = Infinity,
    hasLeader = true,
  ): SessionRequest[] {
    const settled = this.#lastSettledCxid
    const owner = attached === session ? undefined : attached
    const requests: SessionRequest[] = []
    while (hasLeader || this.#firstUnsent?.needsLeader === false) {
      const next = this.takeNext(sentMax)
      if (next === undefined) break
      const { body, auth } = next
      const cxid = this.#lastCxid
      requests.push({ kind: 'request', session, cxid, settled, body, auth, attached: owner })
    }
    return requests
  }

  /** Marks the first unsent request as sent, and returns it. Returns `undefined` if there is none, or it has no room. */
  takeNext(sentMax: number): PendingRequest | undefined {
    const entry = this.#firstUnsent
    if (entry === undefined || this.#sent.length >= sentMax) return undefined
    const { bytes, isPatient } = entry.request
    if (isPatient === true) {
      // With nothing in flight, no outcome would start another attempt. So the first request is always sent.
      const isFull = this.#budget.bytesInFlight + bytes > PATIENT_BYTES_MAX
      if (this.#sent.length > 0 && isFull) return undefined
      this.#budget.bytesInFlight += bytes
    }
    this.#unlink(entry)
    this.#sent.push(entry)
    this.#lastCxid += 1
    return entry.request
  }

  /** Removes the oldest sent request. The caller settles it. */
  shift(): QueuedRequest {
    const entry = this.#sent.shift()
    assert(entry !== undefined, 'a request must be sent before it is settled')
    this.#forget(entry)
    return entry
  }

  /** Removes sent requests that the caller settles later. Call it only when the session ends. */
  removeSent(requests: ReadonlySet<PendingRequest>): void {
    const entries = this.#sent.toArray()
    this.#sent.clear()
    for (const entry of entries) {
      if (requests.has(entry.request)) this.#forget(entry)
      else this.#sent.push(entry)
    }
  }

  /** All requests, in their order. */
  get requests(): PendingRequest[] {
    return this.#entries().map(({ request }) => request)
  }

  /**
   * Settles the oldest request, then evaluates the reads that waited for it. Does nothing if the request with that cxid
   * was settled before.
   */
  settle(cxid: number, outcome: Outcome): void {
    if (cxid < this.#oldestCxid) return
    assert(cxid === this.#oldestCxid, 'requests must be settled in cxid order')
    const entry = this.shift()
    entry.request.settle(outcome)
    for (const read of entry.reads) read.evaluate()
  }

  /** Settles the requests whose outcomes are in the session table of a snapshot. */
  settleAll({ outcomes, lastCxid }: Pick<SessionRecord, 'lastCxid' | 'outcomes'>): void {
    for (const { cxid, outcome } of outcomes) this.settle(cxid, outcome)
    assert(
      lastCxid <= this.#lastSettledCxid,
      'the session table must have the outcome of each applied, unsettled request',
    )
  }

  /** Removes and returns the waiting reads that do not wait for a leader. */
  takeReads(): WaitingRead[] {
    return this.#entries().flatMap(({ reads }) => {
      const all = reads.splice(0)
      for (const read of all) if (read.resumes === true) reads.push(read)
      return all.filter(({ resumes }) => resumes !== true)
    })
  }

  /** Removes and returns all requests. */
  drain(): QueuedRequest[] {
    const entries = this.#entries()
    this.#sent.clear()
    for (const entry of entries) this.#forget(entry)
    return entries
  }

  /**
   * Makes this the queue of the next session, after an expiry. It keeps the requests and reads that resume, in their
   * order. A write that may have been applied is not kept.
   *
   * @param isCertain True if no sent request was applied.
   * @returns What was removed. The caller must settle it.
   */
  restart(isCertain: boolean): { requests: PendingRequest[]; reads: WaitingRead[] } {
    const doubtful = isCertain ? 0 : this.#sent.length
    const requests: PendingRequest[] = []
    const reads: WaitingRead[] = []
    this.#lastCxid = 0
    for (const [index, entry] of this.drain().entries()) {
      const { request } = entry
      const waiting = entry.reads.splice(0)
      const isRepeatable = index >= doubtful || request.body.kind === 'sync'
      if (request.resumes === true && isRepeatable) this.#append(entry)
      else requests.push(request)
      for (const read of waiting) {
        if (read.resumes === true && this.#length > 0) this.wait(read)
        else reads.push(read)
      }
    }
    return { requests, reads }
  }

  #entries(): QueuedRequest[] {
    const entries = this.#sent.toArray()
    for (let entry = this.#firstUnsent; entry !== undefined; entry = entry.next) entries.push(entry)
    return entries
  }

  #append(entry: QueuedRequest): QueuedRequest {
    const last = this.#lastUnsent
    entry.isUnsent = true
    entry.previous = last
    if (last === undefined) this.#firstUnsent = entry
    else last.next = entry
    this.#lastUnsent = entry
    this.#length += 1
    if (entry.request.isPatient === true) this.#patient += 1
    else this.#budget.bytesInFlight += entry.request.bytes
    return entry
  }

  /** Removes the entry from the unsent ones. */
  #unlink(entry: QueuedRequest): void {
    const { previous, next } = entry
    if (previous === undefined) this.#firstUnsent = next
    else previous.next = next
    if (next === undefined) this.#lastUnsent = previous
    else next.previous = previous
    entry.isUnsent = false
    entry.previous = undefined
    entry.next = undefined
  }

  /** Takes the entry out of all counts. The caller removes a sent entry from `#sent`. */
  #forget(entry: QueuedRequest): void {
    const { bytes, isPatient = false } = entry.request
    this.#length -= 1
    if (isPatient) this.#patient -= 1
    if (!isPatient || !entry.isUnsent) this.#budget.bytesInFlight -= bytes
    if (entry.isUnsent) this.#unlink(entry)
  }
}
