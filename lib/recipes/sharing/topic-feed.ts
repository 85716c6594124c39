/** Reads each write to a topic from a replica's state, while its txn is applied. */
import { parentOf } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { observe } from '../common/persistent-watch.js'
import { reportWrites } from './topic-writes.js'
import type { FeedCallbacks, Position } from './topic-writes.js'

type Tree = Coordinator['scope']['core']['localState']['tree']

const SNAPSHOT = 'its replica has caught up by a snapshot'

/**
 * Reports every write that is applied after this call.
 *
 * @param path The znode of the messages.
 * @returns A function that ends the reports. Idempotent.
 */
export function feed(session: Coordinator, path: string, callbacks: FeedCallbacks): () => void {
  const { localState } = session.scope.core
  const at = session.scope.toTreePath(path)
  let { tree } = localState
  const position = (): Position | undefined => {
    const znode = tree.get(at)
    return znode && { stat: znode.stat, created: znode.created, countedZxid: znode.stat.pzxid }
  }
  let last = position()

  const read = (cause: string, isGap: boolean): void => {
    const before = last
    last = position()
    reportWrites({ session, path, callbacks }, before, last, cause, isGap)
  }
  const onEvent = (): void => {
    // A state that has diverged must not be read. The snapshot that repairs it follows.
    if (session.scope.core.syncRefusal === undefined) read('it could not read a write', false)
  }
  const onSnapshot = (): void => {
    const since = tree.lastZxid
    tree = localState.tree
    const isKept = last !== undefined && last.stat.czxid === tree.get(at)?.stat.czxid
    if (session.scope.core.syncRefusal === undefined)
      read(SNAPSHOT, !isKept && (last !== undefined || mayHaveExisted(tree, at, since)))
  }

  const stop = observe(session, path, 'persistentRecursive', { onEvent, onEnd: callbacks.onEnd })
  localState.onSnapshot.add(onSnapshot)
  return () => {
    localState.onSnapshot.delete(onSnapshot)
    stop()
  }
}

/** False if the nearest ancestor that exists has got and lost no child since that zxid. */
function mayHaveExisted(tree: Tree, path: string, since: number): boolean {
  const parent = parentOf(path)
  const stat = tree.get(parent)?.stat
  return stat === undefined ? mayHaveExisted(tree, parent, since) : stat.pzxid >= since
}
