/**
 * `QueueItem`, the handle of a locked item, and the writes that end an attempt: completion, requeue
 * and dead-lettering.
 *
 * Besides its lock, an item can have markers (the index entries of its id and key; the first stores
 * the job metadata), a delivery record (which counts as a crash if it is left behind), an error
 * record and backoff overrides. znodes/queue-format.ts describes them. A `put` with `replace`
 * raises the first marker's version, so a result that checks that version fails, and the replaced
 * item stays in the queue.
 */
import { codeOf, reasonOf } from '../../../core/base/kind.js'
import { joinPath, nameOf } from '../../../core/protocol/path.js'
import { implicitParentOptions } from '../../../core/protocol/retention.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { onAbort } from '../../../app/api/abort.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { INTERRUPTED, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { DefaultSession } from '../../../app/session/any-session.js'
import { isStateAbove } from '../../common/budgets.js'
import { fetchStat, peekStat } from '../../common/reads.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import { Ownership } from '../../common/ownership.js'
import type { Claim } from '../index/claim.js'
import { awaitDelay } from '../index/delay-scheduler.js'
import { multiInFolders, multiInReserve } from '../znodes/queue-folders.js'
import {
  DEAD_LETTERS,
  truncated,
  deadLetterCreation,
  failureOf,
  itemCreation,
  parkingLockCreation,
  parseItemName,
  metadataText,
  markerDeletions,
  markerPathsOf,
  idAndKeyOf,
} from '../znodes/queue-format.js'
import type { FoundMetadata } from '../znodes/queue-folders.js'
import type { Failure, ItemStat } from '../znodes/queue-format.js'
import { argumentError } from '../../../app/api/arguments.js'
import { warn } from '../../../app/api/warning.js'
import { log, logJob } from '../queue-log.js'
import { fetchIsCancelled } from '../znodes/outcome-format.js'
import { ProgressWriter, encodeProgress } from './progress.js'
import { requeueDelayMs } from './requeue-options.js'
import type { RequeueOptions } from './requeue-options.js'

/**
 * A longer error is truncated before it may use the reserve, the space that remains when the tree
 * has reached its size limit.
 */
const RESERVED_ERROR_LENGTH_MAX = 700
/** The length to which an error is truncated if the item's data almost fills a request. */
const ERROR_LENGTH_MIN = 50
/** If the tree uses more than this share of its size limit, new dead letters get no stack trace. */
const STACKS_STATE_SHARE = 0.5

/** Everything that is known about an item at the moment when it was locked. */
export interface LockedItem extends FoundMetadata {
  readonly claim: Claim
  /** The path of the lock. */
  readonly lock: string
  /** The czxid of the lock. */
  readonly lockZxid: number
  /** The ctime of the lock. */
  readonly lockedAt: number
  /** The fencing token: a zxid that no other lock has as its token. */
  readonly token: number
  /** The item's index among those that its batch has offered. */
  readonly position: number
  /** The path of the delivery record; `undefined` if crashes are not counted. */
  readonly delivery: string | undefined
  /** True if the delivery record exists only after the session has crashed or expired. */
  readonly hasWill: boolean
  /** The item's stat when it was locked. */
  readonly stat: ItemStat
  /** The number of times that a consumer has failed with the item. */
  readonly failures: number
  /** The item's data. The consumer gets a copy, which it may change. */
  readonly stored: Buffer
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
  #isCancelled = false
  #hasEnded = false
  #progress: ProgressWriter | undefined
  readonly #endJob: () => void

  /** @internal Called only by `Queue`. */
  constructor(place: LockedItem) {
    this.data = Buffer.from(place.stored)
    this.place = place
    const { claim, lock, lockZxid } = place
    // Closing the session is an orderly end, and must not count as a crash.
    const onClose = (): void => (this.#isSettling ? undefined : removeDeliveryRecord(place))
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
      removeDeliveryRecord(place)
      this.#ownership.afterKeeping(() => claim.release())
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
      this.#ownership.inContext(() => this.interrupt(error))
    }
    void isCancelled(this.place).then(onRead)
  }

  /** The path of the item's znode. */
  get path(): string {
    return this.place.claim.path
  }

  /**
   * The `id` option of `put`, if there was one. Assigning to this property changes nothing in the
   * queue.
   */
  get id(): string | undefined {
    return idAndKeyOf(this.place.claim.item, this.place.metadata).id
  }

  set id(value: string | undefined) {
    assign(this, 'id', value)
  }

  /**
   * The `key` option of `put`, if there was one. Assigning to this property changes nothing in the
   * queue.
   */
  get key(): string | undefined {
    return idAndKeyOf(this.place.claim.item, this.place.metadata).key
  }

  set key(value: string | undefined) {
    assign(this, 'key', value)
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
   * The number of this attempt: 1 at first, and one more after each failure in a `consume` with
   * retries. Crashes do not count.
   */
  get attempt(): number {
    return this.place.failures + 1
  }

  /**
   * True while no other process can have the item. Once false, it stays false, even if the session
   * survives.
   */
  get held(): boolean {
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
   * @param value A JSON value of up to 4 KiB, such as a percentage.
   * @throws TypeError (`BAD_ARGUMENTS` or `DATA_TOO_LARGE`) if the value is invalid.
   */
  progress(value: unknown): void {
    const text = encodeProgress(value)
    if (this.#hasEnded || this.#isCancelled) return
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

  /** Makes the signals abort in the present async context. Used only by `Queue`. @internal */
  keepContext(): void {
    this.#ownership.keepContext()
  }

  /** Keeps the lock through a step until `stopKeepingLock`. Used only by `Queue`. @internal */
  keepLock(): void {
    this.#ownership.keepUntilRelease()
  }

  /** Unlocks the item if it was lost since `keepLock`. Used only by `Queue`. @internal */
  stopKeepingLock(): void {
    this.#ownership.stopKeeping()
  }

  /** Calls `callback` when the item is lost. Used only by `Queue`. @internal */
  onLost(callback: (reason: unknown) => void): void {
    const { lost } = this.#ownership
    onAbort(lost, () => callback(lost.reason))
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

  /** Aborts `signal`. Used only by `Queue`. @internal */
  interrupt(reason: unknown): void {
    this.#controller().abort(reason)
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
    if (!this.held) throw this.#ownership.whyNotHeld()
    this.#isSettling = true
    this.#ownership.surrender()
    try {
      if (this.#isCancelled) return await releaseCancelled(this.place)
      return await write().catch((error: unknown) => parkIfTooLarge(this.place, error))
    } catch (error) {
      if (codeOf(error) === 'DATA_TOO_LARGE') throw error
      // A cancellation may have come before this write, and its event after it.
      if (codeOf(error) === 'NO_NODE' && (await isCancelled(this.place)))
        return await releaseCancelled(this.place)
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
   */
  async done(): Promise<void> {
    const { place } = this
    await this.settle(() => place.claim.session.patient.multi(completionOf(place)))
    if (log.isEnabled) logJob(place.claim, 'was acknowledged with done()')
  }

  /**
   * Unlocks the item (a negative acknowledgement), so that any process can take it. The item keeps
   * its position, and no attempt is used up. Has no effect if the item is no longer held.
   *
   * With `atEnd` or `delay`, one transaction replaces the item by a new one with the same id and
   * the same position within its key. Its counts of failures and crashes restart at zero, so an
   * item that is deferred again and again may never become a dead letter. An unknown option or an
   * invalid `delay` is ignored, with a `VivariumWarning`.
   */
  async requeue(options?: RequeueOptions): Promise<void> {
    const delayMs = requeueDelayMs(options)
    this.#mayKnow = true
    if (this.#isCancelled && this.held) return this.done()
    if (options?.atEnd !== true && delayMs === 0) return this.#ownership.release()
    if (!this.held) return
    const { place } = this
    const { session, queue, item } = place.claim
    logJob(place.claim, 'goes to the end of the queue, with a delay of %d ms', delayMs)
    // The token may be the czxid of another item, from which other calls derive names.
    const unique = `${place.lockZxid}.${place.position}`
    const creation = itemCreation(session, queue, item, this.data, unique, delayMs)
    const ops = [...removalOf(place), ...unlockingOf(place), creation]
    const write = (): ReturnType<typeof writeInReserve> =>
      writeInReserve(place, [...unreplacedCheck(place), ...ops])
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
   */
  async bury(error: unknown): Promise<void> {
    await this.settle(() => bury(this.place, this.storedData(), error))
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

/**
 * Defines an ordinary own property. Up to 0.3.0 an item had no `id` and no `key`, so programs may
 * assign such properties.
 */
function assign(item: object, name: string, value: unknown): void {
  Object.defineProperty(item, name, { value, writable: true, enumerable: true, configurable: true })
}

type HeldLock = Pick<LockedItem, 'claim' | 'lock' | 'lockZxid' | 'delivery' | 'hasWill'>

export function removeDeliveryRecord({
  claim,
  delivery,
  hasWill,
}: Pick<HeldLock, 'claim' | 'delivery' | 'hasWill'>): void {
  if (delivery !== undefined && !hasWill)
    deleteOwn(claim.session, delivery).catch(ignoring('delete a delivery record', INTERRUPTED))
}

/**
 * Deletes the delivery record and then the lock, so that the next consumer does not count the
 * record as a crash. Never rejects.
 */
export function unlock(locked: HeldLock): Promise<void> {
  removeDeliveryRecord(locked)
  return deleteOwn(locked.claim.session, locked.lock, locked.lockZxid).catch(
    ignoring('unlock a job', INTERRUPTED),
  )
}

/**
 * Updates the index after a replacement, for which a client gets no event. With the old version,
 * the client's next attempt to lock the item would fail, and it would back off. Never rejects.
 */
async function learnVersion({ session, index, entry, path }: Claim): Promise<void> {
  const stat = await fetchStat(session, path).catch(ignoring('read the stat of a job', INTERRUPTED))
  if (stat) index.learn(entry, stat)
}

/** Never rejects. */
async function isCancelled({ claim, lock }: HeldLock): Promise<boolean> {
  const reading = fetchIsCancelled(claim.session, lock)
  return (await reading.catch(ignoring('read the lock of a job', INTERRUPTED))) === true
}

/** Lets the next item of the key run, and unlocks. Never rejects. */
async function releaseCancelled(locked: HeldLock): Promise<undefined> {
  const { session, queue, item } = locked.claim
  const deletions = markerPathsOf(queue, { keyMarker: item.keyMarker }).map((path) =>
    deleteOwn(session, path).catch(ignoring('free the key of a job', INTERRUPTED)),
  )
  await Promise.all([...deletions, unlock(locked)])
}

export function unlockingOf({ lock, delivery, hasWill }: HeldLock): Op[] {
  return delivery === undefined || hasWill
    ? [op.delete(lock)]
    : [op.delete(delivery), op.delete(lock)]
}

/** Returns the check that fails a multi if a `put` has replaced the item since it was locked. */
export function unreplacedCheck({ marker }: LockedItem): Op[] {
  return marker === undefined ? [] : [op.check(marker.path, marker.version)]
}

/**
 * Deletes the item's znode, its error record and its backoff overrides, provided that the lock
 * still exists.
 */
function removalOf({ claim, lock, lockZxid }: LockedItem): Op[] {
  const paths = [claim.path, ...claim.retryPaths]
  return [checkSameZnode(lock, lockZxid), ...paths.map((path) => op.delete(path))]
}

/**
 * Like `removalOf`, and also deletes the markers. They come first, so that a replacement fails the
 * multi with `BAD_VERSION`.
 */
function removalWithMarkersOf(locked: LockedItem): Op[] {
  const { queue, item } = locked.claim
  return [...markerDeletions(queue, item, locked.marker?.version), ...removalOf(locked)]
}

/** Deletes the item with all its znodes. */
export function completionOf(locked: LockedItem): Op[] {
  return [...removalWithMarkersOf(locked), ...unlockingOf(locked)]
}

function writeInReserve(
  { claim }: HeldLock,
  ops: readonly Op[],
): ReturnType<typeof multiInFolders> {
  return multiInReserve(claim.session, claim.queue, ops, claim.item.isTemporary)
}

/**
 * A server without the extension for large messages cannot move or rewrite an item that almost
 * fills a request. If the item were unlocked, it would run again at once, endlessly. So it is
 * *parked*: it gets a persistent lock of version 1, and counts as delayed. Always rejects.
 */
async function parkIfTooLarge(locked: LockedItem, error: unknown): Promise<never> {
  if (codeOf(error) !== 'DATA_TOO_LARGE') throw error
  const { claim, lock, lockZxid } = locked
  const message = `the item ${claim.path} is set aside until runNow, cancel or clear, because it is too large to be moved at this server: ${reasonOf(error)}`
  const parking = [...unlockingOf(locked), ...parkingLockCreation(lock, message)]
  await writeInReserve(locked, [
    checkSameZnode(lock, lockZxid),
    ...unreplacedCheck(locked),
    ...parking,
  ])
  warn(message)
  throw argumentError('DATA_TOO_LARGE', message)
}

/**
 * Makes the item a dead letter, and stores less of the error each time that the write is refused
 * for its size.
 *
 * The unlocking is a separate write, because the leader accepts every multi that does not grow the
 * tree. In one multi, errors could use up the space of the locks and delivery records, until no
 * consumer could create those any more.
 */
async function bury(locked: LockedItem, data: Buffer, error: unknown): Promise<void> {
  const { session, queue, item } = locked.claim
  logJob(locked.claim, 'becomes a dead letter in attempt %d', locked.failures + 1)
  const metadata = { ...locked.metadata, replaced: undefined, requeued: undefined }
  const isTight = isStateAbove(session, STACKS_STATE_SHARE)
  const failure = {
    ...failureOf(error, locked.failures + 1),
    ...((isTight || locked.claim.index.hasQuota) && { stack: undefined }),
    createdAt: (locked.marker ?? locked.stat).ctime,
    rider: metadataText(metadata) === '' ? undefined : metadata,
  }
  const opsFor = (kept: Failure): Op[] => [
    ...removalWithMarkersOf(locked),
    ...deadLetterCreation(queue, item, data, locked.token, kept),
  ]
  const isLong = failure.error.length > RESERVED_ERROR_LENGTH_MAX
  const small = isLong ? truncated(failure) : { ...failure, stack: undefined }
  const onClose = (): void => removeDeliveryRecord(locked)
  const endJob = session.jobs.begin({ name: `the item ${locked.claim.path}`, onClose })
  try {
    const refusal =
      (await refusalOf(multiInFolders(session, opsFor(failure), item.isTemporary))) &&
      (await refusalOf(writeInReserve(locked, opsFor(small))))
    if (typeof refusal === 'string') logJob(locked.claim, 'has no space for its error: %s', refusal)
    if (refusal === 'QUOTA_EXCEEDED') return await buryWithoutError(locked, data, failure.attempts)
    if (refusal === 'DATA_TOO_LARGE')
      await writeInReserve(
        locked,
        opsFor({ ...small, error: small.error.slice(0, ERROR_LENGTH_MIN) }),
      )
    await unlock(locked)
  } finally {
    endJob()
  }
}

/**
 * Resolves with the error code if the write is too large for the tree or for a request, and with
 * `undefined` after a success.
 */
async function refusalOf(writing: Promise<unknown>): Promise<unknown> {
  try {
    return void (await writing)
  } catch (error) {
    if (codeOf(error) !== 'QUOTA_EXCEEDED' && codeOf(error) !== 'DATA_TOO_LARGE') throw error
    return codeOf(error)
  }
}

/**
 * A dead letter without an error always fits, even with its folder, because the same multi deletes
 * the item and the lock.
 */
async function buryWithoutError(locked: LockedItem, data: Buffer, attempts: number): Promise<void> {
  const { session, queue, item } = locked.claim
  const folder = joinPath(queue, DEAD_LETTERS)
  const stat = await fetchStat(session, folder)
  const making = stat === null ? [op.create(folder, '', implicitParentOptions())] : []
  const letter = deadLetterCreation(queue, item, data, attempts)
  try {
    await writeInReserve(locked, [...completionOf(locked), ...making, ...letter])
  } catch (error) {
    if (stat !== null || codeOf(error) !== 'NODE_EXISTS') throw error
    await buryWithoutError(locked, data, attempts)
  }
}
