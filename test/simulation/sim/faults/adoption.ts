/**
 * Processes adopt the databases of voters whose own processes are gone
 * (lib/shell/thread/adoption.ts). Here any process may do so at any moment. The library's delays
 * only affect how soon writes continue.
 */
import type { Machine } from '../../../../lib/testing/machine.js'
import type { Process } from '../../../../lib/testing/process.js'
import type { World } from '../../../../lib/testing/world.js'
import { majorityOf } from '../../../../lib/core/zab/election.js'
import type { Budget } from './budget.js'
import type { Inject, FaultContext } from './context.js'

/** The process of that machine's own replica, if it can host others. */
function hostOf({ process }: Machine): Process | undefined {
  return process?.isAlive === true && !process.isAdopted ? process : undefined
}

/**
 * Kills some voters, possibly a majority. One process hosts them all, until new processes take them
 * back or it dies.
 */
export const adopt: Inject = (context) => {
  const { random, world } = context
  const host = context.machine()
  const count = random.range(1, majorityOf(world.options.size))
  const [afterMs, lastsMs] = [random.integer(300), random.integer(3000)]
  const isKilled = random.chance(0.5)
  // An adopter whose log does not fit the slot's loads the disk.
  const isWarm = random.fork('warm start').chance(0.9)
  const orphans = context
    .shuffled(world.voters)
    .filter((each) => each !== host && each.process?.isAdopted !== true)
    .slice(0, count)
    .filter((each) => context.kill(each))
  if (orphans.length === 0) return
  const ids = orphans.map(({ id }) => id).join(', ')
  context.tell(`crash ${ids}: ${host.id} is to host ${orphans.length > 1 ? 'them' : 'it'}`)
  context.after(afterMs, () => {
    const process = hostOf(host)
    for (const orphan of orphans) {
      if (orphan.process !== undefined) continue
      if (process === undefined) world.start(orphan)
      else world.adopt(process, orphan, isWarm)
    }
    context.after(lastsMs, () => {
      if (!isKilled) return handBack(context, orphans)
      if (hostOf(host) === process && context.kill(host)) context.startAfter(host, afterMs)
    })
  })
}

/** Hands the adopted databases back to new processes, one after another. */
function handBack(context: FaultContext, orphans: readonly Machine[]): void {
  for (const [index, orphan] of orphans.entries()) {
    context.after(index * HANDOVER_MS, () => {
      if (orphan.process?.isAdopted !== true || !context.budget.mayRestart(orphan)) return
      context.world.close(orphan)
      context.startAfter(orphan, context.random.integer(HANDOVER_MS))
    })
  }
}

const HANDOVER_MS = 50
const DEATHS_MS = 80

/**
 * One process after another dies permanently. The remaining ones host the voters without a process;
 * in the end the last one hosts all.
 *
 * @returns True ms after which no process ends any more.
 */
export function decline(world: World, budget: Budget): number {
  const { machines, scheduler, now } = world
  const random = world.random('decline')
  const last = random.pick(machines)
  const endMs = DEATHS_MS * machines.length
  // Each death causes another opening, and an old copy must not be opened as often as its original.
  const isForbidden = machines.some((machine) => budget.isOldCopy(machine))
  if (isForbidden || hostOf(last) === undefined) return now
  for (const machine of machines) {
    if (machine === last) continue
    scheduler.after(random.integer(endMs), () => {
      if (hostOf(machine) !== undefined) world.kill(machine, 1)
    })
  }
  // This repeats forever, because a process that was already closing may end after all others.
  const lookAgain = (): void => {
    adoptAll(world, random.next())
    scheduler.after(1 + random.integer(DEATHS_MS), lookAgain)
  }
  lookAgain()
  return now + endMs + DEATHS_MS
}

/** @param part  A number in [0, 1) that selects the host among the running processes. */
function adoptAll(world: World, part: number): void {
  const hosts = world.machines.flatMap((machine) => hostOf(machine) ?? [])
  const host = hosts[Math.floor(part * hosts.length)]
  if (host === undefined) return
  for (const voter of world.voters) if (voter.process === undefined) world.adopt(host, voter)
}
