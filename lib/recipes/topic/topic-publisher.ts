/**
 * Sends the `publish` calls of one session to one topic. Consecutive calls are batched into one
 * write, unless another request of the session comes between them. So each message keeps the place
 * of its call in the session's order.
 *
 * A write normally overwrites the znode of the messages. While a client subscribes, it is *kept* as
 * a child instead (topic-messages.ts). The leader deletes that znode when the topic is idle, so a
 * publisher may have to create it and retry.
 */
import { microtask } from '../../app/api/microtask.js'
import { codeOf } from '../../core/base/kind.js'
import type { Acl } from '../../core/protocol/acl.js'
import { parentOf } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import { handled } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { rejectCall } from '../common/call-lifecycle.js'
import { payloadBytesOf } from '../common/multis.js'
import { createParent } from '../common/parents.js'
import { perPath } from '../common/per-path.js'
import { SharedRequest, BatchedCall } from '../common/timeouts.js'
import type { TimeoutOptions } from '../common/timeouts.js'
import { TopicSubscribers } from './topic-subscribers.js'
import {
  IDLE_MS,
  KEPT_MARKER,
  keptPath,
  subscribersPath,
  unnumberedPath,
} from './topic-messages.js'
import { INTERRUPTED, handledElsewhere, ignoring } from '../../app/api/ignored-errors.js'
import { Log, errorName } from '../../app/api/log.js'

const log = new Log('topic')

/** The maximum size of a batch, in UTF-16 code units. */
const BATCH_UNITS_MAX = 64 * 1024

interface Message {
  readonly line: string
  readonly answer: BatchedCall<void>
}

interface MessageBatch {
  messages: Message[]
  /**
   * The signal that all calls of the batch share. `undefined` for calls with timeouts, because each
   * of those can end on its own.
   */
  readonly signal: AbortSignal | undefined
  readonly isTimed: boolean
  request: SharedRequest | undefined
  units: number
}

/** @param path The znode of the messages. */
export function publish(
  session: Coordinator,
  path: string,
  line: string,
  options: TimeoutOptions,
): Promise<void> {
  if (options.signal?.aborted === true) return handled(Promise.reject(options.signal.reason))
  return (perPath(session, Publisher).get(path) ?? new Publisher(session, path)).add(line, options)
}

class Publisher {
  readonly #session: Coordinator
  readonly #path: string
  readonly #topic: string
  readonly #unitsMax: number
  readonly #stops: readonly (() => void)[]
  /** The batch that still accepts messages. */
  #open: MessageBatch | undefined
  #inFlight = 0
  /**
   * `refused`: the batches to retry, because the znode was missing or its sequence numbers have run
   * out. `later`: the batches that must not overtake those. All are sent when no write is in
   * flight.
   */
  #deferred:
    | { readonly refused: Map<MessageBatch, unknown>; readonly later: Set<MessageBatch> }
    | undefined
  /** The requests that create the znode, while they are in flight. */
  #creating: Promise<unknown> | undefined
  /** Set only on a client. */
  readonly #subscribers: TopicSubscribers | undefined

  constructor(session: Coordinator, path: string) {
    this.#session = session.patient
    this.#path = path
    this.#topic = parentOf(path)
    // A UTF-16 code unit takes at most three bytes.
    this.#unitsMax = Math.min(BATCH_UNITS_MAX, payloadBytesOf(session) / 3)
    this.#subscribers = session.hasWholeTree ? undefined : TopicSubscribers.of(this.#session, path)
    this.#stops = [
      ...(this.#subscribers === undefined ? [] : [this.#subscribers.use()]),
      perPath(session, Publisher).set(path, this),
      session.jobs.begin({
        name: `a message to ${parentOf(path)}`,
        isPipeline: true,
        isWrite: true,
      }),
    ]
  }

