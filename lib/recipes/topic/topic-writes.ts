/**
 * The read side of a topic. It compares two states of the znode of the messages, reports the writes
 * between them, and detects gaps.
 *
 * A write has one message in each line, and is stored in one of three forms (topic-messages.ts):
 *
 * - A *set* overwrites the znode's data, and raises its version. Only the latest set can be read.
 * - A *kept* write creates the sequential child `kept-<number>`, which a subscriber deletes later.
 *   Publishers use this form while a client is registered below the child `subscribers`, because a
 *   client reads after the txn, when a set may be overwritten.
 * - An *unnumbered* kept write is used when Apache ZooKeeper's sequence numbers have run out. One
 *   multi creates `kept-by-<unique id>` and sets the data to `KEPT_MARKER`. Such names cannot be
 *   computed, so the reader must list them.
 *
 * So the znode's version and its count of created children tell how many writes there were. If
 * fewer can be read, there is a gap.
 *
 * `feed` subscribes on a replica, which has the whole tree and compares at each txn.
 * topic-client-feed.ts does it for a client.
 */
import { codeOf } from '../../core/base/kind.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { isSameData, isSameZnode } from '../../core/protocol/stat.js'
import type { Stat } from '../common/persistent-watch.js'
import { KEPT_MARKER, isUnnumbered, keptPath, subscribersPath } from './topic-messages.js'
import { nameOf, parentOf } from '../../core/protocol/path.js'
import { persistentWatch } from '../common/persistent-watch.js'

export interface FeedCallbacks {
  /** Gets the lines of one write. */
  readonly onLines: (lines: string, zxid: number) => void
  /** Writes were missed, or may have been. */
  readonly onGap: (cause: string) => void
  readonly onEnd: (error: Error) => void
}

export interface Reader {
  readonly session: Coordinator
  /** The znode of the messages. */
  readonly path: string
  readonly callbacks: FeedCallbacks
}

/**
 * A subscriber's position in the topic: the state of the znode of the messages at one point in
 * time.
 */
export interface Position {
  readonly stat: Stat
  /** The number of children that the znode has ever had. */
  readonly created: number
  /** `created` counts the children up to this zxid. On a replica, it is the znode's `pzxid`. */
  readonly countedZxid: number
}

/**
 * The cause of a gap is a phrase in a message about the subscriber, who is the "it" in such texts.
 */
const GAP_CAUSE_RESTORED = 'the ensemble has gone back to an earlier state'

export interface Write {
  readonly path: string
  readonly zxid: number
}

/**
 * Reports the writes after `before` in their order. If some are gone, it reports a gap and the
 * writes after the gap.
 *
 * @param now The position in the current local state.
 * @param cause The reason to report for a gap.
 * @param isGap True if the caller knows of a gap.
 */
export function reportWrites(
  reader: Reader,
  before: Position | undefined,
  now: Position | undefined,
  cause: string,
  isGap: boolean,
): void {
  const { callbacks, path } = reader
  if (now === undefined) return isGap ? callbacks.onGap(cause) : undefined
  const since = before !== undefined && isSameZnode(before.stat, now.stat) ? before : undefined
  const setCount = setsBetween(reader, since?.stat.version ?? 0, now.stat.version)
  try {
    if (before !== undefined && !isSameOrLater(reader, before, now))
      return callbacks.onGap(GAP_CAUSE_RESTORED)
    const { kept, isComplete } = keptSince(reader, since, now)
    const lastSet = setCount > 0 ? [{ path, zxid: now.stat.mzxid }] : []
    const writes = [...kept, ...lastSet].sort((left, right) => left.zxid - right.zxid)
    // The missed writes can be anywhere before the last set, or before the first kept write that is
    // left.
    const firstZxid = Math.max(
      setCount > 1 ? now.stat.mzxid : 0,
      isComplete ? 0 : (kept[0]?.zxid ?? Infinity),
    )
    if (isGap || setCount > 1 || !isComplete) callbacks.onGap(cause)
    for (const write of writes) if (write.zxid >= firstZxid) report(reader, write)
  } catch (error) {
    callbacks.onEnd(error as Error)
  }
}

/**
 * Like `reportWrites`, for use near the end of Apache ZooKeeper's sequence numbers, where the
 * caller must list the kept writes. Both positions must be of the same znode.
 *
 * @param kept The kept writes since `before` that the local state still has.
 */
export function reportListedWrites(
  reader: Reader,
  before: Position,
  now: Position,
  kept: readonly Write[],
  cause: string,
  isGap: boolean,
): void {
  const { session, callbacks, path } = reader
  try {
    if (!hasSameOrLaterData(before.stat, now.stat)) return callbacks.onGap(GAP_CAUSE_RESTORED)
    const setCount = setsBetween(reader, before.stat.version, now.stat.version)
    const hasMarkerData = (): boolean =>
      now.stat.dataLength === KEPT_MARKER.length &&
      session.local.getDataSync(path).data.toString() === KEPT_MARKER
    const lastSet = setCount > 0 && !hasMarkerData() ? [{ path, zxid: now.stat.mzxid }] : []
    const unnumbered = kept.filter((write) => isUnnumbered(nameOf(write.path)))
    // Each new version must belong to an unnumbered write or to the readable set, and each new
    // child must still exist.
    const isComplete =
      setCount === unnumbered.length + lastSet.length && now.created <= before.created + kept.length
    const writes = [...kept, ...lastSet].sort((left, right) => left.zxid - right.zxid)
    if (isGap || !isComplete) callbacks.onGap(cause)
    // The missed writes can be anywhere before the last one.
    const last = writes.slice(-1).filter(({ zxid }) => zxid >= now.stat.mzxid)
    for (const write of isComplete ? writes : last) report(reader, write)
  } catch (error) {
    callbacks.onEnd(error as Error)
  }
}

