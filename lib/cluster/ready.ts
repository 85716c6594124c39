/** With `ready`, a program that does not listen on a port can report that it is ready. */
import { channel } from 'node:diagnostics_channel'

const readyChannel = channel('vivarium:ready')

/**
 * Tells {@link startWorkers} that this worker is ready, so that a rolling restart can continue with
 * the next worker. Call it in the worker's main thread. In other processes it does nothing.
 *
 * A process that listens on its ports is ready without this call, unless it runs under
 * `vivarium start --wait-ready`. A restart waits for a port or for this call only if earlier
 * processes have listened or called it. So a new version that no longer listens must call it.
 */
export function ready(): void {
  readyChannel.publish(undefined)
}
