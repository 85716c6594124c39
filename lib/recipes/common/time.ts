/** Times and sleeping, by the clock of a session. */
import { onAbort } from '../../app/api/abort.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/** Converts a time to a `Date`. Does not read the machine's clock, because a session can have virtual time. */
export function dateOf(time: number | string): Date {
  return new Date(time)
}

/**
 * Resolves after `ms`.
 *
 * @throws `signal.reason` as soon as the signal is aborted.
 */
export function sleep(
  session: Coordinator,
  ms: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { clock } = session
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const timer = clock.setTimer(ms, () => {
      stop?.()
      resolve()
    })
    const stop =
      signal &&
      onAbort(signal, () => {
        clock.clearTimer(timer)
        reject(signal.reason)
      })
  })
}
