/**
 * Loses, damages or rolls back databases, within the budget. The fault shows when the database is
 * next opened.
 */
import { Disk } from '../../../../lib/testing/disk.js'
import type { DiskDamage } from '../../../../lib/testing/disk.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import { majorityOf } from '../../../../lib/core/zab/election.js'
import type { Inject, FaultContext } from './context.js'

/** Kills the process and applies `change` to its disk. Returns false if that is not allowed. */
function swap(
  context: FaultContext,
  machine: Machine,
  isAllowed: boolean,
  change: () => void,
): boolean {
  const ms = context.random.integer(1500)
  if (!isAllowed || !context.mayKill(machine)) return false
  context.kill(machine)
  change()
  context.startAfter(machine, ms)
  return true
}

/**
 * Loses the machine's data, now or at the worst moment. For the worst moment, some members lag
 * first, just enough to form a majority with this machine. All others go away when its data is
 * lost.
 *
 * @returns False if no data is lost now.
 */
function lose(
  context: FaultContext,
  machine: Machine,
  isAllowed: () => boolean,
  change: () => void,
  what: string,
): boolean {
  const isWorst = context.random.chance(0.4) && machine.isVoter
  const { network, voters } = context.world
  const others = context.shuffled(voters.filter((each) => each !== machine))
  const behind = others.splice(0, majorityOf(voters.length) - 1)
  const ms = context.random.integer(context.silenceMs * 2)
  if (!isWorst || others.length === 0) {
    const isDone = swap(context, machine, isAllowed(), change)
    if (isDone) context.tell(`the disk of ${machine.id} ${what}`)
    return isDone
  }
  if (!isAllowed()) return false
  const cuts = behind.flatMap(({ id }) =>
    [machine, ...others].map((each) => [id, each.id] as const),
  )
  for (const [one, other] of cuts) {
    network.block(one, other)
    network.block(other, one)
  }
  context.after(ms, () => {
    for (const [one, other] of cuts) {
      network.unblock(one, other)
      network.unblock(other, one)
    }
    if (!swap(context, machine, isAllowed(), change)) return
    for (const each of others) if (context.kill(each)) context.startAfter(each, 500 + ms)
    const away = others.map(({ id }) => id).join(', ')
    context.tell(`the disk of ${machine.id} ${what}, at the worst moment: ${away} gone`)
  })
  return true
}

/** The file is gone: a new database. */
export const wipe: Inject = (context) => {
  const machine = context.machine()
  const disk = new Disk(context.random.fork('disk'))
  const change = (): void => {
    context.budget.lose(machine)
    machine.disk = disk
  }
  lose(context, machine, () => context.budget.mayLose(machine), change, 'is lost')
}

/** Damages the variables, the log or the snapshot, or loses the write-ahead log. */
export const rot: Inject = (context) => {
  const machine = context.machine()
  const { entries, snapshot } = machine.disk
  const places: DiskDamage[] = ['meta', 'wal']
  if (entries.length > 0) places.push('log')
  if (snapshot !== undefined) places.push('snapshot')
  const place = context.random.pick(places)
  const change = (): void => {
    context.budget.lose(machine)
    machine.disk.rot = place
  }
  lose(context, machine, () => context.budget.mayLose(machine), change, `is damaged (${place})`)
}

/**
 * Copies a disk. The original is opened again, and may be lost or damaged. The copy is put back
 * when all others know of a newer opening.
 */
export const oldCopy: Inject = (context) => {
  const machine = context.machine()
  const copy = machine.disk.copy(context.random.fork('disk'))
  const opensAfterMs = context.random.integer(300)
  const lingersMs = context.random.integer(1000)
  const until = context.world.now + context.silenceMs * 30
  if (machine.disk.rot !== undefined || !machine.isVoting || !context.kill(machine)) return
  context.startAfter(machine, opensAfterMs)
  const mayRestore = (): boolean => {
    return machine.diskFault === undefined && context.budget.mayRestore(machine, copy)
  }
  const restore = (): void => context.budget.restore(machine, copy)
  const restoreLater = (ms: number): void => {
    context.after(ms, () => {
      if (context.world.now > until) return
      const what = `is an old copy (opening ${copy.incarnation})`
      if (!lose(context, machine, mayRestore, restore, what)) restoreLater(50)
    })
  }
  restoreLater(opensAfterMs + lingersMs)
}
