/** The sizes of the state, and of requests and txns without encoding them. */
import type { Operation, Request, RequestBody } from '../protocol/request.js'
import { bytesOfAcl } from './access.js'
import type { OperationTxn, Txn, TxnBody } from './txn.js'

/** Approximate bytes of a request or txn besides its operations, in memory and in messages. */
const ENVELOPE_BYTES = 64
/** Approximate bytes that an operation or an item of a list takes besides its strings and data. */
const ITEM_BYTES = 16

/** Approximate memory of a znode or session besides its path and data. */
export const ZNODE_BYTES = 600

export interface StateSize {
  /** Approximate memory of one copy of the state. */
  readonly bytes: number
  /** The part of `bytes` that is data of znodes. It lies outside the JavaScript heap. */
  readonly dataBytes: number
}

/** Returns the greatest allowed `bytes` for a state with this share of data. */
export type StateLimit = (size: StateSize) => number

/**
 * Length of the paths, plus bytes of the data and ACLs. The limits for requests apply to this
 * number.
 */
export function payloadBytes(body: RequestBody | TxnBody | Operation | OperationTxn): number {
  if (body.kind === 'multi') return sum<Operation | OperationTxn>(body.operations, payloadBytes)
  const path = 'path' in body ? body.path.length : 0
  const data = 'data' in body ? (body.data?.length ?? 0) : 0
  return path + data + ('acl' in body && body.acl !== undefined ? bytesOfAcl(body.acl) : 0)
}

/**
 * Approximate size of a txn in bytes, for flow control and the size of the log. Correctness never
 * depends on it.
 */
export function sizeOfTxn(txn: Txn): number {
  return txn.approximateBytes ?? ENVELOPE_BYTES + sizeOfBody(txn.body)
}

/** Approximate bytes, like `sizeOfTxn`. */
export function sizeOfRequest(request: Request): number {
  if (request.kind === 'createSession') return ENVELOPE_BYTES
  const { body, auth = [] } = request
  return ENVELOPE_BYTES + sum(auth, ({ id }) => ITEM_BYTES + id.length) + sizeOfBody(body)
}

function sizeOfBody(body: RequestBody | TxnBody): number {
  if ('path' in body) return ITEM_BYTES + payloadBytes(body)
  if ('paths' in body) return sum(body.paths, (path) => ITEM_BYTES + path.length)
  if (body.kind === 'register') return 3 * ENVELOPE_BYTES + sum(body.closed, sizeOfBody)
  return payloadBytes(body) + (body.kind === 'multi' ? 2 * ITEM_BYTES * body.operations.length : 0)
}

function sum<T>(items: readonly T[], sizeOf: (item: T) => number): number {
  let total = 0
  for (const item of items) total += sizeOf(item)
  return total
}
