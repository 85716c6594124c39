/**
 * Sets the exit code after a failure of the replica or the client. It then no longer keeps the
 * process running, and a process manager would take the code 0 for finished work.
 */
import { explain } from '../../core/base/explanation.js'
import { warn } from '../api/warning.js'
import type { Coordinator } from './coordinator.js'

/** The first failure at each place, until a new session there replaces the failed ones. */
const failures = new Map<string, Error | undefined>()

/** @param place The directory of the replica, or the servers of the client. */
export function watchForFailure(session: Coordinator, place: string): void {
  failures.delete(place)
  const onState = (): void => {
    if (session.state !== 'failed') return
    session.off('state', onState)
    if (!failures.has(place)) failures.set(place, session.endReason)
    // `process.exit` emits only `exit`, which is too late for the warning.
    for (const event of ['beforeExit', 'exit'] as const)
      process.off(event, onEnd).once(event, onEnd)
  }
  session.on('state', onState)
}

function onEnd(): void {
  const [failure] = failures.values()
  if (failure === undefined || process.exitCode !== undefined) return
  process.exitCode = 1
  warn(`this process ends with code 1: ${explain(failure)}`)
}
