/** With `ready`, a program says that it has started completely. */
import { channel } from 'node:diagnostics_channel'

const readyChannel = channel('vivarium:ready')

/**
 * Tells `vivarium start` or {@link startWorkers} that this worker has started. Call it in the main
 * thread, as the last step of the program's start. Without it, the workers cannot be reloaded. In
 * other processes, and after the first call, it does nothing. pm2's `process.send('ready')` has the
 * same effect.
 *
 * The call reports what the process offers: the addresses on which it listens, its queue workers,
 * schedules, singletons and shards, and the data that it has opened. A `listen` that is under way
 * is awaited, but not the `bind` of a UDP socket. The process must keep all of that, and a reload
 * demands it of the next process. So start what comes and goes, or has another name in each
 * process, after this call.
 */
export function ready(): void {
  readyChannel.publish(undefined)
}