/**
 * Counts the writes between two versions, which wrap around at 32 bits. Vivarium skips −1. Only
 * newer releases of Apache ZooKeeper do, so a reader there may count one write too many. It then
 * reports a gap, and never hides one.
 */
function setsBetween({ session }: Reader, before: number, now: number): number {
  const hasSkipped = before < -1 && now >= 0 && !session.origin.isZooKeeper()
  return ((now - before) >>> 0) - (hasSkipped ? 1 : 0)
}

function hasSameOrLaterData(before: Stat, now: Stat): boolean {
  const difference = (now.version - before.version) | 0
  return difference > 0 || (difference === 0 && isSameData(before, now))
}

/**
 * False if `now` cannot have evolved from `before`, as after a restore. Versions and sequence
 * numbers then denote other writes.
 */
function isSameOrLater({ session, path }: Reader, before: Position, now: Position): boolean {
  if (!isSameZnode(before.stat, now.stat)) return now.stat.czxid > before.stat.czxid
  if (!hasSameOrLaterData(before.stat, now.stat) || now.created < before.created) return false
  // If the last child that `before` has counted is newer than that count, its sequence number was
  // used again.
  const last =
    before.created > 0 ? session.local.existsSync(keptPath(path, before.created - 1)) : null
  return last === null || last.czxid <= before.countedZxid
}

/**
 * Collects the kept writes after `since`, from the newest back to the first that is gone.
 * `isComplete` means that none is gone.
 */
function keptSince(
  { session: { local }, path }: Reader,
  since: Position | undefined,
  now: Position,
): { readonly kept: readonly Write[]; readonly isComplete: boolean } {
  const kept: Write[] = []
  const first = since?.created ?? 0
  if (now.created <= first) return { kept, isComplete: true }
  // If the child `subscribers` was created meanwhile, it has used up one sequence number.
  const subscribersZxid = local.existsSync(subscribersPath(path))?.czxid ?? 0
  let mustSkipSubscribersChild =
    subscribersZxid > (since?.countedZxid ?? 0) && subscribersZxid <= now.countedZxid
  const zxidOf = (at: number): number =>
    at < 0 ? 0 : (local.existsSync(keptPath(path, at))?.czxid ?? 0)
  let number = now.created - 1
  for (; number >= first; number--) {
    const child = keptPath(path, number)
    const stat = local.existsSync(child)
    if (stat !== null) kept.push({ path: child, zxid: stat.czxid })
    else if (mustSkipSubscribersChild && zxidOf(number - 1) < subscribersZxid)
      mustSkipSubscribersChild = false
    else break
  }
  return { kept: kept.reverse(), isComplete: number < first }
}

function report({ session, callbacks }: Reader, { path, zxid }: Write): void {
  try {
    callbacks.onLines(session.local.getDataSync(path, { encoding: 'utf8' }).data.trim(), zxid)
  } catch (error) {
    if (codeOf(error) !== 'BAD_DATA') throw error
    callbacks.onGap('a write was not UTF-8')
  }
}

const GAP_CAUSE_SNAPSHOT = 'its replica has caught up by a snapshot'

/**
 * Reports every write that a replica applies after this call, while its txn is applied.
 *
 * @param path The znode of the messages.
 * @returns A function that ends the reports. Idempotent.
 */
export function feed(session: Coordinator, path: string, callbacks: FeedCallbacks): () => void {
  const { scope } = session
  const { state } = scope
  const position = (): Position | undefined => {
    const znode = scope.peek(path)
    return znode && { stat: znode.stat, created: znode.created, countedZxid: znode.stat.pzxid }
  }
  let last = position()
  const read = (cause: string, isGap: boolean): void => {
    // A state that has diverged must not be read. The snapshot that repairs it follows.
    if (!scope.isReadable) return
    const before = last
    last = position()
    reportWrites({ session, path, callbacks }, before, last, cause, isGap)
  }
  const onEvent = (): void => read('it could not read a write', false)
  const onSnapshot = (sinceZxid: number): void => {
    const isGap =
      last === undefined
        ? mayHaveExisted(session.whole, scope.toTreePath(path), sinceZxid)
        : last.stat.czxid !== scope.peek(path)?.stat.czxid
    read(GAP_CAUSE_SNAPSHOT, isGap)
  }
  const stop = persistentWatch(session, path, 'subtree', { onEvent, onEnd: callbacks.onEnd })
  state.onSnapshot.add(onSnapshot)
  return () => {
    state.onSnapshot.delete(onSnapshot)
    stop()
  }
}

/** False if no child of the nearest existing ancestor was created or deleted since that zxid. */
function mayHaveExisted(whole: Coordinator, path: string, sinceZxid: number): boolean {
  const parent = parentOf(path)
  const stat = whole.scope.peek(parent)?.stat
  return stat === undefined ? mayHaveExisted(whole, parent, sinceZxid) : stat.pzxid >= sinceZxid
}
