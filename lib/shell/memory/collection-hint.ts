/** Asks V8 for a garbage collection without any flag. The hint does no harm if V8 ignores it. */
import { free } from './free.js'

const MIB = 1024 * 1024
/** V8 collects the young generation when new buffers reach the first size, and begins to mark the whole heap at the second. */
const PRESSURE_BYTES = { young: 33 * MIB, full: 65 * MIB }

/**
 * Lets V8 see a large buffer for a moment. Its pages are never touched, so it takes no memory. A full collection runs in
 * small steps, beside the thread's work.
 */
export function askForCollection(kind: 'young' | 'full'): void {
  try {
    const large = new ArrayBuffer(PRESSURE_BYTES[kind])
    // V8 looks at the new buffers when it makes the next one.
    free(new ArrayBuffer(1024))
    free(large)
  } catch {
    // The process is at its limit of address space.
  }
}
