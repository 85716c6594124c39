/**
 * Makes one session's calls on a queue take effect in the order in which they were made. Single
 * requests keep their order anyway, but `cancel`, `runNow` and a replacement (a `put` with
 * `replace`) need several requests. So each unsettled call joins up to three linked lists:
 *
 * - **By id.** A call waits for the earlier calls with its id. Adjacent waiting replacements are
 *   merged.
 * - **By key.** A replacement may have to put its item again, and a later put with the same key
 *   must not overtake it. The later put is sent at once, but its multi checks that the previous put
 *   has created its key marker (the znode that gives an item its position within its key). If that
 *   check fails, the later put waits and is sent again.
 * - **Blocked.** In `cancel(a); put(a); put(b)`, `put(b)` waits too. A burst of replacements must
 *   not hold up all puts, so behind a replacement of `a`, only an ordinary put that follows a
 *   `cancel` or `runNow` blocks others.
 *
 * Unlike with `serialized`, a call can be in several lists, and a put is usually sent before the
 * previous one has been answered.
 */
import { codeOf } from '../../../core/base/kind.js'
import { TransientMap } from '../../../core/base/transient.js'
import { onAbort, throwIfAborted } from '../../../app/api/abort.js'
import { Deferred } from '../../../app/api/deferred.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { perPath } from '../../common/per-path.js'
import { abortable } from '../../common/requests.js'
import { TOO_EARLY, putItem } from './put-pipeline.js'
import type { KeyOrder, NewItem } from './put-pipeline.js'

/**
 * Gives the new data to the existing item with the same id. Resolves with its path; `undefined` if
 * there is no such item.
 */
export type Replace = (item: NewItem) => Promise<string | undefined>

export interface Target {
  readonly session: Coordinator
  readonly queue: string
  readonly signal: AbortSignal | undefined
}

/** One `put` call of the program. Merged replacements have several callers. */
interface Caller {
  readonly item: NewItem
  readonly result: Deferred<string | undefined>
}

/** A node of a doubly linked list of unsettled calls. */
interface Link {
  readonly list: string
  readonly call: Call
  previous: Link | undefined
  next: Link | undefined
  /** Set while a read waits for this call. */
  leaving: Deferred<void> | undefined
  hasLeft: boolean
}

/**
 * The name of the list of blocked puts. The other lists are named by an id marker or a key prefix.
 */
const BLOCKED = ''

/** The last link of each list, while a queue has unsettled calls. */
class CallLists {
  readonly last = new TransientMap<string, Link>()
  readonly forget: () => void

  constructor(forget: () => void) {
    this.forget = forget
  }
}

export function putInOrder(
  session: Coordinator,
  queue: string,
  item: NewItem,
  replace: Replace | undefined,
): Promise<string | undefined> {
  throwIfAborted(item.signal)
  const lists = perPath(session, CallLists).get(queue)
  if (lists === undefined && item.idMarker === undefined) return putItem(session, queue, item)
  const before = item.idMarker === undefined ? undefined : lists?.last.get(item.idMarker)?.call
  if (replace && before instanceof Put && before.canMerge(queue, item)) return before.add(item)
  return new Put(session, queue, item, replace).run()
}

/** Runs `change` when the session's earlier calls for that id have settled. */
export async function changeInOrder<T>(
  { session, queue, signal }: Target,
  idMarker: string,
  change: () => Promise<T>,
): Promise<T> {
  const call = new Call(session, queue)
  const link = call.join(idMarker)
  call.followsReplacement = link.previous?.call.followsReplacement === true
  try {
    while (link.previous) await call.nextWake(signal)
    return await change()
  } finally {
    call.leave(link)
  }
}

/** Like `changeInOrder`, but no later call waits for `read`. */
export async function readInOrder<T>(
  { session, queue, signal }: Target,
  idMarker: string,
  read: () => Promise<T>,
): Promise<T> {
  const last = perPath(session, CallLists).get(queue)?.last.get(idMarker)
  for (let link = last; link !== undefined; link = link.previous)
    if (!link.hasLeft) await abortable((link.leaving ??= new Deferred<void>()).promise, signal)
  return read()
}

class Call {
  protected readonly session: Coordinator
  protected readonly queue: string
  /** Call it when something has changed that this call may wait for. */
  wake: (() => void) | undefined
  /** True if this call is a replacement, or is queued behind a replacement with its id. */
  followsReplacement = false

