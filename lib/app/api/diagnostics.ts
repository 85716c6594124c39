/**
 * The channel `vivarium:request` of `node:diagnostics_channel` publishes the requests of this
 * process's sessions. Without a subscriber, each request costs one check. The Sync methods are not
 * published. If a subscriber throws, Node.js rethrows the error later, outside of this code.
 *
 * A request's end is published where its promise is settled. Code that chained to the application's
 * promise instead would change whether a rejection counts as handled.
 */
import { tracingChannel } from 'node:diagnostics_channel'
import type { RequestBody, SessionId } from '../../core/protocol/request.js'
import type { AnySessionId } from '../../core/protocol/stat.js'
import type { Zxid } from '../../core/protocol/zxid.js'

const requests = tracingChannel<RequestContext, RequestContext>('vivarium:request')

/**
 * The context of the tracing channel `vivarium:request` of `node:diagnostics_channel`, which
 * publishes every write, `sync` and asynchronous read that has valid arguments. There is one object
 * per request, shared by all its events. The events are `start`, then `end` when the call returns.
 * When the request is settled, `error` follows if it failed, then `asyncStart` and `asyncEnd`.
 * Their order is the same if an asynchronous read is settled during the call.
 */
export interface RequestContext<Id extends AnySessionId = SessionId> {
  /** The session's method: 'create', 'getData', 'multi' … */
  readonly operation: string
  /**
   * The full path, including the prefix of a namespace; `undefined` for operations without a path,
   * such as 'multi' and 'sync'.
   */
  readonly path: string | undefined
  /**
   * Id of the session; 0 if the request is made before the session is committed, which only
   * `readWithoutLeader` allows.
   */
  readonly session: Id
  /**
   * For a write: the zxid of the transaction that decided it, also if the write failed. For a read:
   * the zxid of the state that was read. Missing if nothing was decided.
   */
  zxid?: Zxid
  /** What the promise resolves with. */
  result?: unknown
  /** What the promise rejects with. */
  error?: unknown
}

/**
 * Publishes the events of one request. A request is traced only if the channel had a subscriber
 * when it started.
 */
export class RequestTrace {
  readonly #context: RequestContext
  #hasReturned = false
  #isSettled = false

  constructor(context: RequestContext) {
    this.#context = context
  }

  /** @param zxid The zxid of the state or txn that is about to settle the request. */
  at(zxid: Zxid): void {
    this.#context.zxid = zxid
  }

  resolved(result: unknown): void {
    this.#context.result = result
    this.#settled()
  }

  rejected(error: unknown): void {
    this.#context.error = error
    this.#settled()
  }

  /**
   * Calls `call` with the `AsyncLocalStorage` stores that subscribers have bound to the channel.
   */
  run<T>(call: () => T): T {
    const context = this.#context
    return requests.start.runStores(context, () => {
      try {
        return call()
      } finally {
        requests.end.publish(context)
        this.#hasReturned = true
        if (this.#isSettled) this.#publish()
      }
    })
  }

  #settled(): void {
    if (this.#isSettled) return
    this.#isSettled = true
    if (this.#hasReturned) this.#publish()
  }

  #publish(): void {
    const context = this.#context
    if ('error' in context) requests.error.publish(context)
    requests.asyncStart.publish(context)
    requests.asyncEnd.publish(context)
  }
}

export function contextOf(body: RequestBody, session: SessionId): RequestContext {
  const operation = body.kind === 'setAcl' ? 'setACL' : body.kind
  return { operation, path: 'path' in body ? body.path : undefined, session }
}

/** Calls `request` with a new trace, and publishes the events of that request. */
export function traced<T>(
  context: RequestContext,
  request: (trace: RequestTrace) => Promise<T>,
): Promise<T> {
  const trace = new RequestTrace(context)
  return trace.run(() => request(trace))
}

/** True if the channel has subscribers. */
export function isTracing(): boolean {
  return requests.hasSubscribers
}
