/** Reads each write to a topic from a replica's state, while its txn is applied. */
import { parentOf } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { observe } from '../common/persistent-watch.js'
import { reportWrites } from './topic-writes.js'
import type { FeedCallbacks, Position } from './topic-writes.js'

const SNAPSHOT = 'its replica has caught up by a snapshot'

/**
 * Reports every write that is applied after this call.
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