  constructor(session: Coordinator, queue: string) {
    this.session = session
    this.queue = queue
  }

  join(list: string): Link {
    const { last } = perPath(this.session, CallLists).ensure(
      this.queue,
      (forget) => new CallLists(forget),
    )
    const link: Link = {
      list,
      call: this,
      previous: last.get(list),
      next: undefined,
      leaving: undefined,
      hasLeft: false,
    }
    if (link.previous) link.previous.next = link
    last.set(list, link)
    return link
  }

  leave(link: Link): void {
    const { list, previous, next } = link
    link.hasLeft = true
    link.leaving?.resolve()
    const { last, forget } = perPath(this.session, CallLists).get(this.queue)!
    if (previous) previous.next = next
    if (next) next.previous = previous
    else if (previous) last.set(list, previous)
    else last.delete(list)
    next?.call.wake?.()
    if (last.size === 0) forget()
  }

  nextWake(signal?: AbortSignal): Promise<void> {
    return abortable(new Promise<void>((resolve) => (this.wake = resolve)), signal)
  }
}

/** One put, or several merged replacements. */
class Put extends Call implements KeyOrder {
  keyMarker: string | undefined
  readonly #item: NewItem
  readonly #replace: Replace | undefined
  readonly #byId: Link | undefined
  /** Set only for a put that may be sent late or again, and for the later puts with its key. */
  #byKey: Link | undefined
  /**
   * Shared by the puts in one key's list. After a failed check, none is sent until all in flight
   * are answered. Then they are resent together, so that no consumer can remove a key marker
   * between two of them.
   */
  readonly #sent: { unanswered: number; hasFailed: boolean }
  #blocked: Link | undefined
  /** True if later puts wait while this one waits for its id. */
  readonly #blocksOthers: boolean
  /** The calls that have had to wait, each with the function that stops listening to its signal. */
  readonly #callers = new Map<Caller, (() => void) | undefined>()
  #hasBegun = false
  /** True while the put is in flight, and after it has succeeded. */
  #isSent = false

