/** Builds the state of a backup in memory, and verifies its digest. */
import { InvariantError } from '../../core/base/assert.js'
import { isError, reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { Restoration } from '../../core/replica/restoration.js'
import { readBackup } from '../storage/backup-file.js'
import type { BackupEnd, BackupOrigin } from '../storage/backup-format.js'
import { performance, setImmediate } from '../time/real-time.js'

/** Long work yields to the event loop at least this often, unless a single step takes longer. */
export const YIELD_INTERVAL_MS = 20

/** Describes a backup file whose checksums and digest were verified. */
export interface CheckedBackup {
  /** The path of the backup file. */
  readonly path: string
  /** The size of the file in bytes. */
  readonly bytes: number
  /** The ensemble from which the backup was taken, and when. */
  readonly origin: BackupOrigin
  /** The id of the last transaction that the backup contains. */
  readonly zxid: Zxid
  /** The hash of the state at `zxid`. */
  readonly digest: number
  /** The number of znodes in the backup, including ephemeral ones. */
  readonly znodes: number
  /**
   * The number of ephemeral znodes in the backup. A restore deletes them, because it closes their
   * sessions.
   */
  readonly ephemerals: number
  /** The number of sessions that were open when the backup was taken. A restore closes them. */
  readonly sessions: number
}

type Loaded = CheckedBackup & { readonly restoration: Restoration }

interface LoadOptions {
  readonly onProgress?: ((read: number, size: number) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

export async function loadBackup(
  file: string,
  { onProgress, signal }: LoadOptions = {},
): Promise<Loaded> {
  const restoration = new Restoration()
  const slicer = new TimeSlicer()
  let origin: BackupOrigin | undefined
  let end: BackupEnd | undefined
  let bytes = 0
  try {
    for (const { part, read, size } of readBackup(file)) {
      bytes = size
      if (part.kind === 'about') origin = part.origin
      else if (part.kind === 'znodes') restoration.znodes(part.nodes)
      else if (part.kind === 'tail') restoration.tail(part.tail)
      else if (part.kind === 'log') restoration.log(part.entries)
      else end = part.end
      onProgress?.(read, size)
      if (signal?.aborted === true) throw signal.reason
      await slicer.next()
    }
  } catch (error) {
    if (error instanceof InvariantError || isDivergence(error)) {
      throw damaged(file, reasonOf(error))
    }
    throw error
  }
  const { tree } = restoration
  if (origin === undefined || end === undefined)
    throw damaged(file, 'the header or the end record of the backup is missing')
  if (tree.isFuzzy || tree.lastZxid !== end.zxid || tree.digest !== end.digest) {
    throw damaged(file, 'the restored state does not match the digest stored in the backup')
  }
  let ephemerals = 0
  for (const session of tree.sessions.values()) ephemerals += session.ephemerals.size
  const { zxid, digest } = end
  const counts = { znodes: tree.size, ephemerals, sessions: tree.sessions.size }
  return { path: file, bytes, origin, zxid, digest, ...counts, restoration }
}

function isDivergence(error: unknown): boolean {
  return isError(error) && error.name === 'DivergenceError'
}

function damaged(file: string, reason: string): ZooKeeperError {
  return new ZooKeeperError('DAMAGED', `${file} is damaged: ${reason}`)
}

/** Lets the event loop run between the steps of long work. */
export class TimeSlicer {
  #since = performance.now()

  async next(): Promise<void> {
    if (performance.now() - this.#since < YIELD_INTERVAL_MS) return
    await new Promise((resolve) => setImmediate(resolve))
    this.#since = performance.now()
  }
}
