/**
 * The in-flight requests of a client's session: those that it has taken from its queue and not
 * settled yet. They are settled in the order of the calls, and a watch event is delivered after the
 * answers that the server has sent before it. After a read of a watched path, the event also waits
 * until the microtasks have brought the result to its caller (promise P5). An answer also waits
 * while a store holds back the events of earlier txns, so that no sync or lock overtakes those.
 *
 * A request with backpressure (made through `zk.patient`, as recipes do) also waits until the
 * client's cache of znodes, the *copy* (copy/copy.ts), has caught up with its answer.
 */
import { Fifo } from '../../core/base/fifo.js'
import { REQUESTS_PER_SESSION_MAX } from '../../core/base/limits.js'
import type { Outcome, SyncOperation, RequestBody } from '../../core/protocol/request.js'
import type { Clock } from '../../app/session/lifecycle/port.js'
import type { PendingRequest, RequestQueue } from '../../app/session/requests/request-queue.js'
import type { Submission } from '../../app/session/requests/submission.js'
import type { HeldDeliveries } from '../../app/session/state/held-deliveries.js'
import type { Reply } from '../../shell/jute/replies.js'
import type { Copy } from '../copy/copy.js'
import type { UserRequest } from '../link/link.js'
import type { Receipt } from './receipts.js'

/**
 * For the session's queue a read is a sync: it changes nothing, so it can be aborted or repeated.
 */
export interface ReadBody extends SyncOperation {
  readonly read: UserRequest
}

export interface ReadResult {
  readonly kind: 'none'
  readonly reply: Reply
}

export interface InFlightRequest {
  readonly request: Submission<unknown>
  /** The request's position in the order of the session's requests. */
  readonly number: number
  /**
   * `lost`: the connection ended after the request was sent. `answered`: its outcome is being
   * completed, or waits for the copy.
   */
  state: 'unsent' | 'sent' | 'lost' | 'answered' | 'done'
  receipt: Receipt | undefined
  /** Counts how often the request was sent. Only the latest answer counts. */
  tries: number
  /** The request's size, if it was sent on the current connection. */
  bytes: number
  /** The number of connections that broke while this was the largest unanswered request. */
  breaks: number
  /** True for a write that is too large to be sent while another one is unanswered. */
  isAlone?: boolean
  /** `undefined` for a request that was rejected without waiting for earlier requests. */
  outcome: Outcome | Error | undefined
  /**
   * Callbacks for the watch events that arrived after this request's answer, and before the next
   * answer.
   */
  events: (() => void)[] | undefined
}

interface InFlightParts {
  readonly queue: RequestQueue
  readonly copy: Copy
  readonly clock: Clock
  readonly watches: { covers(path: string | undefined): boolean }
  readonly deliveries: HeldDeliveries
}

export class InFlightRequests {
  /** The index of the first request that may be unsent. */
  cursor = 0
  /** Counts the answered requests. */
  answers = 0
  /** When the last of them was answered, by the monotonic clock. */
  answeredAt: number = -Infinity
  readonly #queue: RequestQueue
  readonly #copy: Copy
  readonly #clock: Clock
  readonly #watches: InFlightParts['watches']
  readonly #deliveries: HeldDeliveries
  readonly #onCapacity: () => void
  readonly #all = new Fifo<InFlightRequest>()
  #lastAnswered: InFlightRequest | undefined
  /** The events that wait for a read to reach its caller. Later answers wait for them. */
  readonly #heldEvents = new Fifo<() => void>()
  #releaseHold: (() => void) | undefined
  #isReadOnItsWay = false
  /** True while the first answer waits for its step in `#deliveries`. */
  #isRetryDue = false
  /** The number of the last request that has got an event in `events`. */
  #lastWithEvents = 0
  /** The number of the last request that `#emitAheadOfAnswers` has reached. */
  #emittedUpTo = 0
  #count = 0
  #isSettling = false
  #isEnded = false

  /** @param onCapacity Called after requests have been settled. */
  constructor({ queue, copy, clock, watches, deliveries }: InFlightParts, onCapacity: () => void) {
    this.#queue = queue
    this.#copy = copy
    this.#clock = clock
    this.#watches = watches
    this.#deliveries = deliveries
    this.#onCapacity = onCapacity
  }

