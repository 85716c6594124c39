/**
 * The error codes of refused changes of the voters. A refusal is a txn, and the log has no codes
 * of its own for them. It contains another code instead, with which a voter change never fails for
 * any other reason. So `refusalOf` can map it back.
 */
import type { ErrorCode, TxnErrorCode } from './error-code.js'

type Renamed = 'NEW_CONFIG_NO_QUORUM' | 'RECONFIG_DISABLED' | 'RECONFIG_IN_PROGRESS'

const LOGGED: ReadonlyMap<ErrorCode, TxnErrorCode> = new Map([
  ['NEW_CONFIG_NO_QUORUM', 'NO_NODE'],
  ['RECONFIG_DISABLED', 'NODE_EXISTS'],
  ['RECONFIG_IN_PROGRESS', 'NOT_EMPTY'],
])
const REFUSALS: ReadonlyMap<TxnErrorCode, ErrorCode> = new Map(
  [...LOGGED].map(([refusal, logged]) => [logged, refusal]),
)

export type ChangeRefusal =
  | Renamed
  | Extract<TxnErrorCode, 'BAD_ARGUMENTS' | 'BAD_VERSION' | 'NO_AUTH'>

export function loggedCodeOf(refusal: ChangeRefusal): TxnErrorCode {
  return LOGGED.get(refusal) ?? (refusal as TxnErrorCode)
}

/**
 * Converts the code that the log stores for a refused voter change to the code that the caller
 * gets.
 */
export function refusalOf(logged: TxnErrorCode): ErrorCode {
  return REFUSALS.get(logged) ?? logged
}
