/**
 * Swaps the databases of a directory for those that a recovery (recover.ts) has built. The old
 * files are moved into a folder, and none is deleted. During this *exchange*, a marker in
 * `ensemble.json` keeps replicas from starting, and tells the next recovery how to undo the
 * exchange if it is interrupted.
 */
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmdirSync,
  statSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { reasonOf } from '../../core/base/kind.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { SlotLock, isLocked } from '../../shell/storage/slot-lock.js'
import {
  copyEnsembleFile,
  exchangeIn,
  incompleteIn,
  markComplete,
  markIncomplete,
  putEnsembleFileBack,
  sizesOf,
} from '../../shell/directory/ensemble-file.js'
import type { Exchange } from '../../shell/directory/ensemble-file.js'
import { renameSync, syncDirectory } from '../../shell/platform/files.js'
import { RESTORE_RECORD } from '../../shell/directory/settings-files.js'
import { ignore } from '../api/ignored-errors.js'

/**
 * Matches a database file and its lock, write-ahead log and other side files: all begin with the
 * replica's id.
 */
const DATABASE = /^\d+\./
/** The lock file that is held during the exchange. It is in the folder of the new files. */
const LOCK = 'exchange.lock'

/**
 * @param fresh  The folder in `dir` that has the new files.
 * @param id  The survivor. The new files get the permissions of its database.
 * @param voter  The id of the new database.
 * @returns The folder that now contains the old files.
 * @throws ZooKeeperError `STORAGE` if an error cannot be undone. After any other error the
 *   directory is unchanged.
 */
export function exchangeDatabases(dir: string, fresh: string, id: number, voter: number): string {
  for (const name of [...databaseFilesIn(fresh), RESTORE_RECORD])
    copyPermissions(join(dir, `${id}.db`), join(fresh, name))
  const sizes = sizesOf(dir)
  const lock = new SlotLock(join(fresh, LOCK))
  lock.acquire()
  const former = mkdtempSync(join(dir, 'before-recovery-'))
  let exchange: Exchange = { former: basename(former), fresh: basename(fresh), isCleared: false }
  let isCopied = false
  try {
    copyEnsembleFile(dir, former)
    isCopied = true
    markIncomplete(dir, [voter], exchange)
    move(dir, former)
    exchange = { ...exchange, isCleared: true }
    markIncomplete(dir, [voter], exchange)
    move(fresh, dir)
    renameSync(join(fresh, RESTORE_RECORD), join(dir, RESTORE_RECORD))
    // Processes may still be configured with a `size` from before the recovery. Recording those
    // sizes lets them join.
    const formerSizes = sizes.filter((size) => size !== 1)
    markComplete(dir, sizes.length > 0 ? 1 : undefined, formerSizes)
    return former
  } catch (error) {
    try {
      if (isCopied) undo(dir, [voter], exchange)
      else rmdirSync(former)
    } catch (cause) {
      const message = `the recovery failed (${reasonOf(error)}) and cannot be undone: the old database files that are missing from ${dir} are in ${former}. When the disk works, run the same \`vivarium recover\` again`
      throw new ZooKeeperError('STORAGE', message, { cause })
    }
    throw error
  } finally {
    lock.release()
  }
}

/**
 * Moves the old files back if an exchange was interrupted.
 *
 * @throws ZooKeeperError `SLOT_TAKEN` if that exchange still runs.
 */
export function undoInterruptedExchange(dir: string): void {
  const exchange = exchangeIn(dir)
  if (exchange === undefined) return
  if (isLocked(join(dir, exchange.fresh, LOCK)))
    throw new ZooKeeperError('SLOT_TAKEN', `another recovery runs in ${dir}`)
  undo(dir, incompleteIn(dir), exchange)
}

function undo(dir: string, ids: readonly number[], exchange: Exchange): void {
  const former = join(dir, exchange.former)
  // If `former` has no databases, an operator has moved them back.
  if (exchange.isCleared && databaseFilesIn(former).length > 0) {
    // A failed `markComplete` may have removed the mark.
    markIncomplete(dir, ids, exchange)
    mkdirSync(join(dir, exchange.fresh), { recursive: true, mode: 0o700 })
    move(dir, join(dir, exchange.fresh))
    markIncomplete(dir, ids, { ...exchange, isCleared: false })
  }
  move(former, dir)
  putEnsembleFileBack(dir, former)
  if (readdirSync(former).length === 0) rmdirSync(former)
}

function move(from: string, to: string): void {
  for (const name of databaseFilesIn(from)) renameSync(join(from, name), join(to, name))
  for (const folder of [to, from]) syncDirectory(join(folder, RESTORE_RECORD))
}

/**
 * Copies owner and permissions, so that all users who may open the old file may open the new one.
 */
function copyPermissions(old: string, path: string): void {
  const { uid, gid, mode } = statSync(old)
  chmodSync(path, mode)
  try {
    chownSync(path, process.getuid?.() === 0 ? uid : -1, gid)
  } catch (error) {
    // Best effort: only root and members of the group `gid` may assign a file to that group.
    ignore(error, "copy a database's owner", 'EPERM')
  }
}

function databaseFilesIn(dir: string): string[] {
  return readdirSync(dir).filter((name) => DATABASE.test(name))
}
