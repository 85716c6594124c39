/**
 * Keeps a job's retry delay when a full state has no space for its backoff override. All jobs with
 * a similar delay then share one znode in the reserve. It has the name of a consumer registration,
 * which every release obeys, and a time to live, so that it outlasts the process.
 */
import { codeOf } from '../../../core/base/kind.js'
import { INTERRUPTED, ignore } from '../../../app/api/ignored-errors.js'
import { op } from '../../../app/api/op.js'
import type { Claim } from '../index/claim.js'
import { logJob } from '../queue-log.js'
import { multiInReserve } from '../znodes/queue-folders.js'
import { RETRIES, flagMissingErrors, pathIn, sharedDelayName } from '../znodes/queue-format.js'

/** Delays are rounded up to a power of this factor, so that random ones need few znodes. */
const STEP = 2 ** (1 / 4)
/** Covers the time between this write and the one that stores the failure. */
const MARGIN_MS = 10_000

/** @param version The version that the item gets by this failure. */
export async function storeSharedDelay(
  claim: Claim,
  version: number,
  waitMs: number,
): Promise<void> {
  const { session, queue } = claim
  logJob(claim, 'has no space for its retry delay of %d ms', waitMs)
  // Apache ZooKeeper has no reserve, and usually no TTL znodes.
  if (waitMs === 0 || session.origin.isZooKeeper()) return
  const roundedMs = Math.ceil(STEP ** Math.ceil(Math.log(waitMs) / Math.log(STEP)))
  const ttl = roundedMs + MARGIN_MS
  // Consumers double a registered delay for each further version.
  const firstMs = Math.max(Math.ceil(roundedMs / 2 ** (version - 1)), 1)
  const path = pathIn(queue, RETRIES, sharedDelayName(firstMs, ttl))
  try {
    // This write also restarts the time to live.
    await flagMissingErrors(session, path).catch((error: unknown) => {
      if (codeOf(error) !== 'NO_NODE') throw error
      return multiInReserve(session, queue, [op.create(path, '', { ttl })], true)
    })
  } catch (error) {
    ignore(error, 'store a shared retry delay', 'NODE_EXISTS', 'QUOTA_EXCEEDED', INTERRUPTED)
  }
}
