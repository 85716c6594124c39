/**
 * Compares the data that a new process opens with that of the process before it. Paths cannot show
 * that: a client has none, and several addresses may lead to one ensemble.
 */
import type { DataGuard } from './messages.js'
import type { OpenedData } from './report.js'

export interface TrackedProcess {
  readonly number: number
  /** What the process before it had opened at its start. Empty for the first processes. */
  readonly former: readonly OpenedData[]
  opened: readonly OpenedData[]
  /** The warning, once the process has moved to other data. */
  move?: string | undefined
}

export class FormerData {
  /** Oldest first. */
  readonly #running = new Set<TrackedProcess>()
  /** For each worker, its last process. */
  readonly #last = new Map<number, TrackedProcess>()
  /** For each of the first workers, how much data it needed to start. It may open more later. */
  #counts: ReadonlyMap<number, number> = new Map()

  /** Call it when the first workers have started. */
  pin(): void {
    this.#counts = new Map([...this.#running].map(({ number, opened }) => [number, opened.length]))
  }

  /** The result counts as running from its first `onOpened` until `onExit`. */
  track(number: number): TrackedProcess {
    return { number, former: this.#dataOf(number), opened: [] }
  }

  /** A directory may be founded anew if it was emptied while no process had its data. */
  guardOf({ former }: TrackedProcess): DataGuard {
    const inUse = [...this.#running].flatMap(({ opened }) => opened.map(({ place }) => place))
    const places = former.map(({ place }) => place)
    const isClient = former.length > 0 && former.every(isServer)
    return {
      places,
      unused: places.filter((place) => !inUse.includes(place)),
      ...(isClient && { clientVariables: former.flatMap(({ variables = [] }) => variables) }),
    }
  }

  /** Returns a warning if the process has just moved to other data. */
  onOpened(tracked: TrackedProcess, opened: readonly OpenedData[]): string | undefined {
    const { former, opened: before } = tracked
    if (opened.length === before.length) return undefined
    tracked.opened = opened
    this.#running.add(tracked)
    if (before.length >= former.length || tracked.move !== undefined) return undefined
    // A release may change its server, and no longer open a directory.
    tracked.move =
      moveOf(former, opened) ?? moveOf(former.filter(isServer), opened.filter(isServer))
    return tracked.move
  }

  onExit(tracked: TrackedProcess): void {
    // A new process that is given up leaves the data of its worker as it was.
    const isOldest = this.#oldestOf(tracked.number) === tracked
    if (isOldest && tracked.opened.length >= tracked.former.length)
      this.#last.set(tracked.number, tracked)
    this.#running.delete(tracked)
  }

  /** A worker that a scaling adds needs the data that all first workers share. */
  #dataOf(number: number): readonly OpenedData[] {
    const count = this.#counts.get(number)
    if (count !== undefined) {
      const { former = [], opened = [] } = this.#oldestOf(number) ?? this.#last.get(number) ?? {}
      // A release may have put other data before the former data.
      const lastFormer = opened.findLastIndex((data) => without([data], former).length === 0)
      return opened.slice(0, Math.max(count, lastFormer + 1))
    }
    const [first = [], ...others] = [...this.#counts.keys()].map((each) => this.#dataOf(each))
    const own = others.flatMap((data) => without(first, data))
    return without(first, own)
  }

  #oldestOf(number: number): TrackedProcess | undefined {
    return [...this.#running].find((each) => each.number === number)
  }
}

/**
 * True if a move has certainly led to other data than the other workers have. A server whose data
 * was restored has a new id for all of them, and two connect strings without an id prove nothing.
 */
export function hasOtherData({ former, opened }: TrackedProcess): boolean {
  const mayBeSame = (a: OpenedData, b: OpenedData): boolean =>
    a.place === b.place ||
    (isServer(a) && isServer(b) && (a.id === undefined || b.id === undefined))
  return opened.some((data) => !former.some((old) => mayBeSame(data, old)))
}

function isServer({ variables }: OpenedData): boolean {
  return variables !== undefined
}

/** Describes a move, once the new process has opened as much data as the former one. */
function moveOf(former: readonly OpenedData[], opened: readonly OpenedData[]): string | undefined {
  const [missing] = without(former, opened)
  const [other] = without(opened, former)
  if (opened.length < former.length || missing === undefined || other === undefined)
    return undefined
  const data = missing.id && other.id ? 'other data' : 'another address'
  return `moves to ${data}: its new process has opened ${other.place}, and the former one had ${missing.place}`
}

function without(all: readonly OpenedData[], others: readonly OpenedData[]): OpenedData[] {
  const isSame = (a: OpenedData, b: OpenedData): boolean =>
    a.id !== undefined && b.id !== undefined ? a.id === b.id : a.place === b.place
  return all.filter((data) => !others.some((other) => isSame(data, other)))
}
