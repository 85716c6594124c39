/**
 * Makes a new ensemble with one voter from the files of one surviving member, which may be an observer. This is for the
 * case that a majority of the voters is lost for good. Only an operator may decide this, because the survivor may lack
 * acknowledged writes.
 */
import {
  chmodSync,
  chownSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  rmdirSync,
  statSync,
} from 'node:fs'
import { join } from 'node:path'
import { reasonOf } from '../base/kind.js'
import type { Backup } from '../host/backup.js'
import {
  incompleteIn,
  isInhabited,
  markComplete,
  markIncomplete,
  saveEnsembleFile,
  sizeOf,
  sizesOf,
} from '../host/ensemble-file.js'
import { LISTED_IDS } from '../host/slots.js'
import { ZooKeeperError } from '../protocol/zookeeper-error.js'
import type { Zxid } from '../protocol/zxid.js'
import { backup, restore } from './backup.js'
import { inspect } from './inspect.js'

export interface Recovery {
  /** The only voter of the new ensemble. */
  readonly id: number
  readonly clusterId: string
  /** The newest txn that the new ensemble has. Later ones are lost. */
  readonly zxid: Zxid
  readonly znodes: number
  /** The folder to which the old files were moved. */
  readonly former: string
}

/** The id of the new ensemble's only voter in a shared directory, where the voters have the ids 1 to `size`. */
const FIRST_SLOT = 1

/** Matches a database file and its lock, write-ahead log and other side files: all begin with the replica's id. */
const DATABASE = /^\d+\./

/**
 * @param id  Id of the surviving voter.
 * @param lost  Ids of the voters that are lost for good. They must be at least half of the voters, and must not include
 *   `id`.
 * @throws ZooKeeperError `SLOT_TAKEN` if a living process uses the directory.
 * @throws ZooKeeperError `BAD_ARGUMENTS` if `lost` leaves a majority, or includes `id` or a non-voter.
 * @throws The error of `backup` or `restore` if that step fails.
 * @throws ZooKeeperError `STORAGE` if the old files cannot be moved back after an error. The message names their
 *   folder, and no replica starts in the directory. After any other error the directory is unchanged.
 */
export async function recover(dir: string, id: number, lost: readonly number[]): Promise<Recovery> {
  const found = (await inspect(dir, { id })).find((each) => each.id === id)
  if (found?.held !== undefined)
    throw new ZooKeeperError(
      'SLOT_TAKEN',
      `replica ${id} is running: stop it before the recovery (${found.held})`,
    )
  checkLoss(found?.voters ?? [], id, lost)
  // The new database is built in a folder of its own. If this process is killed meanwhile, the old files are unchanged.
  const fresh = mkdtempSync(join(dir, 'recovering-'))
  try {
    const file = join(fresh, 'backup')
    const { isStopped }: Backup = await backup(dir, file, { id })
    if (!isStopped)
      throw new ZooKeeperError(
        'SLOT_TAKEN',
        `replica ${id} is running: stop it before the recovery`,
      )
    const voter = sizeOf(dir) === undefined ? id % LISTED_IDS : FIRST_SLOT
    const { clusterId, zxid, znodes } = await restore(file, fresh, { voterIds: [voter] })
    if (isInhabited(dir))
      throw new ZooKeeperError(
        'SLOT_TAKEN',
        `a replica has started in ${dir} during the recovery: stop it and recover again`,
      )
    return { id: voter, clusterId, zxid, znodes, former: exchange(dir, fresh, id, voter) }
  } finally {
    rmSync(fresh, { recursive: true, force: true })
  }
}

/** Replaces the databases of the directory by those of `fresh`. Returns the folder that now contains the old ones. */
function exchange(dir: string, fresh: string, id: number, voter: number): string {
  for (const name of databaseFilesIn(fresh))
    copyPermissions(join(dir, `${id}.db`), join(fresh, name))
  const sizes = sizesOf(dir)
  const putFileBack = saveEnsembleFile(dir)
  const former = mkdtempSync(join(dir, 'before-recovery-'))
  const undos: (() => void)[] = []
  const move = (from: string, to: string): void => {
    for (const name of databaseFilesIn(from)) {
      renameSync(join(from, name), join(to, name))
      undos.unshift(() => renameSync(join(to, name), join(from, name)))
    }
  }
  try {
    // Mark the directory as incomplete. If this process is killed while it moves the files, the mark prevents a replica
    // from starting with an empty database.
    markIncomplete(dir, [voter])
    move(dir, former)
    move(fresh, dir)
    // Processes may still be configured with a `size` from before the recovery. Recording those sizes lets them join.
    const formerSizes = sizes.filter((size) => size !== 1)
    markComplete(dir, sizes.length > 0 ? 1 : undefined, formerSizes)
  } catch (error) {
    try {
      // The directory must be marked incomplete while the files are moved back. A failed `markComplete` may already
      // have removed that mark.
      if (undos.length > 0 && incompleteIn(dir).length === 0) markIncomplete(dir, [voter])
      for (const undo of undos) undo()
      putFileBack()
      rmdirSync(former)
    } catch (cause) {
      const message = `the recovery failed (${reasonOf(error)}) and cannot be undone: the old database files that are missing from ${dir} are in ${former}`
      throw new ZooKeeperError('STORAGE', message, { cause })
    }
    throw error
  }
  return former
}

/** Copies owner and permissions, so that all users who may open the old file may open the new one. */
function copyPermissions(old: string, path: string): void {
  const { uid, gid, mode } = statSync(old)
  chmodSync(path, mode)
  try {
    chownSync(path, process.getuid?.() === 0 ? uid : -1, gid)
  } catch {
    // Best effort: only root and members of the group `gid` may assign a file to that group.
  }
}

function databaseFilesIn(dir: string): string[] {
  return readdirSync(dir).filter((name) => DATABASE.test(name))
}

function checkLoss(voters: readonly number[], id: number, lost: readonly number[]): void {
  const refuse = (why: string): never => {
    throw new ZooKeeperError('BAD_ARGUMENTS', `${why}; the voters are ${voters.join(', ')}`)
  }
  if (lost.includes(id)) refuse(`replica ${id} is the survivor, so it must not be listed as lost`)
  const unknown = lost.find((each) => !voters.includes(each))
  if (unknown !== undefined) refuse(`replica ${unknown} is listed as lost but is not a voter`)
  const left = voters.length - new Set(lost).size
  if (left > voters.length / 2)
    refuse(
      `${left} of ${voters.length} voters are left, which is a majority: start them instead of recovering, and no data is lost`,
    )
}
