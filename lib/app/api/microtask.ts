/**
 * The original `queueMicrotask`, saved at import. Sessions must keep working when an application's
 * tests replace the global. If the fake timers of Jest, Vitest or Sinon have replaced it already, a
 * promise does the work.
 */
export const microtask: (run: () => void) => void =
  'clock' in queueMicrotask ? (run) => void Promise.resolve().then(run) : queueMicrotask

const nextTick = hasFakeTicks() ? undefined : process.nextTick.bind(process)

/**
 * True if other callbacks of `process.nextTick` can run right before one of `afterMicrotasks`. The
 * promises that those settle have not reached their callers then.
 */
export const SHARES_TICK: boolean = nextTick !== undefined

/** Counts the callbacks of `afterMicrotasks`. Virtual time must stand still until they cease. */
export const afterMicrotasksRuns: { count: number } = { count: 0 }

/**
 * Calls `run` when no microtask is left, so that each settled promise has reached its caller
 * through any number of `await`s. That is before the next timer or I/O, unless fake timers had
 * replaced `process.nextTick` at import.
 */
export function afterMicrotasks(
  clock: { afterTurn(run: () => void): void },
  run: () => void,
): void {
  if (nextTick === undefined) return clock.afterTurn(run)
  const counted = (): void => {
    afterMicrotasksRuns.count += 1
    run()
  }
  void Promise.resolve(counted).then(nextTick)
}

/** True while fake timers replace `process.nextTick`, on which Node's sockets depend too. */
export function hasFakeTicks(): boolean {
  // oxlint-disable-next-line typescript/unbound-method -- only inspected
  return 'clock' in process.nextTick
}
