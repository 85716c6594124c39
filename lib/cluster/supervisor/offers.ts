/**
 * Records what one process offers, and what the service as a whole has offered. An offer is named
 * as in messages: `port 8080`, or `the socket /run/web.sock`.
 */
import type { Report } from '../report.js'
import type { WorkerProcess } from './machine.js'

/** A port that opens after the start may belong to one task, unless it stays open for this long. */
const PERMANENT_MS = 10_000

export class Offers {
  /** The ports that the process is expected to keep open. */
  kept: readonly string[] = []
  /** Those of the worker's former process. */
  inherited: readonly string[]
  /** Describes a failed `listen`, until the process opens another port. */
  failed: string | undefined
  listens = 0
  /** True if the program has said that it is ready, in our way or in pm2's. */
  hasAnnounced = false
  child: WorkerProcess | undefined
  /** When each port has opened that is not kept yet; `Infinity` if it never will be. */
  readonly #openedAt = new Map<string, number>()

  constructor(former: Offers | undefined) {
    this.inherited = (former?.lackingCount === 0 ? former.kept : former?.inherited) ?? []
  }

  /** The open ports, without those whose number the system has chosen. */
  get open(): readonly string[] {
    return this.child?.ports ?? []
  }

  get portCount(): number {
    return this.child?.portCount ?? 0
  }

  /** Each new port may stand for an inherited one, because some programs choose one per process. */
  get lackingCount(): number {
    return Math.max(this.inherited.length - this.kept.length, 0)
  }

  get expected(): readonly string[] {
    return this.lackingCount === 0 ? this.kept : union(this.kept, this.inherited)
  }

  /** @param lateAt The present time, if the process has finished its start. */
  onListening(report: Report, lateAt: number | undefined): void {
    this.listens += 1
    const { open } = this
    const isBesideOthers = among(this.kept, open).length > 0
    // A port that the program opens after `ready()` may be closed again, as with a lock.
    const isOptional = report.serves === true && this.listens > (report.listensBeforeReady ?? 0)
    for (const port of without(open, [...this.kept, ...this.#openedAt.keys()])) {
      this.failed = undefined
      if (isOptional) this.#openedAt.set(port, Infinity)
      else if (lateAt !== undefined && isBesideOthers && !this.inherited.includes(port))
        this.#openedAt.set(port, lateAt)
      // A port that was closed before another one opens was only needed for the start.
      else this.kept = union(among(this.kept, open), [port])
    }
  }

  /** A port that the program has closed before it announces readiness was only for its start. */
  onAnnounced(): void {
    if (!this.hasAnnounced) this.kept = among(this.kept, this.open)
    this.hasAnnounced = true
  }

  /** Must be called periodically. */
  observe(now: number): void {
    for (const [port, openedAt] of this.#openedAt) {
      const isOpen = this.open.includes(port)
      if (isOpen && now - openedAt < PERMANENT_MS) continue
      if (isOpen) this.kept = union(this.kept, [port])
      this.#openedAt.delete(port)
    }
  }
}

/** Two processes that overlap have one number, and count as one worker. */
export interface Offerer {
  readonly number: number
  readonly process: { readonly offers: Offers; readonly serves: boolean }
}

/** Tells what was lost from what another worker has taken over. */
export class ServiceOffers {
  /** What was expected when the latest replacement was requested. */
  former: readonly string[] = []
  /** The greatest number of workers that have served at the same time. */
  servingPeak = 0
  /** For each port, the greatest number of workers that have listened on it at the same time. */
  #peaks = new Map<string, number>()
  readonly #workers: () => readonly Offerer[]

  /** @param workers Returns the workers that are going to stay. */
  constructor(workers: () => readonly Offerer[]) {
    this.#workers = workers
  }

  get servingCount(): number {
    return this.#countOf(({ process }) => process.serves)
  }

  record(): void {
    const ports = union(...this.#workers().map(({ process }) => process.offers.expected))
    const peakOf = (port: string): number =>
      Math.min(
        Math.max(this.#peaks.get(port) ?? 1, this.#listenersOf(port)),
        this.#countOf(({ process }) => process.offers.expected.includes(port)),
      )
    this.#peaks = new Map(ports.map((port) => [port, peakOf(port)]))
  }

  /** From now on, only what is open is expected, because a new release may have other ports. */
  reset(open: readonly string[]): void {
    for (const { process } of this.#workers())
      process.offers.inherited = among(process.offers.inherited, open)
    this.#peaks.clear()
    this.record()
  }

  /** Returns the expected ports on which neither that process listens, nor another one instead. */
  lostBy({ expected, open }: Offers): string[] {
    return without(expected, open).filter(
      (port) => this.#listenersOf(port) < (this.#peaks.get(port) ?? 1),
    )
  }

  #listenersOf(port: string): number {
    return this.#countOf(({ process }) => process.offers.open.includes(port))
  }

  #countOf(counts: (worker: Offerer) => boolean): number {
    return new Set(this.#workers().flatMap((each) => (counts(each) ? each.number : []))).size
  }
}

export function union(...lists: (readonly string[])[]): string[] {
  return [...new Set(lists.flat())]
}

export function among(names: readonly string[], others: readonly string[]): string[] {
  return names.filter((name) => others.includes(name))
}

export function without(names: readonly string[], others: readonly string[]): string[] {
  return names.filter((name) => !others.includes(name))
}
