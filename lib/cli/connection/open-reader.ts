/**
 * Chooses the source from which a command reads znodes, and loads only the code for that source.
 */
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { usageFailure } from '../failure.js'
import type { Output } from '../output.js'
import { DIRECTORY_TIMEOUT_MS, waitOptionsOf } from '../timeouts.js'
import type { ZnodeReader } from './znode-reader.js'

/**
 * Opens the server or directory that the options name. Prints a note if it reads the files of a
 * stopped replica whose last txns may not be committed.
 */
export async function openReader(flags: Flags, output: Output): Promise<ZnodeReader> {
  const dir = flagValue(flags, 'dir')
  if (dir !== undefined) {
    const { openDirectory } = await import('./directory-reader.js')
    return openDirectory(
      dir,
      flagValue(flags, 'id'),
      output,
      waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS),
    )
  }
  if (flags['id'] !== undefined)
    throw usageFailure('--id is for --dir only: add --dir, or remove --id')
  const { openRemote } = await import('./remote.js')
  return openRemote(flags)
}
