/**
 * Disaster recovery after a majority of the voters is permanently lost: creates a new ensemble with
 * one voter from the files of one surviving member, which may be an observer. Only an operator may
 * decide this, because the survivor may lack acknowledged writes.
 */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import type { Backup } from './write-backup.js'
import {
  FRESH_PREFIX,
  heldSlotsOf,
  hasLiveProcess,
  sizeOf,
} from '../../shell/directory/ensemble-file.js'
import { exchangeDatabases, undoInterruptedExchange } from './exchange.js'
import { realDirectory } from './inspect.js'
import type { DatabaseInspection } from './inspect.js'
import { restoreBackup } from './restore.js'
import { LISTED_IDS } from '../../shell/directory/slots.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import type { Zxid } from '../../core/protocol/zxid.js'
import { backup } from './backup.js'
import { inspect } from './read-state.js'
import { isInstance } from '../../shell/directory/instance-file.js'
import { rmSync } from '../../shell/platform/files.js'

export interface Recovery {
  /** The only voter of the new ensemble. */
  readonly id: number
  readonly clusterId: string
  /** The newest txn that the new ensemble has. Later ones are lost. */
  readonly zxid: Zxid
  readonly znodes: number
  /** All fencing tokens of the new ensemble are greater than this one. */
  readonly tokensAbove: Zxid
  /** The folder to which the old files were moved. */
  readonly former: string
}

/**
 * The id of the new ensemble's only voter in a shared directory, where the voters have the ids 1 to
 * `size`.
 */
const FIRST_SLOT = 1

/**
 * @param id  Id of the surviving voter.
 * @param lost Ids of the voters that are lost for good. They must be at least half of the voters,
 *   and must not include `id`.
 * @param afterToken  The greatest fencing token that was seen anywhere, or `'none'`.
 * @throws ZooKeeperError `SLOT_TAKEN` if a living process uses the directory.
 * @throws ZooKeeperError `BAD_ARGUMENTS` if `lost` leaves a majority, or includes `id` or a
 *   non-voter.
 * @throws The error of `backup` or `restore` if that step fails.
 * @throws ZooKeeperError `STORAGE` if the old files cannot be moved back after an error. The
 *   message names their folder, and no replica starts in the directory. After any other error the
 *   directory is unchanged.
 */
export async function recover(
  dir: string,
  id: number,
  lost: readonly number[],
  afterToken: Zxid | 'none' = 'none',
): Promise<Recovery> {
  const real = realDirectory(dir)
  if (isInstance(real))
    throw new ZooKeeperError(
      'BAD_ARGUMENTS',
      `${dir} belongs to an instance: start it, and use \`vivarium revive\``,
    )
  undoInterruptedExchange(real)
  const found = (await inspect(dir, { id })).find((each) => each.id === id)
  if (found?.held !== undefined)
    throw new ZooKeeperError(
      'SLOT_TAKEN',
      `replica ${id} is running: stop it before the recovery (${found.held})`,
    )
  checkSurvivor(found, id, dir)
  checkLoss(found.voters ?? [], id, lost)
  checkStopped(real)
  // The new database is built in a folder of its own. If this process is killed meanwhile, the old
  // files are unchanged.
  const fresh = mkdtempSync(join(dir, FRESH_PREFIX))
  try {
    const file = join(fresh, 'backup')
    const { isStopped }: Backup = await backup(dir, file, { id })
    if (!isStopped)
      throw new ZooKeeperError(
        'SLOT_TAKEN',
        `replica ${id} is running: stop it before the recovery`,
      )
    const voter = sizeOf(dir) === undefined ? id % LISTED_IDS : FIRST_SLOT
    const survivor = { acceptedEpoch: found.acceptedEpoch ?? 0 }
    const restored = await restoreBackup(file, fresh, { voterIds: [voter], afterToken }, survivor)
    if (hasLiveProcess(dir))
      throw new ZooKeeperError(
        'SLOT_TAKEN',
        `a replica has started in ${dir} during the recovery: stop it and recover again`,
      )
    const { clusterId, zxid, znodes, tokensAbove } = restored
    const former = exchangeDatabases(dir, fresh, id, voter)
    return { id: voter, clusterId, zxid, znodes, tokensAbove, former }
  } finally {
    rmSync(fresh, { recursive: true, force: true })
  }
}

/** Refuses an empty or damaged database, from which the recovery would create an empty ensemble. */
function checkSurvivor(
  found: DatabaseInspection | undefined,
  id: number,
  dir: string,
): asserts found is DatabaseInspection {
  const isDamaged = found?.voters === undefined
  const hasSnapshot = found?.snapshots?.some(({ isCurrent }) => isCurrent) === true
  if (!isDamaged && (found.log?.last !== undefined || hasSnapshot)) return
  throw new ZooKeeperError(
    'BAD_ARGUMENTS',
    `the database of replica ${id} in ${dir} is ${isDamaged ? 'damaged' : 'empty'}, so it cannot be the survivor: \`vivarium inspect\` shows which member has the newest log`,
  )
}

function checkStopped(dir: string): void {
  const [id] = heldSlotsOf(dir)
  if (id === undefined) return
  throw new ZooKeeperError(
    'SLOT_TAKEN',
    `replica ${id} is running: stop all processes of ${dir} before the recovery`,
  )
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
      `${left} of ${voters.length} voters are left, which is a majority: start them instead of recovering, and no data is lost. A voter whose database is damaged or has no vote counts as lost`,
    )
}
