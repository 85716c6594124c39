/**
 * Holds the failed or crashed items of a session's index back until they are due. No due time is
 * stored: each consumer computes the backoff from the item's version (its failure count) and
 * `mtime`, unless the item has a backoff override.
 *
 * The base delay is the greatest `retryDelay` among the queue's consumers, except that a session
 * uses its own after its own failure. So while the queue has failed items, each consuming session
 * announces its delay in the name of an ephemeral, its *registration*. A registration with a
 * version above 0 also says that some failed items have no error record, so that a listing of names
 * does not reveal them.
 *
 * A session in which an item has failed waits a little longer than the others, so that the attempts
 * rotate among processes.
 */
import { assert } from '../../../core/base/assert.js'
import { SlotHeap } from '../../../core/base/slot-heap.js'
import { joinPath } from '../../../core/protocol/path.js'
import { implicitParentOptions } from '../../../core/protocol/retention.js'
import { microtask } from '../../../app/api/microtask.js'
import { op } from '../../../app/api/op.js'
import { INTERRUPTED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { TimerHandle } from '../../../app/session/lifecycle/port.js'
import type { Write } from '../../common/batches.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { peekStat } from '../../common/reads.js'
import { SLICE_SIZE } from '../../common/slices.js'
import { DueTimer, isInFuture } from './due-timer.js'
import type { IndexEntry, Retry } from './index-entry.js'
import { multiInFolders } from '../znodes/queue-folders.js'
import {
  RETRIES,
  newRegistrationName,
  parseRegistration,
  pathIn,
  flagMissingErrors,
} from '../znodes/queue-format.js'
import type { ItemStat } from '../znodes/queue-format.js'
import { backoffMs, backoffStartOf } from '../znodes/backoff.js'

/**
 * After its own failure, a session gives other consumers a head start of this share of the backoff,
 * within the next two bounds.
 */
const HEAD_START_SHARE = 0.1
const HEAD_START_MS_MIN = 10
const HEAD_START_MS_MAX = 250
/**
 * A session seems broken after this many different items have failed in it without a success in
 * between.
 */
const BROKEN_ITEMS = 3
/**
 * A session that seems broken leaves an item to the others for one more delay, within these bounds.
 */
const YIELD_MS_MIN = 250
const YIELD_MS_MAX = 5000
/**
 * The interval at which a session checks whether its registration is still needed, and still
 * exists.
 */
const REGISTRATION_CHECK_MS = 5000

export interface RetryListener {
  /** The names of the backoff overrides, by the name of their item. */
  readonly overrides: ReadonlyMap<string, readonly string[]>
  /** True if the item has an error record or a backoff override. */
  readonly showsFailure: (name: string) => boolean
  /** True if an item's overrides show that the index has missed a later version of the item. */
  readonly isOutdated: (overrides: readonly string[], version: number) => boolean
  readonly onDue: (entry: IndexEntry) => void
  /** The delay has become shorter, so any item may be due. */
  readonly onShorter: () => void
}

export class RetryScheduler {
  /** The retry delays of all registered consumers, by the names of their registrations. */
  readonly registrations: Map<string, number> = new Map()
  readonly #session: Coordinator
  readonly #queue: string
  readonly #listener: RetryListener
  readonly #waiting = new SlotHeap<Retry>((left, right) => takenAtOf(left) - takenAtOf(right))
  readonly #timer: DueTimer
  /** The delays of this session's consumers. */
  readonly #ownMs: number[] = []
  /** The greatest retry delay of all consumers. */
  #delayMs = 0
  /** The number of failed items in the index. */
  #failed = 0
  /** When this session last had a success, and when another session last finished a failed item. */
  #ownEndAt = -Infinity
  #otherEndAt = -Infinity
  /** The names of the first items that this session has failed with since its last success. */
  readonly #failedInRow = new Set<string>()
  /** The name of this session's registration. */
  #registration: string | undefined
  #registrationTimer: TimerHandle
  #hasMissingErrors = false
  #isMakingFolder = false

  constructor(session: Coordinator, queue: string, listener: RetryListener) {
    this.#session = session
    this.#queue = queue
    this.#listener = listener
    this.#timer = new DueTimer(session.clock, () => this.#wake())
  }

  get failedCount(): number {
    return this.#failed
  }

  /** @returns The function to call when the consumer has ended. */
  addConsumer(delayMs: number): () => void {
    this.#changeOwn(() => this.#ownMs.push(delayMs))
    return () => this.#changeOwn(() => this.#ownMs.splice(this.#ownMs.indexOf(delayMs), 1))
  }

  onRegistration(name: string, isThere: boolean): void {
    const delayMs = parseRegistration(name)
    if (isThere && delayMs !== undefined) this.registrations.set(name, delayMs)
    else this.registrations.delete(name)
    this.#updateDelay()
  }

  /** Call it when the item has a backoff override for version 0, which crashes cause. */
  onCrashBackoff(entry: IndexEntry): void {
    this.#retryOf(entry)
  }

  /** Updates an item's failure count and time from its stat. */
  onStat(entry: IndexEntry, { version, mtime }: ItemStat): void {
    if (version === (entry.retry?.version ?? 0)) return
    const retry = this.#retryOf(entry)
    this.#waiting.delete(retry)
    retry.version = version
    retry.failedAt = mtime
    this.#timer.advance(mtime)
    const isNew = (): boolean =>
      !this.#hasMissingErrors &&
      entry.retry !== undefined &&
      !this.#listener.showsFailure(entry.name)
    // The event of an error record or an override can come later in the same txn, so check again in
    // a microtask.
    if (isNew()) microtask(() => void (isNew() && this.#flagMissingErrors()))
  }

  /**
   * @param write Adds a write to the batch that stores the failure, so that the failure cannot
   *   overtake the registration.
   */
  onOwnFailure(entry: IndexEntry, version: number, delayMs: number, write: Write): void {
    this.#makeFolder(write)
    const retry = this.#retryOf(entry, write)
    retry.ownVersion = version
    retry.ownDelayMs = delayMs
    if (this.#failedInRow.size < BROKEN_ITEMS) this.#failedInRow.add(entry.name)
  }

  onOwnSuccess(): void {
    if (this.#failedInRow.size > 0) this.#failedInRow.clear()
    if (this.#failed > 0) this.#ownEndAt = this.#timer.now
  }

  forget(entry: IndexEntry, wasLocked: boolean): void {
    if (entry.retry === undefined) return
    if (entry.claims === 0 && wasLocked) this.#otherEndAt = this.#timer.now
    this.#waiting.delete(entry.retry)
    entry.retry = undefined
    this.#failed -= 1
    this.#hasMissingErrors &&= this.#failed > 0
  }

  /** True if this session must not take the item yet. In that case, `onDue` is called later. */
  holdsBack({ retry }: IndexEntry): boolean {
    if (retry === undefined) return false
    this.#waiting.delete(retry)
    const { now } = this.#timer
    if (isInFuture(retry.failedAt, now)) retry.failedAt = now
    retry.waitMs = Math.ceil(this.#waitMsOf(retry, now))
    if (retry.waitMs === 0 || takenAtOf(retry) <= now) return false
    this.#waiting.add(retry)
    this.#schedule()
    return true
  }

  /** The end of the item's retry delay; `undefined` if it has none. */
  dueAtOf({ retry }: IndexEntry): number | undefined {
    const waitMs = retry === undefined ? 0 : this.#backoffMsOf(retry)
    return waitMs === 0 ? undefined : retry!.failedAt + waitMs
  }

  /**
   * Tells whether a locked item may run. `lockedAt` is the lock's `ctime`, so the leader's clock
   * decides. If that clock was set back since the failure, the backoff counts from the moment when
   * this session has noticed that, so it is never shorter.
   */
  isDue({ retry }: IndexEntry, stat: ItemStat, lockedAt: number): boolean {
    if (retry === undefined) return true
    const startedAt = backoffStartOf(stat)
    const failedAt = isInFuture(startedAt, lockedAt) ? retry.failedAt : startedAt
    if (Math.max(lockedAt - failedAt, 0) >= this.#backoffMsOf(retry)) return true
    // If the clock has come close to `mtime` again, `holdsBack` must count from there too.
    retry.failedAt = failedAt
    const isSetBack = isInFuture(this.#timer.now, lockedAt)
    this.#timer.correct(lockedAt)
    if (isSetBack && this.#waiting.size > 0) this.#listener.onShorter()
    return false
  }

  assertInvariants(items: number): void {
    assert(this.#failed >= 0 && this.#failed <= items, 'each failed item is in the index')
    assert(this.#waiting.size <= this.#failed, 'only a failed item awaits a retry')
  }

  close(): void {
    this.#timer.cancel()
    this.#unregister()
  }

  #backoffMsOf({ entry, version, ownVersion, ownDelayMs, unstored }: Retry): number {
    const { overrides } = this.#listener
    const names = overrides.size === 0 ? undefined : overrides.get(entry.name)
    // A client has missed a replacement. Its attempt to lock the item will fail, and it will then
    // read the new version.
    if (names !== undefined && this.#listener.isOutdated(names, version)) return 0
    const isOwn = ownVersion === version && this.#ownMs.includes(ownDelayMs)
    const known = unstored === undefined ? names : [...(names ?? []), unstored]
    return backoffMs(isOwn ? ownDelayMs : this.#delayMs, version, known)
  }

  /**
   * Returns the backoff plus this session's extra wait, which keeps a broken process from using up
   * all attempts of an item.
   */
  #waitMsOf(retry: Retry, now: number): number {
    const { version, failedAt, ownVersion } = retry
    const waitMs = this.#backoffMsOf(retry)
    const rivals =
      this.registrations.size - Number(this.registrations.has(this.#registration ?? ''))
    if (this.#ownMs.length === 0 || ownVersion === 0 || version - ownVersion >= rivals)
      return waitMs
    const usualMs = waitMs + clamp(HEAD_START_SHARE * waitMs, HEAD_START_MS_MIN, HEAD_START_MS_MAX)
    const seemsBroken = this.#failedInRow.size === BROKEN_ITEMS && this.#ownEndAt <= failedAt
    // A success may still come before the usual time.
    if (!seemsBroken || now < failedAt + usualMs) return usualMs
    // While only other sessions finish failed items, keep waiting: they may need long to reach this
    // one.
    const othersMs = this.#otherEndAt > failedAt ? this.#otherEndAt + YIELD_MS_MAX - failedAt : 0
    return Math.max(waitMs + clamp(waitMs, YIELD_MS_MIN, YIELD_MS_MAX), othersMs)
  }

  #retryOf(entry: IndexEntry, write?: Write): Retry {
    if (entry.retry !== undefined) return entry.retry
    this.#failed += 1
    this.#register(write)
    return (entry.retry = {
      entry,
      version: 0,
      failedAt: 0,
      waitMs: 0,
      ownVersion: 0,
      ownDelayMs: 0,
      unstored: undefined,
      slot: -1,
    })
  }

  #schedule(): void {
    const { first } = this.#waiting
    if (first !== undefined) this.#timer.fireBy(takenAtOf(first))
  }

  #wake(): void {
    const { now } = this.#timer
    for (let count = 0; count < SLICE_SIZE; count++) {
      const { first } = this.#waiting
      if (first === undefined || takenAtOf(first) > now) break
      this.#waiting.delete(first)
      this.#listener.onDue(first.entry)
    }
    this.#schedule()
  }

  /**
   * Applies a change to `#ownMs`, and renews the registration if the greatest delay has changed.
   */
  #changeOwn(change: () => void): void {
    const beforeMs = Math.max(...this.#ownMs)
    change()
    if (Math.max(...this.#ownMs) === beforeMs) return
    this.#unregister()
    this.#register()
    this.#updateDelay()
  }

  #updateDelay(): void {
    const beforeMs = this.#delayMs
    this.#delayMs = Math.max(0, ...this.#ownMs, ...this.registrations.values())
    if (this.#delayMs < beforeMs && this.#waiting.size > 0) this.#listener.onShorter()
  }

  /**
   * Registers this session if that is needed. If an ACL or a quota refuses the znode, the session
   * still applies its own delay.
   */
  #register(write?: Write): void {
    const session = this.#session
    if (this.#registration !== undefined || this.#failed === 0 || this.#ownMs.length === 0) return
    if (session.endReason !== undefined) return
    const name = newRegistrationName(session, Math.max(...this.#ownMs))
    const path = pathIn(this.#queue, RETRIES, name)
    this.#registration = name
    const ops = [op.create(path, '', { ephemeral: true })]
    void (write?.(ops) ?? multiInFolders(session, ops, true))
      .then(([made]) => {
        if (this.#registration !== name) return deleteOwn(session, path)
        if (made?.kind === 'create') this.#timer.advance(made.stat.ctime)
        if (this.#hasMissingErrors) this.#flagMissingErrors()
        return this.#schedule()
      })
      .catch(ignoring('register a retry delay', INTERRUPTED))
      .then(() => {
        if (this.#registration === name) this.#review(name)
      })
  }

  /**
   * Creates `RETRIES` if it is missing, only once: a second create would fail a client's whole
   * batch, and cost many round trips.
   */
  #makeFolder(write: Write): void {
    const folder = joinPath(this.#queue, RETRIES)
    if (this.#isMakingFolder || peekStat(this.#session, folder) !== null) return
    this.#isMakingFolder = true
    const end = (): void => void (this.#isMakingFolder = false)
    write([op.create(folder, '', implicitParentOptions())]).then(end, (error: unknown) => {
      ignore(error, 'create the folder of retries', 'NODE_EXISTS', INTERRUPTED)
      end()
    })
  }

  #flagMissingErrors(): void {
    this.#hasMissingErrors = true
    if (this.#registration === undefined) return
    const path = pathIn(this.#queue, RETRIES, this.#registration)
    flagMissingErrors(this.#session, path).catch(
      ignoring('flag missing error records', 'NO_NODE', INTERRUPTED),
    )
  }

  #review(name: string): void {
    this.#registrationTimer = this.#session.clock.setTimer(REGISTRATION_CHECK_MS, () => {
      if (this.#failed > 0 && this.registrations.has(name)) return this.#review(name)
      this.#unregister()
      this.#register()
    })
  }

  #unregister(): void {
    if (this.#registration === undefined) return
    if (this.#registrationTimer !== undefined)
      this.#session.clock.clearTimer(this.#registrationTimer)
    deleteOwn(this.#session, pathIn(this.#queue, RETRIES, this.#registration)).catch(
      ignoring('unregister a retry delay', INTERRUPTED),
    )
    this.#registration = undefined
  }
}

function takenAtOf({ failedAt, waitMs }: Retry): number {
  return failedAt + waitMs
}

function clamp(value: number, least: number, most: number): number {
  return Math.min(Math.max(value, least), most)
}
