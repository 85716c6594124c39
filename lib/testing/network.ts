/**
 * Simulated links between processes, with latency. A message may overtake other messages where
 * core/replica/lane.ts allows it. When a link breaks, each direction loses some of its last
 * messages. The link is then dialled again, perhaps before the other end has noticed the break. A
 * blocked direction holds its messages back until it is unblocked.
 */
import type { Random } from '../core/base/random.js'
import type { Member } from '../core/protocol/member.js'
import { laneOf } from '../core/replica/lane.js'
import type { Message } from '../core/replica/message.js'
import { decodeMessages, encodeMessages } from '../shell/wire/message.js'
import { NetworkFaults } from './network-faults.js'
import type { Scheduler } from './scheduler.js'

/** What the network knows of a replica's process. Each start of the replica is a new endpoint. */
export interface Endpoint {
  readonly id: number
  readonly isAlive: boolean
  /** False while the replica has not loaded its disk. Then it refuses all links. */
  readonly isLoaded: boolean
  /** False for an observer, which links only to voters unless the voters can change. */
  readonly isVoter: boolean
  /** Returns the identity that the replica currently sends in handshakes. */
  member(): Member
  linkUp(link: number, member: Member): void
  linkDown(link: number): void
  message(link: number, message: Message): void
}

type Item =
  | { readonly kind: 'up'; readonly member: Member }
  | { readonly kind: 'message'; readonly message: Message; readonly lane: number }
  /**
   * Tells the receiver that the link is down. Delivered no earlier than `at` (simulation time, ms).
   */
  | { readonly kind: 'down'; readonly at: number }

/** One direction of a link. */
interface Direction {
  readonly link: number
  readonly from: Endpoint
  readonly to: Endpoint
  queue: Item[]
  /** The time at which the newest item arrives. */
  lastAt: number
  /** The number of items that came due while the direction was blocked or stalled. */
  held: number
  /**
   * Nothing is delivered until this time. The items that were held back are delivered afterwards.
   */
  stalledUntil: number
  isOver: boolean
}

interface Link {
  readonly number: number
  readonly ways: readonly [Direction, Direction]
  isBroken: boolean
}

export interface NetworkOptions {
  readonly latencyMs: number
  readonly throughWire: boolean
  readonly canVotersChange: boolean
}

/** A link that is not broken. */
export interface LinkEnds {
  readonly number: number
  readonly members: readonly [number, number]
}

const REDIAL_MS = 40
const LATE_MS = 300

export class Network {
  readonly #scheduler: Scheduler
  readonly #random: Random
  readonly #options: NetworkOptions
  readonly #links = new Map<number, Link>()
  readonly #endpoints = new Map<number, Endpoint>()
  readonly #faults = new NetworkFaults()
  #newest = 0
  /** True after `heal`. Redials then have a fixed delay, and messages have no latency spikes. */
  isCalm = false

  constructor(scheduler: Scheduler, random: Random, options: NetworkOptions) {
    this.#scheduler = scheduler
    this.#random = random
    this.#options = options
  }

  /** Called when a replica has started. Schedules links between the replica and its peers. */
  add(endpoint: Endpoint): void {
    this.#endpoints.set(endpoint.id, endpoint)
    const areAllLinked = this.#options.canVotersChange
    for (const other of this.#endpoints.values()) {
      if (other !== endpoint && (areAllLinked || other.isVoter || endpoint.isVoter))
        this.#dialLater(endpoint.id, other.id)
    }
  }

