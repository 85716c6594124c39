/**
 * Keeps long loops from blocking the application's event loop. Unlike `inSlices` in
 * recipes/common/slices.ts, this one awaits each visit before it starts the next, and uses the real
 * clock, so it needs no session.
 */
import { performance, setImmediate } from '../shell/time/real-time.js'

const SLICE_MS = 4

/**
 * Visits all items of a long collection in short steps. In between, the application's event loop
 * runs. If the collection is a Map or a Set and items are added meanwhile, they may be visited or
 * not.
 *
 * @param visit If it returns a promise, the next visit waits for that.
 * @param stride The elapsed time is checked once per this many items.
 */
export async function inSlices<T>(
  items: Iterable<T>,
  visit: (item: T) => Promise<void> | void,
  stride: number = 256,
): Promise<void> {
  let count = 0
  let startedAt = performance.now()
  for (const item of items) {
    const visiting = visit(item)
    if (visiting !== undefined) await visiting
    count += 1
    if (count % stride !== 0 || performance.now() - startedAt < SLICE_MS) continue
    await new Promise((resolve) => setImmediate(resolve))
    startedAt = performance.now()
  }
}
