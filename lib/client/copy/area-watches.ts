/**
 * Keeps a persistent watch at the server for each area (areas.ts) of a client's copy of the tree,
 * and retries a watch that a server has refused. Until a retry succeeds, the area is polled
 * instead.
 */
import { warn } from '../../app/api/warning.js'
import { WATCH_MODES } from '../../app/session/state/mirror.js'
import { ERRNO } from '../../core/protocol/error-code.js'
import type { Clock, TimerHandle } from '../../app/session/lifecycle/port.js'
import type { WatchMode } from '../../app/session/watches/session-watches.js'
import { errorName, WIRE_ERROR } from '../../shell/jute/opcodes.js'
import type { Area } from './areas.js'

/** The pause after a refusal. A server refuses when the session has too many watches. */
const RETRY_MS = 1000
/**
 * A server under load throttles single requests. The client warns only after this many refusals in
 * a row.
 */
const THROTTLED_MAX = 5

/**
 * The reference-counted watches of one session. A watch is in place before each later request, also
 * on later connections.
 */
export interface SessionWatches {
  /** @param done Called with 0 or the server's error. After an error the watch is not counted. */
  add(path: string, mode: WatchMode, done: (err: number) => void): void
  remove(path: string, mode: WatchMode): void
}

export class AreaWatches {
  /** The areas that lack a watch. Their copies are right only after they were read again. */
  readonly refused: Set<Area> = new Set()
  readonly #clock: Clock
  readonly #onRetry: (area: Area) => void
  /** The watches that each area has asked for, and whether the server has answered. */
  readonly #modes = new Map<Area, Map<WatchMode, 'asked' | 'set'>>()
  #watches: SessionWatches | undefined
  #timer: TimerHandle
  /** How often each area was refused in a row. */
  readonly #retries = new WeakMap<Area, number>()
  /**
   * The refused areas that have got their watches since the latest round of reads (round.ts) began.
   */
  readonly #confirmed = new Set<Area>()
  #hasWarned = false

  /** @param onRetry Called when the area must be read again. */
  constructor(clock: Clock, onRetry: (area: Area) => void) {
    this.#clock = clock
    this.#onRetry = onRetry
  }

  /** Sets all watches in a new session. */
  attach(watches: SessionWatches): void {
    this.#watches = watches
    this.refused.clear()
    this.#confirmed.clear()
    for (const [area, modes] of this.#modes) {
      modes.clear()
      this.add(area)
    }
  }

  add(area: Area): void {
    const watches = this.#watches
    const modes = this.#modes.get(area) ?? new Map<WatchMode, 'asked' | 'set'>()
    this.#modes.set(area, modes)
    if (watches === undefined) return
    for (const mode of WATCH_MODES[area.extent].filter((each) => !modes.has(each))) {
      modes.set(mode, 'asked')
      watches.add(area.path, mode, (err) => {
        // CONNECTION_LOSS: the session has ended.
        if (err === ERRNO.CONNECTION_LOSS || watches !== this.#watches) return
        if (this.#modes.get(area) !== modes) {
          if (err === 0) watches.remove(area.path, mode)
          return
        }
        if (err === 0) modes.set(mode, 'set')
        else modes.delete(mode)
        if (err !== 0) this.#onRefusal(area, err)
        else if (WATCH_MODES[area.extent].every((each) => modes.get(each) === 'set'))
          this.#onConfirmed(area)
      })
    }
  }

  delete(area: Area): void {
    // A watch without an answer is removed when that comes, because a refusal also removes it.
    for (const [mode, state] of this.#modes.get(area) ?? [])
      if (state === 'set') this.#watches?.remove(area.path, mode)
    this.#modes.delete(area)
    this.refused.delete(area)
    if (this.refused.size > 0 || this.#timer === undefined) return
    this.#clock.clearTimer(this.#timer)
    this.#timer = undefined
  }

  /**
   * A round in progress may have begun before the watch was set, so the area counts as refused
   * until the next round.
   */
  #onConfirmed(area: Area): void {
    this.#retries.delete(area)
    if (!this.refused.has(area)) return
    this.#confirmed.add(area)
    this.#onRetry(area)
  }

  /** Call this method when a round of reads begins. */
  onBegin(): void {
    for (const area of this.#confirmed) this.refused.delete(area)
    this.#confirmed.clear()
  }

  #onRefusal(area: Area, err: number): void {
    const count = (this.#retries.get(area) ?? 0) + 1
    this.#retries.set(area, count)
    if (err !== WIRE_ERROR.THROTTLED_OP || count >= THROTTLED_MAX) this.#warn(area, err)
    this.refused.add(area)
    this.#timer ??= this.#clock.setTimer(RETRY_MS, () => {
      this.#timer = undefined
      for (const each of this.refused) {
        this.add(each)
        this.#onRetry(each)
      }
    })
  }

  #warn({ path }: Area, err: number): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const cause =
      err === WIRE_ERROR.THROTTLED_OP
        ? 'The server is overloaded, or this session has too many watches'
        : 'Apache ZooKeeper has no persistent watches before 3.6, or with WatchManagerOptimized'
    warn(
      `the server has refused the watch on ${path} with ${errorName(err) ?? `error ${err}`}. ` +
        `So recipes read their znodes again every second, and notice changes some seconds later. ${cause}`,
    )
  }
}
