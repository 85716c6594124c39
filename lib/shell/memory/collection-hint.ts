/** Asks V8 for a garbage collection without any flag. The hint does no harm if V8 ignores it. */
import { ignore } from '../logging/ignored-errors.js'
import { free } from './free.js'

/** V8 begins to mark the whole heap when new buffers reach this size. */
const PRESSURE_BYTES = 65 * 1024 * 1024

/**
 * Allocates a large buffer and frees it at once, which makes V8 start a full collection. The
 * buffer's pages are never touched, so it takes no memory. The collection is incremental, so the
 * thread keeps working.
 */
export function askForCollection(): void {
  try {
    const large = new ArrayBuffer(PRESSURE_BYTES)
    // V8 checks the size of the new buffers only at the next allocation of one.
    free(new ArrayBuffer(1024))
    free(large)
  } catch (error) {
    // The process is at its limit of address space.
    ignore(error, 'ask for a garbage collection', 'RangeError')
  }
}
