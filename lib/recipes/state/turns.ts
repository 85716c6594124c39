/** Keeps the order of a session's writes that may need several attempts. */
import { Deferred } from '../../app/api/deferred.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { inTurn } from '../common/per-path.js'
import { abortable } from '../common/requests.js'

/** Like `inTurn`, for several paths at once. `run` can let the next call begin before it has ended itself. */
export async function inTurns<T>(
  session: Coordinator,
  paths: readonly string[],
  signal: AbortSignal | undefined,
  run: (endTurn: () => void) => Promise<T>,
): Promise<T> {
  const end = new Deferred<void>()
  const turns = paths.map((path) => {
    const turn = new Deferred<void>()
    void inTurn(session, path, undefined, () => {
      turn.resolve()
      return end.promise
    })
    return turn.promise
  })
  try {
    await abortable(Promise.all(turns), signal)
    return await run(() => end.resolve())
  } finally {
    end.resolve()
  }
}
