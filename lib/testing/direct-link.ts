/**
 * A simulated direct link between a View and a leader (core/replica/direct-link.ts). Each direction
 * keeps its order. A broken link loses some of its last messages, and its ends notice that at
 * different times.
 */
import type { Random } from '../core/base/random.js'
import type { DirectBatch, DirectConnection } from '../core/replica/direct-link.js'
import type { DirectEvents, DirectLinkId, DirectReply } from '../core/replica/direct-link.js'
import { DIRECT_BATCHES, DIRECT_REPLIES } from '../shell/wire/direct.js'
import type { DirectFrames } from '../shell/wire/direct.js'
import type { Process } from './process.js'
import type { ViewHost } from './view-host.js'
import type { World } from './world.js'

/** One direction. */
interface Way {
  /** The messages in flight. */
  readonly queue: (() => void)[]
  lastAt: number
}

export class SimulatedDirectLink implements DirectConnection {
  readonly id: DirectLinkId
  readonly view: ViewHost
  readonly leader: Process
  /** Set to false to simulate a socket whose buffer is full. */
  isWritable = true
  /** If set, called before each message is sent, in either direction. It may break the link. */
  beforeMessage: (() => void) | undefined
  readonly #world: World
  readonly #random: Random
  readonly #toLeader: Way = { queue: [], lastAt: 0 }
  readonly #toView: Way = { queue: [], lastAt: 0 }
  #events: DirectEvents | undefined
  #isBroken = false

  constructor(world: World, view: ViewHost, leader: Process, events: DirectEvents, random: Random) {
    this.id = world.directLinks.nextId++
    this.view = view
    this.leader = leader
    this.#world = world
    this.#events = events
    this.#random = random
    world.directLinks.open.set(this.id, this)
    this.#put(this.#toView, () => view.actor.deliver(() => this.#events?.onAccepted(this.id)))
  }

  /** Called by the View. A paused thread sends after it is resumed. */
  send(batch: DirectBatch): void {
    if (batch.requests.length > 0) this.view.journal?.batches.append(DIRECT_BATCHES.encode([batch]))
    const [sent] = this.#carried(DIRECT_BATCHES, [batch])
    const input = { kind: 'directBatch', id: this.id, batch: sent! } as const
    this.view.actor.deliver(() => this.#send(this.#toLeader, () => this.leader.input(input)))
  }

  /** Called by the leader. */
  reply(replies: readonly DirectReply[]): void {
    const sent = this.#carried(DIRECT_REPLIES, replies)
    const receive = (): void => {
      const events = this.#events
      if (events === undefined) return
      this.view.journal?.replies.append(DIRECT_REPLIES.encode(replies))
      this.view.takeDirect(sent, () => events.onReplies(sent))
    }
    this.#send(this.#toView, () => this.view.actor.deliver(receive))
  }

  forgetRequests(): void {
    this.view.journal?.batches.clear()
  }

  close(): void {
    this.#events = undefined
    this.break()
  }

  /** @param silentMs The longest time for which an end does not notice the break. */
  break(silentMs: number = 0): void {
    if (this.#isBroken) return
    this.#isBroken = true
    this.#world.directLinks.open.delete(this.id)
    const onClose = (): void => {
      const events = this.#events
      this.#events = undefined
      events?.onClose('the link is broken')
      this.#world.scheduler.isTouched = true
    }
    this.#cut(this.#toView, silentMs, () => this.view.actor.deliver(onClose))
    this.#cut(this.#toLeader, silentMs, () =>
      this.leader.input({ kind: 'directDown', id: this.id }),
    )
  }

  #carried<M>(frames: DirectFrames<M>, messages: readonly M[]): readonly M[] {
    return this.#world.options.throughWire ? frames.decoder()(frames.encode(messages)) : messages
  }

  #send(way: Way, arrive: () => void): void {
    this.beforeMessage?.()
    if (!this.#isBroken) this.#put(way, arrive)
  }

  #cut(way: Way, silentMs: number, end: () => void): void {
    way.queue.length = this.#random.integer(way.queue.length + 1)
    const at = Math.max(way.lastAt, this.#world.now + silentMs * this.#random.next())
    this.#world.scheduler.at(at, end)
  }

  #put(way: Way, arrive: () => void): void {
    const { options, now, scheduler } = this.#world
    way.queue.push(arrive)
    way.lastAt = Math.max(way.lastAt, now + options.networkLatencyMs * (0.5 + this.#random.next()))
    scheduler.at(way.lastAt, () => way.queue.shift()?.())
  }
}

/** The direct links of a world. */
export class SimulatedDirectLinks {
  /** The links that are not broken. */
  readonly open: Map<DirectLinkId, SimulatedDirectLink> = new Map()
  nextId: DirectLinkId = 1
  /** Called with each new link. */
  onDial: ((link: SimulatedDirectLink) => void) | undefined

  /** Breaks the links of a leader or a View that has ended. */
  breakAllOf(end: Process | ViewHost): void {
    for (const link of this.open.values())
      if (link.leader === end || link.view === end) link.break()
  }
}
