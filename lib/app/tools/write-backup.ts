/**
 * Writes the state of a directory's replicas into one file. It reads from a running replica or, if
 * none runs, from the files.
 */
import { throwIfAborted } from '../api/abort.js'
import { reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { BackupWriter, readBackup, writeBackupSync } from '../../shell/storage/backup-file.js'
import type { WrittenBackup } from '../../shell/storage/backup-file.js'
import type { BackupOrigin } from '../../shell/storage/backup-format.js'
import { backupPartsOf } from '../../shell/storage/database-backup.js'
import { codeOf as systemCodeOf, StorageError } from '../../shell/storage/storage-error.js'
import { performance, setTimeout, wallMs } from '../../shell/time/real-time.js'
import { checkHasState, decidedIn, readNewest, realDirectory } from './inspect.js'
import { LiveDirectory, REPORT_AFTER_MS, TIMEOUT_MS_DEFAULT } from './query-client.js'
import type { Patience, QueryClient } from './query-client.js'
import { syncReplica } from './sync-replica.js'
import type { StatusAnswer } from '../../shell/directory/query-message.js'
import { ignore } from '../api/ignored-errors.js'

const POLL_MS = 20

/** The options of `backup`. */
export interface BackupOptions extends Patience {
  /**
   * The id of the replica to read. By default a replica is preferred that is not the leader.
   * Ignored for a session, whose own replica is always read.
   */
  readonly id?: number | undefined
  /** Aborts the backup, which then rejects with `signal.reason` and leaves no partial file. */
  readonly signal?: AbortSignal | undefined
  /**
   * Called with the number of bytes written so far. Not called if the backup is made from the files
   * of a stopped replica.
   */
  readonly onProgress?: ((bytes: number) => void) | undefined
}

/** The result of `backup`: the file that was written, and where its state came from. */
export interface Backup extends WrittenBackup {
  /** Id of the replica that was read. */
  readonly id: number
  /** True if the state comes from the files of a replica that was not running. */
  readonly isStopped: boolean
  /**
   * All transactions up to this zxid are known to be committed. It is less than `zxid` only for a
   * stopped replica, whose log may end with transactions that were never committed.
   */
  readonly decided: Zxid
}

/**
 * Writes a backup. If replicas run, it contains everything that was committed in this directory
 * before the call. A failure leaves no partial file.
 *
 * @param current If given, a running replica first syncs with its leader. The backup also contains
 *   the txn `seen`, which a View may have got before its replica.
 * @throws ZooKeeperError STORAGE if `dir` has no readable database with data, or the backup cannot
 *   be written completely.
 * @throws ZooKeeperError SLOT_TAKEN if a living process holds a database but accepts no queries.
 * @throws ZooKeeperError DAMAGED if the stopped replica's database is damaged.
 * @throws ZooKeeperError CONNECTION_LOSS if the running replica does not answer, or does not catch
 *   up in time.
 * @throws `signal.reason` if the signal aborts.
 */
export async function backupDirectory(
  dir: string,
  file: string,
  options: BackupOptions = {},
  current?: { readonly seen: Zxid },
): Promise<Backup> {
  throwIfAborted(options.signal)
  const real = realDirectory(dir)
  const live = await LiveDirectory.open(real, options)
  try {
    const chosen = await choose(real, live.replicas, options, current?.seen ?? 0)
    if (chosen !== undefined) {
      if (current !== undefined) await syncReplica(chosen, options, options.signal)
      return await backupLive(chosen, file, options)
    }
  } finally {
    live.close()
  }
  return backupFiles(real, file, options.id)
}

/** Like `backupDirectory`, but only from the files. `readNewest` has the parameters and errors. */
export function backupFiles(
  dir: string,
  file: string,
  wanted: number | undefined,
  copyDir?: string,
): Promise<Backup> {
  return readNewest(
    dir,
    wanted,
    ({ id }, contents) => {
      checkHasState(dir, id, contents.position.last)
      const written = withCodes(() => writeBackupSync(file, backupPartsOf(contents, wallMs())))
      return { ...written, id, isStopped: true, decided: decidedIn(contents) }
    },
    copyDir,
  )
}

/** Returns the header of a backup, and verifies all checksums of the file. */
export function originOf(file: string): BackupOrigin {
  for (const { part } of readBackup(file)) if (part.kind === 'about') return part.origin
  throw new ZooKeeperError('DAMAGED', `${file} is damaged: it has no header`)
}

/**
 * Chooses a running replica, and waits until it has everything that any replica of the directory
 * has committed.
 *
 * @returns `undefined` if no replica runs, or if `id` names one that does not run.
 */
async function choose(
  dir: string,
  clients: readonly QueryClient[],
  options: BackupOptions,
  seen: Zxid,
): Promise<QueryClient | undefined> {
  const { id } = options
  const askAll = (): Promise<{ client: QueryClient; status: StatusAnswer | undefined }[]> =>
    Promise.all(clients.map(async (client) => ({ client, status: await statusOf(client) })))
  const first = await askAll()
  const silent = clients.filter(({ silence }) => silence !== undefined)
  // The first answers are outdated after the wait for a silent replica.
  const found = silent.length === 0 ? first : await askAll()
  const newest = Math.max(seen, ...found.map(({ status }) => status?.lastCommitted ?? 0))
  const usable = found.filter(({ client }) => id === undefined || client.id === id)
  usable.sort((a, b) => rankOf(b.status) - rankOf(a.status))
  // If the leader is silent, the replicas that lag may never catch up.
  if (silent.length > 0) usable.sort((a, b) => newestFirst(a.status, b.status))
  const [best] = usable
  if (best === undefined) return undefined
  checkHasState(dir, best.client.id, await catchUp(best.client, newest, silent, options))
  return best.client
}

/** Waits until the state of the replica contains the txn `newest`, and returns its zxid. */
async function catchUp(
  client: QueryClient,
  newest: Zxid,
  silent: readonly QueryClient[],
  { timeout = TIMEOUT_MS_DEFAULT, onWait, signal }: BackupOptions,
): Promise<Zxid> {
  const since = performance.now()
  let isReported = false
  for (;;) {
    const zxid = (await statusOf(client))?.state?.zxid ?? -1
    if (zxid >= newest) return zxid
    const waitedMs = performance.now() - since
    const lost = client.silence?.reason ?? client.failure?.message
    if (lost !== undefined || waitedMs > timeout) {
      const late = `replica ${client.id} did not catch up with the other replicas within ${timeout} ms`
      const reasons = [...silent.map(({ silence }) => silence?.reason), late]
      const message = `${lost ?? reasons.join('; ')}, so no backup was made`
      throw new ZooKeeperError('CONNECTION_LOSS', message)
    }
    if (!isReported && waitedMs > REPORT_AFTER_MS) {
      isReported = true
      onWait?.(`replica ${client.id} to catch up with the other replicas`)
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
    throwIfAborted(signal)
  }
}

/**
 * Asks a replica for its status. Returns `undefined` while it loads its database, or if it has just
 * ended.
 */
export async function statusOf(client: QueryClient): Promise<StatusAnswer | undefined> {
  try {
    const answer = await client.ask({ ask: 'status' })
    return 'status' in answer ? answer.status : undefined
  } catch (error) {
    ignore(error, 'ask a replica for its status', 'CONNECTION_LOSS')
    return undefined
  }
}

/** Orders statuses by the newest txn that a read of their replica returns. */
export function newestFirst(a: StatusAnswer | undefined, b: StatusAnswer | undefined): number {
  const zxidOf = (status: StatusAnswer | undefined): Zxid =>
    status?.state === undefined ? -1 : Math.max(status.state.zxid, status.lastCommitted)
  return zxidOf(b) - zxidOf(a) || (b?.state?.zxid ?? -1) - (a?.state?.zxid ?? -1)
}

/**
 * The replica with the highest rank is read. The leader ranks below followers and observers,
 * because it has the most work.
 */
function rankOf(status: StatusAnswer | undefined): number {
  if (status?.state === undefined) return 0
  if (!status.established) return 1
  return status.role === 'leading' ? 2 : 3
}

async function backupLive(
  client: QueryClient,
  file: string,
  { signal, onProgress }: BackupOptions,
): Promise<Backup> {
  const writer = withCodes(() => new BackupWriter(file))
  try {
    for await (const bytes of client.backup()) {
      throwIfAborted(signal)
      await writer.take(bytes)
      onProgress?.(writer.size)
    }
    throwIfAborted(signal)
    const written = await writer.finish()
    return { ...written, id: client.id, isStopped: false, decided: written.zxid }
  } catch (error) {
    writer.discard()
    throw toZooKeeperError(error)
  }
}

/** Converts an error of the storage to a `ZooKeeperError`. */
export function toZooKeeperError(error: unknown): unknown {
  if (!(error instanceof StorageError)) {
    // Node's own message says only that the error is unknown.
    if (systemCodeOf(error) !== 'EDQUOT') return error
    return new ZooKeeperError('STORAGE', `EDQUOT: ${reasonOf(error)}`, { cause: error })
  }
  return new ZooKeeperError(error.code, error.message, { cause: error })
}

function withCodes<T>(run: () => T): T {
  try {
    return run()
  } catch (error) {
    throw toZooKeeperError(error)
  }
}
