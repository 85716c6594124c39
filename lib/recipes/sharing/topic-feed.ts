/** Reads each write to a topic from the local state, and finds out whether a write was missed. */
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { observe } from '../common/persistent-watch.js'

export interface FeedCallbacks {
  /** Gets the lines of one write. */
  readonly onLines: (lines: string) => void
  /** Writes were missed, or may have been. */
  readonly onGap: (cause: string) => void
  readonly onEnd: (error: Error) => void
}

type Tree = Coordinator['scope']['core']['localState']['tree']

/** The last write that was read. */
interface Position {
  readonly czxid: number
  readonly version: number
}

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
  let last: Position | undefined = tree.get(at)?.stat

  const read = (cause: string, isGap: boolean): void => {
    const before = last
    last = tree.get(at)?.stat
    const isSame = before?.czxid === last?.czxid
    // Versions wrap around at 32 bits.
    const writes =
      last === undefined ? 0 : (last.version - (isSame ? (before?.version ?? 0) : 0)) | 0
    if (isGap || writes > 1 || writes < 0) callbacks.onGap(cause)
    if (last === undefined || (isSame && writes <= 0)) return
    try {
      callbacks.onLines(session.local.getDataSync(path, { encoding: 'utf8' }).data.trim())
    } catch (error) {
      if (codeOf(error) === 'BAD_DATA') callbacks.onGap('a write was not UTF-8')
      else callbacks.onEnd(error as Error)
    }
  }
  const onEvent = (): void => {
    // A state that has diverged must not be read. The snapshot that repairs it follows.
    if (session.scope.core.syncRefusal === undefined) read('it could not read a write', false)
  }
  const onSnapshot = (): void => {
    const since = tree.lastZxid
    tree = localState.tree
    const isKept = last !== undefined && last.czxid === tree.get(at)?.stat.czxid
    if (session.scope.core.syncRefusal === undefined)
      read(SNAPSHOT, !isKept && (last !== undefined || mayHaveExisted(tree, at, since)))
  }

  const stop = observe(session, path, 'persistent', { onEvent, onEnd: callbacks.onEnd })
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
