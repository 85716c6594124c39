/**
 * What a recipe needs to read synchronously on a client too (app/session/mirror.ts).
 *
 * A call holds a mirror while it runs (`mirrored`). Its first patient write or sync loads that mirror, and after each
 * one the copy shows the write. `awaitState` and `observe` take their own mirrors. An object with synchronous getters
 * holds a mirror until it is closed, and its getters throw `notReady` until the mirror is loaded.
 */
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Extent, Mirror } from '../../app/session/mirror.js'

/** Runs an asynchronous function with a mirror. */
export async function mirrored<T>(
  session: Coordinator,
  path: string,
  extent: Extent,
  run: (mirror: Mirror) => Promise<T>,
): Promise<T> {
  const mirror = session.mirror(path, extent)
  try {
    return await run(mirror)
  } finally {
    mirror.release()
  }
}

/** The error of a getter on a client that has not read the recipe's znodes yet. */
export function notReady(path: string): Error {
  const message = `this client has not read ${path} yet: await ready() first`
  return refusalError({ code: 'CONNECTION_LOSS', message })
}
