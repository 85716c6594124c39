/** `Lock.with`, in which the timeout limits the wait for the ensemble, but not the wait for another holder. */
import { onAbort, Withdrawal } from '../app/api/abort.js'
import { Deferred } from '../app/api/deferred.js'
import type { Coordinator } from '../app/session/coordinator.js'
import type { TimerHandle } from '../app/session/port.js'
import type { LockHandle } from '../recipes/common/ownership.js'
import { timeoutError } from '../recipes/common/timeouts.js'
import { Lock } from '../recipes/locks/lock.js'
import type { OpenService } from './open-service.js'
import { rejectCall } from '../recipes/common/endings.js'

/** The result waits for the release for at most this share of the timeout. The release goes on. */
const RELEASE_SHARE = 0.2

export function withLock<T>(
  service: OpenService,
  path: string,
  run: (lock: LockHandle<Coordinator>) => T | Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  const { session, timeoutMs } = service
  const { clock } = session
  const answer = new Deferred<T>()
  const waiting = new Withdrawal()
  const abort = (reason: unknown): void => waiting.abort(reason)
  try {
    signal?.throwIfAborted()
    service.checkEnsemble(path, timeoutMs)
  } catch (error) {
    abort(error)
  }
  const stops = [service.onOutage(abort), signal && onAbort(signal, () => abort(signal.reason))]
  let timer: TimerHandle
  const after = (ms: number, fire: () => void): void => {
    if (ms !== Infinity) timer = clock.setTimer(Math.ceil(ms), fire)
  }
  const endWait = (): void => {
    for (const stop of stops.splice(0)) stop?.()
    if (timer !== undefined) clock.clearTimer(timer)
  }
  // A sync is answered after the request for the lock. So its answer shows that the call waits for a holder.
  after(timeoutMs / 2, () => {
    after(timeoutMs / 2, () => abort(timeoutError(path, timeoutMs)))
    const onAnswer = (): void => void (hasBegun || clock.clearTimer(timer))
    session.patient.sync(path, { signal: waiting.signal }).then(onAnswer, () => undefined)
  })
  let hasBegun = false
  const holding = (lock: LockHandle<Coordinator>): Promise<T> => {
    endWait()
    hasBegun = true
    const running = (async () => run(lock))()
    return running.finally(() => after(timeoutMs * RELEASE_SHARE, () => settle(running)))
  }
  const settle = (result: Promise<T>): void =>
    void result.finally(endWait).then(
      (value) => answer.resolve(value),
      (error: unknown) =>
        hasBegun ? answer.reject(error) : rejectCall(answer, session, waiting.signal, error),
    )
  settle(new Lock(session, path).with(holding, { signal: waiting.signal }))
  return answer.promise
}
