/**
 * Keeps the order of one session's calls for an id, and of its puts for a key. A session's requests keep their order, but a
 * `cancel`, a `runNow` and a replacement need several. So a later call with the same id waits, and waiting replacements are merged.
 *
 * A replacement may have to put its item again. A later put with its key does not wait for its answer, but checks that the
 * replacement has created its tag. If that check fails, the put waits, and is sent again.
 */
import { codeOf } from '../../../core/base/kind.js'
import { onAbort } from '../../../app/api/abort.js'
import { Deferred } from '../../../app/api/deferred.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { PerPath } from '../../common/per-path.js'
import { abortable } from '../../common/requests.js'
import { TOO_EARLY, putItem } from './queue-puts.js'
import type { KeyOrder, NewItem } from './queue-puts.js'

/** Gives the data to the item with the same id. Resolves with its path; `undefined` if there is none. */
export type Replace = (item: NewItem) => Promise<string | undefined>

export interface Target {
  readonly session: Coordinator
  readonly queue: string
  readonly signal: AbortSignal | undefined
}

interface Caller {
  readonly item: NewItem
  readonly result: Deferred<string | undefined>
}

/** A call's place in a list of unsettled calls. */
interface Link {
  readonly list: string
  readonly call: Call
  previous: Link | undefined
  next: Link | undefined
}

/** The list of the puts behind one that waits for a `cancel`. The other lists are named by the tag of an id or a key. */
const HELD = ''

/** The last link of each list, while a queue has unsettled calls. */
const all = new PerPath<{ readonly last: Map<string, Link>; readonly forget: () => void }>()

export function putInOrder(
  session: Coordinator,
  queue: string,
  item: NewItem,
  replace: Replace | undefined,
): Promise<string | undefined> {
  item.signal?.throwIfAborted()
  const lists = all.get(session, queue)
  if (lists === undefined && item.idTag === undefined) return putItem(session, queue, item)
  const before = item.idTag === undefined ? undefined : lists?.last.get(item.idTag)?.call
  if (replace && before instanceof Put && before.canMerge(queue, item)) return before.add(item)
  return new Put(session, queue, item, replace).run()
}

/** Runs `change` when the session's earlier calls for that id have settled. */
export async function changeInOrder<T>(
  { session, queue, signal }: Target,
  idTag: string,
  change: () => Promise<T>,
): Promise<T> {
  const call = new Call(session, queue)
  const link = call.join(idTag)
  try {
    if (link.previous)
      await abortable(
        call.until(() => !link.previous),
        signal,
      )
    return await change()
  } finally {
    call.leave(link)
  }
}

class Call {
  protected readonly session: Coordinator
  protected readonly queue: string
  /** Call it when something has changed that this call may wait for. */
  wake: (() => void) | undefined

  constructor(session: Coordinator, queue: string) {
    this.session = session
    this.queue = queue
  }

  join(list: string): Link {
    const { last } = all.ensure(this.session, this.queue, (forget) => ({ last: new Map(), forget }))
    const link: Link = { list, call: this, previous: last.get(list), next: undefined }
    if (link.previous) link.previous.next = link
    last.set(list, link)
    return link
  }

  leave({ list, previous, next }: Link): void {
    const { last, forget } = all.get(this.session, this.queue)!
    if (previous) previous.next = next
    if (next) next.previous = previous
    else if (previous) last.set(list, previous)
    else last.delete(list)
    next?.call.wake?.()
    if (last.size === 0) forget()
  }

  async until(isReady: () => boolean): Promise<void> {
    while (!isReady()) await new Promise<void>((resolve) => (this.wake = resolve))
  }
}

/** One put, or several merged replacements. */
class Put extends Call implements KeyOrder {
  keyTag: string | undefined
  readonly #item: NewItem
  readonly #replace: Replace | undefined
  readonly #byId: Link | undefined
  /** Only a put that may be sent late or again has one, and those with its key that follow it. */
  readonly #byKey: Link | undefined
  #held: Link | undefined
  /** The `cancel` for which this put holds up all later ones. Behind more than one call it would do that for too long. */
  readonly #cancel: Link | undefined
  /** The calls that have had to wait, each with the function that stops listening to its signal. */
  readonly #callers = new Map<Caller, (() => void) | undefined>()
  #hasBegun = false
  #isSent = false

  constructor(session: Coordinator, queue: string, item: NewItem, replace: Replace | undefined) {
    super(session, queue)
    const { idTag, keyStart } = item
    const last = all.get(session, queue)?.last
    this.#item = item
    this.#replace = replace
    this.#byId = idTag === undefined ? undefined : this.join(idTag)
    const before = this.#byId?.previous
    if (before && !(before.call instanceof Put) && this.#mayFollow(before.previous))
      this.#cancel = before
    if (this.#cancel || last?.has(HELD)) this.#held = this.join(HELD)
    if (keyStart !== undefined && (replace || last?.has(keyStart) || !this.#mayFollow(before)))
      this.#byKey = this.join(keyStart)
  }

  get previous(): KeyOrder | undefined {
    return this.#byKey?.previous?.call as Put | undefined
  }

  /** True if the replacement alone has the same effect as after this one. */
  canMerge(queue: string, item: NewItem): boolean {
    const kindOf = ({ keyStart, priority, isTemporary, hasDelay, delayMs }: NewItem): string =>
      String([keyStart, priority, isTemporary, hasDelay, delayMs > 0])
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

  /** Sends the newest data for all callers. If that fails, the one before has its turn. */
  async #runLater(): Promise<void> {
    await this.until(() => this.#callers.size === 0 || this.#isReady())
    // Older data must not overwrite this, because it may have been stored.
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
    this.#stopHolding()
    this.#byId?.next?.call.wake?.()
    for (;;) {
      while (!this.#isKeyReady())
        await abortable(
          this.until(() => this.#isKeyReady()),
          item.signal,
        )
      this.#isSent = true
      this.#byKey?.next?.call.wake?.()
      const path = await putItem(this.session, this.queue, item, this)
      if (path !== TOO_EARLY && (path !== undefined || !this.#replace)) return path
      this.#isSent = false
      const replaced = path === TOO_EARLY ? undefined : await this.#replace!(item)
      if (replaced !== undefined) return replaced
    }
  }

  #isReady(): boolean {
    if (this.#held?.previous) return false
    if (this.#mayFollow(this.#byId?.previous) && this.#isKeyReady()) return true
    if (this.#cancel === undefined || this.#cancel !== this.#byId?.previous) this.#stopHolding()
    return false
  }

  /** True if that earlier call with the same id has sent its only request, or the check of their key orders both. */
  #mayFollow(link: Link | undefined): boolean {
    const call = link?.call
    if (!(call instanceof Put)) return call === undefined
    const isSameKey = !this.#replace && call.#item.keyStart === this.#item.keyStart
    return call.#hasBegun && !call.#replace && (call.#byKey === undefined || isSameKey)
  }

  #isKeyReady(): boolean {
    const call = this.#byKey?.previous?.call
    return !(call instanceof Put) || call.#isSent
  }

  #stopHolding(): void {
    if (this.#held) this.leave(this.#held)
    this.#held = undefined
  }

  #end(): void {
    for (const link of [this.#held, this.#byId, this.#byKey]) if (link) this.leave(link)
  }
}
