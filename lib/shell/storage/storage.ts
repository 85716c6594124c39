/**
 * The interface of a replica's durable storage: epochs, the log, snapshots. sqlite-storage.ts
 * implements it, and test/parts/storage has an implementation in memory, with one conformance suite
 * for both.
 *
 * Everything but `writeInBackground` is synchronous: it runs in the replica's thread, which then
 * waits for the disk.
 */
import type { Zxid } from '../../core/protocol/zxid.js'
import type { Write } from '../../core/replica/effect.js'
import type { Recovered } from '../../core/replica/load.js'
import type { StorageError } from './storage-error.js'

/** The identity of a database. Databases with another identity are refused. */
export interface StorageIdentity {
  readonly replicaId: number
  /** Ids of all voters, ascending. */
  readonly voterIds: readonly number[]
  /**
   * True if the ensemble's voters have changed, so that the database may store other ids than
   * `voterIds`.
   */
  readonly haveVotersChanged?: boolean | undefined
  /**
   * True if `voterIds` comes from the option `peers`, which does not show whether the voters have
   * changed.
   */
  readonly isListed?: boolean | undefined
  /** True if a shared directory had recorded `voterIds` before this start. */
  readonly isRecorded?: boolean | undefined
  /** Recorded as damage if the database is missing and must be created. */
  readonly loss?: string | undefined
}

export interface Storage {
  /**
   * Locks the replica's files, checks all data, and durably increases the incarnation. Can be
   * called once.
   *
   * @param treeZxid For a warm start, which reuses another replica's tree at this zxid. The result
   *   may then lack entries, and must be passed to `warmStartOf`.
   * @throws StorageError if the files are locked or unusable, or the disk fails. The storage is
   *   closed then.
   */
  open(treeZxid?: Zxid): Recovered
  /**
   * Executes the writes in order, as one transaction that is on the disk when this returns.
   *
   * @throws StorageError if the transaction fails. Every later write throws the same error, because
   *   after a failed fsync the next one may succeed without having written anything.
   */
  write(writes: readonly Write[]): void
  /**
   * Like `write`, but the thread does not wait for the fsync. The transaction is on the disk when
   * the promise resolves. Until then, the only allowed calls are a last `write` and `close`, after
   * which the promise means nothing. The transaction also does one step of `maintain`'s deletions.
   *
   * @returns `undefined` if nothing was written, because this transaction needs `write`.
   * @throws StorageError like `write`. The promise rejects in the same way.
   */
  writeInBackground?(writes: readonly Write[]): Promise<void> | undefined
  /** Size of the database, including log and snapshots; 0 while it is not open. */
  readonly bytes: number
  /**
   * The first error of `open`, `write` or `maintain`, if any. Every later write throws it again.
   */
  readonly failed: StorageError | undefined
  /**
   * Does housekeeping in small steps until `budgetMs` have passed: moves the write-ahead log into
   * the database, and deletes old snapshots and the trimmed part of the log. Returns true if more
   * remains.
   *
   * @throws StorageError like `write`.
   */
  maintain(budgetMs: number): boolean
  /**
   * Closes the database and releases its lock. Never throws. Written data is safe with or without
   * this call.
   */
  close(): void
}
