/** The voters of a shared directory: who holds each slot, who is in sync, and who leads. */
import { NO_REPLICA } from '../../../lib/cluster/report.js'
import type { Report } from '../../../lib/cluster/report.js'
import type { SimulatedProcess } from './process.js'

const CATCH_UP_MS = 300
/** A free slot is adopted after these times (docs/internals/directories.md). */
const ADOPTION_MS = { withLeader: 3000, withoutLeader: 200 }

interface Slot {
  readonly id: number
  holder: SimulatedProcess | undefined
  since: number
}

export class Votes {
  readonly slots: readonly Slot[]
  inSync: readonly Slot[] = []
  leader: Slot | undefined
  readonly #replicas = new Map<SimulatedProcess, number>()
  /** A report stays the same object while nothing changes. */
  readonly #reports = new Map<SimulatedProcess, Report>()
  #epoch = 0

  constructor(size: number) {
    this.slots = Array.from({ length: size }, (_, at) => ({
      id: at + 1,
      holder: undefined,
      since: 0,
    }))
  }

  of(child: SimulatedProcess): number[] {
    return this.slots.filter(({ holder }) => holder === child).map(({ id }) => id)
  }

  step(processes: readonly SimulatedProcess[], now: number): void {
    const give = (slot: Slot, holder: SimulatedProcess | undefined): void => {
      Object.assign(slot, { holder, since: now })
      this.#reports.clear()
    }
    const running = processes.filter((each) => each.hasJoined && !each.blocked?.isSuspended)
    for (const slot of this.slots)
      if (slot.holder !== undefined && !processes.includes(slot.holder)) give(slot, undefined)
    for (const child of running.filter((each) => !this.#replicas.has(each))) {
      const free = this.slots.find(({ holder }) => holder === undefined)
      this.#replicas.set(child, free?.id ?? 100 + child.pid)
      if (free !== undefined) give(free, child)
    }
    for (const slot of this.slots) {
      const delayMs = this.leader ? ADOPTION_MS.withLeader : ADOPTION_MS.withoutLeader
      if (slot.holder !== undefined || this.#epoch === 0 || now - slot.since < delayMs) continue
      const spare = running.find((each) => this.of(each).length === 0)
      const adopter = spare ?? (this.leader ? undefined : running[0])
      if (adopter !== undefined) give(slot, adopter)
    }
    const up = this.slots.filter(
      ({ holder, since }) => holder && running.includes(holder) && now - since >= CATCH_UP_MS,
    )
    const inSync = up.length > this.slots.length / 2 ? up : []
    if (this.slots.some((slot) => inSync.includes(slot) !== this.inSync.includes(slot)))
      this.#reports.clear()
    this.inSync = inSync
    if (this.leader !== undefined && inSync.includes(this.leader)) return
    this.leader = inSync[0]
    if (this.leader !== undefined) this.#epoch += 1
  }

  reportOf(child: SimulatedProcess): Report {
    const replica = this.#replicas.get(child)
    if (replica === undefined) return NO_REPLICA
    const { leader } = this
    const report = this.#reports.get(child) ?? {
      replica,
      role: leader === undefined ? 'looking' : 'following',
      epoch: this.#epoch,
      votes: this.of(child),
      leads: leader?.holder === child,
      inSync: leader !== undefined,
      voters: this.slots.length,
      votersInSync: leader?.id === replica ? this.inSync.map(({ id }) => id) : undefined,
    }
    this.#reports.set(child, report)
    return report
  }
}
