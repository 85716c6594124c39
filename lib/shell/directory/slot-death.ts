/**
 * Proves that the process of a replica in this directory has exited, on a system without /proc
 * (promises P7 and P8 in docs/reference/promises.md). All of these must hold:
 *
 * - The slot's pid file names this incarnation (one start of the replica) and the inode of this
 *   lock file. So the process ran here, and not on another machine or in a directory of which this
 *   one is a copy.
 * - The kernel knows no such pid. A free lock alone is not enough: the replica's thread can die of
 *   a full heap, while the application still trusts its lease.
 * - The lock is free, and nothing answers on the slot's socket.
 * - On Linux, the process has left its liveness socket behind (liveness-socket.ts). There the pid
 *   may belong to another pid namespace, which only /proc would show.
 */
import { join } from 'node:path'
import { isLocked } from '../storage/slot-lock.js'
import { HAS_PROC } from '../platform/system.js'
import { UNREADABLE, ignore } from '../logging/ignored-errors.js'
import { isLivenessSocketStale } from './liveness-socket.js'
import { isAnswered } from './probe.js'
import { querySocketNameOf } from './query-message.js'
import { SharedDirectory } from './shared-directory.js'
import { isHolderGone } from './slot-holder.js'
import { lockPathOf } from './slots.js'

/**
 * True only if the process has certainly exited. Never rejects.
 *
 * @param isLocal True if the members are linked by Unix sockets. They are then on one machine, even
 *   if its name changes.
 */
export async function hasDied(
  dir: string,
  replica: number,
  incarnationKey: number,
  isLocal: boolean = false,
): Promise<boolean> {
  try {
    const lockPath = lockPathOf(dir, replica)
    if (!isHolderGone({ lockPath }, incarnationKey, isLocal) || isLocked(lockPath)) return false
    const directory = new SharedDirectory(dir)
    return await isSilent(directory, replica).finally(() => directory.close())
  } catch (error) {
    // A file that cannot be read proves nothing.
    ignore(error, 'check the holder of a slot', UNREADABLE, 'STORAGE')
    return false
  }
}

async function isSilent(directory: SharedDirectory, replica: number): Promise<boolean> {
  const socket = join(directory.shortName, querySocketNameOf(replica))
  if (await isAnswered(`unix:${socket}`)) return false
  return !HAS_PROC || isLivenessSocketStale(directory, replica)
}
