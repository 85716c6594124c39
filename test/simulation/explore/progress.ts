/**
 * Checks liveness under a fair schedule without faults: all messages arrive, and all clocks advance
 * together. Within a time limit there must be a leader, and all members must be caught up.
 */
import type { Facts } from './machine.js'
import { Violation } from './violation.js'
import { MEMBERS, PAST } from './row.js'
import type { Row } from './row.js'
import type { World } from './world.js'

/** The maximum number of waits for the next deadline. */
const WAITS_MAX = 500
/** The maximum number of deliveries between two waits. */
const ARRIVALS_MAX = 2000

export class Progress {
  readonly #world: World
  readonly #good = new Set<string>()

  constructor(world: World) {
    this.#world = world
  }

  /** @throws Violation if the ensemble never settles with a leader and all members caught up. */
  check(end: Row): void {
    // From here on elections are real.
    const { isOracle } = this.#world
    this.#world.isOracle = false
    try {
      this.#goOn(end)
    } finally {
      this.#world.isOracle = isOracle
    }
  }

  #goOn(end: Row): void {
    const keys: string[] = []
    let row = end
    for (let wait = 0; wait < WAITS_MAX; wait += 1) {
      row = arriveAll(this.#world, row)
      const key = row.slice(0, PAST).join()
      keys.push(key)
      if (this.#good.has(key) || isSettled(this.#world, row)) {
        for (const each of keys) this.#good.add(each)
        return
      }
      row = waitForAll(this.#world, row)
    }
    throw new Violation(`progress: still ${this.#world.describe(row)}`)
  }
}

/**
 * Runs the pending deliveries, disk writes and steps of elections in rotation, until none is left.
 */
export function arriveAll(world: World, start: Row): Row {
  let row = start
  for (let count = 0; count < ARRIVALS_MAX; count += 1) {
    const pending = world.pending(row)
    if (pending.length === 0) return row
    row = world.after(row, pending[count % pending.length] ?? 0)
  }
  throw new Violation(`progress: messages without end: ${world.describe(row)}`)
}

/** Advances all clocks to the earliest deadline. */
export function waitForAll(world: World, start: Row): Row {
  const due = membersOf(world, start).map(([, { dueMs }]) => dueMs)
  const ms = Math.max(0, Math.min(...due))
  let row = start
  for (const [member] of membersOf(world, start)) {
    row = world.after(row, world.number({ kind: 'pass', member, ms }))
  }
  for (const [member, { dueMs }] of membersOf(world, row)) {
    if (dueMs <= 0) row = world.after(row, world.number({ kind: 'timeout', member }))
  }
  return row
}

/** The fair schedule, step by step, until `condition` holds. */
export function runUntil(world: World, start: Row, condition: (row: Row) => boolean): Row {
  let row = start
  for (let count = 0; count < ARRIVALS_MAX; count += 1) {
    if (condition(row)) return row
    const pending = world.pending(row)
    const next = pending[count % pending.length]
    row = next === undefined ? waitForAll(world, row) : world.after(row, next)
  }
  throw new Error(`never comes to the start of the space: ${world.describe(row)}`)
}

export function membersOf(world: World, row: Row): [member: number, facts: Facts][] {
  const members: [number, Facts][] = []
  for (let member = 0; member < MEMBERS; member += 1) {
    const facts = world.facts(row, member)
    if (facts !== undefined) members.push([member, facts])
  }
  return members
}

export function isSettled(world: World, row: Row): boolean {
  const members = membersOf(world, row)
  const leader = members.find(([, { established }]) => established)
  if (leader === undefined) return false
  const [index, { lastZxid, voterIds }] = leader
  return members.every(([member, facts]) => {
    const isCaughtUp = facts.committed === lastZxid && facts.lastZxid === lastZxid
    const isAtRest = world.queue(row, member).length === 0 && facts.pending === 0
    const hasVote = facts.voter || !voterIds.includes(member + 1)
    return facts.serving && facts.leader === index + 1 && hasVote && isCaughtUp && isAtRest
  })
}
