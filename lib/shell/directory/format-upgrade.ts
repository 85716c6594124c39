/**
 * Keeps processes of this release and of older ones out of each other's directories.
 *
 * An older release refuses databases and settings files with today's format versions. So the first
 * process raises the versions of all files in the directory, while it holds the locks of their
 * slots. Until then, a process that holds a slot must belong to an older release.
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { olderReleaseError } from '../../core/protocol/upgrade.js'
import { UNREADABLE, ignore, isOneOf } from '../logging/ignored-errors.js'
import {
  FORMAT_VERSION,
  OLDEST_FORMAT_VERSION,
  formatVersionOf,
  raiseFormatVersion,
} from '../storage/database-file.js'
import { SlotLock, isLocked } from '../storage/slot-lock.js'
import { isClaimed } from './claim.js'
import { hasOlderEnsembleFile, heldSlotsOf, upgradeEnsembleFile } from './ensemble-file.js'
import { hasOlderInstanceFile, upgradeInstanceFile } from './instance-file.js'
import { holderOf, isRecordedHolder } from './slot-holder.js'
import { databasePathOf, lockPathOf } from './slots.js'

/** Held during an upgrade, so that the locks of the slots are not taken for an older process's. */
const UPGRADE_LOCK = 'upgrade.lock'
/** How long to wait for a lock that another upgrade, or a tool that reads the files, holds. */
const LOCK_WAIT_MS = 30_000
const PAUSE_MS = 20
/** A first start writes the settings file, and takes its slot within this time. */
const FIRST_START_MS = 1000

interface Formats {
  /** The ids of the databases with an older format, ascending. */
  readonly olderIds: readonly number[]
  readonly hasOlderSettings: boolean
  /** True if a database has today's format. */
  readonly isUpgraded: boolean
}

/** True if a replica of this release has started in the directory, or a restore has filled it. */
export function isUpgraded(dir: string): boolean {
  return formatsIn(dir).isUpgraded
}

/**
 * Changes no file. Skips a directory that this thread has claimed, because a look at its files
 * could release this process's locks on them.
 *
 * @throws ZooKeeperError INCOMPATIBLE_RELEASE if a process of an older release uses the directory.
 */
export function checkNoOlderProcess(dir: string): void {
  if (isClaimed(dir)) return
  if (olderSlotOf(dir) === undefined || isLocked(join(dir, UPGRADE_LOCK))) return
  // An upgrade may have ended since the first look.
  const id = olderSlotOf(dir)
  if (id === undefined) return
  const { name } = holderOf({ lockPath: lockPathOf(dir, id) })
  throw olderReleaseError(`replica ${id} in ${dir} (${name})`)
}

/**
 * Gives all files of the directory today's format versions. Their content stays as it is.
 *
 * @throws ZooKeeperError INCOMPATIBLE_RELEASE if a process of an older release uses the directory.
 * @throws StorageError SLOT_TAKEN if a lock does not become free.
 */
export async function upgradeDirectory(dir: string): Promise<void> {
  const first = formatsIn(dir)
  if (!first.hasOlderSettings && first.olderIds.length === 0) return
  if (!first.isUpgraded && first.olderIds.length === 0) await delay(FIRST_START_MS)
  const end = performance.now() + LOCK_WAIT_MS
  for (;;) {
    checkNoOlderProcess(dir)
    try {
      return upgradeFiles(dir)
    } catch (error) {
      if (!isOneOf(error, 'SLOT_TAKEN') || performance.now() > end) throw error
    }
    await delay(PAUSE_MS)
  }
}

function upgradeFiles(dir: string): void {
  const locks: SlotLock[] = []
  const hold = (path: string): void => {
    const lock = new SlotLock(path)
    lock.acquire()
    locks.unshift(lock)
  }
  try {
    hold(join(dir, UPGRADE_LOCK))
    const formats = formatsIn(dir)
    // An older process can still create an observer's slot in a listed member's upgraded directory.
    // It gets no link, and must not keep this process from starting.
    const ids = formats.olderIds.filter(
      (id) => !formats.isUpgraded || !isLocked(lockPathOf(dir, id)),
    )
    for (const id of ids) hold(lockPathOf(dir, id))
    upgradeEnsembleFile(dir)
    upgradeInstanceFile(dir)
    for (const id of ids) raiseFormatVersion(databasePathOf(dir, id))
  } finally {
    for (const lock of locks) lock.release()
  }
}

function olderSlotOf(dir: string): number | undefined {
  const formats = formatsIn(dir)
  if (formats.isUpgraded) return undefined
  if (formats.hasOlderSettings) return heldSlotsOf(dir)[0]
  return formats.olderIds.find((id) => isLocked(lockPathOf(dir, id)))
}

function formatsIn(dir: string): Formats {
  const ids = readdirSync(dir)
    .flatMap((name) => /^(\d+)\.db$/.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b)
  const versions = ids.map((id) => versionOfSlot(dir, id))
  return {
    olderIds: ids.filter((_, index) => versions[index] === OLDEST_FORMAT_VERSION),
    hasOlderSettings: hasOlderEnsembleFile(dir) || hasOlderInstanceFile(dir),
    isUpgraded: versions.includes(FORMAT_VERSION),
  }
}

function versionOfSlot(dir: string, id: number): number | undefined {
  const lockPath = lockPathOf(dir, id)
  try {
    // Closing a descriptor of its own database would release this process's locks on it.
    if (isRecordedHolder({ lockPath }) && isLocked(lockPath)) return FORMAT_VERSION
    return formatVersionOf(databasePathOf(dir, id))
  } catch (error) {
    // The process that opens this slot reports the error.
    ignore(error, 'read the format of a database', UNREADABLE, 'STORAGE')
    return undefined
  }
}
