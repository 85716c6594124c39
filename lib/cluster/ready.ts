/** With `ready`, a program that does not listen on a port can report that it is ready. */
import { channel } from 'node:diagnostics_channel'

const readyChannel = channel('vivarium:ready')

/**
 * Tells {@link startWorkers} that this worker is ready, so that a rolling restart can continue with
 * the next worker. Call it in the worker's main thread. In other processes it does nothing.
 *
 * A program that listens on a port need not call it. A restart waits for this call only if earlier
 * processes have called it or have listened on a port. So a new version of the program that no
 * longer listens must call it.
 */
export function ready(): void {
  readyChannel.publish(undefined)
}
