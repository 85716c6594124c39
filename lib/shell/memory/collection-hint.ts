/** Asks V8 for a garbage collection without any flag. The hint does no harm if V8 ignores it. */
import { free } from './free.js'

/** V8 begins to mark the whole heap when new buffers reach this size. */
const PRESSURE_BYTES = 65 * 1024 * 1024

/**
 * Lets V8 see a large buffer for a moment. Its pages are never touched, so it takes no memory. A full collection runs in
 * small steps, beside the thread's work.
 */
export function askForCollection(): void {
  try {
    const large = new ArrayBuffer(PRESSURE_BYTES)
    // V8 looks at the new buffers when it makes the next one.
    free(new ArrayBuffer(1024))
    free(large)
  } catch {
    // The process is at its limit of address space.
  }
}
