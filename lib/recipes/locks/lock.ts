/** The lock without the herd effect: a release wakes only the next contender. */
import type { AnySession, DefaultSession } from '../../app/session/any-session.js'
import { oneAtATime } from './line.js'
import { plainHandle, LockBase, queued } from './lock-base.js'
import { checkPlace } from '../common/endings.js'
import type { LockHandle } from '../common/ownership.js'
import { LOCK_LABELS } from '../common/contenders.js'
import { LABEL } from '../common/znode-names.js'

const RULE = oneAtATime(...LOCK_LABELS)

/**
 * A lock with one holder at a time, in the order of the calls.
 *
 * `path` is the queue. Each `acquire` creates an ephemeral sequential znode there, and waits until it is the first.
 * A release wakes exactly one contender. Two calls of one session are two contenders: the lock is not re-entrant.
 *
 * Guaranteed: two handles are never `held` at one instant, also when processes crash, are suspended or lose their
 * connection. Tokens grow from holder to holder. When a holder dies, the next one follows as soon as the ensemble knows
 * of the death. On the same machine that is at once, otherwise after the session timeout.
 *
 * Not guaranteed: that work which a former holder began has ended. Use `lost` and `token` for that.
 *
 * A lock costs two writes, which concurrent calls may share. All sessions may read and change its znodes, because every contender must see the others.
 *
 * @see ZooKeeper (USENIX ATC 2010), §2.4 "Simple Locks without Herd Effect" · Curator: InterProcessMutex
 */
export class Lock<S extends AnySession<S> = DefaultSession> extends LockBase<LockHandle<S>> {
  /** Sends no request. */
  constructor(session: S, path: string) {
    checkPlace(session, path)
    const algorithm = queued({ path, label: LABEL.lock, rule: RULE, sharesWrite: true })
    super(session, path, algorithm, plainHandle)
  }
}