  /**
   * Called when a process has ended. Its peers notice the end of their links at once, or up to
   * `silentMs` later.
   */
  remove(endpoint: Endpoint, silentMs: number): void {
    if (this.#endpoints.get(endpoint.id) === endpoint) this.#endpoints.delete(endpoint.id)
    for (const link of this.#links.values()) {
      if (link.ways[0].from === endpoint || link.ways[0].to === endpoint)
        this.#break(link, [silentMs, silentMs])
    }
  }

  send(from: Endpoint, number: number, message: Message): void {
    const link = this.#links.get(number)
    if (link === undefined || link.isBroken) return
    const way = directionFrom(link, from)
    const { throughWire } = this.#options
    const sent = throughWire ? decodeMessages(encodeMessages([message])) : [message]
    const lane = laneOf(message)
    for (const each of sent) this.#put(way, { kind: 'message', message: each, lane })
  }

  /**
   * Closes a link. The endpoint `by` gets `linkDown` at once and no further messages. Its peer gets
   * `linkDown` later.
   */
  close(by: Endpoint, number: number): void {
    const link = this.#links.get(number)
    if (link === undefined) return
    const towards = link.ways.find((way) => way.to === by)
    if (towards === undefined || towards.isOver) return
    towards.queue = []
    towards.held = 0
    towards.isOver = true
    this.#scheduler.after(0, () => by.linkDown(number))
    if (!link.isBroken) this.#break(link, [0, 0])
  }

  /** Links of that endpoint that are up or being opened, oldest first. */
  linksOf(endpoint: Endpoint): number[] {
    return [...this.#links.values()]
      .filter(({ ways }) => ways.some(({ to, isOver }) => to === endpoint && !isOver))
      .map(({ number }) => number)
  }

  /** Links that are not broken, oldest first. */
  get whole(): LinkEnds[] {
    return [...this.#links.values()]
      .filter((link) => !link.isBroken)
      .map(({ number, ways: [{ from, to }] }) => ({ number, members: [from.id, to.id] }))
  }

  /**
   * Breaks a link. Each end still gets some of the messages that are in transit, and then
   * `linkDown`. `silentMs` gives the delay limit of `linkDown` for each end, in the order of
   * `LinkEnds.members`. While only one end has got `linkDown`, the link is half-open.
   */
  break(number: number, silentMs: readonly [number, number] = [0, 0]): void {
    const link = this.#links.get(number)
    if (link !== undefined) this.#break(link, silentMs)
  }

  /**
   * Stalls a link: nothing arrives at the end `LinkEnds.members[i]` for `ms[i]`. The messages that
   * were held back arrive afterwards.
   */
  stall(number: number, ms: readonly [number, number]): void {
    const ways = this.#links.get(number)?.ways
    if (ways === undefined) return
    this.#stall(ways[0], ms[1])
    this.#stall(ways[1], ms[0])
  }

  block(from: number, to: number): void {
    this.#faults.block(from, to)
  }

  unblock(from: number, to: number): void {
    if (!this.#faults.unblock(from, to)) return
    for (const { ways } of this.#links.values()) {
      for (const way of ways) if (way.from.id === from && way.to.id === to) this.#release(way)
    }
  }

  unblockAll(): void {
    for (const [from, to] of this.#faults.blocked()) {
      while (this.#faults.isBlocked(from, to)) this.unblock(from, to)
    }
  }

  /**
   * Multiplies all latencies of that direction by `factor`, until `unslow` with the same factor.
   */
  slow(from: number, to: number, factor: number): void {
    this.#faults.slow(from, to, factor)
  }

  unslow(from: number, to: number, factor: number): void {
    this.#faults.unslow(from, to, factor)
  }

  /**
   * Ends all blocks, slowdowns and stalls. Queued messages and `linkDown` events arrive with normal
   * latency.
   */
  heal(): void {
    this.isCalm = true
    this.unblockAll()
    this.#faults.clear()
    for (const { ways } of this.#links.values()) {
      for (const way of ways) {
        this.#unstall(way)
        this.#hasten(way)
      }
    }
  }

  /**
   * Reschedules all queued items to arrive with normal latency. Their original arrival events stay
   * scheduled, and do nothing if the queue is empty.
   */
  #hasten(way: Direction): void {
    const last = way.queue.at(-1)
    if (last?.kind === 'down') way.queue.splice(-1, 1, { kind: 'down', at: this.#scheduler.now })
    way.lastAt = this.#scheduler.now
    for (let count = way.queue.length; count > 0; count -= 1) this.#arriveLater(way)
  }

  #stall(way: Direction, ms: number): void {
    if (ms <= 0 || way.isOver) return
    const until = Math.max(way.stalledUntil, this.#scheduler.now + ms)
    way.stalledUntil = until
    this.#scheduler.at(until, () => {
      if (way.stalledUntil === until) this.#unstall(way)
    })
  }

  #unstall(way: Direction): void {
    way.stalledUntil = 0
    this.#release(way)
  }

  /**
   * Delivers the items that a block or stall held back, unless this direction is still blocked or
   * stalled.
   */
  #release(way: Direction): void {
    if (this.#isStuck(way)) return
    const { held } = way
    way.held = 0
    for (let count = 0; count < held; count += 1) this.#arriveLater(way)
  }

  #isStuck(way: Direction): boolean {
    const isStalled = way.stalledUntil > this.#scheduler.now
    return isStalled || this.#faults.isBlocked(way.from.id, way.to.id)
  }

  #put(way: Direction, item: Item): void {
    let place = way.queue.length
    while (mayOvertake(item, way.queue[place - 1]) && this.#random.chance(0.7)) place -= 1
    way.queue.splice(place, 0, item)
    this.#arriveLater(way)
  }

  #arriveLater(way: Direction): void {
    const factor = this.#faults.factor(way.from.id, way.to.id)
    const latencyMs = this.#options.latencyMs * (0.5 + this.#random.next())
    // Rarely a message takes so long that the leader seems dead. The messages behind it wait too.
    const isSpike = this.#random.chance(0.002) && !this.isCalm
    const times = isSpike ? factor + 20 : factor
    way.lastAt = Math.max(way.lastAt, this.#scheduler.now + latencyMs * times)
    this.#scheduler.at(way.lastAt, () => this.#arrive(way))
  }

  #arrive(way: Direction): void {
    if (way.isOver) return
    if (this.#isStuck(way)) {
      way.held += 1
      return
    }
    const [item] = way.queue
    if (item === undefined || (item.kind === 'down' && item.at > this.#scheduler.now)) return
    way.queue.shift()
    if (item.kind === 'up') way.to.linkUp(way.link, item.member)
    else if (item.kind === 'message') way.to.message(way.link, item.message)
    else this.#end(way)
  }

  #end(way: Direction): void {
    way.isOver = true
    way.to.linkDown(way.link)
    const link = this.#links.get(way.link)
    if (link?.ways.every(({ isOver }) => isOver) === true) this.#links.delete(way.link)
  }

  /** @param silentMs  For each end of the link, the maximum delay of `linkDown`. */
  #break(link: Link, silentMs: readonly [number, number]): void {
    if (link.isBroken) return
    link.isBroken = true
    const [first, second] = link.ways
    this.#cut(first, silentMs[1])
    this.#cut(second, silentMs[0])
    if (link.ways.every(({ isOver }) => isOver)) this.#links.delete(link.number)
    this.#dialLater(first.from.id, first.to.id)
  }

  #cut(way: Direction, silentMs: number): void {
    if (way.isOver) return
    // A random part of the messages in flight arrives, and the rest is lost.
    const kept = this.#random.integer(way.queue.length + 1)
    const isAnnounced = way.queue[0]?.kind !== 'up' || kept > 0
    if (!way.to.isAlive || !isAnnounced) {
      way.isOver = true
      return
    }
    way.queue.length = kept
    // An endpoint may notice the break only after the replacement link is up, and still get
    // messages on the old link.
    const lateMs = this.#random.chance(0.2) ? LATE_MS : 0
    const hearsMs = Math.max(silentMs, lateMs) * this.#random.next()
    if (lateMs > 0 && this.#random.chance(0.5)) this.#stall(way, hearsMs)
    way.lastAt = Math.max(way.lastAt, this.#scheduler.now + hearsMs)
    this.#put(way, { kind: 'down', at: this.#scheduler.now + hearsMs })
  }

  #dialLater(a: number, b: number): void {
    const ms = this.isCalm ? 5 : 1 + this.#random.integer(REDIAL_MS)
    this.#scheduler.after(ms, () => this.#dial(a, b))
  }

  #dial(a: number, b: number): void {
    const one = this.#endpoints.get(a)
    const other = this.#endpoints.get(b)
    if (one === undefined || other === undefined) return
    if (this.isLinked(one, other)) return
    const isCut = this.#faults.isBlocked(a, b) || this.#faults.isBlocked(b, a)
    const areLoaded = one.isLoaded && other.isLoaded
    if (isCut || !areLoaded || !isWelcome(one.member(), other.member()))
      return this.#dialLater(a, b)
    this.link(one, other)
  }

