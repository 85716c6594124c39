/** Lets a test in virtual time read a page of `admin` at one moment. */
import { performance } from '../../../lib/shell/time/real-time.js'

const realNow = performance.now.bind(performance)
let reading = 0

/**
 * A report yields to the event loop after a few real milliseconds, and virtual time would pass
 * then. So the real clock stands still meanwhile.
 */
export async function inOneSlice<T>(read: () => T | Promise<T>): Promise<T> {
  const startedAt = performance.now()
  performance.now = () => startedAt
  reading += 1
  try {
    return await read()
  } finally {
    reading -= 1
    if (reading === 0) performance.now = realNow
  }
}
