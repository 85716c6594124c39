/**
 * The original `queueMicrotask`, saved at import. Sessions must keep working when an application's
 * tests replace the global. If the fake timers of Jest, Vitest or Sinon have replaced it already, a
 * promise does the work.
 */
export const microtask: (run: () => void) => void =
  'clock' in queueMicrotask ? (run) => void Promise.resolve().then(run) : queueMicrotask
