/** Tells whether a command can start the stopped ensemble of a directory, and with which size. */
import { join } from 'node:path'
import { checkComplete, sizeOf } from '../../shell/directory/ensemble-file.js'
import { exists } from '../../shell/platform/presence.js'

/**
 * Returns the number of voters; `undefined` unless the directory is shared and has the first
 * voter's database. Writes nothing.
 *
 * @throws ZooKeeperError `DAMAGED` if a restore or a recovery in the directory has not finished.
 */
export function storedSizeOf(dir: string): number | undefined {
  checkComplete(dir)
  return exists(join(dir, '1.db')) ? sizeOf(dir) : undefined
}
