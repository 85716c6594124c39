/**
 * Orders one session's requests to `Locks` (the Web Locks API), so that each has the result that it
 * would have if it were decided at the moment of its call, as in a browser.
 *
 * The FIFO order of the session's writes is not enough in two cases. A request with `ifAvailable`
 * takes several steps, and its znode may be in the wait queue for a moment although the request
 * fails. And an aborted request deletes its znode only after it has rejected.
 */
import { INTERRUPTED, ignoring } from '../../app/api/ignored-errors.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { Gate } from '../common/gate.js'
import { whenEntered } from '../common/new-wait-queues.js'
import { perPath } from '../common/per-path.js'

/** Exists while aborted requests may still have znodes. */
class Withdrawal {
  readonly ended: Promise<void>

  constructor(ended: Promise<void>) {
    this.ended = ended
  }
}

/** Calls `acquire` when the earlier requests with `ifAvailable` for that name are decided. */
export function requestInOrder<T>(
  session: Coordinator,
  path: string,
  name: string,
  acquire: () => Promise<T>,
): Promise<T> {
  return perPath(session, Gate).get(path)?.pass(name, undefined, acquire) ?? acquire()
}

/**
 * The same for a request with `ifAvailable`. Consecutive ones of one mode start together: they
 * cannot change each other's result.
 */
export function tryInOrder<T>(
  session: Coordinator,
  path: string,
  { name, mode }: { readonly name: string; readonly mode: string },
  acquire: () => Promise<T>,
): Promise<T> {
  const gate = perPath(session, Gate).ensure(path, (forget) => new Gate(forget))
  const run = (): Promise<T> =>
    perPath(session, Withdrawal).get(path)?.ended.then(acquire) ?? acquire()
  return gate.hold(name, mode, undefined, run)
}

/** Call this when a request is aborted. */
export function trackWithdrawal(session: Coordinator, path: string): void {
  // After the first sync the create is answered, and after the second one the delete.
  const sync = (): Promise<void> =>
    session.patient.scope
      .syncByTxn()
      .catch(ignoring('sync after an aborted request for a lock', INTERRUPTED))
  const ended = (whenEntered(session)?.then(sync) ?? sync()).then(sync).then((): void => forget())
  const forget = perPath(session, Withdrawal).set(path, new Withdrawal(ended))
}

/**
 * Resolves when all earlier requests are sent or withdrawn. Returns `undefined` if there is nothing
 * to wait for.
 */
export function whenSent(session: Coordinator, path: string): Promise<unknown> | undefined {
  const passed = perPath(session, Gate).get(path)?.passed()
  const withdrawn = perPath(session, Withdrawal).get(path)?.ended
  if (passed === undefined && withdrawn === undefined) return whenEntered(session)
  return Promise.all([passed, withdrawn]).then(() => whenEntered(session))
}
