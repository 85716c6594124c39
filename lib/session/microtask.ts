/**
 * The original `queueMicrotask`, saved at import. Sessions must keep working when an application's tests replace the
 * global with fake timers.
 */
export const microtask: (run: () => void) => void = queueMicrotask
