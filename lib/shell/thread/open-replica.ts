/**
 * Finds a free slot (a replica id with its files: directory/slots.ts) for this process's replica
 * and opens it.
 */
import { codeOf } from '../../core/base/kind.js'
import { isLocked } from '../storage/slot-lock.js'
import {
  checkComplete,
  heldSlotsOf,
  hasLiveProcess,
  isShared,
  ensureEnsembleFile,
  unshare,
} from '../directory/ensemble-file.js'
import { checkNoOlderProcess, upgradeDirectory } from '../directory/format-upgrade.js'
import { openVotingSlot } from '../directory/lent-slots.js'
import { UNWRITABLE, ignore } from '../logging/ignored-errors.js'
import { isTaken, openSlot } from './open-slot.js'
import type { HostEvents, OpenedSlot } from './open-slot.js'
import {
  InstanceSlots,
  LISTED_IDS,
  ListedSlots,
  SLOTS_MAX,
  SharedSlots,
  databasePathOf,
} from '../directory/slots.js'
import type { Slot, Slots } from '../directory/slots.js'
import type { ThreadOptions } from './thread-options.js'
import { removeInstanceFile } from '../directory/instance-file.js'
import { isThere } from '../storage/database-file.js'
import { checkPeers } from './check-peers.js'
import { checkStart } from './check-start.js'

/**
 * How long to wait for an exiting process to free its listen address. Such a process releases its
 * file locks shortly before its address.
 */
const LEAVING_MS = 2000
const PAUSE_MS = 20
const ONLY_JOINS =
  'This member waits for the data of the others, and founds no ensemble. Only if no member has data, end all, move their directories aside, and restore a backup or start empty'

export interface OpenedReplica extends OpenedSlot {
  /** The caller must close `slots` after closing `host`. */
  readonly slots: Slots
}

/**
 * After a failure, no file or socket stays open.
 *
 * @throws ZooKeeperError DAMAGED if a restore into the directory has not finished.
 * @throws ZooKeeperError DAMAGED or FOREIGN_REPLICA if start-rule.ts refuses the start.
 * @throws ZooKeeperError INCOMPATIBLE_RELEASE if the ensemble runs an older release.
 * @throws StorageError if the files of the directory or the slot cannot be used.
 * @throws TransportError if an address is invalid, or the replica cannot listen.
 * @throws NoSlotError if living processes hold all slots.
 */
export async function openReplica(
  options: ThreadOptions,
  given: HostEvents,
): Promise<OpenedReplica> {
  const { dir, ensemble, hosted } = options
  checkComplete(dir)
  if (hosted === undefined) checkNoOlderProcess(dir)
  const wasShared = isShared(dir)
  // Writes wait for a handover, and the adopter has been checked at its own start.
  const isHandover = hosted !== undefined && isThere(databasePathOf(dir, hosted.id))
  const loss = isHandover ? undefined : checkStart(options)
  if (loss !== undefined) given.warn?.(`${loss}. ${ONLY_JOINS}`)
  const opening = { ...options, loss: loss ?? options.loss }
  if (ensemble.kind === 'shared' && !wasShared) {
    // A process with another size may create the file first.
    ensureEnsembleFile(dir, ensemble.size)
    checkStart(options)
  }
  if (hosted === undefined) {
    await checkPeers(options, given.lookUp)
    await upgradeDirectory(dir)
  }
  const events =
    ensemble.kind === 'listed' && wasShared ? unsharing(dir, ensemble.id, given) : given
  const slots = slotsOf(options, wasShared)
  let opened: OpenedSlot | undefined
  try {
    opened =
      hosted === undefined
        ? await openAnySlot(opening, slots, events)
        : await openSlot(opening, slots, slots.slot(hosted.id), events)
    if (wasShared && ensemble.kind === 'instance') unshare(dir)
    return { ...opened, slots }
  } catch (error) {
    await opened?.host.close()
    slots.close()
    if (ensemble.kind === 'instance' && isShared(dir) && !hasLiveProcess(dir))
      removeInstanceFile(dir)
    // This start has recorded a size that the databases contradict. That record would lock out the
    // right size.
    if (!wasShared && codeOf(error) === 'FOREIGN_REPLICA' && !hasLiveProcess(dir)) unshare(dir)
    throw error
  }
}

function slotsOf({ dir, ensemble }: ThreadOptions, wasShared: boolean): Slots {
  if (ensemble.kind === 'instance') return new InstanceSlots(dir, ensemble)
  return ensemble.kind === 'listed'
    ? new ListedSlots(dir, ensemble)
    : new SharedSlots(dir, ensemble.size, wasShared)
}

/**
 * Returns events that also delete `ensemble.json` when the listed member first has a leader, unless
 * processes still share the directory. So a start with wrong options does not delete the recorded
 * sizes.
 */
function unsharing(dir: string, memberId: number, events: HostEvents): HostEvents {
  let isDue = true
  const status: HostEvents['status'] = (report) => {
    if (isDue && report.established) {
      isDue = false
      try {
        if (heldSlotsOf(dir).every((id) => id % LISTED_IDS === memberId)) unshare(dir)
      } catch (error) {
        // A listed member does not read the file, and the next start tries again.
        ignore(error, 'mark a directory as not shared', UNWRITABLE, 'STORAGE')
      }
    }
    events.status(report)
  }
  return { ...events, status }
}

/** Opens a voting slot if one is available, otherwise an observer's. */
async function openAnySlot(
  options: ThreadOptions,
  slots: Slots,
  events: HostEvents,
): Promise<OpenedSlot> {
  const { ensemble } = options
  const open = async (ids: readonly number[]): Promise<OpenedSlot | undefined> => {
    for (const id of ids) {
      const opened = await openIfFree(options, slots, slots.slot(id), events)
      if (opened !== undefined) return opened
    }
    return undefined
  }
  const isObserver = options.isVisitor === true || (ensemble.kind === 'shared' && ensemble.observer)
  const voter = isObserver ? undefined : await openVotingSlot(slots, open)
  // When the `size` of the ensemble grows, the observers with the lowest ids become voters. So a
  // process with `observer: true` takes the highest free id.
  const { observerIds } = slots
  const opened = voter ?? (await open(isObserver ? observerIds.toReversed() : observerIds))
  if (opened === undefined) throw new NoSlotError(slots.dir)
  return opened
}

/**
 * @returns `undefined` if a living process has the slot.
 * @throws SLOT_TAKEN or ADDRESS_IN_USE if a process without the slot's lock keeps using the
 *   configured address.
 * @throws The error of `openSlot` if it fails for another reason.
 */
async function openIfFree(
  options: ThreadOptions,
  slots: Slots,
  slot: Slot,
  events: HostEvents,
): Promise<OpenedSlot | undefined> {
  const end = performance.now() + LEAVING_MS
  for (;;) {
    try {
      return await openSlot(options, slots, slot, events)
    } catch (error) {
      if (!isTaken(error)) throw error
      // Each starting process probes the locks, and so blocks a free one for a moment.
      const isLate = performance.now() > end
      const mayBeProbed = !isLate && codeOf((error as Error).cause) === 'SQLITE_BUSY'
      if (!(slot.isListenGiven || mayBeProbed) || isLocked(slot.lockPath)) return undefined
      if (isLate) throw error
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }
}

/** Thrown when living processes hold all slots of the directory. */
class NoSlotError extends Error {
  override readonly name = 'NoSlotError'
  readonly code = 'NO_SLOT'

  constructor(dir: string) {
    super(`all ${SLOTS_MAX} slots of ${dir} are held by living processes`)
  }
}
