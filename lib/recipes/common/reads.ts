/**
 * The reads of recipes, for both kinds of session.
 *
 * A replica has the whole tree in memory. A client can read synchronously only through a mirror: a
 * local cache of some znodes, kept current by watches (app/session/state/mirror.ts). A call holds a
 * mirror while it runs (`mirrored`). The call's first write or sync through `session.patient` (the
 * session with backpressure) loads the mirror, and after each write the mirror shows that write. An
 * object with synchronous getters holds a mirror until it is closed, and its getters throw
 * `notReady` until the mirror is loaded.
 *
 * An asynchronous read suits a znode that a recipe needs only once. A replica reads its tree during
 * the call, and a client asks its server. The asynchronous reads below are shorthands for the
 * session's `access` (app/session/calls/tree-access.ts).
 */
import { refusalError } from '../../app/api/refusal.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import type { Extent, Mirror } from '../../app/session/state/mirror.js'
import type { Znode } from '../../app/session/calls/tree-access.js'
import type { Stat } from './persistent-watch.js'

export { unlessGone } from '../../app/api/refusal.js'
export { childrenOf, isThere, peekStat, textOf } from '../../app/session/local-reads.js'
export type { Znode }

/** Holds a mirror of `path` while `run` is running. */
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

export function fetchStat({ access }: Coordinator, path: string): Promise<Stat | null> {
  return access.fetchStat(path)
}

export function fetchZnode(
  { access }: Coordinator,
  path: string,
  signal?: AbortSignal,
): Promise<Znode | undefined> {
  return access.fetchZnode(path, signal)
}

export function fetchChildren(
  { access }: Coordinator,
  path: string,
  signal?: AbortSignal,
): Promise<readonly string[]> {
  return access.fetchChildren(path, signal)
}

export function fetchTexts(
  { access }: Coordinator,
  paths: readonly string[],
  signal?: AbortSignal,
): Promise<(Znode<string> | undefined)[]> {
  return access.fetchTexts(paths, signal)
}
