/** Steps that several recipes use for their requests. */
import { codeOf } from '../../core/base/kind.js'
import { isError } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import { onAbort } from '../../app/api/abort.js'
import { badArguments, describe } from '../../app/api/arguments.js'
import type { Coordinator } from '../../app/session/coordinator.js'

/**
 * Makes a promise abortable. On an abort, the result rejects at once. If the request succeeds later, `undo` is called
 * with its result. Use this instead of passing the signal to a request if the cleanup after an abort needs the
 * request's result.
 *
 * @param undo Must not throw.
 */
export function abortable<T>(
  promise: Promise<T>,
  signal: AbortSignal | undefined,
  undo: (late: T) => void,
): Promise<T> {
  if (signal === undefined) return promise
  return new Promise((resolve, reject) => {
    let isOpen = true
    const abort = (): void => {
      isOpen = false
      reject(signal.reason)
    }
    const stop = onAbort(signal, abort)
    if (signal.aborted) abort()
    promise.then(
      (value) => {
        stop()
        if (isOpen) resolve(value)
        else undo(value)
      },
      (error: unknown) => {
        stop()
        reject(error)
      },
    )
  })
}

/** Creates the missing ancestors of a znode. They stay, like the znode, which has data of the application. */
export async function createParents(
  session: Coordinator,
  path: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  await session.patient.createPath(parentOf(path), '', { signal })
}

/**
 * Encodes a value as JSON for a znode.
 *
 * @throws TypeError (`BAD_ARGUMENTS`) if the value has no JSON text, such as `undefined`, a BigInt or a cycle.
 */
export function toJson(value: unknown): string {
  let json: unknown
  try {
    json = JSON.stringify(value)
  } catch (error) {
    if (!isError(error) || error.name !== 'TypeError') throw error
    throw badArguments(`the value to store must be serializable as JSON: ${error.message}`)
  }
  if (typeof json === 'string') return json
  throw badArguments(`the value to store must be serializable as JSON, not ${describe(value)}`)
}

/** True if the znode still exists. Also true if the read fails, as during the repair of a diverged replica. */
export function isThere(session: Coordinator, path: string, czxid: number): boolean {
  try {
    return session.local.existsSync(path)?.czxid === czxid
  } catch {
    return true
  }
}

/** Returns the names of the children; none if the znode does not exist. */
export function childrenOf(session: Coordinator, path: string): readonly string[] {
  try {
    return session.local.getChildrenSync(path).children
  } catch (error) {
    if (codeOf(error) === 'NO_NODE') return []
    throw error
  }
}
