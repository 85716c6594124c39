/**
 * Runs a recipe's long loop in slices, and yields to the event loop between them, so that the
 * thread is not blocked. Unlike `inSlices` in admin/slices.ts, this function runs the visits of a
 * slice concurrently, so that a client's reads overlap. It also uses the session's clock, which is
 * virtual in simulations.
 */
import { handled } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/** The number of values between two readings of the clock. */
export const SLICE_SIZE = 1000
/**
 * The target duration of a slice. Each slice waits for a whole tick of a busy event loop, so
 * shorter ones would make a loop take seconds.
 */
const SLICE_MS = 10

export interface Pacing {
  /**
   * After the first slice, this many further slices may have pending promises at once. That hides
   * the round trips of a client's reads.
   */
  readonly slicesAhead?: number
  /**
   * Called between two slices. If it returns a promise, the next slice waits for that instead of
   * for the next tick.
   */
  readonly pause?: (() => Promise<unknown> | undefined) | undefined
}

/**
 * Visits the first slice before it returns. The event loop runs between two slices.
 *
 * @param visit The next slice waits for the promises that it returns.
 */
export async function inSlices<T>(
  { clock }: Coordinator,
  values: Iterable<T>,
  visit: (value: T) => Promise<unknown> | void,
  { slicesAhead = 0, pause }: Pacing = {},
): Promise<void> {
  const pending: Promise<unknown>[] = []
  const open: Promise<unknown>[] = []
  let [count, ahead, begunAt] = [0, 0, clock.mono()]
  for (const value of values) {
    const visiting = visit(value)
    if (visiting !== undefined) pending.push(visiting)
    count += 1
    if (count % SLICE_SIZE > 0) continue
    const tookMs = clock.mono() - begunAt
    // A virtual clock does not advance here. So `tookMs` of 0 ends the slice, and simulations
    // exercise slicing too.
    if (pending.length < SLICE_SIZE / 2 && tookMs > 0 && tookMs < SLICE_MS) continue
    if (pending.length > 0 && open.push(handled(Promise.all(pending.splice(0)))) > ahead) {
      await open.shift()
      ahead = slicesAhead
    }
    await (pause?.() ?? new Promise<void>((resolve) => clock.afterTurn(resolve)))
    begunAt = clock.mono()
  }
  if (open.length + pending.length > 0) await Promise.all([...open, ...pending])
}
