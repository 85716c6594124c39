/**
 * Sets the exit code after a failure of the replica that the program has not handled. A failed
 * replica no longer keeps the process running, and a process manager would take the code 0 for
 * finished work.
 */
import { explain } from '../../core/base/explanation.js'
import { warn } from '../api/warning.js'
import type { Session } from '../session/session.js'
import type { OpenReplica } from './replica-handle.js'

interface Failure {
  readonly session: Session
  /**
   * True if it was delivered to a listener from `once`. The library adds no such listeners, so the
   * program has seen it.
   */
  readonly wasHeardOnce: boolean
}

/**
 * The failures since this thread's last `join`, which decide its exit code. A program that joins
 * again has handled the earlier ones.
 */
let failed: Failure[] = []

export function watchForFailure(session: Session): void {
  failed = []
  const onState = (): void => {
    if (session.state !== 'failed') return
    session.off('state', onState)
    // This listener is the first, so the others are still registered.
    failed.push({ session, wasHeardOnce: session.scope.target.listeners.hasOnce('state') })
    process.off('beforeExit', onIdle).once('beforeExit', onIdle)
  }
  session.on('state', onState)
}

function onIdle(): void {
  const first = failed[0]?.session
  if (first === undefined || process.exitCode !== undefined || failed.some(isHandled)) return
  // A program without background work may have caught the failure as a rejected call, so its exit
  // code is left unchanged.
  if (!failed.some(({ session }) => session.jobs.all.unawaitedWork > 0))
    return warn(`this process ends after a failure: ${explain(first.endReason)}`)
  process.exitCode = 1
  warn(`this process ends with code 1: ${explain(first.endReason)}`)
}

/**
 * Recipes remove their listeners when a session ends. So a remaining listener belongs to the
 * program.
 */
function isHandled({ session, wasHeardOnce }: Failure): boolean {
  const [{ replica }, { target }] = [session, session.scope]
  const isClosed = target.closing !== undefined || (replica as OpenReplica).isClosed
  return isClosed || wasHeardOnce || target.listeners.has('state')
}
