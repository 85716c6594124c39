/**
 * How the log records a write that was refused because the state is at its limit. A refusal is a
 * txn with the code QUOTA_EXCEEDED, in which the limit takes the place of the number of a multi's
 * operations. A limit is always above that number.
 */
import { assert } from '../base/assert.js'
import { MULTI_OPERATIONS_MAX } from '../base/limits.js'
import type { TxnErrorCode } from './error-code.js'

interface Refusal {
  readonly kind: 'error'
  readonly code: TxnErrorCode
  readonly index?: number | undefined
  readonly count?: number | undefined
}

/** @param index The index of the refused operation in its multi; 0 for any other write. */
export function stateRefusal(limitBytes: number, index: number): Refusal {
  assert(limitBytes > MULTI_OPERATIONS_MAX, 'a limit must not look like a number of operations')
  return { kind: 'error', code: 'QUOTA_EXCEEDED', index, count: Math.floor(limitBytes) }
}

/** The leader's limit in bytes; `undefined` if the write was refused for another reason. */
export function refusingLimitOf({ code, count = 0 }: Refusal): number | undefined {
  return code === 'QUOTA_EXCEEDED' && count > MULTI_OPERATIONS_MAX ? count : undefined
}
