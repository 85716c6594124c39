/** The source from which commands read znodes: a server (`--connect`) or a directory of replicas (`--dir`). */
import type { WireAcl, WireStat } from '../../shell/jute/records.js'
import { textOf } from '../command.js'
import type { Given } from '../command.js'
import { usageFailure } from '../failure.js'
import type { Output } from '../output.js'
import { DIRECTORY_MS, waitOf } from '../wait.js'

/** Reads znodes. The promises reject with ZooKeeperError `NO_NODE`, `NO_AUTH` … */
export interface ZnodeReader {
  stat(path: string): Promise<WireStat>
  data(path: string): Promise<{ readonly data: Uint8Array | undefined; readonly stat: WireStat }>
  children(path: string): Promise<{ readonly children: readonly string[]; readonly stat: WireStat }>
  settings(path: string): Promise<ZnodeSettings>
  close(): Promise<void>
}

export interface ZnodeSettings {
  readonly acl: readonly WireAcl[]
  /**
   * 0 for an ordinary znode, −1 for a container, otherwise the time to live in ms. Absent if the znode is read from a
   * server, because ZooKeeper's protocol does not report this value.
   */
  readonly retention?: number
}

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
