/**
 * A queue with any number of producers and consumers. Items are sequential znodes below `<path>/items`. The lock
 * of an item is an ephemeral znode of the same name below `<path>/locks`.
 *
 * @see org.apache.curator.framework.recipes.queue
 */
import { codeOf, isError } from '../base/kind.js'
import { joinPath } from '../protocol/path.js'
import type { Stat } from '../protocol/stat.js'
import { badArguments, checkOptions, checkPath, describe } from '../session/arguments.js'
import { op } from '../session/op.js'
import type { RequestOptions } from '../session/arguments.js'
import { refusalError } from '../session/refusal.js'
import type { Data, Session } from '../session/session.js'
import { abortable, createParents } from './requests.js'
import { deadLettersOf } from './dead-letter.js'
import type { DeadLetter } from './dead-letter.js'
import { leave } from './entry.js'
import { endOf, quietAtEnd } from './life.js'
import { QueueIndex } from './queue-index.js'
import type { Item } from './queue-index.js'
import { QueueItem } from './queue-item.js'
import { historyOf, Retries } from './retries.js'
import type { RetryOptions } from './retries.js'
import { DEAD_LETTERS, ITEMS, LOCKS, itemLabel } from './znode-names.js'

const PRIORITY_DEFAULT = 100
const PRIORITY_MAX = 9999

export interface PutOptions extends RequestOptions {
  /** From 0 to 9,999. Items with lower numbers are taken first. Default: 100. */
  readonly priority?: number | undefined
}

export interface ConsumeOptions extends RequestOptions, RetryOptions {}

/** Processes an item. The item is removed when the returned promise has resolved. */
export type Consumer = (data: Buffer, item: QueueItem) => Promise<void> | void

/**
 * There are two ways to take an item:
 *
 * - `take` and iteration, **at most once**: the item is deleted before it is returned, so it is never returned twice.
 *   If the process dies before it has processed the item, the item is lost.
 * - `takeLocked` and `consume`, **at least once**: the item stays until it is processed, and is removed together with
 *   its lock in one transaction. If the process dies or loses its session, the lock ends and another process gets the
 *   item. So no item is lost. But an item may be processed again if its removal was not confirmed. `item.token` is
 *   greater for the later attempt.
 *
 * All consumers of one queue should use the same way: `take` may delete an item whose lock this process does not know
 * yet.
 *
 * Items are taken by priority, then in the order in which they were put. An item that is unlocked keeps its place. If
 * two items are taken at the same time, either may be finished first.
 *
 * Each consumer tries to take the first free item that it sees. If several try the same one, one gets it and the others
 * try the next.
 *
 * From the first attempt to take an item until `close`, one watch keeps the list of items up to date. Every replica has
 * all items in memory: use the queue for thousands of items, not for millions.
 */
export class Queue {
  readonly path: string
  readonly #session: Session
  #index: QueueIndex | undefined
  #isClosed = false

  /** @throws TypeError (`BAD_ARGUMENTS`) if the path is invalid. */
  constructor(session: Session, path: string) {
    checkPath(path)
    this.path = path
    this.#session = session
  }

