/**
 * How a new process gets back a voting slot that another process has adopted, which means that it
 * runs the slot's replica in addition to its own (thread/adoption.ts). A slot is *lent* while its
 * adopter offers to give it back.
 *
 * The two processes communicate by locks and not by the content of files. A lock is released when
 * its owner exits, so no message of a dead process remains. While a process offers to give back
 * slot N, it holds the lock `N.lent`. A process that waits for such a slot holds the lock at
 * `wantedPath`.
 */
import { join } from 'node:path'
import { SlotLock, isLocked } from '../storage/slot-lock.js'
import type { Slots } from './slots.js'

/**
 * How long a new process waits for a slot. Handing one back takes as long as closing a replica. The
 * wait is limited because the process that hosts the slot may be blocked.
 */
const TIMEOUT_MS = 3000
const PAUSE_MS = 10

export function lentPathOf(dir: string, id: number): string {
  return join(dir, `${id}.lent`)
}

/** Returns the ids of the voting slots that a new process can get back, ascending. */
export function lentSlots({ dir, localVoterIds }: Slots): number[] {
  return localVoterIds.filter((id) => isLocked(lentPathOf(dir, id)))
}

/**
 * Opens a free voting slot, or else asks for a lent one.
 *
 * @param open  Opens the first free slot of those with the given ids.
 * @returns `undefined` if no slot is free or lent, or none was handed back in time.
 */
export async function openVotingSlot<T>(
  slots: Slots,
  open: (ids: readonly number[]) => Promise<T | undefined>,
): Promise<T | undefined> {
  let end: number | undefined
  for (;;) {
    // An adopter closes the slot's socket after its lock, and only then stops lending. So an
    // attempt that began while a slot was lent may have come a moment too early.
    const wasLent = end !== undefined && lentSlots(slots).length > 0
    const opened = await open(slots.localVoterIds)
    if (opened !== undefined) return opened
    end ??= performance.now() + TIMEOUT_MS
    if (performance.now() >= end || (!wasLent && lentSlots(slots).length === 0)) return undefined
    await waitForFreeSlot(slots, end)
  }
}

/**
 * Waits until a voting slot is free, no slot is lent, or the time `end` has come. The lock `wanted`
 * is held only during the wait. If it were held longer, another slot would be handed back that no
 * process takes.
 */
async function waitForFreeSlot(slots: Slots, end: number): Promise<void> {
  const isFree = (id: number): boolean => !isLocked(slots.slot(id).lockPath)
  const wanted = new SlotLock(slots.wantedPath)
  let isWaiting = false
  try {
    while (performance.now() < end && lentSlots(slots).length > 0) {
      // Of several processes that want a voting slot, only the holder of the lock `wanted` may
      // proceed.
      isWaiting ||= wanted.tryAcquire()
      if (isWaiting && slots.localVoterIds.some(isFree)) return
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
    }
  } finally {
    wanted.release()
  }
}
