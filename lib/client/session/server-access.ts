/**
 * The `TreeAccess` of a client: the reads and writes of recipes that work differently without a
 * local tree. Each read asks the server, because caching the znode in a mirror would cost a watch,
 * and a read after each write of another process.
 */
import { codeOf } from '../../core/base/kind.js'
import type { ErrorCode } from '../../core/protocol/error-code.js'
import type { OperationResult } from '../../core/protocol/request.js'
import type { AnySessionId, Stat } from '../../core/protocol/stat.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { attempt } from '../../app/api/deferred.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import { resultsFrom } from '../../app/api/outcome.js'
import { unlessGone } from '../../app/api/refusal.js'
import { multiBody } from '../../app/api/request-body.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { isThere } from '../../app/session/local-reads.js'
import type {
  Listing,
  PartialStat,
  StatReader,
  TreeAccess,
  Znode,
  ZnodeWatch,
} from '../../app/session/calls/tree-access.js'
import { BulkStatReader } from './stat-reader.js'

export class ServerAccess implements TreeAccess {
  readonly stateBytes: undefined = undefined
  readonly #session: Coordinator

  constructor(session: Coordinator) {
    this.#session = session
  }

  async fetchStat(path: string): Promise<Stat<AnySessionId> | null> {
    return this.#session.patient.exists(path)
  }

  async fetchZnode(path: string, signal?: AbortSignal): Promise<Znode | undefined> {
    return this.#session.patient.getData(path, { signal }).catch(unlessGone)
  }

  withZnode<T>(
    path: string,
    signal: AbortSignal | undefined,
    write: (found: Znode | undefined) => Promise<T>,
  ): Promise<T> {
    return this.fetchZnode(path, signal).then(write)
  }

  async fetchChildren(path: string, signal?: AbortSignal): Promise<readonly string[]> {
    const found = await this.#session.patient.getChildren(path, { signal }).catch(unlessGone)
    return found?.children ?? []
  }

  async fetchTexts(
    paths: readonly string[],
    signal?: AbortSignal,
  ): Promise<(Znode<string> | undefined)[]> {
    const reads = paths.map((path) => op.getData(path, { encoding: 'utf8' }))
    const results = await this.#session.patient.multiRead(reads, { signal })
    return results.map((result, index) =>
      result.kind === 'error' ? unlessMissing(result.code, paths[index]) : result,
    )
  }

  /**
   * If the answer is too large for one message, each znode is listed at a moment of its own, in the
   * given order.
   */
  async list(paths: readonly string[]): Promise<Listing[]> {
    const reads = paths.map((path) => op.getChildren(path))
    const results = await this.#session.patient.multiRead(reads).catch((error: unknown) => {
      if (codeOf(error) !== 'BAD_ARGUMENTS') throw error
    })
    if (results === undefined) return Promise.all(paths.map((path) => this.fetchChildren(path)))
    return results.map((result, index) =>
      result.kind === 'error' ? (unlessMissing(result.code, paths[index]) ?? []) : result.children,
    )
  }

  withStat(path: string, use: (stat: PartialStat | undefined) => void): Promise<void> {
    return this.#session.patient.exists(path).then((stat) => use(stat ?? undefined))
  }

  bulkReader(): StatReader {
    return new BulkStatReader(this.#session)
  }

  /** The znode counts as existing until its mirror is loaded. The mirror's watch is persistent. */
  watchZnode(path: string, czxid: number, listener: () => void): ZnodeWatch {
    const session = this.#session
    const mirror = session.mirror(path, 'znode', { onEvent: listener, onState: listener })
    // The copy of the znode is gone after `stop`, so its last state is kept.
    let wasThere: boolean | undefined
    return {
      get isThere() {
        return wasThere ?? isThere(session, path, czxid)
      },
      renew() {},
      stop() {
        wasThere = this.isThere
        mirror.release()
      },
    }
  }

  rewrite(ops: readonly Op[], signal?: AbortSignal): Promise<OperationResult<AnySessionId>[]> {
    const { scope } = this.#session.patient
    return attempt(() => {
      const body = { ...multiBody(scope, ops), isRewrite: true }
      return scope.submit(body, signal, resultsFrom<AnySessionId>(scope))
    })
  }

  isAnswerLost(error: unknown): boolean {
    return codeOf(error) === 'OUTCOME_UNKNOWN'
  }
}

function unlessMissing(code: ErrorCode, path: string | undefined): undefined {
  if (code === 'NO_NODE') return undefined
  throw new ZooKeeperError(code, `cannot read ${path}: ${code}`, { path })
}
