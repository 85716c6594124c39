/** Collects the evidence in a directory for the rule of start-rule.ts. It changes no file. */
import { readdirSync } from 'node:fs'
import { Log } from '../logging/log.js'
import { ZooKeeperError } from '../../core/protocol/zookeeper-error.js'
import { objectionToStart, RESCUED_BACKUP } from '../../core/replica/start-rule.js'
import type { DirectoryEvidence, SlotEvidence } from '../../core/replica/start-rule.js'
import { isShared, sizesOf } from '../directory/ensemble-file.js'
import { isInstance } from '../directory/instance-file.js'
import { LISTED_IDS, databasePathOf, lockPathOf } from '../directory/slots.js'
import { summaryOf } from '../storage/database-summary.js'
import { isLocked } from '../storage/slot-lock.js'
import type { ThreadOptions } from './thread-options.js'

const log = new Log('slots')

type Start = Pick<ThreadOptions, 'dir' | 'ensemble' | 'isVisitor'>

/**
 * Call it before the process takes a slot, because nobody can read the database of a held slot.
 *
 * @returns `ThreadOptions.loss`, if the member may only join.
 * @throws ZooKeeperError FOREIGN_REPLICA or DAMAGED if the rule refuses the start.
 */
export function checkStart(start: Start): string | undefined {
  // Another process may have taken a slot while its files were read. A second look finds it held.
  const objection = objectionToStart(evidenceOf(start)) && objectionToStart(evidenceOf(start))
  if (objection?.code !== undefined) throw new ZooKeeperError(objection.code, objection.message)
  return objection?.message
}

function evidenceOf({ dir, ensemble, isVisitor = false }: Start): DirectoryEvidence {
  const isListed = ensemble.kind === 'listed'
  const asked = isListed ? { ...ensemble, voterIds: ensemble.peers.map(([id]) => id) } : ensemble
  // Listed members may have one directory together, in which each has its own data.
  const hasNeighbours = isListed && !isShared(dir) && !isInstance(dir)
  const names = readdirSync(dir)
  const rescued = names.filter((name) => RESCUED_BACKUP.test(name))
  // A first start writes its JSON file before its database, so they are read in the other order.
  const slots = slotsIn(dir, names, (id) => !hasNeighbours || id % LISTED_IDS === ensemble.id)
  const sizes = isListed || isInstance(dir) ? [] : sizesOf(dir)
  return {
    place: 'directory',
    dir,
    asked,
    isVisitor,
    slots,
    rescued,
    sizes,
    isInstance: isInstance(dir),
  }
}

function slotsIn(
  dir: string,
  names: readonly string[],
  isOwn: (id: number) => boolean,
): SlotEvidence[] {
  const ids = new Set(names.flatMap((name) => /^(\d+)\.(?:db|lock)/.exec(name)?.[1] ?? []))
  const slots: SlotEvidence[] = []
  // The voter is read last, so that its progress meanwhile cannot make it look older.
  for (const id of [...ids]
    .map(Number)
    .filter(isOwn)
    .sort((a, b) => b - a)) {
    const files = [`${id}.db`, `${id}.db-wal`, `${id}.db.witness`].filter((name) =>
      names.includes(name),
    )
    const isHeld = mayBeHeld(lockPathOf(dir, id))
    const isReadable = !isHeld && files.includes(`${id}.db`)
    const summary = isReadable ? summaryOf(databasePathOf(dir, id)) : undefined
    if (isHeld || files.length > 0) slots.unshift({ id, files, isHeld, summary })
  }
  return slots
}

function mayBeHeld(lockPath: string): boolean {
  try {
    return isLocked(lockPath)
  } catch (error) {
    // The process that tries to take this slot reports the error.
    log.failure(error, '%s cannot be checked', lockPath)
    return true
  }
}
