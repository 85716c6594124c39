/** Backup and restore of an ensemble, for applications and for the command `vivarium`. */
import type { Backup, BackupOptions } from './write-backup.js'
import type { CheckedBackup, RestoreOptions, Restored } from './restore.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { TOKEN_MAX, isToken } from '../../core/protocol/zxid.js'
import {
  badArguments,
  checkDuration,
  checkOptions,
  checkSignal,
  describe,
} from '../api/arguments.js'
import { warnIfUnexpanded } from '../api/unexpanded-path.js'
import type { ReplicaHandle } from '../session/session.js'
import { lazyModule } from '../api/loading.js'

const importWriteBackup = lazyModule(() => import('./write-backup.js'))
const importRestore = lazyModule(() => import('./restore.js'))

interface ReplicaDirectory {
  /** The path at which the replica was opened. After a move, another ensemble may be there. */
  readonly opened: string
  readonly current: () => string
}

/**
 * The directory of each replica's files. The code that makes a handle calls `bindDirectory`. It is
 * no field, because a program may pass any object as a handle, and this layer is below the View.
 */
const directories = new WeakMap<ReplicaHandle, ReplicaDirectory>()

export function bindDirectory(replica: ReplicaHandle, dir: ReplicaDirectory): void {
  directories.set(replica, dir)
}

/** `undefined` for a replica in memory. */
export function directoryOf(replica: ReplicaHandle): ReplicaDirectory | undefined {
  return directories.get(replica)
}

/**
 * Writes a consistent backup of the whole state, at one zxid, into a file. If a replica runs, the
 * backup has every write that was acknowledged before the call. The ensemble accepts writes
 * meanwhile. The file gets its name only when it is complete and on disk. It then replaces an older
 * backup of the same ensemble, but no other file.
 *
 * The file contains all data, ACLs and password hashes. It is neither compressed nor encrypted, so
 * only its owner may read it.
 *
 * @param from A session, whose own replica is read, or the directory of an ensemble. If no replica
 *   runs in the directory, the files of the replica with the newest log are read.
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 * @throws ZooKeeperError `UNIMPLEMENTED` if the session's replica is in memory.
 * @throws ZooKeeperError `STORAGE` if there is no database, the replica has not received the state
 *   of an ensemble yet, `file` may not be replaced, or a file cannot be read or written.
 * @throws ZooKeeperError `DAMAGED` if the database is damaged.
 * @throws ZooKeeperError `SLOT_TAKEN` if no replica answers, but a process has a database open.
 * @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if an older release runs in the directory.
 * @throws ZooKeeperError `CONNECTION_LOSS` if the replica stops answering, has no leader, or does
 *   not catch up with the others.
 * @throws `signal.reason` if the signal is aborted.
 */
export async function backup(
  from:
    | string
    | {
        /** The replica to back up. A session of `join` has this property. */
        readonly replica: ReplicaHandle
      },
  file: string,
  options: BackupOptions = {},
): Promise<Backup> {
  checkOptions(options, { id: true, signal: true, onProgress: true, timeout: true, onWait: true })
  if (options.timeout !== undefined) checkDuration('timeout', options.timeout, 1, 2 ** 31 - 1)
  checkSignal(options.signal)
  checkText('file', file)
  if (typeof from === 'string') warnIfUnexpanded(from)
  const { backupDirectory } = await importWriteBackup()
  if (typeof from === 'string') return backupDirectory(from, file, options, { seen: 0 })
  const replica = typeof from === 'object' && from !== null ? from.replica : undefined
  const status = replica?.status()
  if (replica === undefined || status === undefined) {
    throw badArguments(`backup needs a session or a directory, not ${describe(from)}`)
  }
  const dir = directories.get(replica)
  if (dir === undefined)
    throw new ZooKeeperError(
      'UNIMPLEMENTED',
      'cannot back up an in-memory replica: it has no files',
    )
  return backupDirectory(
    dir.current(),
    file,
    { ...options, id: status.id },
    { seen: status.lastZxid },
  )
}

/**
 * Creates a new ensemble from a backup: one database for each voter, in a directory that has no
 * databases. The ensemble has all znodes except the ephemeral ones, and no sessions. Its cluster id
 * is new, so members of the old ensemble refuse it. The state must fit into the memory of this
 * process.
 *
 * A failed call leaves no new database. If the process is killed meanwhile, no replica starts in
 * the directory until the restore is repeated.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid, or `afterToken` is missing.
 * @throws ZooKeeperError `NOT_EMPTY` if the directory contains an ensemble.
 * @throws ZooKeeperError `SLOT_TAKEN` if a running process uses the directory.
 * @throws ZooKeeperError `INCOMPATIBLE_RELEASE` if an older release runs in the directory.
 * @throws ZooKeeperError `DAMAGED` if the file is not an intact backup.
 * @throws ZooKeeperError `NEWER_FORMAT` or `OLDER_FORMAT` if this release cannot read the format of
 *   the backup.
 * @throws ZooKeeperError `STORAGE` if a file cannot be read or written.
 * @throws `signal.reason` if the signal is aborted.
 */
export async function restore(
  file: string,
  dir: string,
  options: RestoreOptions,
): Promise<Restored> {
  checkRestoreOptions(file, options)
  checkText('dir', dir)
  checkToken(options?.afterToken)
  const { restoreBackup } = await importRestore()
  return restoreBackup(file, dir, options)
}

/**
 * Verifies a backup: reads the whole file, and compares the digest of its state. Writes nothing. Of
 * the options, only `signal` and `onProgress` have an effect.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if an argument is invalid.
 * @throws ZooKeeperError `DAMAGED` if the file is not an intact backup.
 * @throws ZooKeeperError `NEWER_FORMAT` or `OLDER_FORMAT` if this release cannot read the format of
 *   the backup.
 * @throws ZooKeeperError `STORAGE` if the file cannot be read.
 * @throws `signal.reason` if the signal is aborted.
 */
export async function checkBackup(
  file: string,
  options: Partial<RestoreOptions> = {},
): Promise<CheckedBackup> {
  checkRestoreOptions(file, options)
  if (options.afterToken !== undefined) checkToken(options.afterToken)
  const { checkBackup: check } = await importRestore()
  return check(file, options)
}

function checkRestoreOptions(file: string, options: Partial<RestoreOptions> = {}): void {
  checkText('file', file)
  checkOptions(options, { voterIds: true, afterToken: true, signal: true, onProgress: true })
  checkSignal(options.signal)
  const { voterIds } = options
  if (voterIds === undefined) return
  const isList = Array.isArray(voterIds) && voterIds.length > 0
  if (isList && voterIds.every((id, index) => isNext(id, voterIds[index - 1]))) return
  throw badArguments("option 'voterIds' must be a list of ids from 1 to 65535, ascending")
}

function checkToken(token: unknown): void {
  if (token === 'none' || isToken(token)) return
  throw badArguments(
    `option 'afterToken' must be the greatest fencing token that any storage has seen (an integer from 0 to ${TOKEN_MAX}), or 'none' if no storage checks tokens, not ${describe(token)}`,
  )
}

function isNext(id: unknown, before: number = 0): boolean {
  return Number.isInteger(id) && Number(id) > before && Number(id) < 0x1_0000
}

function checkText(name: string, value: unknown): void {
  if (typeof value === 'string' && value !== '') return warnIfUnexpanded(value)
  throw badArguments(`'${name}' must be a path, not ${describe(value)}`)
}