  get all(): InFlightRequest[] {
    return this.#all.toArray()
  }

  /** The session's requests that have no answer, also those that are still in its queue. */
  get unanswered(): PendingRequest[] {
    const answered = new Set<PendingRequest>()
    for (const { request, outcome } of this.all) if (outcome !== undefined) answered.add(request)
    return this.#queue.requests.filter((request) => !answered.has(request))
  }

  /** True if the application has got every answer and event that has arrived. */
  get isCaughtUp(): boolean {
    return this.#lastAnswered === undefined && this.#heldEvents.length === 0
  }

  /**
   * Returns the in-flight request at the cursor. If the cursor is at the end, takes the next
   * request from the session's queue.
   */
  next(): InFlightRequest | undefined {
    if (this.cursor < this.#all.length) return this.#all.at(this.cursor)
    const request = this.#queue.takeNext(REQUESTS_PER_SESSION_MAX) as
      | Submission<unknown>
      | undefined
    if (request === undefined) return undefined
    const pending: InFlightRequest = {
      request,
      number: (this.#count += 1),
      state: 'unsent',
      receipt: undefined,
      tries: 0,
      bytes: 0,
      breaks: 0,
      outcome: undefined,
      events: undefined,
    }
    this.#all.push(pending)
    return pending
  }

  /** Holds later events back behind this request, until `finish` gives it its final outcome. */
  hold(pending: InFlightRequest, outcome: Outcome | Error): void {
    // A read that was sent again is answered after later requests.
    if (pending.state !== 'answered' && pending.number > (this.#lastAnswered?.number ?? 0))
      this.#lastAnswered = pending
    pending.state = 'answered'
    pending.outcome = outcome
  }

  finish(pending: InFlightRequest, outcome: Outcome | Error): void {
    if (pending.state === 'done') return
    this.answers += 1
    this.answeredAt = this.#clock.mono()
    this.hold(pending, outcome)
    const path = stalePath(pending.request.body, outcome)
    if (path !== undefined) this.#copy.invalidate(path)
    if (!pending.request.isPatient) return this.drop(pending)
    this.#copy.whenCurrent(() => (this.#isEnded ? settle(pending) : this.drop(pending)))
  }

  /** Marks the request as done, and settles all done requests at the front, in order. */
  drop(pending: InFlightRequest): void {
    pending.state = 'done'
    this.#settleDone()
  }

  /** @param isOwnStep True if the results of all earlier steps have reached their callers. */
  #settleDone(isOwnStep = false): void {
    if (this.#isSettling) return
    this.#isSettling = true
    if (!this.#isReadOnItsWay) this.#releaseEvents()
    for (let first = this.#all.first; first?.state === 'done'; first = this.#all.first) {
      if (this.#heldEvents.length > 0 || this.#waitForStores(first, isOwnStep)) break
      this.#all.shift()
      this.#queue.shift()
      this.cursor = Math.max(this.cursor - 1, 0)
      settle(first)
      this.#noteRead(first)
      for (const event of first.events ?? []) this.#emit(event)
      if (first === this.#lastAnswered) this.#lastAnswered = undefined
    }
    const hasBlockedEvents = this.#isRetryDue && !this.#emitAheadOfAnswers()
    this.#holdEvents(hasBlockedEvents || this.#heldEvents.length > 0)
    this.#isSettling = false
    this.#onCapacity()
  }

  /** Calls `deliver` after the answers that have arrived. */
  inOrder(deliver: () => void): void {
    if (this.#lastAnswered === undefined) return this.#emit(deliver)
    this.#lastAnswered.events ??= []
    this.#lastAnswered.events.push(deliver)
    this.#lastWithEvents = this.#lastAnswered.number
  }

  #noteRead({ request }: InFlightRequest): void {
    const { read } = request.body as Partial<ReadBody>
    if (read === undefined || this.#isReadOnItsWay || !this.#isWatched(read)) return
    this.#isReadOnItsWay = true
    this.#deliveries.add(this.#clock, 0, () => {
      this.#isReadOnItsWay = false
      if (this.#heldEvents.length > 0) this.#settleDone(true)
    })
  }

  /** Returns true if the answer must wait for a store, and then calls `#settleDone` again later. */
  #waitForStores({ outcome }: InFlightRequest, isOwnStep: boolean): boolean {
    const deliveries = this.#deliveries
    if (this.#isRetryDue) return true
    const zxid = outcome !== undefined && 'kind' in outcome ? outcome.zxid : 0
    if (!deliveries.mustWait(zxid, isOwnStep)) return false
    deliveries.add(this.#clock, zxid, () => {
      this.#isRetryDue = false
      this.#settleDone(true)
    })
    return (this.#isRetryDue = true)
  }

  /**
   * Emits the watch events behind the answers that wait for a store, so that stores need not hold
   * back their events for them. Stops at a read that sets a watch, or whose path is watched.
   *
   * @returns false if events are left behind such a read.
   */
  #emitAheadOfAnswers(): boolean {
    const start = Math.max(this.#emittedUpTo - (this.#all.first?.number ?? 0), 0)
    for (let index = start; index < this.#all.length; index++) {
      const { state, number, request, events } = this.#all.at(index)!
      if (state !== 'done' || number > this.#lastWithEvents) break
      const { read } = request.body as Partial<ReadBody>
      if (read !== undefined && (('watch' in read && read.watch) || this.#isWatched(read)))
        return false
      this.#emittedUpTo = number
      for (const event of events?.splice(0) ?? []) this.#emit(event)
    }
    return true
  }

  #isWatched(read: UserRequest): boolean {
    return this.#watches.covers('path' in read ? read.path : undefined)
  }

  #emit(event: () => void): void {
    if (!this.#isReadOnItsWay) return this.#deliveries.attempt(event)
    this.#heldEvents.push(event)
    this.#holdEvents(true)
  }

  #releaseEvents(): void {
    while (this.#heldEvents.length > 0) this.#deliveries.attempt(this.#heldEvents.shift()!)
    this.#holdEvents(false)
  }

  #holdEvents(isHeld: boolean): void {
    if (isHeld) return void (this.#releaseHold ??= this.#deliveries.hold())
    this.#releaseHold?.()
    this.#releaseHold = undefined
  }

  /**
   * Settles the requests whose outcomes are known. The others stay in the queue, which the
   * session's end empties.
   *
   * A request with backpressure may still wait for the copy. If it resolved now, its caller would
   * read an old state. So a sync or read counts as unanswered, and a write that resumes waits until
   * the next session has read the copy.
   */
  end(): void {
    const all = this.all
    const resuming = new Set<PendingRequest>()
    this.#all.clear()
    this.#lastAnswered = undefined
    this.#isEnded = true
    this.#releaseEvents()
    for (const pending of all) {
      const { request } = pending
      const isEarly = request.isPatient && pending.state === 'answered'
      if (!isEarly) settle(pending)
      else if (request.body.kind === 'sync') pending.outcome = undefined
      else if (request.resumes) resuming.add(request)
      else settle(pending)
      pending.state = 'done'
      for (const event of pending.events ?? []) event()
    }
    this.#queue.removeSent(resuming)
  }
}

function settle({ request, outcome }: InFlightRequest): void {
  if (outcome === undefined || request.isSettled) return
  if (!('kind' in outcome)) return request.reject(outcome)
  try {
    request.settle(outcome)
  } catch (error) {
    // A read throws when it converts its answer.
    request.reject(error)
  }
}

/**
 * A recipe handles these errors by reading its copy and retrying. An ACL may have hidden the
 * conflicting change from the copy.
 */
const CONFLICTS: readonly string[] = ['NODE_EXISTS', 'NO_NODE', 'BAD_VERSION']

/**
 * Returns the path of a znode that may be stale in the copy after a write, although no event
 * reports a change.
 */
function stalePath(body: RequestBody, outcome: Outcome | Error): string | undefined {
  if (body.kind === 'setAcl') return body.path
  if (!('kind' in outcome) || outcome.kind !== 'error' || !CONFLICTS.includes(outcome.code))
    return undefined
  const refused = body.kind === 'multi' ? body.operations[outcome.index ?? 0] : body
  return refused !== undefined && 'path' in refused ? refused.path : undefined
}

export function isWrite({ request }: InFlightRequest): boolean {
  return request.body.kind !== 'sync'
}
