/** A lock that several readers hold together, or one writer alone. */
import { joinPath } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { AnySession, DefaultSession } from '../../app/session/any-session.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Contender } from '../common/contenders.js'
import { leave } from '../common/entry.js'
import { isWithoutReceipt } from '../common/session-life.js'
import { plainHandle, LockBase, queued } from './lock-base.js'
import { checkPlace } from '../common/endings.js'
import type { Adopt, Lockable } from './lock-base.js'
import type { Rule } from './line.js'
import type { LockHandle, Ownership } from '../common/ownership.js'
import { KAZOO_LABEL, LABEL } from '../common/znode-names.js'

export const READ_WRITE_RULE: Rule = {
  name: 'read-write',
  labels: [LABEL.reader, LABEL.writer, KAZOO_LABEL.reader, KAZOO_LABEL.lock],
  hasDowngrade: true,
  admits: (next, _count, latest) => isReader(next) && isReader(latest),
  blockers: (before, waiting) =>
    (isReader(waiting) ? before.filter((other) => !isReader(other)) : before).slice(-1),
}

/** The handle of a writer. */
export interface WriteHandle<S extends Coordinator = DefaultSession> extends LockHandle<S> {
  /**
   * Turns this writer into a reader in one step. No other writer gets the lock in between, and waiting readers proceed.
   * `held` of this handle is false from the call on.
   *
   * The reader has the writer's token, which is smaller than that of every waiting writer. The read lock is released
   * when `ReadWriteLock.write` is disposed of.
   *
   * @throws ZooKeeperError if the lock is not held any more or the session has ended. The lock is then released.
   */
  downgrade(): Promise<LockHandle<S>>
}

/**
 * `read` is held by any number of readers at a time, or `write` by one writer.
 *
 * The order is that of the calls: a reader waits for the writers before it, and a writer for all before it. So neither
 * kind starves. A release wakes only the contenders that then get the lock.
 *
 * The lock is not re-entrant. A holder of `write` that acquires `read` waits for itself: use `downgrade()`. A reader
 * cannot become a writer, because two readers that tried this would wait for each other: release `read`, then acquire
 * `write`.
 *
 * The guarantees are those of `Lock`. A writer's token is greater than those of all holders before it. The tokens of
 * readers that hold the lock together have no meaningful order.
 *
 * @see ZooKeeper (USENIX ATC 2010), §2.4 "Read/Write Locks" · Curator: InterProcessReadWriteLock (CURATOR-621)
 */
export class ReadWriteLock<S extends AnySession<S> = DefaultSession> implements AsyncDisposable {
  readonly path: string
  readonly read: Lockable<LockHandle<S>>
  readonly write: Lockable<WriteHandle<S>>

  /** Sends no request. */
  constructor(session: S, path: string) {
    checkPlace(session, path)
    this.path = path
    const reading = queued({ path, label: LABEL.reader, rule: READ_WRITE_RULE })
    const writing = queued({ path, label: LABEL.writer, rule: READ_WRITE_RULE })
    this.read = new LockBase(session, path, reading, plainHandle<S>)
    this.write = new LockBase(session, path, writing, (ownership, adopt) =>
      writeHandle(plainHandle<S>(ownership), () => downgrade<S>(path, ownership, adopt)),
    )
  }

  /** Disposes of `read` and `write`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.read[Symbol.asyncDispose](), this.write[Symbol.asyncDispose]()])
  }
}

export function isReader({ label }: Contender): boolean {
  return label.endsWith(LABEL.reader) || label.endsWith(KAZOO_LABEL.reader)
}

function writeHandle<S extends Coordinator>(
  ownership: LockHandle<S>,
  onDowngrade: () => Promise<LockHandle<S>>,
): WriteHandle<S> {
  return {
    get held() {
      return ownership.held
    },
    token: ownership.token,
    session: ownership.session,
    lost: ownership.lost,
    release: () => ownership.release(),
    [Symbol.asyncDispose]: () => ownership[Symbol.asyncDispose](),
    downgrade: onDowngrade,
  }
}

/**
 * Replaces the writer's znode by a reader's in one multi. The new znode gets the writer's sequence number, and so its
 * place in the queue. Therefore it is not created as sequential.
 */
async function downgrade<S extends Coordinator>(
  path: string,
  writer: Ownership,
  adopt: Adopt,
): Promise<LockHandle<S>> {
  const { session } = writer
  if (!writer.held) throw session.endReason ?? writer.whyNotHeld()
  writer.surrender()
  const name = writer.path.slice(path === '/' ? 1 : path.length + 1)
  const reader = joinPath(path, name.replace(LABEL.writer, LABEL.reader))
  try {
    const create = op.create(reader, undefined, { ephemeral: true })
    const results = await session.patient.multi([op.delete(writer.path), create])
    const [, created] = results
    if (created?.kind !== 'create')
      throw new Error('the second result of the multi in downgrade() must be a create')
    return plainHandle(adopt({ session, path: reader, czxid: created.stat.czxid }, writer.token))
  } catch (error) {
    leave(session, writer.path).catch(() => undefined)
    if (isWithoutReceipt(session, error)) leave(session, reader).catch(() => undefined)
    throw session.endReason ?? error
  }
}
