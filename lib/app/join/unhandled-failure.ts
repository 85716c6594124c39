/**
 * Sets the exit code after a failure of the replica. A failed replica no longer keeps the process
 * running, and a process manager would take the code 0 for finished work.
 */
import { explain } from '../../core/base/explanation.js'
import { warn } from '../api/warning.js'
import type { Session } from '../session/session.js'
import type { OpenReplica } from './replica-handle.js'

/** The sessions that have failed since this thread's last `join`, which replaces earlier ones. */
let failed: Session[] = []

export function watchForFailure(session: Session): void {
  failed = []
  const onState = (): void => {
    if (session.state !== 'failed') return
    session.off('state', onState)
    failed.push(session)
    process.off('beforeExit', onIdle).once('beforeExit', onIdle)
  }
  session.on('state', onState)
}

function onIdle(): void {
  const [first] = failed
  if (first === undefined || process.exitCode !== undefined || failed.some(isClosed)) return
  process.exitCode = 1
  warn(`this process ends with code 1: ${explain(first.endReason)}`)
}

/** A program that closes its session has chosen to end. */
function isClosed({ replica, scope }: Session): boolean {
  return scope.target.closing !== undefined || (replica as OpenReplica).isClosed
}
