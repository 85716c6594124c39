/**
 * The operations that a replica and a client carry out differently, so that a recipe needs only one
 * algorithm for both. A replica answers from the tree in its memory (replica-access.ts). A client
 * asks its server (lib/client/session/server-access.ts). Paths are relative to the namespace of the
 * session object, and requests wait instead of rejecting with `OVERLOADED`.
 */
import type { OperationResult } from '../../../core/protocol/request.js'
import type { AnySessionId, Stat } from '../../../core/protocol/stat.js'
import type { Op } from '../../api/op.js'

export interface Znode<Data = Buffer> {
  readonly data: Data
  readonly stat: Stat<AnySessionId>
}

/**
 * The fields of a stat that a replica can read without allocating a stat. Do not keep the object:
 * later txns change it.
 */
export type PartialStat = Readonly<
  Pick<Stat, 'czxid' | 'ctime' | 'mtime' | 'version' | 'dataLength'>
>

/** The names of a znode's children. */
export interface Listing extends Iterable<string> {
  readonly length: number
}

export interface StatReader {
  /**
   * Calls `use` with the znode's partial stat, or with `undefined` if the znode does not exist. A
   * replica does so before it returns, and treats a znode that the session may not read as missing.
   * A client rejects with `NO_AUTH` for such a znode.
   */
  withStat(path: string, use: (stat: PartialStat | undefined) => void): Promise<void> | void
}

/**
 * Watches one znode until it is deleted. A znode that is created later at the same path counts as a
 * different znode.
 */
export interface ZnodeWatch {
  /** False only if the znode is known to be gone. Can also be read after `stop`. */
  readonly isThere: boolean
  /**
   * Sets the watch for the next change. Call it once at the start, and again after each call of the
   * listener.
   */
  renew(): void
  stop(): void
}

export interface TreeAccess extends StatReader {
  /** The size of the state; `undefined` on a client. */
  readonly stateBytes: number | undefined

  /** Resolves with `null` if the znode does not exist. */
  fetchStat(path: string): Promise<Stat<AnySessionId> | null>

  /** Resolves with `undefined` if the znode does not exist. */
  fetchZnode(path: string, signal?: AbortSignal): Promise<Znode | undefined>

  /**
   * Calls `write` with the result of `fetchZnode`. A replica does that before it returns, so the
   * write keeps its place among the requests of the session.
   */
  withZnode<T>(
    path: string,
    signal: AbortSignal | undefined,
    write: (found: Znode | undefined) => Promise<T>,
  ): Promise<T>

  /** Resolves with no names if the znode does not exist. */
  fetchChildren(path: string, signal?: AbortSignal): Promise<readonly string[]>

  /** Reads small znodes at one moment. The result is `undefined` for each that does not exist. */
  fetchTexts(paths: readonly string[], signal?: AbortSignal): Promise<(Znode<string> | undefined)[]>

  /**
   * Lists the children of several znodes at one moment. The listing of a missing znode is empty.
   */
  list(paths: readonly string[]): Listing[] | Promise<Listing[]>

  /** Returns a reader for one loop over many znodes. On a client its reads can share requests. */
  bulkReader(): StatReader

  /** @param listener Called when `isThere` may have changed. */
  watchZnode(path: string, czxid: number, listener: () => void): ZnodeWatch

  /**
   * Sends a multi that moves or rewrites stored data. It may exceed a gateway's limit on requests.
   */
  rewrite(ops: readonly Op[], signal?: AbortSignal): Promise<OperationResult<AnySessionId>[]>

  /** True if a write has failed with that error because a broken connection has lost its answer. */
  isAnswerLost(error: unknown): boolean
}
