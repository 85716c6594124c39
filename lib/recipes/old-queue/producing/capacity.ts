/**
 * Refuses a client's puts when the queue has become too long for its consumers: when the items'
 * names no longer fit into one reply of Apache ZooKeeper, or the client's index of them no longer
 * fits into its heap. A replica needs no such rule, because the tree's size limit charges more for
 * each znode than the tree and an index use together.
 */
import { nameOf, parentOf } from '../../../core/protocol/path.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { INTERRUPTED, SESSION_ENDED, ignoring } from '../../../app/api/ignored-errors.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { sleep } from '../../common/wait-for.js'
import { parseItemName, markersOf } from '../znodes/queue-format.js'
import { knownIndex } from '../index/queue-index.js'
import { logQueue } from '../queue-log.js'

/**
 * A consumer lists all items of a parent znode in one reply of at most 64 MiB. Apache ZooKeeper
 * lets the list grow beyond that.
 */
const LISTING_BYTES_MAX = 60 * 2 ** 20
/** The length prefix of each name in that reply. */
const LENGTH_BYTES = 4
/** The size of the listing is estimated once per this many puts. */
const PUTS_PER_CHECK = 64
const RECHECK_MS = 1000
/** The share of the heap budget that an index may use. */
const HEAP_SHARE = 0.8

/** A session's estimates of the sizes of listings. */
class ListingChecks {
  /** The number of puts into all queues. */
  puts = 0
  /** The queues that refuse puts, as paths without a namespace. */
  readonly tooLong = new Set<string>()
}

/** @throws ZooKeeperError `QUOTA_EXCEEDED` if the queue is too long for another item. */
export function checkCapacity(session: Coordinator, queue: string): void {
  if (session.hasWholeTree) return
  const { tooLong } = session.context.of(ListingChecks)
  const isListable = tooLong.size === 0 || !tooLong.has(session.scope.toTreePath(queue))
  const indexBytes = knownIndex(session.current, queue)?.heapBytes ?? 0
  if (isListable && indexBytes <= HEAP_SHARE * session.scope.state.heapBytes) return
  const reason = isListable
    ? `its names take ${Math.round(indexBytes / 2 ** 20)} MiB, which is all that this process's heap can spare`
    : `its names take more than ${LISTING_BYTES_MAX / 2 ** 20} MiB, and a consumer must list them in one reply`
  logQueue(session, queue, 'a put was refused, because the queue is full: %s', reason)
  const message = `the queue ${queue} is full: ${reason}. It takes items again when some are done`
  throw new ZooKeeperError('QUOTA_EXCEEDED', message, { path: queue })
}

/** Call it with the path of each new item. */
export function countPut(session: Coordinator, queue: string, path: string): void {
  if (!session.origin.isZooKeeper()) return
  const count = session.context.of(ListingChecks).puts++
  if (count % PUTS_PER_CHECK === 0) void refuseWhileTooLong(session, queue, path)
}

async function refuseWhileTooLong(
  session: Coordinator,
  queue: string,
  sample: string,
): Promise<void> {
  const { tooLong } = session.context.of(ListingChecks)
  const path = session.scope.toTreePath(queue)
  if (!(await isTooLong(session, sample)) || tooLong.has(path)) return
  tooLong.add(path)
  do
    await sleep(session, RECHECK_MS, undefined).catch(
      ignoring('wait for a queue to shrink', SESSION_ENDED),
    )
  while (await isTooLong(session, sample))
  tooLong.delete(path)
}

/**
 * Estimates the size of the listing, assuming that the other items have names like `sample`, the
 * path of one item.
 */
async function isTooLong(session: Coordinator, sample: string): Promise<boolean> {
  const item = parseItemName(nameOf(sample))
  const names = [nameOf(sample), ...(item?.isTemporary === true ? markersOf(item) : [])]
  const meanBytes = LENGTH_BYTES + Buffer.byteLength(names.join('')) / names.length
  const folder = await session.patient
    .exists(parentOf(sample))
    .catch(ignoring('read the length of a queue', 'NO_AUTH', INTERRUPTED))
  return meanBytes * (folder?.numChildren ?? 0) > LISTING_BYTES_MAX
}
