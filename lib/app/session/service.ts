/**
 * The interface through which the adapters, `admin` and the gateway use the result of `open`, which
 * they accept in place of a session. That object keeps its `Service` under a symbol, so these
 * modules need not import lib/open.
 */
import { isMarked } from '../../core/base/kind.js'
import type { Coordinator } from './coordinator.js'

/** `Symbol.for` returns the same symbol in each copy of the package. */
export const SERVICE: unique symbol = Symbol.for('vivarium.Service')

/** The result of `open`, where it is accepted in place of a session. */
export interface SharedSource {
  /** The session that `open` uses. */
  readonly zk: Coordinator
}

/**
 * The second argument of the option `onError` of `open`: says where a background error has
 * occurred.
 */
export interface ErrorContext {
  /**
   * The kind of work that has failed. `session` means that an outage has lasted for the timeout, or
   * that the session has ended. `adapter` means the socket.io adapter.
   */
  readonly kind:
    | 'queue'
    | 'schedule'
    | 'singleton'
    | 'shards'
    | 'topic'
    | 'store'
    | 'settings'
    | 'limit'
    | 'adapter'
    | 'session'
  /**
   * The name of the queue, schedule, store or other resource. For `session` it is the directory or
   * the connect string.
   */
  readonly name: string
  /** For a failed job of a queue: the number of the attempt, starting at 1. */
  readonly attempt?: number
  /**
   * For a failed job of a queue: the item's `id`, if it has one that is short enough to be stored
   * as text.
   */
  readonly id?: string
  /**
   * For a failed job of a queue: the item's `key`, if it has one that is short enough to be stored
   * as text.
   */
  readonly key?: string
  /** For a failed job of a queue: the item's `name`, if it has one. */
  readonly jobName?: string
}

/** What a process knows about the settings of one name. */
export interface SettingsCheck {
  readonly hasValidator: boolean
  /** @throws The error with which a new process would fail to load a znode with that data. */
  readonly check: (data: string) => void
}

export interface Service {
  readonly session: Coordinator
  /** The default for the timeout of a call. */
  readonly timeoutMs: number
  /** Returns the ms by which a call may outlast the default timeout, as during a burst. */
  readonly extension: () => number
  /** The value of `VIVARIUM_TOKEN`. */
  readonly token: string | undefined
  /** Returns `undefined` unless this process has used the settings with that name. */
  readonly settingsCheckOf: (name: string) => SettingsCheck | undefined
  /** @throws A `TimeoutError` if the ensemble has been unreachable for `timeoutMs` or longer. */
  checkEnsemble(path: string, timeoutMs: number): void
  /**
   * Returns the outcome of the call `running`. If that call times out, the service takes note of an
   * outage.
   */
  watch<T>(timeoutMs: number, running: Promise<T>): Promise<T>
  /** Calls `onError`. Never throws. */
  report(error: unknown, context: ErrorContext): void
}

/** @returns `undefined` unless the value is the result of `open`. */
export function serviceOf(value: unknown): Service | undefined {
  return isMarked(value, SERVICE) ? (value as { [SERVICE]: Service })[SERVICE] : undefined
}
