/**
 * The unsettled requests of one session in their order, each with the reads that wait for it.
 *
 * A request first waits here until the View's next flush, usually in a microtask. Then it is sent to the replica and
 * gets its cxid, the number of the request within its session. So a request that is withdrawn while unsent leaves no
 * gap in the cxids. Sent requests come first in the queue, and are settled in order.
 */
import { assert } from '../base/assert.js'
import { Fifo } from '../base/fifo.js'
import type { Identity } from '../protocol/acl.js'
import type { Outcome, RequestBody, SessionId, SessionRequest } from '../protocol/request.js'
import type { Zxid } from '../protocol/zxid.js'
import type { SessionRecord } from '../tree/record.js'

/** An asynchronous read that waits for the session's earlier writes. */
export interface WaitingRead {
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
  settle(outcome: Outcome): void
  fail(error: unknown): void
}

/** All sessions of a View share this count. */
interface Budget {
  /** Bytes of the unsettled requests. */
  bytesInFlight: number
}

interface Entry {
  readonly request: PendingRequest
  readonly reads: WaitingRead[]
}

export class RequestQueue {
  readonly #budget: Budget
  readonly #sent = new Fifo<Entry>()
  #unsent: Entry[] = []
  #lastCxid = 0

  constructor(budget: Budget) {
    this.#budget = budget
  }

  get length(): number {
    return this.#sent.length + this.#unsent.length
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0
  }

  get #lastSettledCxid(): number {
    return this.#oldestCxid - 1
  }

  /** The cxid of the oldest request that was sent and is not settled. If there is none, the next cxid. */
  get #oldestCxid(): number {
    return this.#lastCxid - this.#sent.length + 1
  }

  push(request: PendingRequest): void {
    this.#unsent.push({ request, reads: [] })
    this.#budget.bytesInFlight += request.bytes
  }

  /** Makes the read wait for the newest request in the queue. The queue must not be empty. */
  wait(read: WaitingRead): void {
    const last = this.#unsent.at(-1) ?? this.#sent.last
    assert(last !== undefined, 'a read must wait only if the queue has a request')
    last.reads.push(read)
  }

  /**
   * Withdraws a request that was not sent yet.
   *
   * @returns `undefined` if it was sent. Otherwise the reads that need not wait any more. The caller must evaluate
   *   them.
   */
  withdraw(request: PendingRequest): readonly WaitingRead[] | undefined {
    const index = this.#unsent.findIndex((entry) => entry.request === request)
    if (index < 0) return undefined
    const [entry] = this.#unsent.splice(index, 1)
    assert(entry !== undefined, 'a withdrawn request must be among the unsent requests')
    this.#budget.bytesInFlight -= request.bytes
    const earlier = this.#unsent[index - 1] ?? this.#sent.last
    if (earlier === undefined) return entry.reads
    earlier.reads.push(...entry.reads)
    return []
  }

  /**
   * Returns all unsent requests with their cxids, and marks them as sent.
   *
   * @param attached zxid of the txn that created the session in this View or attached it to this View.
   */
  take(session: SessionId, attached: Zxid): SessionRequest[] {
    const taken = this.#unsent
    const settled = this.#lastSettledCxid
    this.#unsent = []
    for (const entry of taken) this.#sent.push(entry)
    const owner = attached === session ? undefined : attached
    const requests: SessionRequest[] = []
    for (const { request } of taken) {
      const { body, auth } = request
      this.#lastCxid += 1
      const cxid = this.#lastCxid
      requests.push({ kind: 'request', session, cxid, settled, body, auth, attached: owner })
    }
    return requests
  }

  /**
   * Settles the oldest request, then evaluates the reads that waited for it. Does nothing if the request with that cxid
   * was settled before.
   */
  settle(cxid: number, outcome: Outcome): void {
    if (cxid < this.#oldestCxid) return
    assert(cxid === this.#oldestCxid, 'requests must be settled in cxid order')
    const entry = this.#sent.shift()
    assert(entry !== undefined, 'a request must be sent before it is settled')
    this.#budget.bytesInFlight -= entry.request.bytes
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

  /** Removes all waiting reads from the queue. */
  takeReads(): WaitingRead[] {
    return [...this.#sent.toArray(), ...this.#unsent].flatMap((entry) => entry.reads.splice(0))
  }

  drain(): Entry[] {
    const entries = [...this.#sent.toArray(), ...this.#unsent]
    this.#sent.clear()
    this.#unsent = []
    for (const { request } of entries) this.#budget.bytesInFlight -= request.bytes
    return entries
  }
}
