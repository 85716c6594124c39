/**
 * A request of the application that waits for its outcome, and the promise that the outcome
 * settles.
 */
import type { Identity } from '../../../core/protocol/acl.js'
import type { Outcome, OutcomeResult, RequestBody } from '../../../core/protocol/request.js'
import type { Deferred } from '../../api/deferred.js'
import type { RequestTrace } from '../../api/diagnostics.js'
import { outcomeUnknown } from '../../api/refusal.js'
import type { LocalState } from '../state/local-state.js'
import { requestError } from '../../api/outcome.js'
import type { QueuedRequest, PendingRequest, RequestQueue } from './request-queue.js'

/** The session object through which a request or a read was made. */
export interface Requester {
  /** True if its calls continue in the next session. */
  readonly resumes: boolean
  /** True if its calls have backpressure: they wait for capacity instead of being rejected. */
  readonly isPatient: boolean
  /** Converts paths for error messages. */
  toClientPath(path: string): string
  /** Called when the txn of a request is applied, before its promise settles. */
  onSettled(body: RequestBody, outcome: Outcome): void
}

export class Submission<T> implements PendingRequest {
  readonly body: RequestBody
  readonly bytes: number
  readonly auth: readonly Identity[] | undefined
  readonly #answer: Deferred<T>
  readonly #convert: (result: OutcomeResult) => T
  readonly #owner: Requester
  readonly #trace: RequestTrace | undefined
  readonly #state: LocalState

  constructor(
    body: RequestBody,
    bytes: number,
    auth: readonly Identity[] | undefined,
    answer: Deferred<T>,
    convert: (result: OutcomeResult) => T,
    owner: Requester,
    trace: RequestTrace | undefined,
    state: LocalState,
  ) {
    this.body = body
    this.bytes = bytes
    this.auth = auth
    this.#answer = answer
    this.#convert = convert
    this.#owner = owner
    this.#trace = trace
    this.#state = state
  }

  get resumes(): boolean {
    return this.#owner.resumes
  }

  get isPatient(): boolean {
    return this.#owner.isPatient
  }

  get isSettled(): boolean {
    return !this.#answer.isOpen
  }

  settle(outcome: Outcome): void {
    this.#trace?.at(outcome.zxid)
    const { body } = this
    this.#owner.onSettled(body, outcome)
    if (outcome.kind === 'ok') return this.#answer.resolve(this.#convert(outcome.result))
    const toClientPath = (path: string): string => this.#owner.toClientPath(path)
    this.#answer.reject(requestError(body, outcome, toClientPath, this.#state.tree.bytes))
  }

  reject(error: unknown): void {
    this.#answer.reject(error)
  }

  /** Like `reject`, but a dropped promise causes no unhandled rejection. */
  fail(error: unknown): void {
    this.#answer.rejectQuietly(error)
  }
}

/** Withdraws the request if it is unsent, and rejects its promise. */
export function abort<T>(
  queue: RequestQueue,
  entry: QueuedRequest,
  answer: Deferred<T>,
  reason: unknown,
): void {
  const freed = queue.withdraw(entry)
  // A write that was sent may still take effect, so it rejects with OUTCOME_UNKNOWN. A sync changes
  // nothing, so it rejects with the reason of the abort.
  const isUnknown = freed === undefined && entry.request.body.kind !== 'sync'
  answer.rejectQuietly(isUnknown ? outcomeUnknown('aborted after it was sent', reason) : reason)
  for (const read of freed ?? []) read.evaluate()
}
