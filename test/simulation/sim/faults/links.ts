/**
 * Faults of single links: broken, half open, stalled, slow, flapping, garbling. Cuts between groups
 * are in partitions.ts.
 */
import type { LinkEnds } from '../../../../lib/testing/network.js'
import { garbled } from '../garbled.js'
import { formatZxid } from '../../../../lib/core/protocol/zxid.js'
import type { Machine } from '../../../../lib/testing/machine.js'
import { Following } from '../../../../lib/core/zab/following.js'
import type { Inject, FaultContext } from './context.js'

function pickLink({ world, random }: FaultContext): LinkEnds | undefined {
  const { whole } = world.network
  return whole.length === 0 ? undefined : random.pick(whole)
}

export const breakLink: Inject = (context) => {
  const link = pickLink(context)
  if (link === undefined) return
  context.tell(`link ${link.number} (${link.members.join('-')}) breaks`)
  context.world.network.break(link.number)
}

/** One end notices the break at once and may dial again. The other end notices it much later. */
export const halfOpenLink: Inject = (context) => {
  const link = pickLink(context)
  const deaf = context.random.integer(2)
  const ms = context.silenceMs * context.random.range(1, 5)
  if (link === undefined) return
  context.tell(`link ${link.number} is dead, and ${link.members[deaf] ?? 0} is not told`)
  context.world.network.break(link.number, deaf === 0 ? [ms, 0] : [0, ms])
}

/** Holds all messages for a while, in one or both directions. */
export const stallLink: Inject = (context) => {
  const link = pickLink(context)
  const ms = context.random.integer(context.silenceMs * 2)
  const way = context.random.integer(3)
  if (link === undefined) return
  context.tell(`link ${link.number} (${link.members.join('-')}) stalls for ${ms} ms`)
  context.world.network.stall(link.number, [way === 1 ? 0 : ms, way === 2 ? 0 : ms])
}

export const slowLink: Inject = (context) => {
  const { world, random, silenceMs } = context
  const from = context.machine()
  const to = context.machine()
  const factor = random.range(10, 50)
  const isBothWays = random.chance(0.5)
  if (from === to) return
  context.tell(`${from.id} to ${to.id} is ${factor} times as slow${isBothWays ? ', and back' : ''}`)
  const { network } = world
  network.slow(from.id, to.id, factor)
  if (isBothWays) network.slow(to.id, from.id, factor)
  context.after(random.integer(silenceMs * 4), () => {
    network.unslow(from.id, to.id, factor)
    if (isBothWays) network.unslow(to.id, from.id, factor)
  })
}

/** Breaks the link several times, each time as soon as it is up. */
export const flapLink: Inject = (context) => {
  const link = pickLink(context)
  const times = context.random.range(3, 8)
  const waitMs = context.random.range(5, 60)
  if (link === undefined) return
  const [one, other] = link.members
  context.tell(`the link of ${one} and ${other} flaps ${times} times`)
  const flap = (left: number): void => {
    const found = context.world.network.whole.find(
      ({ members }) => members.includes(one) && members.includes(other),
    )
    if (found !== undefined) context.world.network.break(found.number)
    if (left > 1) context.after(waitMs, () => flap(left - 1))
  }
  flap(times)
}

/**
 * True while a changed txn waits in an inbox. The budget counts that machine as lost only after it
 * has logged the txn.
 */
function isAboutToLogWrongTxn({ disk, process }: Machine): boolean {
  const logged = process?.replica.loaded?.history.lastZxid ?? Infinity
  return disk.wrongTxns.some(({ zxid }) => zxid > logged)
}

/**
 * Flips a bit of a proposal, unnoticed by checksums. The receiver logs a txn that was never
 * proposed.
 */
export const garbleTxn: Inject = (context) => {
  const machine = context.machine()
  if (machine.garble !== undefined) return
  machine.garble = (message) => {
    const role = machine.process?.replica.loaded?.zab.role
    // From this state on the replica applies each txn, so it must detect the change.
    const isServed = role instanceof Following && role.isServing
    if (message.kind !== 'proposal' || !isServed || !context.budget.mayLose(machine)) return message
    if (context.world.machines.some(isAboutToLogWrongTxn)) return message
    const entries = message.entries.map(garbled)
    const index = entries.findIndex((entry, each) => entry !== message.entries[each])
    const wrong = entries[index]
    if (wrong === undefined) return message
    machine.garble = undefined
    machine.disk.wrongTxns = [...machine.disk.wrongTxns, wrong]
    context.tell(`${machine.id} gets ${formatZxid(wrong.zxid)} with a wrong bit`)
    return { ...message, entries: message.entries.with(index, wrong) }
  }
}
