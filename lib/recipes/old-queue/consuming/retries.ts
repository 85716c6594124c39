/**
 * The retry rules of a consumer, and what a failed attempt writes. crashes.ts handles the attempts
 * that have crashed. znodes/queue-format.ts describes the znodes.
 */
import { codeOf } from '../../../core/base/kind.js'
import { badArguments, checkDuration, describe } from '../../../app/api/arguments.js'
import { checkSameZnode, op } from '../../../app/api/op.js'
import type { Op } from '../../../app/api/op.js'
import { INTERRUPTED, ignore, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { isStateAbove } from '../../common/budgets.js'
import type { Results, Write } from '../../common/batches.js'
import { lastingReserveOps } from '../../common/reserve.js'
import { DELAY_MS_MAX } from '../index/delay-scheduler.js'
import { QueueIndex } from '../index/queue-index.js'
import {
  RESERVED_FAILURES,
  RETRIES,
  RETRY_DELAY_MS_MAX,
  truncated,
  failureOf,
  pathIn,
  overrideName,
} from '../znodes/queue-format.js'
import type { Failure } from '../znodes/queue-format.js'
import { unlockingOf, unreplacedCheck } from '../dequeuing/locked-item.js'
import type { LockedItem } from '../dequeuing/locked-item.js'
import type { QueueItem } from '../dequeuing/queue-item.js'
import { backoffMs } from '../znodes/backoff.js'
import { logJob } from '../queue-log.js'

const ATTEMPTS = 5
const DELAY_MS = 1000
const DEATHS = 5
/**
 * If the queue has more error records than this, each new record stores only the beginning of its
 * error.
 */
const FULL_ERRORS_MAX = 1000
/**
 * If the tree uses more than this share of its size limit, no new error records are created, to
 * leave the space for items.
 */
const ERRORS_STATE_SHARE = 0.75
/** Like `RESERVED_FAILURES`, for all queues of a session. Dead letters need the other space. */
const SESSION_RESERVED_FAILURES = 300

/**
 * Computes a custom backoff, such as a fixed one or one with jitter.
 *
 * @param attempt The number of the attempt that has just failed, from 1.
 * @param error What that attempt has thrown.
 * @returns The ms until the next attempt. A negative time counts as 0, and the longest one is 3,650
 *   days. If the function throws or returns no number, `onError` gets that error, and the default
 *   backoff applies.
 */
export type RetryDelay = (attempt: number, error: unknown) => number

/** The options that control retries, backoff and dead-lettering. */
export interface RetryOptions<Delay = number> {
  /**
   * The number of failed attempts after which an item becomes a dead letter: a positive integer. A
   * crash or a session expiry uses up no attempt. The `attempts` of a `put` take precedence.
   *
   * @default 5
   */
  readonly attempts?: number | undefined
  /**
   * The backoff in ms before the second attempt, from 0 to 3,600,000. It doubles with each failure,
   * up to an hour. Or pass a {@link RetryDelay} function. Other items run meanwhile.
   *
   * @default 1000
   */
  readonly retryDelay?: Delay | undefined
  /**
   * The number of crashes or session expiries during an item's attempts after which it becomes a
   * dead letter: a positive integer, or `Infinity`. This stops a poison message.
   *
   * From its second crash, an item backs off for a random time: 30 s to 2 minutes, and four times
   * as long after each further crash. It becomes a dead letter only if no other item can have
   * caused its last crash, so a poison message can cause a few crashes more than `deaths`.
   *
   * With `deaths: 1` and a `concurrency` of 1, every crash makes the running item a dead letter.
   * Otherwise a first crash never does. With `Infinity`, items never back off after crashes.
   *
   * @default 5
   */
  readonly deaths?: number | undefined
}

/** The checked `RetryOptions`. */
export interface RetryRules {
  readonly attempts: number
  readonly delayMs: number
  readonly customDelay?: RetryDelay
  readonly deaths: number
}

export function retryRules(options: RetryOptions<number | RetryDelay> | undefined): RetryRules {
  const { attempts = ATTEMPTS, retryDelay, deaths } = options ?? {}
  checkCount('attempts', attempts)
  if (deaths !== undefined && deaths !== Infinity) checkCount('deaths', deaths)
  const rules = { attempts, deaths: deaths ?? DEATHS }
  if (typeof retryDelay === 'function')
    return { ...rules, delayMs: DELAY_MS, customDelay: retryDelay }
  if (retryDelay !== undefined) checkDuration('retryDelay', retryDelay, 0, RETRY_DELAY_MS_MAX)
  return { ...rules, delayMs: retryDelay ?? DELAY_MS }
}

export function checkCount(name: string, value: number): void {
  if (Number.isInteger(value) && value >= 1) return
  throw badArguments(`option '${name}' must be a positive integer, not ${describe(value)}`)
}

interface RetryPlan {
  readonly rules: RetryRules
  readonly onError: (error: unknown, item: QueueItem<Coordinator>) => void
}

/**
 * Returns the backoff after this failure; `undefined` if other consumers can compute it from the
 * item's version and the registrations, so that it needs no override.
 */
function overrideMsOf(
  item: QueueItem<Coordinator>,
  error: unknown,
  { rules, onError }: RetryPlan,
): number | undefined {
  const { metadata, stat, failures } = item.place
  const customDelay = rules.customDelay
  if (metadata.retryDelay === undefined && customDelay !== undefined) {
    try {
      return checkCustomDelay(customDelay(item.attempt, error))
    } catch (thrown) {
      onError(thrown, item)
    }
  }
  if (metadata.retryDelay === undefined && failures === stat.version) return undefined
  return backoffMs(metadata.retryDelay ?? rules.delayMs, item.attempt)
}

export function checkCustomDelay(ms: unknown): number {
  if (typeof ms === 'number' && !Number.isNaN(ms)) return Math.min(Math.max(ms, 0), DELAY_MS_MAX)
  // The rejection of an async function must not end the process.
  Promise.resolve(ms).catch(ignoring('call the function of retryDelay'))
  throw badArguments(`the function 'retryDelay' must return a number of ms, not ${describe(ms)}`)
}

/** Counts a failure, and unlocks the item. The item must be held. */
export function storeFailure(
  item: QueueItem<Coordinator>,
  error: unknown,
  plan: RetryPlan,
  write: Write,
): Promise<void> {
  const { place } = item
  const { claim, lock, lockZxid, stat } = place
  const { index, entry } = claim
  const checks = [checkSameZnode(lock, lockZxid), ...unreplacedCheck(place)]
  return item.settle(async () => {
    const waitMs = overrideMsOf(item, error, plan)
    if (index.has(entry))
      index.retries.onOwnFailure(entry, stat.version + 1, plan.rules.delayMs, write)
    const errorRecord = errorRecordWrite(place, failureOf(error, place.failures + 1))
    if (errorRecord !== undefined) void refusalOf(write([...checks, errorRecord]))
    // Apache ZooKeeper cannot check the lock's czxid. There, the delivery record or the version
    // makes a resent write fail.
    const counting = op.setData(item.path, item.storedData(), place.delivery ? -1 : stat.version)
    const ops = [counting, ...unlockingOf(place)]
    const writing =
      waitMs === undefined
        ? write([...checks, ...ops])
        : writeAfterOverride(place, waitMs, checks, ops, write)
    const [result] = await writing.catch(async (refusal: unknown) => {
      if (codeOf(refusal) !== 'DATA_TOO_LARGE') throw refusal
      // Alone, this write is smaller than a client's put of the item.
      const results = await write([op.setData(item.path, place.stored, stat.version)])
      return write([...checks, ...unlockingOf(place)]).then(() => results)
    })
    if (result?.kind === 'setData') index.learn(entry, result.stat)
  })
}

/**
 * Sends a backoff override, and `ops` in the same batch. They unlock the item, so they take effect
 * only once its delay is stored, or has found no space in the reserve either. In that case, only
 * this session knows the delay.
 */
async function writeAfterOverride(
  { claim, stat }: LockedItem,
  waitMs: number,
  checks: readonly Op[],
  ops: readonly Op[],
  write: Write,
): Promise<Results> {
  const { session, queue, index, entry, overridePaths } = claim
  const name = overrideName(entry.name, stat.version + 1, waitMs)
  const path = pathIn(queue, RETRIES, name)
  const creation = op.create(path, '')
  const mayUseReserve = index.retries.failedCount <= RESERVED_FAILURES
  const sendAlone = (some: readonly Op[]): Promise<unknown> =>
    refusalOf(session.patient.multi([...checks, ...some]))
  const storeInReserve = (): Promise<unknown> | undefined =>
    mayUseReserve && hasFewFailures(session)
      ? sendAlone([creation, ...lastingReserveOps(queue)])
      : undefined
  // `close` awaits no answer. These writes just fail if the item is unlocked by then.
  const onClose = (): void => {
    void storeInReserve()
    void sendAlone(ops)
  }
  const deletions = overridePaths.map((old) => op.delete(old))
  const storing = refusalOf(write([...checks, ...deletions, creation]))
  const writing = write([...checks, op.check(path, -1), ...ops])
  const endJob = session.jobs.begin({ name: `the item ${claim.path}`, onClose })
  try {
    return await writing
  } catch (error) {
    if (codeOf(error) !== 'NO_NODE') throw error
    if ((await storing) === 'QUOTA_EXCEEDED') {
      logJob(claim, 'has no space for its retry delay of %d ms', waitMs)
      if (entry.retry !== undefined) entry.retry.unstored = name
      await storeInReserve()
    }
    return await write([...checks, ...ops])
  } finally {
    endJob()
  }
}

function hasFewFailures(session: Coordinator): boolean {
  let count = 0
  for (const { retries } of session.context.tableOf(QueueIndex).values())
    count += Math.min(retries.failedCount, RESERVED_FAILURES)
  return count <= SESSION_RESERVED_FAILURES
}

/** For a write that may be refused. Resolves with the code of its error. */
async function refusalOf(writing: Promise<unknown>): Promise<unknown> {
  try {
    return void (await writing)
  } catch (error) {
    const what = 'store the failure of a job'
    ignore(error, what, 'NO_NODE', 'NODE_EXISTS', 'BAD_VERSION', 'QUOTA_EXCEEDED', INTERRUPTED)
    return codeOf(error)
  }
}

/**
 * Returns the write that stores the item's last error; `undefined` if space is too short for a new
 * error record.
 */
export function errorRecordWrite({ claim }: LockedItem, failure: Failure): Op | undefined {
  const { session, index, hasErrorRecord, errorRecordPath } = claim
  const isTight = isStateAbove(session, ERRORS_STATE_SHARE)
  if ((isTight || index.hasQuota) && !hasErrorRecord) return undefined
  const isBrief = isTight || index.records.errorRecords.size > FULL_ERRORS_MAX
  const data = JSON.stringify(isBrief ? truncated(failure) : failure)
  return hasErrorRecord ? op.setData(errorRecordPath, data) : op.create(errorRecordPath, data)
}
