/**
 * What is known of a locked item, and the writes that end its attempt: completion, unlocking and
 * dead-lettering.
 *
 * Besides its lock, an item can have markers (the index entries of its id and key; the first stores
 * the job metadata), a delivery record (which counts as a crash if it is left behind), an error
 * record and backoff overrides. znodes/queue-format.ts describes them. A `put` with `replace`
 * raises the first marker's version, so a result that checks that version fails, and the replaced
 * item stays in the queue.
 */
import { codeOf, reasonOf } from '../../../core/base/kind.js'
import { joinPath } from '../../../core/protocol/path.js'
import { implicitParentOptions } from '../../../core/protocol/retention.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { INTERRUPTED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import { isStateAbove } from '../../common/budgets.js'
import { fetchStat } from '../../common/reads.js'
import { deleteOwn } from '../../common/contender-znodes.js'
import type { Claim } from '../index/claim.js'
import { multiOverQuota } from '../index/full-quota.js'
import { traceCrashes } from '../znodes/crash-trace.js'
import { multiInFolders, multiInReserve } from '../znodes/queue-folders.js'
import {
  DEAD_LETTERS,
  LOCKS,
  truncated,
  createdAtOf,
  deadLetterCreation,
  failureOf,
  parkingLockCreation,
  pathIn,
  metadataText,
  markerDeletions,
  markerPathsOf,
} from '../znodes/queue-format.js'
import type { FoundMetadata } from '../znodes/queue-folders.js'
import type { Failure, ItemStat } from '../znodes/queue-format.js'
import { argumentError } from '../../../app/api/arguments.js'
import { warn } from '../../../app/api/warning.js'
import { logJob } from '../queue-log.js'
import { fetchIsCancelled } from '../znodes/outcome-format.js'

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

type Attempt = Pick<LockedItem, 'claim' | 'delivery' | 'hasWill'>
type HeldLock = Attempt & Pick<LockedItem, 'lock' | 'lockZxid'>

/** The attempts whose will is revoked. */
const revoked = new WeakSet<Claim>()

/** True if the attempt has created a delivery record, which must go before its lock. */
function hasRecord({ claim, delivery, hasWill }: Attempt): boolean {
  return delivery !== undefined && (!hasWill || revoked.has(claim))
}

/**
 * @param hasLapsed True after a lapse of the session's lease. A leader may then have executed the
 *   will, and have lost its quorum before it could end the session.
 */
export function removeDeliveryRecord(attempt: Attempt, hasLapsed: boolean = false): void {
  const { claim, delivery } = attempt
  if (delivery !== undefined && (hasLapsed || hasRecord(attempt)))
    deleteOwn(claim.session, delivery).catch(ignoring('delete a delivery record', INTERRUPTED))
}

/**
 * Keeps the end of the session from counting as a crash of the item, which stays locked.
 *
 * A will is revoked by an ephemeral at the path of its record. The leader then cannot create the
 * record, and deletes that ephemeral with the lock. The lock itself must not be written, because
 * that would park the item.
 */
export function excuse(attempt: Attempt): void {
  const { claim, delivery, hasWill } = attempt
  if (delivery === undefined || !hasWill) return removeDeliveryRecord(attempt)
  if (revoked.has(claim)) return
  revoked.add(claim)
  const { session, queue, item } = claim
  const ops = [
    op.check(pathIn(queue, LOCKS, item.name)),
    op.create(delivery, '', { ephemeral: true }),
  ]
  multiInFolders(session, ops, item.isTemporary).catch((error: unknown) => {
    if (codeOf(error) === 'NODE_EXISTS') return
    revoked.delete(claim)
    ignore(error, 'revoke the will of a job', 'NO_NODE', 'QUOTA_EXCEEDED', INTERRUPTED)
  })
}

/** Makes the close of the session count as a crash of the item. A close executes no will. */
export function blame(attempt: Attempt): void {
  const { claim, delivery } = attempt
  if (delivery === undefined || hasRecord(attempt)) return
  const { session, queue, item } = claim
  const ops = [op.check(pathIn(queue, LOCKS, item.name)), op.create(delivery, '')]
  multiInFolders(session, ops, item.isTemporary).catch(
    ignoring('record a crash of a job', 'NO_NODE', 'NODE_EXISTS', 'QUOTA_EXCEEDED', INTERRUPTED),
  )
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
export async function learnVersion({ session, index, entry, path }: Claim): Promise<void> {
  const stat = await fetchStat(session, path).catch(ignoring('read the stat of a job', INTERRUPTED))
  if (stat) index.learn(entry, stat)
}

/** Never rejects. */
export async function isCancelled({ claim, lock }: HeldLock): Promise<boolean> {
  const reading = fetchIsCancelled(claim.session, lock)
  return (await reading.catch(ignoring('read the lock of a job', INTERRUPTED))) === true
}

/** Lets the next item of the key run, and unlocks. Never rejects. */
export async function releaseCancelled(locked: HeldLock): Promise<undefined> {
  const { session, queue, item } = locked.claim
  const deletions = markerPathsOf(queue, { keyMarker: item.keyMarker }).map((path) =>
    deleteOwn(session, path).catch(ignoring('free the key of a job', INTERRUPTED)),
  )
  await Promise.all([...deletions, unlock(locked)])
}

export function unlockingOf(locked: HeldLock): Op[] {
  const { lock, delivery } = locked
  return hasRecord(locked) ? [op.delete(delivery!), op.delete(lock)] : [op.delete(lock)]
}

/** Returns the check that fails a multi if a `put` has replaced the item since it was locked. */
export function unreplacedCheck({ marker }: LockedItem): Op[] {
  return marker === undefined ? [] : [op.check(marker.path, marker.version)]
}

/**
 * Deletes the item's znode, its error record and its backoff overrides, provided that the lock
 * still exists.
 */
export function removalOf({ claim, lock, lockZxid }: LockedItem): Op[] {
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

export function writeInReserve(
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
export async function parkIfTooLarge(locked: LockedItem, error: unknown): Promise<never> {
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
export async function bury(locked: LockedItem, data: Buffer, error: unknown): Promise<void> {
  const { session, queue, item } = locked.claim
  logJob(locked.claim, 'becomes a dead letter in attempt %d', locked.failures + 1)
  traceCrashes(session, locked.claim.crashRecords)
  const metadata = { ...locked.metadata, replaced: undefined, requeued: undefined }
  const isTight = isStateAbove(session, STACKS_STATE_SHARE)
  const failure = {
    ...failureOf(error, locked.failures + 1),
    ...((isTight || locked.claim.index.hasQuota) && { stack: undefined }),
    createdAt: createdAtOf(item, locked.marker ?? locked.stat),
    rider: metadataText(metadata) === '' ? undefined : metadata,
  }
  const opsFor = (kept: Failure): Op[] => [
    ...removalWithMarkersOf(locked),
    ...deadLetterCreation(queue, item, data, locked.token, kept),
  ]
  const isLong = failure.error.length > RESERVED_ERROR_LENGTH_MAX
  const small = isLong ? truncated(failure) : { ...failure, stack: undefined }
  const onClose = (): void => excuse(locked)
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
    await multiOverQuota(locked.claim, [...completionOf(locked), ...making, ...letter])
  } catch (error) {
    if (stat !== null || codeOf(error) !== 'NODE_EXISTS') throw error
    await buryWithoutError(locked, data, attempts)
  }
}
