/** The lock without the herd effect: each contender watches only the one before it. */
import type { Session } from '../session/session.js'
import type { Contender } from './contenders.js'
import { plainHandle, checkPlace, LockBase, queued } from './lock-base.js'
import { LABEL } from './znode-names.js'

/**
 * A lock with one holder at a time, in the order of the calls.
 *
 * `path` is the queue. Each `acquire` creates an ephemeral sequential znode there and watches only the one before it.
 * So a release wakes exactly one contender. Two calls of one session are two contenders: the lock is not re-entrant.
 *
 * Guaranteed: two handles are never `held` at one instant, also when processes crash, are suspended or lose their
 * connection. Tokens grow from holder to holder. When a holder dies, the next one follows as soon as the ensemble knows
 * of the death. On the same machine that is at once, otherwise after the session timeout.
 *
 * Not guaranteed: that work which a former holder began has ended. Use `lost` and `token` for that.
 *
 * A lock costs two writes. All sessions may read and change its znodes, because every contender must see the others.
 *
 * @see ZooKeeper (USENIX ATC 2010), §2.4 "Simple Locks without Herd Effect" · Curator: InterProcessSemaphoreMutex
 */
export class Lock extends LockBase {
  /** Sends no request. */
  constructor(session: Session, path: string) {
    checkPlace(session, path)
    super(
      session,
      path,
      queued({ session, path, label: LABEL.lock, blockers: predecessor }),
      plainHandle,
    )
  }
}

/** Returns the contender right before `index`; an empty list for the first. */
export function predecessor(contenders: readonly Contender[], index: number): readonly Contender[] {
  return contenders.slice(Math.max(0, index - 1), index)
}