  /** Opens a link. The network opens it again after a break only if both endpoints were added. */
  link(one: Endpoint, other: Endpoint): void {
    this.#newest += 1
    const link: Link = {
      number: this.#newest,
      ways: [directionOf(this.#newest, one, other), directionOf(this.#newest, other, one)],
      isBroken: false,
    }
    this.#links.set(link.number, link)
    this.#put(link.ways[0], { kind: 'up', member: one.member() })
    this.#put(link.ways[1], { kind: 'up', member: other.member() })
  }

  isLinked(one: Endpoint, other: Endpoint): boolean {
    return [...this.#links.values()].some(({ isBroken, ways: [{ from, to }] }) => {
      return !isBroken && ((from === one && to === other) || (from === other && to === one))
    })
  }
}

/**
 * The check of the handshake: members of different clusters refuse each other, unless one has no
 * data or no cluster id.
 */
function isWelcome(one: Member, other: Member): boolean {
  if (one.clusterId === other.clusterId) return true
  return one.clusterId === '' || other.clusterId === '' || one.empty || other.empty
}

function mayOvertake(item: Item, other: Item | undefined): boolean {
  return item.kind === 'message' && other?.kind === 'message' && item.lane < other.lane
}

function directionOf(link: number, from: Endpoint, to: Endpoint): Direction {
  return { link, from, to, queue: [], lastAt: 0, held: 0, stalledUntil: 0, isOver: false }
}

function directionFrom(link: Link, from: Endpoint): Direction {
  const [first, second] = link.ways
  return first.from === from ? first : second
}
