/** `QueueItem`, the handle of a locked item. locked-item.ts has the writes that end its attempt. */
import { supervision } from '../../../app/session/lifecycle/supervision.js'
import { codeOf } from '../../../core/base/kind.js'
import { nameOf } from '../../../core/protocol/path.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { onAbort } from '../../../app/api/abort.js'
import { op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { DefaultSession } from '../../../app/session/default-session.js'
import { dateOf } from '../../common/date.js'
import { peekStat } from '../../common/reads.js'
import { Ownership } from '../../common/ownership.js'
import { awaitDelay } from '../index/delay-scheduler.js'
import { multiOverQuota } from '../index/full-quota.js'
import { traceCrashes } from '../znodes/crash-trace.js'
import {
  createdAtOf,
  earlierCrashesOf,
  itemCreation,
  parseItemName,
  metadataText,
  idAndKeyOf,
  withCreatedAt,
} from '../znodes/queue-format.js'
import { log, logJob } from '../queue-log.js'
import {
  bury,
  completionOf,
  blame,
  excuse,
  isCancelled,
  learnVersion,
  parkIfTooLarge,
  releaseCancelled,
  removalOf,
  removeDeliveryRecord,
  unlock,
  unlockingOf,
  unreplacedCheck,
  writeInReserve,
} from './locked-item.js'
import type { LockedItem } from './locked-item.js'
import { ProgressWriter, encodeProgress } from './progress.js'
import { checkRequeue } from './requeue-options.js'
import type { RequeueOptions } from './requeue-options.js'

/** Learns how the attempts of a consumer end, once that is stored. Its methods must not throw. */
export interface AttemptListener {
  onCompleted(item: QueueItem<Coordinator>): void
  onFailed(item: QueueItem<Coordinator>, error: unknown, isDead: boolean): void
}

/** What an item knows of the `consume` call that runs it. */
interface ItemConsumer {
  readonly rules: { readonly attempts: number }
  readonly listener: AttemptListener | undefined
}

/**
 * A queue item (job) that is locked for this process. It stays in the queue until it is
 * acknowledged with `done`, and `requeue` or disposal releases it. `consume` does that for you. If
 * the session is lost, another process gets the item.
 */
export class QueueItem<S extends Coordinator = DefaultSession> {
  /** The item's payload. It is a copy, which the program may change. */
  readonly data: Buffer
  /** @internal Used only by `Queue`. */
  readonly place: LockedItem
  readonly #ownership: Ownership
  #stopping: AbortController | undefined
  /** Why the session was not alive when the ownership ended; `undefined` if it was. */
  #lapse: 'block' | 'outage' | undefined
  /**
   * True if the job could have learned of a lost lock: by `held`, by a write through `session`, or
   * by a refused `token`.
   */
  #mayKnow = false
  #hasSignal = false
  #isSettling = false
  #isRequeued = false
  #isCancelled = false
  #hasEnded = false
  /** The error of the timeout, while the job function runs beyond it. */
  #overrun: Error | undefined
  #progress: ProgressWriter | undefined
  #consumer: ItemConsumer | undefined
  readonly #endJob: () => void

  /** @internal Called only by `Queue`. */
  constructor(place: LockedItem) {
    this.data = Buffer.from(place.stored)
    this.place = place
    const { claim, lock, lockZxid } = place
    // Closing the session is an orderly end. It counts as a crash only at a worker's memory limit.
    const onClose = (): void => {
      if (this.#isSettling) return
      if (supervision()?.blamesJobs === true) blame(place)
      else excuse(place)
    }
    this.#endJob = claim.session.jobs.begin({ name: `the item ${this.path}`, onClose })
    this.#ownership = new Ownership(claim.session, { path: lock, czxid: lockZxid }, () => {
      this.#hasEnded = true
      this.#progress?.close()
      claim.index.onRemoval.delete(claim.entry)
      if (!claim.session.alive) this.#lapse = claim.session.scope.wasBlocked ? 'block' : 'outage'
      if (this.#isSettling) return
      if (this.#lapse === undefined) logJob(claim, 'is unlocked without a result')
      else
        logJob(
          claim,
          'has lost its lock: %s',
          this.#lapse === 'block'
            ? 'the thread was blocked'
            : 'the session has ended or is cut off',
        )
      if (this.#ownership.isKept) excuse(place)
      this.#ownership.afterKeeping(() => {
        removeDeliveryRecord(place, this.#lapse !== undefined)
        claim.release()
      })
      this.#endJob()
    })
    if (claim.index.has(claim.entry)) claim.index.onRemoval.set(claim.entry, this.#onRemoval)
    else this.#onRemoval()
    this.#ownership.check()
  }

  readonly #onRemoval = (): void => {
    const { claim } = this.place
    const onRead = (isFlagged: boolean): void => {
      if (!isFlagged || this.#hasEnded) return
      this.#isCancelled = true
      logJob(claim, 'is told to stop, because it was cancelled')
      const error = new ZooKeeperError('JOB_CANCELLED', 'the job was cancelled', {
        path: this.path,
      })
      this.#ownership.inContext(() => this.#controller().abort(error))
    }
    void isCancelled(this.place).then(onRead)
  }

  /** The path of the item's znode. */
  get path(): string {
    return this.place.claim.path
  }

  /** The `id` option of `put`, if there was one. */
  get id(): string | undefined {
    return idAndKeyOf(this.place.claim.item, this.place.metadata).id
  }

  /** The `key` option of `put`, if there was one. */
  get key(): string | undefined {
    return idAndKeyOf(this.place.claim.item, this.place.metadata).key
  }

  /**
   * The session that has locked the item. It does not resume, so a write through it cannot outlive
   * that session.
   */
  get session(): S {
    this.#mayKnow = true
    return this.place.claim.session as S
  }

  /**
   * The fencing token. If any process locks the item later, its token is greater, so a resource can
   * reject stale writes.
   */
  get token(): number {
    this.#mayKnow = true
    return this.place.token
  }

  /**
   * The number of this attempt: 1 at first, and one more after each failure. Crashes do not count.
   */
  get attempt(): number {
    return this.place.failures + 1
  }

  /**
   * True if a failure of this attempt makes the item a dead letter, because its `attempts` are used
   * up. The item still runs again if it loses its lock or is replaced. It is false for an item of
   * `takeLocked`.
   */
  get isLastAttempt(): boolean {
    return this.attempt >= this.attemptsMax()
  }

  /**
   * The time of the `put`, by the leader's clock. It stays the same through delays, retries and
   * `requeue`. A dead letter that is retried gets the time of that call.
   */
  get createdAt(): Date {
    const { claim, marker, stat } = this.place
    return dateOf(createdAtOf(claim.item, marker ?? stat))
  }

  /**
   * True while no other process can have the item. Once false, it stays false, even if the session
   * survives. It is also false after the `timeout` of `consume`.
   */
  get held(): boolean {
    if (this.#overrun !== undefined) return false
    const { held } = this.#ownership
    this.#mayKnow ||= !held
    return held
  }

  /**
   * Aborted when the item's lock is lost, for example with the session. Another process may then
   * run the item. But if a step of the clock alone has caused the loss, a job of `consume` keeps
   * others out until it has ended, or for a minute (or a longer session timeout).
   */
  get lost(): AbortSignal {
    this.#hasSignal = true
    return this.#ownership.lost
  }

  /**
   * Aborted when the work on the item should stop: the item is lost or cancelled, or the `timeout`
   * of `consume` is over.
   */
  get signal(): AbortSignal {
    return this.#controller().signal
  }

  /**
   * Reports the progress of this attempt, which the queue's `get` shows in every process. The call
   * does not wait for its write, and frequent calls are merged into about ten writes a second. It
   * has no effect after the attempt has ended.
   *
   * The first value is sent immediately, and then the newest at most every 100 ms, while the event
   * loop runs. The worker's own session shows it even before it is stored.
   *
   * @param value A value of up to 4 KiB, such as a percentage.
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value is invalid.
   */
  progress(value: unknown): void {
    const text = encodeProgress(value)
    if (this.#hasEnded || this.#isCancelled || this.#overrun !== undefined) return
    const { claim, lock, lockZxid } = this.place
    this.#progress ??= new ProgressWriter(claim, lock, lockZxid)
    this.#progress.set(text)
  }

  /** Used only by `Queue`. @internal */
  progressFields(): ProgressWriter['fields'] | undefined {
    return this.#progress?.fields
  }

  /** True if `cancel` is known to have removed the item. Used only by `Queue`. @internal */
  wasCancelled(): boolean {
    return this.#isCancelled
  }

  /**
   * Returns the newest data of the znode that this process knows. Used only by `Queue`. @internal
   */
  storedData(): Buffer {
    const { stored, claim, stat } = this.place
    const isKnown = peekStat(claim.session, this.path)?.czxid === stat.czxid
    return isKnown ? claim.session.local.getDataSync(this.path).data : stored
  }

  /**
   * Gives the item to a consumer, and makes the signals abort in the present async context. Used
   * only by `Queue`. @internal
   */
  runIn(consumer: ItemConsumer): void {
    this.#consumer = consumer
    this.#ownership.keepContext()
  }

  /** `Infinity` for an item of `takeLocked`. Used only by `Queue`. @internal */
  attemptsMax(): number {
    if (this.#consumer === undefined) return Infinity
    return this.place.metadata.attempts ?? this.#consumer.rules.attempts
  }

  /** True once the attempt has a result, or was requeued. Used only by `Queue`. @internal */
  isSettled(): boolean {
    return this.#isSettling || this.#isRequeued
  }

  /** Keeps the lock through a step until `stopKeepingLock`. Used only by `Queue`. @internal */
  keepLock(): void {
    this.#ownership.keepUntilRelease()
  }

  /** Unlocks the item if it was lost since `keepLock`. Used only by `Queue`. @internal */
  stopKeepingLock(): void {
    this.#ownership.stopKeeping()
  }

  /**
   * Tells whether the lock was lost because the session's lease lapsed. `unnoticed`: a blocked
   * thread was the cause, and the job had no reason to stop its work. `noticeable`: any other such
   * loss, as in an outage. Call it as soon as the job has finished. Used only by `Queue`. @internal
   */
  lapse(): 'unnoticed' | 'noticeable' | undefined {
    // Node.js creates an `AbortSignal` at its first use. Most jobs need none, so it is read only if
    // necessary.
    const ownership = this.#ownership
    const mayKnow = this.#mayKnow || (this.#hasSignal && ownership.lost.aborted)
    if (ownership.held || !ownership.lost.aborted || this.#lapse === undefined) return undefined
    return this.#lapse === 'block' && !mayKnow ? 'unnoticed' : 'noticeable'
  }

  /**
   * Aborts `signal`, and takes the item from the job function until `endOverrun`. The lock stays.
   * Used only by `Queue`. @internal
   */
  beginOverrun(timeout: Error): void {
    this.#overrun = timeout
    this.#controller().abort(timeout)
  }

  /** Lets the consumer store the failure. Used only by `Queue`. @internal */
  endOverrun(): void {
    this.#overrun = undefined
  }

  /**
   * Ends this handle, and lets `write` store the item's result. If that fails, the item is unlocked
   * or parked. Used only by `Queue`. @internal
   *
   * @returns `undefined` if `put` has replaced the item meanwhile. The item then stays, and runs
   *   again.
   * @throws ZooKeeperError if `held` is false.
   */
  async settle<T>(write: () => Promise<T>): Promise<T | undefined> {
    if (!this.held) throw this.#overrun ?? this.#ownership.whyNotHeld()
    this.#isSettling = true
    this.#ownership.surrender()
    try {
      if (this.#isCancelled) return await releaseCancelled(this.place)
      return await write().catch((error: unknown) => parkIfTooLarge(this.place, error))
    } catch (error) {
      if (codeOf(error) === 'DATA_TOO_LARGE') throw error
      // A cancellation may have come before this write, and its event after it.
      if (codeOf(error) === 'NO_NODE' && (await isCancelled(this.place))) {
        this.#isCancelled = true
        return await releaseCancelled(this.place)
      }
      const unlocking = unlock(this.place)
      if (codeOf(error) !== 'BAD_VERSION') throw error
      logJob(this.place.claim, 'was replaced while it ran, and runs again')
      await Promise.all([unlocking, learnVersion(this.place.claim)])
      return undefined
    } finally {
      this.place.claim.release()
      this.#endJob()
    }
  }

  /**
   * Acknowledges the item: deletes it and its lock in one transaction. If a `put` with `replace`
   * has changed the item meanwhile, it stays in the queue and runs again.
   *
   * @throws ZooKeeperError if `held` is false: `CONNECTION_LOSS`, `NO_NODE`, or the error that
   *   ended the session. If the lock was lost, another process has the item or will get it.
   * @throws The `TimeoutError` of the attempt, if its `timeout` is over.
   */
  async done(): Promise<void> {
    const { place } = this
    const results = await this.settle(() => place.claim.session.patient.multi(completionOf(place)))
    if (results !== undefined) this.#consumer?.listener?.onCompleted(this)
    if (log.isEnabled) logJob(place.claim, 'was acknowledged with done()')
  }

  /**
   * Unlocks the item (a negative acknowledgement), so that any process can take it. The item keeps
   * its position, and no attempt is used up. Has no effect if the item is no longer held.
   *
   * With `atEnd` or `delay`, the item goes behind the others of its priority, and gets another
   * `path`. It keeps its id, its position within its key, its `createdAt`, and its counts of
   * failures and crashes.
   *
   * @throws TypeError (`BAD_ARGUMENTS`) if an option is unknown or invalid. The item stays held.
   */
  async requeue(options?: RequeueOptions): Promise<void> {
    const delayMs = checkRequeue(options)
    if (this.#overrun !== undefined) return
    this.#mayKnow = true
    this.#isRequeued ||= !this.#hasEnded
    if (this.#isCancelled && this.held) return this.done()
    if (options?.atEnd !== true && delayMs === 0) return this.#ownership.release()
    if (!this.held) return
    const { place } = this
    const { session, queue, item } = place.claim
    logJob(place.claim, 'goes to the end of the queue, with a delay of %d ms', delayMs)
    traceCrashes(session, place.claim.crashRecords)
    // The token may be the czxid of another item, from which other calls derive names.
    const unique = `${place.lockZxid}.${place.position}`
    const anew = {
      ...withCreatedAt(item, place.stat.ctime),
      failures: place.failures,
      crashes: earlierCrashesOf(item, place.metadata) + place.claim.crashRecords.length,
      // A persistent item would stay ahead of all temporary ones.
      isTemporary: true,
    }
    const creation = itemCreation(session, queue, anew, this.storedData(), unique, delayMs)
    const ops = [...removalOf(place), ...unlockingOf(place), creation]
    const write = (): ReturnType<typeof multiOverQuota> =>
      multiOverQuota(place.claim, [...unreplacedCheck(place), ...ops])
    const { marker, metadata } = place
    // A full quota may refuse the longer metadata. The item is then requeued without the flag.
    const writeWithFlag = (path: string, version: number): ReturnType<typeof write> =>
      writeInReserve(place, [
        op.setData(path, metadataText({ ...metadata, requeued: true }), version),
        ...ops,
      ]).catch((error: unknown) =>
        codeOf(error) === 'QUOTA_EXCEEDED' ? write() : Promise.reject(error),
      )
    const needsFlag = marker !== undefined && item.idMarker !== undefined && delayMs > 0
    const results = await this.settle(
      needsFlag ? () => writeWithFlag(marker.path, marker.version) : write,
    )
    const made = results?.[ops.length - (marker ? 0 : 1)]
    const delayed =
      delayMs > 0 && made?.kind === 'create' ? parseItemName(nameOf(made.path)) : undefined
    if (delayed !== undefined) awaitDelay(session, queue, delayed)
  }

  /**
   * Moves the item to the queue's dead letters at once, without further retries.
   *
   * @param error The reason. Its message, `code`, `cause` and `errors` are stored as text, in at
   *   most 10,000 characters.
   * @throws ZooKeeperError if `held` is false: `CONNECTION_LOSS`, `NO_NODE`, or the error that
   *   ended the session.
   * @throws The `TimeoutError` of the attempt, if its `timeout` is over.
   */
  async bury(error: unknown): Promise<void> {
    if (await this.storeDeadLetter(error)) this.#consumer?.listener?.onFailed(this, error, true)
  }

  /** Resolves with false if the item was cancelled or replaced. Used only by `Queue`. @internal */
  async storeDeadLetter(error: unknown): Promise<boolean> {
    const write = (): Promise<true> => bury(this.place, this.storedData(), error).then(() => true)
    return (await this.settle(write)) === true
  }

  /** Calls {@link QueueItem.requeue}, for `await using`. Has no effect after `done` or `bury`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.requeue()
  }

  #controller(): AbortController {
    if (this.#stopping !== undefined) return this.#stopping
    const { lost } = this
    const stopping = new AbortController()
    if (lost.aborted) stopping.abort(lost.reason)
    else onAbort(lost, () => stopping.abort(lost.reason))
    this.#stopping = stopping
    return stopping
  }
}
