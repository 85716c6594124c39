/**
 * No message storm: a healed, idle and caught-up ensemble has no election and loses no session. It
 * sends only a limited number of heartbeats. A write costs a limited number of messages per member.
 * Memory does not grow.
 */
import type { Calm } from '../inside.js'
import { demand } from '../observation.js'
import type { Checker, Observation } from '../observation.js'

/** The maximum number of each kind of heartbeat, per tick and link. */
const HEARTBEATS: ReadonlyMap<string, number> = new Map([
  ['ping', 1],
  ['pong', 1],
  ['report', 1],
  ['lease', 1],
  // A View gives up the keys of its former watches with a heartbeat.
  ['watching', 1],
])
/**
 * The maximum number of each kind of message, per write and link. A follower's write is forwarded
 * once.
 */
const BROADCAST: ReadonlyMap<string, number> = new Map([
  ['forward', 1],
  ['proposal', 1],
  ['ack', 1],
  ['commit', 1],
  ['commitIfDurable', 1],
  // A write opens a direct link if its View has none.
  ['directLink', 1],
])
/** Allows for exchanges that overlap the start or the end of the phase. */
const EDGE = 2

export class NoMessageStorm implements Checker {
  readonly name = 'calm'
  readonly sees = ['calm'] as const

  observe(observation: Observation): void {
    if (observation.kind === 'calm') this.#onCalm(observation)
  }

  #onCalm(calm: Calm): void {
    const { elections, rollovers, lostSessions, sizes, writes } = calm
    demand(lostSessions === 0, this.name, () => `${lostSessions} sessions ended by themselves`)
    demand(
      rollovers === 0 || writes > 0,
      this.name,
      () => `${rollovers} epochs were used up while nothing was asked for`,
    )
    for (const { what, before, after } of sizes) {
      demand(after <= before, this.name, () => `${what} grew from ${before} to ${after}`)
    }
    // If the writes have exhausted an epoch, there was an election, and the limits do not apply.
    if (rollovers > 0) return
    demand(elections === 0, this.name, () => `${elections} elections while nothing happened`)
    this.#countMessages(calm)
  }

  #countMessages({ ticks, links, writes, messages }: Calm): void {
    for (const [kind, count] of messages) {
      const perTick = HEARTBEATS.get(kind) ?? 0
      const perWrite = BROADCAST.get(kind) ?? 0
      const isExpected = perTick > 0 || perWrite > 0
      const max = isExpected ? links * (perTick * ticks + perWrite * writes + EDGE) : 0
      demand(count <= max, this.name, () => {
        return `${count} messages of kind ${kind} in ${ticks} ticks with ${writes} writes on ${links} links, at most ${max} are allowed`
      })
    }
  }
}
