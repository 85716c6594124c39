/**
 * Remembers on which ports a worker has listened, so that the supervisor notices a closed one. A
 * port is named as in messages: `port 8080`, or `the socket /run/web.sock`.
 */
import type { Report } from '../report.js'

export class ExpectedPorts {
  /** Those of the worker's processes since its last reload. */
  all: ReadonlySet<string> = new Set()
  /** Those of the current process. */
  own: ReadonlySet<string> = new Set()
  #listens = 0
  #seen: readonly string[] = []
  #hasCalledReady = false

  /** A port that the program opens after `ready()` may be closed again, as with a lock. */
  onListening(open: readonly string[], { serves, listensBeforeReady = 0 }: Report): void {
    const added = open.filter((port) => !this.#seen.includes(port))
    this.#seen = [...this.#seen, ...added]
    this.#listens += 1
    if (serves === true && this.#listens > listensBeforeReady) return
    this.own = new Set([...this.own, ...added])
    this.all = new Set([...this.all, ...added])
  }

  /** A port that the program has closed before `ready()` was only needed for its start. */
  onReport(open: readonly string[], { serves }: Report): void {
    if (serves !== true || this.#hasCalledReady) return
    this.#hasCalledReady = true
    const isKept = (port: string): boolean => open.includes(port) || !this.own.has(port)
    this.all = new Set([...this.all].filter(isKept))
    this.own = new Set([...this.own].filter(isKept))
  }

  onExit(): void {
    this.own = new Set()
    this.#listens = 0
    this.#seen = []
    this.#hasCalledReady = false
  }

  /** A new release may have other ports. @param open Those of all workers. */
  onReloaded(open: readonly string[]): void {
    this.all = new Set([...this.all].filter((port) => this.own.has(port) || open.includes(port)))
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
    const ports = new Set(workers.flatMap(({ expectedPorts }) => [...expectedPorts.all]))
    this.#peaks = new Map(
      Array.from(ports, (port) => {
        const expected = countOf(workers.filter(({ expectedPorts }) => expectedPorts.all.has(port)))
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
    return [...expectedPorts.all].filter(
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
