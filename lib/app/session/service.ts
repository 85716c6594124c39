/** What the adapters, `admin` and the gateway learn from the result of `open`, which they accept in place of a session. */
import { isMarked } from '../../core/base/kind.js'
import type { Coordinator } from './coordinator.js'

/** `Symbol.for` returns the same symbol in each copy of the package. */
export const SERVICE: unique symbol = Symbol.for('vivarium.Service')

/** The result of `open`. */
export interface SharedSource {
  readonly zk: Coordinator
}

export interface ErrorContext {
  /** `session` is for an outage and for the end of the session. `adapter` is for socket.io. */
  readonly kind:
    | 'queue'
    | 'schedule'
    | 'singleton'
    | 'shards'
    | 'topic'
    | 'store'
    | 'settings'
    | 'adapter'
    | 'session'
  /** The name that the program has given. For `session` it is the directory or the connect string. */
  readonly name: string
  /** For the failure of a queue's item: the number of the attempt, from 1. */
  readonly attempt?: number
  /** The item's `id` and `key`, if it has them and they are short enough to be stored as text. */
  readonly id?: string
  readonly key?: string
}

export interface Service {
  readonly session: Coordinator
  /** The default for the timeout of a call. */
  readonly timeoutMs: number
  /** The value of `VIVARIUM_TOKEN`. */
  readonly token: string | undefined
  /** @throws A `TimeoutError` if the ensemble has been away for `timeoutMs` or longer. */
  checkEnsemble(path: string, timeoutMs: number): void
  /** Passes on the outcome of a call, and learns of an outage if it times out. */
  watch<T>(timeoutMs: number, running: Promise<T>): Promise<T>
  /** Calls `onError`. Never throws. */
  report(error: unknown, context: ErrorContext): void
}

/** @returns `undefined` unless the value is the result of `open`. */
export function serviceOf(value: unknown): Service | undefined {
  return isMarked(value, SERVICE) ? (value as { [SERVICE]: Service })[SERVICE] : undefined
}
