/** Offers `ignore` to the layers that may not import the shell, with the errors of sessions. */
import type { ErrorName } from '../../shell/logging/ignored-errors.js'

export {
  HOST_FAULTS,
  UNREADABLE,
  handledElsewhere,
  ignore,
  ignoring,
  isOneOf,
} from '../../shell/logging/ignored-errors.js'
export type { Expected } from '../../shell/logging/ignored-errors.js'

/** The errors of each call of a session that has ended. */
export const SESSION_ENDED: readonly ErrorName[] = [
  'SESSION_EXPIRED',
  'SESSION_CLOSED',
  'SESSION_MOVED',
  'REPLICA_FAILED',
]

/** The errors of a request without a result: its session has ended, or its connection was lost. */
export const INTERRUPTED: readonly ErrorName[] = [
  ...SESSION_ENDED,
  'CONNECTION_LOSS',
  'OUTCOME_UNKNOWN',
]

/** The errors of a read of a znode that may be gone, or hidden from the session. */
export const READ_REFUSED: readonly ErrorName[] = [...INTERRUPTED, 'NO_NODE', 'NO_AUTH']
