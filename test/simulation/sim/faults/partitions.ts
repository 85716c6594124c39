/**
 * Partitions between members. Messages in flight are held until the partition heals, as in a dead
 * network.
 */
import { Leading } from '../../../../lib/core/zab/leading.js'
import type { Process } from '../../../../lib/testing/process.js'
import { majorityOf } from '../../../../lib/core/zab/election.js'
import type { Inject, FaultContext } from './context.js'

type Cut = readonly [from: number, to: number]

/** Returns the directions to cut between two members. */
function directions(context: FaultContext, one: number, other: number, isOneWay: boolean): Cut[] {
  if (!isOneWay)
    return [
      [one, other],
      [other, one],
    ]
  return context.random.chance(0.5) ? [[one, other]] : [[other, one]]
}

function mayBeOneWay({ experiment, random }: FaultContext): boolean {
  const isOneWay = random.chance(0.5)
  return experiment.options.oneWayPartitions && isOneWay
}

function idsOf({ world }: FaultContext): number[] {
  return world.machines.map(({ id }) => id)
}

/** Every two members, the lower id first. */
function pairsOf(context: FaultContext): Cut[] {
  const ids = idsOf(context)
  return ids.flatMap((one) => ids.filter((other) => other > one).map((other): Cut => [one, other]))
}

/** Cuts all at once, and heals all at once after a while. */
function apply(context: FaultContext, what: string, cuts: readonly Cut[]): void {
  const { network } = context.world
  const ms = context.random.integer(context.silenceMs * 4)
  if (cuts.length === 0) return
  context.tell(`${what}: ${cuts.map(([from, to]) => `${from}>${to}`).join(' ')} for ${ms} ms`)
  for (const [from, to] of cuts) network.block(from, to)
  context.after(ms, () => {
    for (const [from, to] of cuts) network.unblock(from, to)
  })
}

/** Splits the members into two groups, possibly in one direction only. */
export const partition: Inject = (context) => {
  const isOneWay = mayBeOneWay(context)
  const isForward = context.random.chance(0.5)
  const isLeft = new Map(idsOf(context).map((id) => [id, context.random.chance(0.5)]))
  const cuts = pairsOf(context).flatMap(([one, other]): Cut[] => {
    if (isLeft.get(one) === isLeft.get(other)) return []
    if (!isOneWay) return directions(context, one, other, false)
    return isLeft.get(one) === isForward ? [[one, other]] : [[other, one]]
  })
  apply(context, isOneWay ? 'partition, one way' : 'partition', cuts)
}

/** Cuts single pairs, so two separated members may both reach a third. */
export const cutPairs: Inject = (context) => {
  const isOneWay = mayBeOneWay(context)
  const cuts = pairsOf(context).flatMap(([one, other]): Cut[] => {
    return context.random.chance(0.4) ? directions(context, one, other, isOneWay) : []
  })
  apply(context, 'cut pairs', cuts)
}

/** Cuts the leader's outgoing messages, its incoming ones, or both. */
export const isolateLeader: Inject = (context) => {
  const leader = context.world.processes.find(isLeading)
  const isDeaf = context.random.chance(0.7)
  const isDumb = !isDeaf || context.random.chance(0.6)
  if (leader === undefined) return
  // A leader that reaches only observers must behave like one that is alone.
  const isWatched = context.world.observers.length > 0 && context.random.chance(0.5)
  const others = isWatched ? context.world.voterIds : idsOf(context)
  const cuts = others.flatMap((id): Cut[] =>
    id === leader.id
      ? []
      : [
          ...(isDeaf ? [[id, leader.id] as const] : []),
          ...(isDumb ? [[leader.id, id] as const] : []),
        ],
  )
  apply(context, 'leader alone', cuts)
  if (!context.random.chance(0.3)) return
  // The others learn at once that their links are dead. They can then elect a leader while the old
  // one still leads.
  const lateMs = context.silenceMs * 4
  for (const { number, members } of context.world.network.whole) {
    if (!members.includes(leader.id) || !members.every((id) => others.includes(id))) continue
    context.tell(`link ${number} is dead, and ${leader.id} is not told`)
    context.world.network.break(number, members[0] === leader.id ? [lateMs, 0] : [0, lateMs])
  }
}

function isLeading({ replica }: Process): boolean {
  const role = replica.loaded?.zab.isStarted === true ? replica.loaded.zab.role : undefined
  return role instanceof Leading && role.isEstablished
}

/** Two halves that have one member in common. */
export const bridge: Inject = (context) => {
  const [common = 0, ...others] = context.shuffled(idsOf(context))
  const left = others.slice(0, Math.ceil(others.length / 2))
  const right = others.slice(left.length)
  const cuts = left.flatMap((one) => {
    return right.flatMap((other) => directions(context, one, other, false))
  })
  apply(context, `bridge over ${common}`, cuts)
}

/** Each member reaches a different majority. */
export const ring: Inject = (context) => {
  const order = context.shuffled(context.world.voterIds)
  const reach = Math.ceil((majorityOf(order.length) - 1) / 2)
  const cuts = pairsOf(context).flatMap(([one, other]) => {
    if (other > order.length) return []
    const apart = Math.abs(order.indexOf(one) - order.indexOf(other))
    const distance = Math.min(apart, order.length - apart)
    return distance > reach ? directions(context, one, other, false) : []
  })
  apply(context, 'ring', cuts)
}

/** Some directions are stopped one by one, and healed one by one in another order. */
export const swizzle: Inject = (context) => {
  const { network } = context.world
  const both = pairsOf(context).flatMap(([one, other]) => directions(context, one, other, false))
  const cuts = both.filter(() => context.random.chance(0.4))
  const stopMs = context.random.integer(context.silenceMs * 2)
  const healMs = context.random.integer(context.silenceMs * 2)
  const moments = cuts.map((cut) => {
    const at = context.random.next() * stopMs
    return { cut, at, until: stopMs + context.random.next() * healMs }
  })
  if (cuts.length === 0) return
  context.tell(`swizzle: ${cuts.map(([from, to]) => `${from}>${to}`).join(' ')}`)
  for (const { cut, at, until } of moments) {
    context.after(at, () => {
      network.block(...cut)
      context.after(until - at, () => network.unblock(...cut))
    })
  }
}
