/**
 * Sets the exit code after a failure of the replica that the program has not handled. A failed replica no longer keeps the
 * process running, and a process manager would take the code 0 for finished work.
 */
import { explain } from '../../core/base/explanation.js'
import { warn } from '../api/warning.js'
import type { Session } from '../session/session.js'
import type { OpenReplica } from './replica-handle.js'

/** The sessions that have failed since the last `join`. A program that joins again has handled the earlier failures. */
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
  if (first === undefined || process.exitCode !== undefined || failed.some(isHandled)) return
  process.exitCode = 1
  warn(`this process ends with code 1: ${explain(first.endReason)}`)
}

/** Recipes remove their listeners when a session ends. So a remaining listener belongs to the program. */
function isHandled({ replica, scope: { target } }: Session): boolean {
  const isClosed = target.closing !== undefined || (replica as OpenReplica).isClosed
  return isClosed || target.listeners.has('state')
}
