/** Finds the writes to a topic between two moments of the local state, and finds out whether one was missed. */
import { codeOf } from '../../core/base/kind.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { isSameData, isSameZnode } from '../../core/protocol/stat.js'
import type { Stat } from '../common/persistent-watch.js'
import { keptPath, subscribersPath } from './topic-messages.js'
import { parentOf } from '../../core/protocol/path.js'
import { observe } from '../common/persistent-watch.js'

export interface FeedCallbacks {
  /** Gets the lines of one write. */
  readonly onLines: (lines: string) => void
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

/** The znode of the messages at one moment. */
export interface Position {
  readonly stat: Stat
  /** The number of children that it has ever had. */
  readonly created: number
  /** `created` counts the children up to this zxid. */
  readonly countedZxid: number
}

const RESTORED = 'the ensemble has gone back to an earlier state'

interface Write {
  readonly path: string
  readonly zxid: number
}

/**
 * Reports the writes after `before` in their order. If some are gone, it reports a gap and the writes after it.
 *
 * @param now What the local state has now.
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
  // Versions wrap around at 32 bits.
  const sets = (now.stat.version - (since?.stat.version ?? 0)) | 0
  try {
    if (before !== undefined && !isLater(reader, before, now)) return callbacks.onGap(RESTORED)
    const { kept, isComplete } = keptSince(reader, since, now)
    const set = sets > 0 ? [{ path, zxid: now.stat.mzxid }] : []
    const writes = [...kept, ...set].sort((left, right) => left.zxid - right.zxid)
    // The missed writes can be anywhere before the last set, or before the first kept write that is left.
    const firstZxid = Math.max(
      sets > 1 ? now.stat.mzxid : 0,
      isComplete ? 0 : (kept[0]?.zxid ?? Infinity),
    )
    if (isGap || sets > 1 || !isComplete) callbacks.onGap(cause)
    for (const write of writes) if (write.zxid >= firstZxid) report(reader, write)
  } catch (error) {
    callbacks.onEnd(error as Error)
  }
}

/** False if `now` cannot have come from `before`. Versions and numbers then stand for other writes than they did. */
function isLater({ session, path }: Reader, before: Position, now: Position): boolean {
  if (!isSameZnode(before.stat, now.stat)) return now.stat.czxid > before.stat.czxid
  const sets = (now.stat.version - before.stat.version) | 0
  if (sets < 0 || (sets === 0 && !isSameData(before.stat, now.stat))) return false
  if (now.created < before.created) return false
  const last =
    before.created > 0 ? session.local.existsSync(keptPath(path, before.created - 1)) : null
  return last === null || last.czxid <= before.countedZxid
}

function keptSince(
  { session: { local }, path }: Reader,
  since: Position | undefined,
  now: Position,
): { readonly kept: readonly Write[]; readonly isComplete: boolean } {
  const kept: Write[] = []
  const first = since?.created ?? 0
  if (now.created <= first) return { kept, isComplete: true }
  // A new folder of the subscribers has taken one of the numbers.
  const folderZxid = local.existsSync(subscribersPath(path))?.czxid ?? 0
  let hasFolder = folderZxid > (since?.countedZxid ?? 0) && folderZxid <= now.countedZxid
  const zxidOf = (at: number): number =>
    at < 0 ? 0 : (local.existsSync(keptPath(path, at))?.czxid ?? 0)
  let number = now.created - 1
  for (; number >= first; number--) {
    const child = keptPath(path, number)
    const stat = local.existsSync(child)
    if (stat !== null) kept.push({ path: child, zxid: stat.czxid })
    else if (hasFolder && zxidOf(number - 1) < folderZxid) hasFolder = false
    else break
  }
  return { kept: kept.reverse(), isComplete: number < first }
}

function report({ session, callbacks }: Reader, { path }: Write): void {
  try {
    callbacks.onLines(session.local.getDataSync(path, { encoding: 'utf8' }).data.trim())
  } catch (error) {
    if (codeOf(error) !== 'BAD_DATA') throw error
    callbacks.onGap('a write was not UTF-8')
  }
}

const SNAPSHOT = 'its replica has caught up by a snapshot'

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
    read(SNAPSHOT, isGap)
  }
  const stop = observe(session, path, 'subtree', { onEvent, onEnd: callbacks.onEnd })
  state.onSnapshot.add(onSnapshot)
  return () => {
    state.onSnapshot.delete(onSnapshot)
    stop()
  }
}

/** False if the nearest ancestor that exists has got and lost no child since that zxid. */
function mayHaveExisted(whole: Coordinator, path: string, sinceZxid: number): boolean {
  const parent = parentOf(path)
  const stat = whole.scope.peek(parent)?.stat
  return stat === undefined ? mayHaveExisted(whole, parent, sinceZxid) : stat.pzxid >= sinceZxid
}
