/**
 * The reasons why a session refuses calls. They are data and not errors, so that each call gets an
 * error with its own stack.
 */
import { codeOf, isError } from '../../core/base/kind.js'
import type { ErrorCode } from '../../core/protocol/error-code.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'

export interface Refusal {
  readonly code: ErrorCode
  readonly message: string
  readonly cause?: unknown
}

export const EXPIRED: Refusal = {
  code: 'SESSION_EXPIRED',
  message: 'the session has expired; nextSession() gives the next one',
}

export const MOVED: Refusal = {
  code: 'SESSION_MOVED',
  message: 'another connection has attached the session',
}

export const CLOSED: Refusal = { code: 'SESSION_CLOSED', message: 'the session is closed' }

/** Ends a call that waits for new work, such as `campaign` or `take`. */
export const DRAINED: Refusal = {
  code: 'SESSION_CLOSED',
  message: 'the session is closed by drain()',
}

export const DIVERGED: Refusal = {
  code: 'CONNECTION_LOSS',
  message: 'the state of this replica differs from its leader’s and is being repaired',
}

export const LEADERLESS: Refusal = {
  code: 'CONNECTION_LOSS',
  message: 'no leader: an asynchronous read could be stale (the Sync methods answer from memory)',
}

export const UNKNOWN_SESSION: Refusal = {
  code: 'CONNECTION_LOSS',
  message: 'the session is newer than the state of this replica',
}

export function replicaFailed(cause: unknown): Refusal {
  return { code: 'REPLICA_FAILED', message: 'the replica has stopped for good', cause }
}

export function refusalError(refusal: Refusal): ZooKeeperError {
  return new ZooKeeperError(refusal.code, refusal.message, { cause: refusal.cause })
}

/** @param why The end of the message "the outcome of the request is unknown: …". */
export function outcomeUnknown(why: string, cause?: unknown): ZooKeeperError {
  const timeout = isError(cause) && cause.name === 'TimeoutError' ? `; ${cause.message}` : ''
  const message = `the outcome of the request is unknown: ${why}${timeout}`
  return new ZooKeeperError('OUTCOME_UNKNOWN', message, { cause })
}

/** @param what The resource whose limit is reached, such as 'requests'. */
export function overloaded(what: string): ZooKeeperError {
  return new ZooKeeperError('OVERLOADED', `too many ${what} in flight; nothing was sent`)
}

/** For `catch`: turns the error `NO_NODE` into `undefined`, and throws any other. */
export function unlessGone(error: unknown): undefined {
  if (codeOf(error) !== 'NO_NODE') throw error
  return undefined
}
