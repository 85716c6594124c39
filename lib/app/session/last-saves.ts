/**
 * The running replicas of this thread that have an archive and have had a leader. Another process
 * may have left the last save to one of them, even if its `open` has not resolved yet.
 */

/** `Symbol.for` returns the same symbol in each copy of the package. */
const LAST_SAVES: unique symbol = Symbol.for('vivarium.lastSaves')

interface Saving {
  saveBeforeExit(): Promise<void>
}

export function replicasToSave(): Set<Saving> {
  const all = (globalThis as { [LAST_SAVES]?: Set<Saving> })[LAST_SAVES] ?? new Set()
  // The program may have frozen the global object.
  Reflect.set(globalThis, LAST_SAVES, all)
  return all
}
