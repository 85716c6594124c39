/**
 * Sets the exit code after a failure of the replica or the client. It then no longer keeps the
 * process running, and a process manager would take the code 0 for finished work.
 */
import { explain } from '../../core/base/explanation.js'
import { warn } from '../api/warning.js'
import type { Coordinator } from './coordinator.js'

/** The first failure since the last `join` or `connect`, which replaces earlier sessions. */
let failure: Error | undefined

export function watchForFailure(session: Coordinator): void {
  failure = undefined
  const onState = (): void => {
    if (session.state !== 'failed') return
    session.off('state', onState)
    failure ??= session.endReason
    // `process.exit` emits only `exit`, which is too late for the warning.
    for (const event of ['beforeExit', 'exit'] as const)
      process.off(event, onEnd).once(event, onEnd)
  }
  session.on('state', onState)
}

function onEnd(): void {
  if (failure === undefined || process.exitCode !== undefined) return
  process.exitCode = 1
  warn(`this process ends with code 1: ${explain(failure)}`)
}
