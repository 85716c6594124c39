/**
 * Writes to a simulated disk as the real host does (shell/host/disk.ts): all waiting writes are one
 * transaction. Its fsync blocks the replica's thread, unless the disk is known to be slow and does
 * not hang. write-queue.ts never blocks, so it finds more orders of events, but it cannot show what
 * a slow disk does to the timeouts.
 */
import type { Random } from '../core/base/random.js'
import { timeBudgetOf } from '../core/base/time-budget.js'
import { DiskSpeed } from '../core/replica/disk-speed.js'
import type { Process } from './process.js'
import type { World } from './world.js'
import type { PendingWrite } from './write-queue.js'

/** The share of the transactions that a checkpoint makes three times as long. */
const CHECKPOINT_CHANCE = 0.05

export class BlockingWrites {
  readonly #world: World
  readonly #process: Process
  readonly #random: Random
  readonly #speed = new DiskSpeed()
  readonly #hangMs: number
  #waiting: PendingWrite[] = []
  #isBusy = false
  #isOver = false

  constructor(world: World, process: Process, random: Random, silenceMs: number) {
    this.#hangMs = timeBudgetOf(silenceMs).callTimeoutMs
    this.#world = world
    this.#process = process
    this.#random = random
  }

  push(pending: PendingWrite): void {
    this.#waiting.push(pending)
    this.#beginSoon()
  }

  /** Loses the unfinished writes. */
  crash(): void {
    this.#isOver = true
  }

  #beginSoon(): void {
    if (this.#isBusy || this.#waiting.length === 0) return
    this.#isBusy = true
    this.#world.scheduler.after(0, () => this.#begin())
  }

  #begin(): void {
    const { machine, actor } = this.#process
    const batch = this.#waiting
    this.#waiting = []
    const { isSlow } = this.#speed
    const fsyncs = !isSlow && this.#random.chance(CHECKPOINT_CHANCE) ? 3 : 1
    const fsyncMs = machine.fsyncMs ?? this.#world.options.diskLatencyMs
    const { now, scheduler } = this.#world
    const doneAt = Math.max(now + fsyncs * fsyncMs, machine.stalledUntil)
    const blockedAt = Math.min(isSlow ? now + this.#hangMs : now, doneAt)
    if (blockedAt === now) actor.pause()
    else if (blockedAt < doneAt) scheduler.at(blockedAt, () => actor.pause())
    scheduler.at(doneAt, () => this.#end(batch, doneAt - now, doneAt - blockedAt))
  }

  #end(batch: readonly PendingWrite[], writeMs: number, blockedMs: number): void {
    if (this.#isOver) return
    const process = this.#process
    process.machine.blockedMsMax = Math.max(process.machine.blockedMsMax, blockedMs)
    process.machine.disk.write(batch.flatMap(({ writes }) => writes))
    for (const { ticket } of batch) process.step({ kind: 'persisted', ticket })
    const wasSlow = this.#speed.isSlow
    this.#speed.record(this.#world.now, writeMs)
    if (wasSlow || this.#speed.isSlow) process.step({ kind: 'diskSlow', writeMs, blockedMs })
    process.resume()
    this.#isBusy = false
    this.#beginSoon()
  }
}
