/**
 * Remembers on which ports a worker has listened, so that the supervisor notices a closed one. A
 * port is named as in messages: `port 8080`, or `the socket /run/web.sock`.
 */
import type { Report } from '../report.js'

/** A port that opens after the start may belong to one task, unless it stays open for this long. */
const LASTING_MS = 10_000

export class ExpectedPorts {
  /** Those of the current process. */
  own: ReadonlySet<string> = new Set()
  /** Describes a failed `listen` of the current process, until it opens another port. */
  failed: string | undefined
  /** Those of the worker's former process. */
  #former: ReadonlySet<string> = new Set()
  /** When each port has opened that does not count yet; `Infinity` if it never will. */
  #openedAt = new Map<string, number>()
  #listens = 0
  #hasAnnounced = false

  /**
   * The ports of the former process that this one still lacks. Each new port may stand for one of
   * them, because some programs choose a port for each process.
   */
  get lacking(): string[] {
    return this.lackingCount === 0 ? [] : [...this.#former].filter((port) => !this.own.has(port))
  }

  get lackingCount(): number {
    return Math.max(this.#former.size - this.own.size, 0)
  }

  get all(): string[] {
    return [...this.own, ...this.lacking]
  }

  /**
   * A port that the program opens after `ready()` may be closed again, as with a lock.
   *
   * @param lateAt The present time, if the process has finished its start.
   */
  onListening(open: readonly string[], report: Report, lateAt: number | undefined): void {
    this.#listens += 1
    const hasOpenPort = open.some((port) => this.own.has(port))
    const isOptional = report.serves === true && this.#listens > (report.listensBeforeReady ?? 0)
    for (const port of open.filter((each) => !this.own.has(each) && !this.#openedAt.has(each))) {
      this.failed = undefined
      if (isOptional) this.#openedAt.set(port, Infinity)
      else if (lateAt !== undefined && hasOpenPort && !this.#former.has(port))
        this.#openedAt.set(port, lateAt)
      else {
        // A port that was closed before another one opens was only needed for the start.
        this.own = new Set([...this.own].filter((each) => open.includes(each))).add(port)
      }
    }
  }

  /** Express 5 passes the error to the callback of `listen`, which may announce readiness. */
  onListenError(port: string, code: string): void {
    this.failed = `it could not listen on ${port} (${code})`
  }

  /** A port that the program has closed before it announces readiness was only for its start. */
  onAnnounced(open: readonly string[]): void {
    if (this.#hasAnnounced) return
    this.#hasAnnounced = true
    this.own = new Set([...this.own].filter((port) => open.includes(port)))
  }

  /** Must be called periodically. */
  observe(open: readonly string[], now: number): void {
    for (const [port, openedAt] of this.#openedAt) {
      const isLasting = open.includes(port) && now - openedAt >= LASTING_MS
      if (isLasting) this.own = new Set(this.own).add(port)
      if (isLasting || !open.includes(port)) this.#openedAt.delete(port)
    }
  }

  onExit(): void {
    if (this.lackingCount === 0) this.#former = this.own
    this.own = new Set()
    this.failed = undefined
    this.#openedAt = new Map()
    this.#listens = 0
    this.#hasAnnounced = false
  }

  /** A new release may have other ports. @param open Those of all workers. */
  onReloaded(open: readonly string[]): void {
    this.#former = new Set([...this.#former].filter((port) => open.includes(port)))
  }
}

interface Listener {
  readonly number: number
  readonly expectedPorts: ExpectedPorts
  readonly openPorts: readonly string[]
}

/** Tells a port that was lost from one that another worker has taken over. */
export class PortPeaks {
  /** For each port, the greatest number of workers that have listened on it at the same time. */
  #peaks = new Map<string, number>()

  record(workers: readonly Listener[]): void {
    const ports = new Set(workers.flatMap(({ expectedPorts }) => expectedPorts.all))
    this.#peaks = new Map(
      Array.from(ports, (port) => {
        const expected = countOf(
          workers.filter(({ expectedPorts }) => expectedPorts.all.includes(port)),
        )
        const peak = Math.max(this.#peaks.get(port) ?? 1, listenersOf(port, workers))
        return [port, Math.min(peak, expected)]
      }),
    )
  }

  reset(): void {
    this.#peaks.clear()
  }

  /** Returns the expected ports on which neither the worker listens, nor another one instead. */
  lostBy({ expectedPorts, openPorts }: Listener, workers: readonly Listener[]): string[] {
    return expectedPorts.all.filter(
      (port) =>
        !openPorts.includes(port) && listenersOf(port, workers) < (this.#peaks.get(port) ?? 1),
    )
  }
}

function listenersOf(port: string, workers: readonly Listener[]): number {
  return countOf(workers.filter(({ openPorts }) => openPorts.includes(port)))
}

/** Two processes that overlap count as one worker. */
function countOf(workers: readonly Listener[]): number {
  return new Set(workers.map(({ number }) => number)).size
}