  add(line: string, options: TimeoutOptions): Promise<void> {
    const session = this.#session
    const open = this.#open
    const isTimed = (options.timeout ?? Infinity) !== Infinity
    const signal = isTimed ? undefined : options.signal
    // An abort cancels a whole write, so only calls with the same signal share a batch. In an
    // outage, a timeout cancels one too.
    const fits =
      open !== undefined &&
      open.signal === signal &&
      open.isTimed === isTimed &&
      (!isTimed || session.state === 'connected') &&
      open.units + line.length < this.#unitsMax
    const batch = fits ? open : this.#openBatch(signal, isTimed)
    const place = { session, path: this.#topic }
    const answer = new BatchedCall<void>(place, isTimed ? options : {}, () => this.#onDrop(batch))
    batch.messages.push({ line, answer })
    batch.units += line.length + 1
    return answer.promise
  }

  /**
   * Forgets a deferred batch once all its calls have timed out. A disconnected client would
   * otherwise keep it for the whole outage.
   */
  #onDrop(batch: MessageBatch): void {
    if (!batch.messages.findLast(({ answer }) => answer.isOpen)) this.#deferred?.later.delete(batch)
  }

  #openBatch(signal: AbortSignal | undefined, isTimed: boolean): MessageBatch {
    const batch: MessageBatch = { messages: [], signal, isTimed, request: undefined, units: 0 }
    this.#session.scope.held.collect(() => {
      this.#open = undefined
      if (this.#deferred !== undefined) this.#deferred.later.add(batch)
      else if (this.#subscribers?.isKnown === false) void this.#prepare(this.#subscribers, [batch])
      else this.#send(batch, false)
    })
    this.#open = batch
    return batch
  }

  /**
   * Defers the batches until a client knows whether to write them as kept writes, and with which
   * ACL.
   */
  async #prepare(subscribers: TopicSubscribers, batches: readonly MessageBatch[]): Promise<void> {
    log.debug('%s: messages wait until this client knows the subscribers and the ACL', this.#topic)
    const later = new Set(batches)
    this.#deferred = { refused: new Map(), later }
    this.#inFlight += 1
    try {
      await subscribers.prepare()
    } catch (error) {
      for (const batch of later) this.#reject(batch, error)
      later.clear()
    }
    this.#onResponse()
  }

