/**
 * Gives each applied choice of a multi a fencing token of its own (`Parts` in protocol/request.ts).
 *
 * The token of any other ephemeral is its czxid, except that a queue's worker has none. So that all
 * tokens are unique and grow in the order of the log, a choice gets a zxid that comes after the
 * last token, and not after its own txn. Txns without a token leave such zxids spare: a backlog of
 * n jobs leaves those of its n puts. If too few are spare, the leader first proposes empty txns,
 * because the log has no gaps.
 */
import type { Parts, Request } from '../../protocol/request.js'
import { isWorkerPath } from '../../protocol/workers-path.js'
import type { Zxid } from '../../protocol/zxid.js'
import type { OperationTxn, Txn, TxnBody } from '../../tree/txn.js'

export class Tokens {
  /** The greatest token so far. */
  #last: Zxid

  /** @param first The zxid of this leader's first txn. Earlier ones may be tokens already. */
  constructor(first: Zxid) {
    this.#last = first - 1
  }

  /** The token of the next choice. */
  get next(): Zxid {
    return this.#last + 1
  }

  /**
   * True if the request cannot have the txn `zxid`, because its choices need more zxids.
   *
   * @param paddingTxns The number of txns that were already proposed for this request.
   */
  needsPadding(request: Request, zxid: Zxid, paddingTxns: number): boolean {
    const parts = partsOf(request)
    if (parts === undefined) return false
    const { sizes, firstChoice, wanted, writesTokens } = parts
    const spare = writesTokens === true ? zxid - this.#last : paddingTxns + 1
    return spare < Math.min(wanted, sizes.length - firstChoice)
  }

  /** @param request The request that the txn was made for, if any. */
  proposed(zxid: Zxid, { body }: Txn, request: Request | undefined): void {
    const ephemerals = ephemeralsOf(body)
    if (ephemerals === 0) return
    const areWritten = request !== undefined && partsOf(request)?.writesTokens === true
    this.#last = areWritten ? Math.min(this.#last + ephemerals, zxid) : zxid
  }
}

function partsOf(request: Request): Parts | undefined {
  return request.kind === 'request' && request.body.kind === 'multi'
    ? request.body.parts
    : undefined
}

/** Counts the new ephemerals that have a token. */
function ephemeralsOf(body: TxnBody | OperationTxn): number {
  if (body.kind === 'create') return Number(body.owner !== 0 && !isWorkerPath(body.path))
  if (body.kind !== 'multi') return 0
  let count = 0
  for (const operation of body.operations) count += ephemeralsOf(operation)
  return count
}
