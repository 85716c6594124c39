/**
 * The sessions that `open` and `join` have returned in this thread, so that a shutdown of the
 * process can drain them all.
 */
import type { Coordinator } from './coordinator.js'

/** `Symbol.for` returns the same symbol in each copy of the package. */
const SESSIONS: unique symbol = Symbol.for('vivarium.openSessions')

/**
 * Ended sessions are removed whenever the thread's set has doubled, so that the amortized cost of a
 * `join` is constant.
 */
let pruneAtSize = 0

function references(): Set<WeakRef<Coordinator>> {
  const global = globalThis as { [SESSIONS]?: Set<WeakRef<Coordinator>> }
  return (global[SESSIONS] ??= new Set())
}

export function addOpenSession(session: Coordinator): void {
  const all = references()
  if (all.size >= pruneAtSize) {
    for (const reference of all) if (!isOpen(reference.deref())) all.delete(reference)
    pruneAtSize = 2 * all.size
  }
  session.jobs.owner = session
  all.add(new WeakRef(session))
}

export function openSessions(): Coordinator[] {
  return [...references()].map((reference) => reference.deref()).filter(isOpen)
}

function isOpen(session: Coordinator | undefined): session is Coordinator {
  return session !== undefined && session.state !== 'closed' && session.state !== 'failed'
}