  #send(batch: MessageBatch, isMissing: boolean): void {
    batch.messages = batch.messages.filter(({ answer }) => answer.isOpen)
    this.#inFlight += 1
    if (batch.messages.length === 0) return microtask(() => this.#onResponse())
    const mayCreate = this.#subscribers === undefined && this.#creating === undefined
    if (mayCreate && (isMissing || this.#mayExpire())) this.#create()
    void this.#write(batch)
  }

  async #write(batch: MessageBatch): Promise<void> {
    const creation = this.#creating
    const subscribers = this.#subscribers
    const isNumbered = subscribers?.isExhausted === false
    try {
      const lines = batch.messages.map(({ line }) => line)
      batch.request = new SharedRequest(batch.messages.map(({ answer }) => answer))
      await batch.request.send((signal) => this.#request(lines, signal ?? batch.signal))
      if (log.isEnabled) log.debug('%s: published (messages: %d)', this.#topic, lines.length)
      this.#rejectOvertaken()
      for (const { answer } of batch.messages) answer.resolve()
    } catch (error) {
      if (codeOf(error) === 'NODE_EXISTS' && isNumbered) subscribers.onKept(undefined)
      const lacksNumber = codeOf(error) === 'NODE_EXISTS' && isNumbered && subscribers.isExhausted
      if (codeOf(error) !== 'NO_NODE' && !lacksNumber) this.#reject(batch, error)
      else if (!lacksNumber && subscribers?.onMissing() === 'nobody')
        for (const { answer } of batch.messages) answer.resolve()
      else (this.#deferred ??= { refused: new Map(), later: new Set() }).refused.set(batch, error)
      // In an outage, waiting for the znode's creation would keep each timed-out batch in memory.
      const refusal = batch.request?.isAbandoned === true ? undefined : await creation
      if (refusal !== undefined && this.#deferred?.refused.delete(batch) === true)
        this.#reject(batch, refusal)
    }
    this.#onResponse()
  }

  #request(lines: readonly string[], signal: AbortSignal | undefined): Promise<unknown> {
    const [session, data] = [this.#session, lines.join('\n')]
    const acl = this.#subscribers === undefined ? this.#aclToKeep() : this.#subscribers.aclToKeep
    if (acl === undefined) return session.setData(this.#path, data, -1, { signal })
    const subscribers = this.#subscribers
    if (subscribers?.isExhausted === true) {
      const kept = unnumberedPath(this.#path, session.uniqueId().join('-'))
      const ops = [op.setData(this.#path, KEPT_MARKER), op.create(kept, data, { acl })]
      return session.multi(ops, { signal })
    }
    const expiry = subscribers?.hasTtl === false ? {} : { ttl: IDLE_MS }
    const stem = keptPath(this.#path)
    const creating = session.create(stem, data, { sequential: true, ...expiry, acl, signal })
    if (subscribers === undefined) return creating
    const onCreated = (path: string): void => {
      // The sequence number is unknown if the response was lost and the znode is gone.
      const number = Number(path.slice(stem.length))
      if (!Number.isNaN(number)) subscribers.onKept(number < 0 ? undefined : number)
    }
    creating.then(onCreated, handledElsewhere)
    return creating
  }

  /** Returns the ACL for a kept write; `undefined` if no client subscribes. */
  #aclToKeep(): readonly Acl[] | undefined {
    const { scope } = this.#session
    const znode = scope.peek(this.#path)
    if (znode === undefined || znode.created === 0) return undefined
    return (scope.peek(subscribersPath(this.#path))?.stat.numChildren ?? 0) > 0
      ? znode.acl
      : undefined
  }

  /**
   * True unless the znode was written so recently that its TTL cannot expire before this write
   * arrives.
   */
  #mayExpire(): boolean {
    const { scope, clock, state } = this.#session
    const znode = scope.peek(this.#path)
    // A znode with children does not expire, and a client's registration is below this znode.
    if (this.#aclToKeep() !== undefined) return false
    if (znode === undefined || state !== 'connected') return true
    return clock.wall() - znode.stat.mtime > IDLE_MS / 3
  }

  /**
   * Sends the requests after which the znode exists and has a fresh TTL. A new znode gets the ACL
   * of the topic's path. `#creating` resolves with the error if the creation fails permanently.
   */
  #create(): void {
    const session = this.#session
    // If the znode exists, the create fails, and the znode could expire right after that. An empty
    // write renews its TTL.
    session
      .setData(this.#path, '')
      .catch(ignoring('renew the TTL of a topic', 'NO_NODE', 'NO_AUTH', INTERRUPTED))
    const parents = createParent(session, parentOf(this.#path))
    const acl = session.scope.peek(this.#topic)?.acl
    const created = session
      .create(this.#path, '', { ttl: IDLE_MS, acl })
      .catch((error: unknown) => {
        if (codeOf(error) !== 'NODE_EXISTS' && codeOf(error) !== 'NO_NODE') throw error
      })
    this.#creating = Promise.all([...parents, created])
      .then(
        () => undefined,
        (error: unknown) => error,
      )
      .finally(() => (this.#creating = undefined))
  }

  /**
   * Called after a successful write. If earlier batches were refused, another session has created
   * the znode in between. They are rejected, because a retry would deliver them out of order.
   */
  #rejectOvertaken(): void {
    if (this.#deferred === undefined) return
    for (const [batch, error] of this.#deferred.refused) this.#reject(batch, error)
    this.#deferred.refused.clear()
  }

  #reject({ messages, signal, request }: MessageBatch, error: unknown): void {
    if (log.isEnabled)
      log.debug(
        '%s: publishing has failed (messages: %d): %s',
        this.#topic,
        messages.length,
        errorName(error),
      )
    if (request?.isAbandoned === true) return
    for (const { answer } of messages) rejectCall(answer, this.#session, signal, error)
  }

  #onResponse(): void {
    this.#inFlight -= 1
    if (this.#inFlight > 0) return
    const deferred = this.#deferred
    // The open batch joins the deferred ones, so that it does not overtake them.
    if (deferred !== undefined) this.#session.scope.held.submitCollected()
    this.#deferred = undefined
    if (deferred !== undefined && deferred.refused.size > 0)
      log.debug(
        '%s: publishes again, because its znode was missing or had no sequence number left',
        this.#topic,
      )
    const batches = deferred === undefined ? [] : [...deferred.refused.keys(), ...deferred.later]
    if (batches.length > 0 && this.#subscribers?.isKnown === false)
      void this.#prepare(this.#subscribers, batches)
    else for (const batch of batches) this.#send(batch, true)
    if (this.#inFlight === 0 && this.#open === undefined) for (const stop of this.#stops) stop()
  }
}
