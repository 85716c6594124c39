/** A request of the application that waits for its outcome, and the promise that the outcome settles. */
import type { Identity } from '../protocol/acl.js'
import type { Outcome, OutcomeResult, RequestBody } from '../protocol/request.js'
import type { Deferred } from './deferred.js'
import type { RequestTrace } from './diagnostics.js'
import { requestError } from './outcome.js'
import type { PendingRequest } from './request-queue.js'
import type { WatchOwner } from './session-watches.js'

export class Submission<T> implements PendingRequest {
  readonly body: RequestBody
  readonly bytes: number
  readonly auth: readonly Identity[] | undefined
  readonly #answer: Deferred<T>
  readonly #convert: (result: OutcomeResult) => T
  readonly #owner: Pick<WatchOwner, 'toClientPath'>
  readonly #trace: RequestTrace | undefined

  /** @param owner Converts paths for error messages. */
  constructor(
    body: RequestBody,
    bytes: number,
    auth: readonly Identity[] | undefined,
    answer: Deferred<T>,
    convert: (result: OutcomeResult) => T,
    owner: Pick<WatchOwner, 'toClientPath'>,
    trace: RequestTrace | undefined,
  ) {
    this.body = body
    this.bytes = bytes
    this.auth = auth
    this.#answer = answer
    this.#convert = convert
    this.#owner = owner
    this.#trace = trace
  }

  settle(outcome: Outcome): void {
    this.#trace?.at(outcome.zxid)
    if (outcome.kind === 'ok') this.#answer.resolve(this.#convert(outcome.result))
    else
      this.#answer.reject(
        requestError(this.body, outcome, (path) => this.#owner.toClientPath(path)),
      )
  }

  fail(error: unknown): void {
    this.#answer.rejectQuietly(error)
  }
}
