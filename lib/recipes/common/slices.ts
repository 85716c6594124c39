/** Keeps a recipe's long loops from blocking the thread. Slices have a fixed size, so that simulations repeat exactly. */
import type { Coordinator } from '../../app/session/coordinator.js'

export const SLICE_SIZE = 1000

/**
 * Visits the first slice before it returns. The event loop runs between two slices.
 *
 * @param visit The next slice waits for the promises that it returns.
 */
export async function inSlices<T>(
  { clock }: Coordinator,
  values: Iterable<T>,
  visit: (value: T) => Promise<unknown> | void,
): Promise<void> {
  const pending: Promise<unknown>[] = []
  let count = 0
  for (const value of values) {
    const visiting = visit(value)
    if (visiting !== undefined) pending.push(visiting)
    count += 1
    if (count % SLICE_SIZE > 0) continue
    await Promise.all(pending.splice(0))
    await new Promise<void>((resolve) => clock.afterTurn(resolve))
  }
  if (pending.length > 0) await Promise.all(pending)
}