  constructor(session: Coordinator, queue: string, item: NewItem, replace: Replace | undefined) {
    super(session, queue)
    const { idMarker, keyPrefix } = item
    const last = perPath(session, CallLists).get(queue)?.last
    this.#item = item
    this.#replace = replace
    this.#byId = idMarker === undefined ? undefined : this.join(idMarker)
    const before = this.#byId?.previous
    const [mustWait, isBehindReplacement] = [
      !this.#mayFollow(before),
      before?.call.followsReplacement === true,
    ]
    this.followsReplacement = isBehindReplacement || replace !== undefined
    const mayFollowCancel = !(before?.call instanceof Put)
    this.#blocksOthers = mustWait && (!isBehindReplacement || (mayFollowCancel && !replace))
    if (this.#blocksOthers || last?.has(BLOCKED)) this.#blocked = this.join(BLOCKED)
    if (
      keyPrefix !== undefined &&
      (replace || last?.has(keyPrefix) || (mustWait && isBehindReplacement))
    )
      this.#byKey = this.join(keyPrefix)
    const { previous } = this
    this.#sent = previous ? previous.#sent : { unanswered: 0, hasFailed: false }
  }

  /** The preceding put in the list of this put's key. */
  get previous(): Put | undefined {
    return this.#byKey?.previous?.call as Put | undefined
  }

  /**
   * True if `item`, a later replacement, can be merged into this waiting one: sending only `item`
   * has the effect of both.
   */
  canMerge(queue: string, item: NewItem): boolean {
    const kindOf = (one: NewItem): string =>
      String([
        one.keyPrefix,
        one.hasPriority && one.priority,
        one.isTemporary,
        one.hasDelay,
        one.delayMs > 0,
      ])
    const isWaiting = this.#replace !== undefined && !this.#hasBegun && this.#callers.size > 0
    return isWaiting && queue === this.queue && kindOf(item) === kindOf(this.#item)
  }

  run(): Promise<string | undefined> {
    if (this.#isReady()) return this.#put(this.#item).finally(() => this.#end())
    const result = this.add(this.#item)
    void this.#runLater()
    return result
  }

  add(item: NewItem): Promise<string | undefined> {
    const caller: Caller = { item, result: new Deferred() }
    const abort = (): void => {
      this.#callers.delete(caller)
      caller.result.reject(item.signal!.reason)
      this.wake?.()
    }
    this.#callers.set(caller, item.signal && onAbort(item.signal, abort))
    return caller.result.promise
  }

  /**
   * Waits until the put may start, and sends the newest data for all merged callers. If that fails,
   * tries the next older caller.
   */
  async #runLater(): Promise<void> {
    while (this.#callers.size > 0 && !this.#isReady()) await this.nextWake()
    // After `OUTCOME_UNKNOWN` the newer data may be stored. So the earlier callers resend that data
    // instead of their own.
    let unconfirmed: NewItem | undefined
    for (const [caller, stop] of [...this.#callers].reverse()) {
      if (!this.#callers.delete(caller)) continue
      stop?.()
      try {
        const path = await this.#put({
          ...(unconfirmed ?? caller.item),
          signal: caller.item.signal,
        })
        for (const [older, stopOlder] of this.#callers) {
          stopOlder?.()
          older.result.resolve(path)
        }
        caller.result.resolve(path)
        break
      } catch (error) {
        if (codeOf(error) === 'OUTCOME_UNKNOWN') unconfirmed ??= caller.item
        caller.result.reject(error)
      }
    }
    this.#end()
  }

  async #put(item: NewItem): Promise<string | undefined> {
    this.#hasBegun = true
    this.#stopBlocking()
    this.#byId?.next?.call.wake?.()
    for (;;) {
      while (!this.#isKeyReady()) await this.nextWake(item.signal)
      const path = await this.#send(item)
      if (path !== TOO_EARLY && (path !== undefined || !this.#replace)) return path
      const replaced = path === TOO_EARLY ? undefined : await this.#replace!(item)
      if (replaced !== undefined) return replaced
    }
  }

  async #send(item: NewItem): Promise<string | undefined> {
    // An ordinary put without a check is never sent again, so the next one needs no check either.
    if (this.#byKey && !this.#replace && !this.previous) {
      this.leave(this.#byKey)
      this.#byKey = undefined
    }
    const [link, sent] = [this.#byKey, this.#sent]
    if (link === undefined) return putItem(this.session, this.queue, item)
    this.#isSent = true
    link.next?.call.wake?.()
    sent.unanswered += 1
    try {
      const path = await putItem(this.session, this.queue, item, this)
      sent.hasFailed ||= path === TOO_EARLY
      this.#isSent = path !== TOO_EARLY && (path !== undefined || !this.#replace)
      return path
    } catch (error) {
      // An earlier merged caller may have to wait before it is sent. The next put must not be
      // resent in a loop meanwhile.
      this.#isSent = false
      throw error
    } finally {
      if (--sent.unanswered === 0 && sent.hasFailed) {
        sent.hasFailed = false
        for (let each: Link | undefined = link; each; each = each.previous) each.call.wake?.()
        link.next?.call.wake?.()
      }
    }
  }

  #isReady(): boolean {
    if (this.#blocked?.previous) return false
    const isNextOfId = this.#mayFollow(this.#byId?.previous)
    if (isNextOfId && this.#isKeyReady()) return true
    if (isNextOfId || !this.#blocksOthers) this.#stopBlocking()
    return false
  }

  /**
   * True if this put need not wait for the response to `link`, the earlier call with its id. That
   * call must be an ordinary put that has been sent. If it may be resent, both must have the same
   * key, whose list then keeps their order.
   */
  #mayFollow(link: Link | undefined): boolean {
    const call = link?.call
    if (!(call instanceof Put)) return call === undefined
    const isSameKey = !this.#replace && call.#item.keyPrefix === this.#item.keyPrefix
    return call.#hasBegun && !call.#replace && (call.#byKey === undefined || isSameKey)
  }

  #isKeyReady(): boolean {
    const { previous } = this
    return !this.#sent.hasFailed && (previous === undefined || previous.#isSent)
  }

  #stopBlocking(): void {
    if (this.#blocked) this.leave(this.#blocked)
    this.#blocked = undefined
  }

  #end(): void {
    for (const link of [this.#blocked, this.#byId, this.#byKey]) if (link) this.leave(link)
  }
}
