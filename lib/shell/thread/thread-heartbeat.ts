/**
 * Tells a thread of the application whether the replica's thread still runs. The replica's thread
 * cannot report that it hangs in a call to the disk. So it increments a counter in shared memory as
 * a heartbeat, and the other threads watch that counter.
 */
import { systemClock } from '../time/system-clock.js'
import { FLAG_HEARTBEAT } from './thread-options.js'

const HEARTBEAT_MS = 1000
/**
 * The thread counts as silent after this many checks without a heartbeat. The watch counts checks
 * and not time, so a pause of the whole process or machine counts as one check.
 */
const MISSES_MAX = 5

/**
 * Starts the heartbeats in the replica's thread. They end with that thread. The counter is negative
 * while the thread runs, but its replica has long been waiting for the disk.
 */
export function startHeartbeat(flags: Int32Array, isDiskHanging: () => boolean): void {
  let count = 0
  const beat = (): void => {
    count += 1
    Atomics.store(flags, FLAG_HEARTBEAT, isDiskHanging() ? -count : count)
  }
  setInterval(beat, HEARTBEAT_MS).unref()
}

type Timers = Pick<typeof systemClock, 'clearTimer'> & {
  setTimer(delayMs: number, fire: () => void): unknown
}

export class HeartbeatWatch {
  readonly #flags: Int32Array
  readonly #onChange: () => void
  readonly #timers: Timers
  #timer: unknown
  #seen: number
  /** The counter when the last message arrived, which is newer than what the counter says. */
  #heardAt = 0
  #misses = 0

  /** @param onChange Called when `isSilent` has changed. */
  constructor(flags: Int32Array, onChange: () => void, timers: Timers = systemClock) {
    this.#flags = flags
    this.#onChange = onChange
    this.#timers = timers
    this.#seen = Atomics.load(flags, FLAG_HEARTBEAT)
    this.#timer = timers.setTimer(HEARTBEAT_MS, this.#check)
  }

  get isSilent(): boolean {
    return this.#misses >= MISSES_MAX
  }

  /** Call it when a message from the replica's thread has arrived, which counts as a heartbeat. */
  heard(): void {
    this.#heardAt = Atomics.load(this.#flags, FLAG_HEARTBEAT)
    this.#count(0)
  }

  close(): void {
    this.#timers.clearTimer(this.#timer)
    this.#misses = 0
  }

  readonly #check = (): void => {
    this.#timer = this.#timers.setTimer(HEARTBEAT_MS, this.#check)
    const before = this.#seen
    this.#seen = Atomics.load(this.#flags, FLAG_HEARTBEAT)
    if (this.#seen < 0 && this.#seen !== this.#heardAt) this.#count(MISSES_MAX)
    else this.#count(this.#seen === before ? this.#misses + 1 : 0)
  }

  #count(misses: number): void {
    const wasSilent = this.isSilent
    this.#misses = misses
    if (this.isSilent !== wasSilent) this.#onChange()
  }
}
