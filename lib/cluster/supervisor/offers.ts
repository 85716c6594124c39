/**
 * Records what one process offers, and what the service as a whole has offered. An offer is named
 * as in messages: `port 8080`, `the socket /run/web.sock`, or `the consumer of /queues/mails`.
 *
 * A program may open a port only to see whether it is free. So a port is *confirmed* only by a
 * client's connection, by staying open, by the program's announcement, by the former process, or by
 * `--strict-ports`. The closing of any other port is forgotten.
 */
import { NO_REPLICA } from '../report.js'
import type { Report } from '../report.js'
import type { WorkerProcess } from './machine.js'

/** A port that stays open for this long is no test for a free port. */
const CONFIRMED_MS = 1000
/** A further port that opens after the start and stays for this long belongs to no single task. */
const EXTRA_CONFIRMED_MS = 10_000

export class Offers {
  child: WorkerProcess | undefined
  report: Report = NO_REPLICA
  /** The ports that the worker's former process had to keep open. */
  inherited: readonly string[]
  /** Those of the process that this one replaces in an overlap. They count as confirmed. */
  replaced: readonly string[] = []
  /** Describes a failed `listen`, until the process opens another port. */
  failed: string | undefined
  /** True once it has listened, unless that was only a test for a free port. */
  hasListened = false
  /** True if the program has said that it is ready, in our way or in pm2's. */
  hasAnnounced = false
  readonly #isStrict: boolean
  readonly #confirmed: Set<string>
  /** When each open port has opened; `Infinity` if it may close at any time. */
  readonly #openedAt = new Map<string, number>()
  #kept: readonly string[] = []
  #listens = 0
  /** False in a runtime whose messages do not show the ports. */
  #hasShownPort = false

  constructor(former: Offers | undefined, isStrict: boolean) {
    const kept = former?.kept.filter((port) => former.#isConfirmed(port))
    this.inherited = (former?.lackingCount === 0 ? kept : former?.inherited) ?? []
    this.#confirmed = new Set(this.inherited)
    this.#isStrict = isStrict
  }

  /** The ports that the process is expected to keep open. A disconnect closes all of them. */
  get kept(): readonly string[] {
    if (this.child?.isConnected === false) return this.#kept
    return this.#kept.filter((port) => this.#isConfirmed(port) || this.open.includes(port))
  }

  #isConfirmed(port: string): boolean {
    return this.#isStrict || this.#confirmed.has(port) || this.replaced.includes(port)
  }

  /** Its queues and other background work. */
  get work(): readonly string[] {
    return this.report.work ?? []
  }

  /** The open ports, without those whose number the system has chosen. */
  get open(): readonly string[] {
    return this.child?.ports ?? []
  }

  get portCount(): number {
    return this.child?.portCount ?? 0
  }

  get names(): string[] {
    const random = Array.from({ length: this.portCount - this.open.length }, () => 'a random port')
    return [...this.open, ...random, ...this.work]
  }

  /** Each new port may stand for an inherited one, because some programs choose one per process. */
  get lackingCount(): number {
    return Math.max(this.inherited.length - this.kept.length, 0)
  }

  get expected(): readonly string[] {
    return this.lackingCount === 0 ? this.kept : union(this.kept, this.inherited)
  }

  /** True if it has listened, but only to test for a free port. */
  get hasOnlyTested(): boolean {
    if (!this.#hasShownPort || this.hasAnnounced || this.child?.isConnected !== true) return false
    return this.portCount + this.expected.length === 0
  }

  confirm(ports: readonly string[]): void {
    for (const port of ports) this.#confirmed.add(port)
  }

  /** @param isLate True if the process has finished its start. */
  onListening(now: number, isLate: boolean): void {
    this.#listens += 1
    this.hasListened = true
    this.#hasShownPort ||= this.portCount > 0
    const { open, report } = this
    for (const port of without([...this.#openedAt.keys()], open)) this.#openedAt.delete(port)
    const isExtra = isLate && among(this.#kept, open).length > 0
    // A port that the program opens after `ready()` may be closed again, as with a lock.
    const isOptional = report.serves === true && this.#listens > (report.listensBeforeReady ?? 0)
    for (const port of without(open, [...this.#kept, ...this.#openedAt.keys()])) {
      this.failed = undefined
      this.#openedAt.set(port, isOptional ? Infinity : now)
      if (isOptional || (isExtra && !this.inherited.includes(port))) continue
      // A port that was closed before another one opens was only needed for the start.
      this.#kept = union(among(this.#kept, open), [port])
      if (this.hasAnnounced && !isLate) this.confirm([port])
    }
  }

  /** A port that the program has closed before it announces readiness was only for its start. */
  onAnnounced(): void {
    if (this.hasAnnounced) return
    this.hasAnnounced = true
    this.#kept = among(this.#kept, this.open)
    this.confirm(this.#kept)
  }

  /** Must be called periodically. Returns true if `hasListened` has become false. */
  observe(now: number): boolean {
    this.#kept = this.kept
    for (const [port, openedAt] of this.#openedAt) {
      const isOpen = this.open.includes(port)
      const confirmedMs = this.#kept.includes(port) ? CONFIRMED_MS : EXTRA_CONFIRMED_MS
      if (isOpen && now - openedAt < confirmedMs) continue
      this.#openedAt.delete(port)
      if (!isOpen) continue
      this.#kept = union(this.#kept, [port])
      this.confirm([port])
    }
    if (!this.hasListened || !this.hasOnlyTested) return false
    this.hasListened = false
    return true
  }
}

/** Two processes that overlap have one number, and count as one worker. */
export interface Offerer {
  readonly number: number
  readonly process: { readonly offers: Offers; readonly serves: boolean }
}

/** Tells what was lost from what another worker has taken over. */
export class ServiceOffers {
  /** The ports and the background work at the time when the latest replacement was requested. */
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

  /** Call it when a replacement is requested. */
  remember(all: readonly Offers[]): void {
    this.former = union(...all.flatMap(({ expected, work }) => [expected, work]))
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
