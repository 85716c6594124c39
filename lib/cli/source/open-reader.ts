/** Chooses the source from which a command reads znodes, and loads only the code for that source. */
import { textOf } from '../command.js'
import type { Given } from '../command.js'
import { usageFailure } from '../failure.js'
import type { Output } from '../output.js'
import { DIRECTORY_MS, waitOf } from '../wait.js'
import type { ZnodeReader } from './znode-reader.js'

/**
 * Opens the server or directory that the options name. Prints a note if it reads the files of a stopped replica whose
 * last txns may not be committed.
 */
export async function openReader(given: Given, output: Output): Promise<ZnodeReader> {
  const dir = textOf(given, 'dir')
  if (dir !== undefined) {
    if (given['connect'] !== undefined || given['auth'] !== undefined) {
      throw usageFailure(
        '--dir excludes --connect and --auth: read from either a directory or a server',
      )
    }
    const { openDirectory } = await import('./directory-reader.js')
    return openDirectory(dir, textOf(given, 'id'), output, waitOf(given, DIRECTORY_MS))
  }
  if (given['id'] !== undefined)
    throw usageFailure('--id is for --dir only: add --dir, or remove --id')
  const { openRemote } = await import('./server.js')
  return openRemote(given)
}
