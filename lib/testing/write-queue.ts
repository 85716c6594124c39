/**
 * The writes that one process has given to its disk and that are not finished. They end in order,
 * each after some time. In a crash, a random prefix of the queue reaches the disk. After a failed
 * write nothing more is written, until the disk is loaded again. disk.ts has the contents of the
 * disk.
 */
import { assert } from '../core/base/assert.js'
import type { Random } from '../core/base/random.js'
import type { Write } from '../core/replica/effect.js'
import type { Machine } from './machine.js'
import type { World } from './world.js'

export interface PendingWrite {
  readonly ticket: number
  readonly writes: readonly Write[]
}

export interface WriteEvents {
  /** Called when the transaction is on the disk. The replica may not know it yet. */
  written(writes: readonly Write[]): void
  /** Called when all writes up to the one numbered `ticket` are durable. */
  persisted(ticket: number): void
  /**
   * Called after a failed write. The disk can be loaded again after `passesAfterMs`, or never if
   * that is `undefined`.
   */
  failed(reason: string, passesAfterMs: number | undefined): void
}

/** A slow disk takes this many times longer. */
const SLOW = 20

export class WriteQueue {
  readonly #world: World
  readonly #machine: Machine
  readonly #random: Random
  readonly #events: WriteEvents
  #pending: PendingWrite[] = []
  #doneAt = 0
  #isOver = false

  constructor(world: World, machine: Machine, random: Random, events: WriteEvents) {
    this.#world = world
    this.#machine = machine
    this.#random = random
    this.#events = events
  }

  push(pending: PendingWrite): void {
    if (this.#isOver) return
    const { now, options } = this.#world
    const { slowUntil, stalledUntil } = this.#machine
    const factor = slowUntil > now ? SLOW : 1
    const latencyMs = options.diskLatencyMs * (0.5 + this.#random.next()) * factor
    this.#pending.push(pending)
    this.#doneAt = Math.max(this.#doneAt, now + latencyMs, stalledUntil)
    this.#world.scheduler.at(this.#doneAt, () => this.#end())
  }

  /** Ends all writes because of a crash. A random prefix of the queue reaches the disk. */
  crash(): void {
    if (this.#isOver) return
    this.#isOver = true
    const kept = this.#random.integer(this.#pending.length + 1)
    for (const { writes } of this.#pending.slice(0, kept)) this.#machine.disk.write(writes)
    this.#pending = []
  }

  /** Completes the oldest pending write. `push` schedules one call of this method per write. */
  #end(): void {
    if (this.#isOver) return
    const { disk, stalledUntil, diskFault } = this.#machine
    // The disk stalled during this write.
    if (stalledUntil > this.#world.now) {
      this.#world.scheduler.at(stalledUntil, () => this.#end())
      return
    }
    const oldest = this.#pending.shift()
    assert(oldest !== undefined, 'a disk write must be pending when its completion event runs')
    if (diskFault?.isWritten !== false) {
      disk.write(oldest.writes)
      this.#events.written(oldest.writes)
    }
    if (diskFault === undefined) return this.#events.persisted(oldest.ticket)
    this.#isOver = true
    this.#machine.diskFault = undefined
    const reason = diskFault.kind === 'full' ? 'the disk is full' : 'fsync failed'
    this.#events.failed(reason, diskFault.passesAfterMs)
    diskFault.onFailed()
  }
}
