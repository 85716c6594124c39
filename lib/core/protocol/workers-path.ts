/**
 * The ephemerals that only tell operators which workers a queue has. They are no locks, so a
 * client writes no txns to prove their lease.
 */
import { parentOf } from './path.js'

/** Has a child for each queue, named by its escaped path. A tree does not start with this znode. */
export const WORKERS_PATH = '/zookeeper/workers'

const PREFIX = `${WORKERS_PATH}/%2F`

/** @param path A path of the whole tree. */
export function isWorkerPath(path: string): boolean {
  return path.startsWith(PREFIX) && parentOf(parentOf(path)) === WORKERS_PATH
}
