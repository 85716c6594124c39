/**
 * Keeps a session's calls for a key in order around `update`, which takes several requests. A call
 * waits for the earlier updates of its key, and a call for all keys waits for those of any key.
 * Calls for other keys, and the session's other requests, do not wait.
 *
 * While the function of an update waits for I/O or a timer, nothing waits for that update, because
 * the function may itself be waiting for the call. `AsyncLocalStorage` could recognize most such
 * calls, but before Node 24 its first use slows every promise of the process for good.
 */
import type { Coordinator } from '../../app/session/coordinator.js'
import { Gate } from './gate.js'

/** A path has such an object only while it has updates in progress. */
export class UpdateOrder extends Gate {
  readonly #session: Coordinator

  constructor(session: Coordinator, path: string, forget: () => void) {
    super(() => {
      forget()
      endJob()
    })
    this.#session = session
    const endJob = session.jobs.begin({
      name: `a write to ${path}`,
      // The updates fail, but the writes behind them still take effect.
      onClose: () => {
        this.open()
        // The writes that were just started are now waiting to be batched, so flush them too.
        session.scope.held.submitAll()
      },
      isPipeline: true,
      isWrite: true,
    })
  }

  /** The updates of a key run together, to share their sync. The caller must keep their order. */
  update<T>(key: string, signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    return this.hold(key, 'update', signal, run)
  }

  /**
   * Wraps the promise of an update's function. Later calls wait for that promise only until the end
   * of this tick of the event loop.
   */
  changing<T>(key: string, result: Promise<T>): Promise<T> {
    let isOver = false
    this.#session.clock.afterTurn(() => {
      if (!isOver) this.pause(key, result)
    })
    return result.finally(() => (isOver = true))
  }
}
