/**
 * Orders one session's requests to `Locks` (the Web Locks API), so that each has the result that it
 * would have if it were decided at the moment of its call, as in a browser.
 *
 * The FIFO order of the session's writes is not enough in two cases. A request with `ifAvailable`
 * takes several steps, and its znode may be in the wait queue for a moment although the request
 * fails. And an aborted request deletes its znode only after it has rejected.
 *
 * Unlike with `serialized` (../common/serialize.ts), ordinary requests do not wait for each other,
 * and neither do consecutive `ifAvailable` requests of one mode.
 */
import { Fifo } from '../../core/base/fifo.js'
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { whenEntered } from '../common/new-wait-queues.js'
import { perPath } from '../common/per-path.js'

/**
 * Holds back the requests for one name while earlier `ifAvailable` requests are undecided. `mode`
 * is `undefined` for other calls.
 */
interface Gate {
  undecided: number
  mode: string | undefined
  readonly waiting: Fifo<{ readonly mode: string | undefined; readonly start: () => void }>
}

export class LocksOrder {
  readonly #session: Coordinator
  readonly #forget: () => void
  readonly #gates = new Map<string, Gate>()
  /** Resolves when the znodes of all aborted requests are gone. */
  #withdrawal: Promise<void> | undefined

  private constructor(session: Coordinator, path: string) {
    this.#session = session
    this.#forget = perPath(session, LocksOrder).set(path, this)
  }

  /**
   * Calls `acquire` at once, or when the earlier requests with `ifAvailable` for that name are
   * decided.
   */
  static request<T>(
    session: Coordinator,
    path: string,
    name: string,
    acquire: () => Promise<T>,
  ): Promise<T> {
    const order = perPath(session, LocksOrder).get(path)
    const gate = order === undefined ? undefined : order.#gates.get(name)
    if (gate === undefined) return acquire()
    return new Promise((resolve) => {
      gate.waiting.push({ mode: undefined, start: () => resolve(acquire()) })
    })
  }

  /**
   * Like `request`, for a request with `ifAvailable`. Consecutive ones of one mode start together:
   * they cannot change each other's result.
   */
  static tryRequest<T>(
    session: Coordinator,
    path: string,
    { name, mode }: { readonly name: string; readonly mode: string },
    acquire: () => Promise<T>,
  ): Promise<T> {
    const order = perPath(session, LocksOrder).get(path) ?? new LocksOrder(session, path)
    const gate = order.#gates.get(name) ?? { undecided: 0, mode, waiting: new Fifo() }
    order.#gates.set(name, gate)
    return new Promise((resolve) => {
      const start = (): void => {
        const result = order.#withdrawal?.then(acquire) ?? acquire()
        resolve(
          result.finally(() => {
            gate.undecided -= 1
            order.#admit(name, gate)
          }),
        )
      }
      gate.waiting.push({ mode, start })
      order.#admit(name, gate)
    })
  }

  /** Call this when a request is aborted. */
  static onAbort(session: Coordinator, path: string): void {
    const order = perPath(session, LocksOrder).get(path) ?? new LocksOrder(session, path)
    // After the first sync the create is answered, and after the second one the delete.
    const sync = (): Promise<void> =>
      order.#session.patient.scope
        .syncByTxn()
        .catch(ignoring('sync after an aborted request for a lock', INTERRUPTED))
    const withdrawal = (whenEntered(session)?.then(sync) ?? sync()).then(sync).then(() => {
      if (order.#withdrawal === withdrawal) order.#withdrawal = undefined
      order.#endIfIdle()
    })
    order.#withdrawal = withdrawal
  }

  /**
   * Resolves when all earlier requests are sent or withdrawn. Returns `undefined` if there is
   * nothing to wait for.
   */
  static sent(session: Coordinator, path: string): Promise<unknown> | undefined {
    const order = perPath(session, LocksOrder).get(path)
    if (order === undefined) return whenEntered(session)
    const passed = [...order.#gates.values()].map(
      ({ waiting }) => new Promise<void>((start) => waiting.push({ mode: undefined, start })),
    )
    return Promise.all([order.#withdrawal, ...passed]).then(() => whenEntered(session))
  }

  #admit(name: string, gate: Gate): void {
    for (let next; (next = gate.waiting.first) !== undefined;) {
      if (gate.undecided > 0 && next.mode !== gate.mode) return
      gate.waiting.shift()
      gate.mode = next.mode
      if (next.mode !== undefined) gate.undecided += 1
      next.start()
    }
    if (gate.undecided > 0) return
    this.#gates.delete(name)
    this.#endIfIdle()
  }

  #endIfIdle(): void {
    if (this.#gates.size === 0 && this.#withdrawal === undefined) this.#forget()
  }
}
