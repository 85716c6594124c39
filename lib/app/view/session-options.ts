/** Checks the options of a session that a View opens. */
import { timeBudgetOf } from '../../core/base/time-budget.js'
import type { FailoverSettings } from '../../core/base/time-budget.js'
import { checkBoolean, checkDuration, checkOptions, checkSignal } from '../api/arguments.js'
import { grantedTimeoutMs } from '../api/lease.js'
import type { SessionOptions } from '../session/calls/origin.js'

/**
 * Returns the session's timeout.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid.
 */
export function checkSessionOptions(
  options: SessionOptions | undefined,
  failover: FailoverSettings,
): number {
  checkOptions(options, { timeout: true, resume: true, signal: true })
  checkBoolean('resume', options?.resume)
  checkSignal(options?.signal)
  const asked = options?.timeout ?? timeBudgetOf(failover.electionTimeoutMs).sessionTimeoutMs
  checkDuration('timeout', asked, 1, Number.MAX_SAFE_INTEGER)
  return grantedTimeoutMs(asked)
}