  /**
   * Adds an item. Resolves when the item is on the disks of a majority.
   *
   * @returns The path of the item.
   */
  put(data: Data, options?: PutOptions): Promise<string> {
    return quietAtEnd(this.#session, this.#put(data, options))
  }

  async #put(data: Data, options: PutOptions | undefined): Promise<string> {
    checkOptions(options, ['priority', 'signal'])
    const { priority = PRIORITY_DEFAULT, signal } = options ?? {}
    checkPriority(priority)
    const stem = this.#itemAt(itemLabel(priority))
    for (;;) {
      try {
        return await this.#session.create(stem, data, { sequential: true, signal })
      } catch (error) {
        if (codeOf(error) !== 'NO_NODE') throw error
      }
      await createParents(this.#session, stem, signal)
    }
  }

  /**
   * Removes and returns the first item. While the call waits for an item, an abort rejects at once. After the delete
   * was sent, an abort has no effect: the call waits for the answer and returns the item, so that it is not lost.
   */
  take(options?: RequestOptions): Promise<Buffer> {
    return quietAtEnd(this.#session, this.#take(options))
  }

  async #take(options: RequestOptions | undefined): Promise<Buffer> {
    checkOptions(options, ['signal'])
    const index = this.#open()
    for (;;) {
      const item = await index.claim(options?.signal)
      try {
        const data = this.#read(item)
        if (data !== undefined && (await this.#delete(item))) return data
      } finally {
        index.giveBack(item)
      }
    }
  }

  /**
   * Returns the first unlocked item and locks it for this session. An aborted call rejects at once and leaves no lock
   * behind.
   */
  takeLocked(options?: RequestOptions): Promise<QueueItem> {
    return quietAtEnd(this.#session, this.#takeLocked(options))
  }

  async #takeLocked(options: RequestOptions | undefined): Promise<QueueItem> {
    checkOptions(options, ['signal'])
    const index = this.#open()
    for (;;) {
      const item = await index.claim(options?.signal)
      const taken = await this.#tryLocked(index, item, options?.signal)
      if (taken !== undefined) return taken
    }
  }

  /**
   * Processes one item after the other. Each is locked while the consumer processes it, and removed when the consumer
   * has resolved. If the lock is lost meanwhile, another process has the item, and `consume` continues with the next
   * one.
   *
   * If the consumer throws, the item is unlocked and `consume` rejects with that error. With the option `attempts`,
   * `consume` continues instead, and the item is tried again after a delay. When it has failed `attempts` times, it
   * becomes a dead letter.
   *
   * @throws The consumer's error, if it throws and `attempts` is not set.
   * @throws `signal.reason` if the signal is aborted. The present item is processed first.
   * @throws The error that ended the session, when it ends.
   */
  consume(consumer: Consumer, options?: ConsumeOptions): Promise<never> {
    return quietAtEnd(this.#session, this.#consume(consumer, options))
  }

  async #consume(consumer: Consumer, options: ConsumeOptions | undefined): Promise<never> {
    checkOptions(options, ['signal', 'attempts', 'retryDelay'])
    if (typeof consumer !== 'function') {
      throw badArguments(`a consumer must be a function, not ${describe(consumer)}`)
    }
    const retries = Retries.from(this.#session, options)
    const { signal } = options ?? {}
    try {
      for (;;) {
        const item = await this.takeLocked({ signal })
        if (retries?.postpone(item) === true) continue
        try {
          await consumer(item.data, item)
        } catch (error) {
          if (retries === undefined) {
            await item.requeue()
            throw error
          }
          await retries.fail(item, error)
          continue
        }
        if (item.held) await this.#finish(item)
      }
    } finally {
      retries?.end()
    }
  }

  /** Removes the item. Does nothing if it was removed or unlocked before. */
  async #finish(item: QueueItem): Promise<void> {
    try {
      await item.done()
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
  }

  /**
   * Returns the items that have failed too often or were given up with `QueueItem.bury`, the oldest first. The list
   * includes everything that was committed before the call. The call locks no item.
   */
  deadLetters(options?: RequestOptions): Promise<DeadLetter[]> {
    return quietAtEnd(this.#session, this.#deadLetters(options))
  }

  async #deadLetters(options: RequestOptions | undefined): Promise<DeadLetter[]> {
    checkOptions(options, ['signal'])
    await this.#session.sync(this.path, options)
    return deadLettersOf(
      this.#session,
      joinPath(this.path, DEAD_LETTERS),
      joinPath(this.path, ITEMS),
    )
  }

  /** Calls `take` in an endless loop and yields each item. */
  async *items(options?: RequestOptions): AsyncGenerator<Buffer, never, undefined> {
    for (;;) yield await this.take(options)
  }

  [Symbol.asyncIterator](): AsyncGenerator<Buffer, never, undefined> {
    return this.items()
  }

  /** Ends waiting calls with `SESSION_CLOSED` and removes the watch. Locked items stay locked. */
  close(): void {
    this.#isClosed = true
    this.#index?.close(closed())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close()
  }

  #open(): QueueIndex {
    if (this.#isClosed) throw closed()
    this.#index ??= new QueueIndex(this.#session, this.path)
    return this.#index
  }

  #itemAt(name: string): string {
    return `${joinPath(this.path, ITEMS)}/${name}`
  }

  /** @returns `undefined` if another process has taken the item. */
  #read({ name }: Item): Buffer | undefined {
    try {
      return this.#session.getDataSync(this.#itemAt(name)).data
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') return undefined
      throw endOf(this.#session) ?? error
    }
  }

  async #delete({ name }: Item): Promise<boolean> {
    try {
      await this.#session.delete(this.#itemAt(name))
      return true
    } catch (error) {
      if (codeOf(error) === 'NO_NODE') return false
      throw error
    }
  }

  /** @returns `undefined` if another process has the item or has already processed it. */
  async #tryLocked(
    index: QueueIndex,
    item: Item,
    signal: AbortSignal | undefined,
  ): Promise<QueueItem | undefined> {
    let isTaken = false
    const giveBack = (): void => index.giveBack(item)
    try {
      const data = this.#read(item)
      if (data === undefined) return undefined
      const path = this.#itemAt(item.name)
      const lock = `${joinPath(this.path, LOCKS)}/${item.name}`
      const undo = (made: Stat | undefined): void => {
        if (made !== undefined) leave(this.#session, lock).catch(() => undefined)
      }
      const made = await abortable(this.#lock(path, lock), signal, undo)
      if (made === undefined) return undefined
      isTaken = true
      const place = {
        session: this.#session,
        item: path,
        lock,
        token: made.czxid,
        stem: this.#itemAt(itemLabel(item.priority)),
        deadLetter: `${joinPath(this.path, DEAD_LETTERS)}/${item.name}-${made.czxid}`,
        ...historyOf(this.#session, path, made),
      }
      return new QueueItem(data, place, giveBack)
    } finally {
      if (!isTaken) giveBack()
    }
  }

  /** @returns The stat of the lock; `undefined` if the item was taken or locked by another process. */
  async #lock(item: string, lock: string): Promise<Stat | undefined> {
    const ops = [op.check(item), op.create(lock, '', { ephemeral: true })]
    for (;;) {
      try {
        const [, made] = await this.#session.multi(ops)
        return made?.kind === 'create' ? made.stat : undefined
      } catch (error) {
        const code = codeOf(error)
        const isSecond = isError(error) && 'index' in error && error.index === 1
        if (code === 'NODE_EXISTS' || (code === 'NO_NODE' && !isSecond)) return undefined
        if (code !== 'NO_NODE') throw error
      }
      await createParents(this.#session, lock, undefined)
    }
  }
}

function closed(): Error {
  return refusalError({ code: 'SESSION_CLOSED', message: 'the queue is closed' })
}

function checkPriority(priority: unknown): void {
  const isInteger = typeof priority === 'number' && Number.isInteger(priority)
  if (isInteger && priority >= 0 && priority <= PRIORITY_MAX) return
  const range = `an integer from 0 to ${PRIORITY_MAX}`
  throw badArguments(`option 'priority' must be ${range}, not ${describe(priority)}`)
}
