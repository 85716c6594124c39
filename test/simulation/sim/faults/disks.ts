/**
 * Disks that are slow, stall or fail. After a failure the replica loads its disk again, or it stops
 * and its process ends later.
 */
import type { DiskFault } from '../../../../lib/testing/machine.js'
import { pauseReplicaFor } from './pauses.js'
import type { Inject, FaultContext } from './context.js'

export const slowDisk: Inject = (context) => {
  const machine = context.machine()
  const ms = context.random.integer(1500)
  machine.slowUntil = context.world.now + ms
  context.tell(`the disk of ${machine.id} is slow for ${ms} ms`)
}

/**
 * Stalls one fsync. In production that blocks the thread. Here the thread may continue, which must
 * also be safe.
 */
export const stallDisk: Inject = (context) => {
  const machine = context.machine()
  const ms = context.random.chance(0.7) ? context.random.integer(500) : context.random.integer(4000)
  const isThreadBlocked = context.random.chance(0.5)
  machine.stalledUntil = context.world.now + ms
  if (isThreadBlocked) pauseReplicaFor(context, machine, ms)
  context.tell(`the disk of ${machine.id} stalls for ${ms} ms`)
}

/** The transaction may or may not be on the disk. */
export const failFsync: Inject = (context) => fail(context, 'fsync', context.random.chance(0.5))

/** The transaction does not reach the disk. */
export const fillDisk: Inject = (context) => fail(context, 'full', false)

function fail(context: FaultContext, kind: DiskFault['kind'], isWritten: boolean): void {
  const machine = context.machine()
  const endsAfterMs = context.random.integer(1500)
  const startsAfterMs = context.random.integer(500)
  const passesAfterMs = context.random.chance(0.7) ? endsAfterMs : undefined
  // Skips a replica that may not restart yet, because it would stay failed.
  if (machine.diskFault !== undefined || context.budget.isOldCopy(machine)) return
  const onFailed = (): void => {
    const what = kind === 'full' ? 'is full' : `fails (${isWritten ? '' : 'not '}written)`
    const isOver = passesAfterMs === undefined
    context.tell(`the disk of ${machine.id} ${what}: its replica ${isOver ? 'is over' : 'waits'}`)
    if (!isOver) return
    const failed = machine.process
    context.after(endsAfterMs, () => {
      if (machine.process !== failed || !context.kill(machine)) return
      context.startAfter(machine, startsAfterMs)
    })
  }
  machine.diskFault = { kind, isWritten, passesAfterMs, onFailed }
}
