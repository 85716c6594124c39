/** Tells whether a command can start the stopped ensemble of a directory, and with which size. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { checkComplete, sizeOf } from '../../shell/directory/ensemble-file.js'

/**
 * Returns the number of voters; `undefined` unless the directory is shared and has the first
 * voter's database. Writes nothing.
 *
 * @throws ZooKeeperError `DAMAGED` if a restore or a recovery in the directory has not finished.
 */
export function storedSizeOf(dir: string): number | undefined {
  checkComplete(dir)
  return existsSync(join(dir, '1.db')) ? sizeOf(dir) : undefined
}
