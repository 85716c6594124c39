/**
 * The interfaces through which a View reaches its replica and the clock. In production, the port
 * connects two threads, and the clock is that of the machine. In the simulator and in memory, both
 * are function calls under virtual time. All code in this folder, except join.ts, must read the
 * time and set timers through `Clock`.
 */
import type { ViewInput, ViewOutput } from '../../../core/replica/view-message.js'
import type { Zxid } from '../../../core/protocol/zxid.js'

/**
 * What the only voter of a directory has written to a file, so that other processes can sync
 * without a message.
 */
export interface Published {
  /** The newest txn that the voter has committed. */
  readonly zxid: Zxid
  readonly incarnationKey: number
}

/** Lets a View read what the only voter has published, without a message. */
export interface PublishedReader {
  /**
   * Returns `undefined` if that voter may no longer be the one that commits. Never waits, and never
   * throws.
   */
  readPublished(voter: number): Published | undefined
}

/** The View's end of the connection to its replica. Messages arrive in order in both directions. */
export interface ViewPort {
  /**
   * Sends one batch of outputs. Must not throw, and must not call the receiver before it returns.
   */
  send(outputs: readonly ViewOutput[]): void
  /** Sets the only receiver of inputs. It gets the inputs that arrived earlier too, in order. */
  receive(handler: (inputs: readonly ViewInput[]) => void, known: () => Zxid): void
  /** No input is delivered after this call. Idempotent. */
  close(): void
}

/** An opaque handle from `Clock.setTimer`. Only the same clock can interpret it. */
export type TimerHandle = unknown

/**
 * The time and the timers of a session: those of the machine, or virtual time under
 * `vivarium/testing`.
 */
export interface Clock {
  /** Monotonic time in ms since an arbitrary moment of this process. */
  mono(): number
  /** Wall clock, ms since 1970. */
  wall(): number
  /**
   * The time since the system's boot in ms, including its sleeps. A call is slow, and may throw.
   *
   * @internal
   */
  uptimeMs?(): number
  /** Calls `fire` once, after at least `delayMs`, and never during this call. */
  setTimer(delayMs: number, fire: () => void): TimerHandle
  /**
   * Sets a timer that need not be cancelled, because it does not keep the process running. Virtual
   * time has none: it must learn of each timeout at once, so that it does not skip ahead of the
   * call.
   *
   * @internal
   */
  setWeakTimer?(delayMs: number, fire: () => void): void
  /**
   * Calls `run` at the end of this tick of the event loop, after the events that are ready now,
   * like `setImmediate`.
   */
  afterTurn(run: () => void): void
  /** Cancels a timer from `setTimer`. Does nothing if the timer has already fired. */
  clearTimer(timer: TimerHandle): void
}
