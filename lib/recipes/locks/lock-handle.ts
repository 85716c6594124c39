/** The handle of a lock, or of a permit of a semaphore, that was acquired. */
import type { AlwaysSet } from '../../app/session/compatible-types.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { DefaultSession } from '../../app/session/any-session.js'

interface HandleSession {
  /**
   * The session in which the lock was acquired. It does not resume, so a write through it never takes effect after the
   * expiry that has ended the lock.
   */
  readonly session?: unknown
}

export interface LockHandle<S extends Coordinator = DefaultSession>
  extends AsyncDisposable, AlwaysSet<HandleSession, S> {
  /**
   * True while no other process can hold the lock (promise P8 in docs/promises.md). Each read checks the session's
   * lease again by the clock of this process. So if the thread was blocked for too long, `held` is false as soon as the
   * thread continues. Once false, it stays false.
   *
   * There is one exception: if another client deletes the lock's znode, the next process may hold the lock before
   * `held` turns false.
   */
  readonly held: boolean
  /**
   * Fencing token: the czxid of the lock's znode. A later holder has a greater token. So a storage system can remember
   * the greatest token that it has seen, and refuse all requests with a smaller one.
   */
  readonly token: number
  /** Aborted with a `ZooKeeperError` as soon as the lock is known to be lost. A release does not abort it. */
  readonly lost: AbortSignal
  /**
   * Releases the lock. `held` is false from the call on. Resolves when others can have the lock, also if it was lost
   * before. Every call returns the same promise.
   *
   * @throws ZooKeeperError `NO_AUTH` if an ACL forbids the session to delete its own znode.
   */
  release(): Promise<void>
}

/**
 * The interface of everything that can be acquired: `Lock`, `SimpleLock`, both sides of a `ReadWriteLock`, `Semaphore`.
 */
export interface Lockable<
  Handle extends LockHandle<Coordinator> = LockHandle,
> extends AsyncDisposable {
  /**
   * Waits for the lock without limit. The lock is not re-entrant: a holder that acquires it again waits for itself.
   *
   * @throws `signal.reason` as soon as the signal is aborted. The znode of the call is then deleted.
   * @throws ZooKeeperError `SESSION_EXPIRED`, `SESSION_CLOSED` or `REPLICA_FAILED` if the session ends first.
   *   With the option `resume` of `join`, the call continues after an expiry.
   */
  acquire(options?: AcquireOptions): Promise<Handle>
  /**
   * Resolves with `undefined` if `acquire` would have to wait. Waits for the answer of the ensemble, but not for other
   * holders. The result was true at some moment during the call.
   */
  tryAcquire(options?: AcquireOptions): Promise<Handle | undefined>
  /**
   * Acquires the lock, calls `run`, and releases the lock also if `run` throws.
   *
   * @returns The result of `run`, also if the lock was lost meanwhile. A warning reports that. `run` can see a loss by
   *   `handle.lost` and `handle.held`.
   */
  with<T>(run: (handle: Handle) => T | Promise<T>, options?: AcquireOptions): Promise<T>
}

export interface AcquireOptions {
  /** Aborts the wait for the lock. Has no effect once the lock is acquired. */
  readonly signal?: AbortSignal | undefined
}
