/**
 * Creates the missing parents of a recipe's znode.
 *
 * Paths often contain a key, as in `/orders/<id>/payment`. So the parents are scaffolds: the leader deletes them when
 * they are empty, unless the application uses them too (app/session/namespace.ts). A child of the tree's root and the root of
 * a namespace stay, because applications list them and create their own znodes in them.
 */
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import { SCAFFOLD } from '../../core/protocol/retention.js'
import { handled } from '../../app/api/deferred.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { PerPath } from './per-path.js'
import { isLostWithSession } from './session-life.js'

export interface ParentOptions {
  /** Stops further attempts. */
  readonly signal?: AbortSignal | undefined
  /** The parent itself is a container with this data. */
  readonly container?: { readonly data: Data | undefined } | undefined
}

/** The creates that are on their way. Concurrent calls share them. */
const creating = new PerPath<Promise<void>>()
/** The same for the searches of a client for missing parents. */
const searching = new PerPath<Promise<void>>()

/**
 * Sends the creates of `parent` and of its ancestors if they are missing, and then `request`, in one round trip.
 * Repeats that while `request` rejects with `NO_NODE`, because the leader may just have deleted the parent. A client
 * looks for missing parents only after such a rejection.
 *
 * @param request Creates a znode in `parent`. It must have no other reason for `NO_NODE`.
 */
export async function withParent<T>(
  session: Coordinator,
  parent: string,
  request: () => Promise<T>,
  { signal, container }: ParentOptions = {},
): Promise<T> {
  for (;;) {
    const parents = session.hasWholeTree ? createScaffolds(session, parent, container) : undefined
    try {
      return await request()
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
    await (parents === undefined ? search(session, parent, container) : Promise.all(parents))
    signal?.throwIfAborted()
  }
}

/**
 * Sends the creates of `parent` and of its ancestors if they are missing. The promises may be dropped.
 *
 * A client first asks the server, unless its copy has `parent`. So there a request that follows at once can reject with
 * `NO_NODE`. Await the promises then, and repeat both.
 */
export function createScaffolds(
  session: Coordinator,
  parent: string,
  container?: ParentOptions['container'],
): Promise<void>[] {
  if (!session.hasWholeTree)
    return isCopied(session, parent) ? [] : [search(session, parent, container)]
  return missing(session, parent).map((path) =>
    create(session, path, path === parent ? container : undefined),
  )
}

/** True if the local state lacks the znode, and no create of it is on its way from here. A client cannot tell. */
export function isUnborn(session: Coordinator, path: string): boolean {
  if (!session.hasWholeTree) return false
  try {
    return session.local.existsSync(path) === null && creating.get(session, path) === undefined
  } catch {
    return false
  }
}

/** Returns `path` and its ancestors as far as the local state lacks them, from the top down. */
function missing(session: Coordinator, path: string): string[] {
  const paths: string[] = []
  try {
    for (let at = path; at !== paths[0] && session.local.existsSync(at) === null; at = parentOf(at))
      paths.unshift(at)
  } catch {
    // The znode exists but may not be read, or the session refuses reads. The request reports what matters.
  }
  return paths
}

function isCopied(session: Coordinator, path: string): boolean {
  try {
    return session.local.existsSync(path) !== null
  } catch {
    return false
  }
}

/** Asks the server which of `parent` and its ancestors are missing, and creates those. */
function search(
  session: Coordinator,
  parent: string,
  container: ParentOptions['container'],
): Promise<void> {
  const known = searching.get(session, parent)
  if (known !== undefined) return known
  const paths = [parent]
  for (let at = parent; at !== '/'; at = parentOf(at)) paths.unshift(parentOf(at))
  // After an error the znode exists but may not be read, or the connection was lost. The caller's request decides.
  const stats = paths.map((path) => session.patient.exists(path).catch(() => undefined))
  const searched = Promise.all(stats)
    .then(async (found) => {
      const absent = paths.slice(found.findLastIndex((stat) => stat !== null) + 1)
      await Promise.all(
        absent.map((path) => create(session, path, path === parent ? container : undefined)),
      )
    })
    .finally(() => forget())
  const forget = searching.set(session, parent, searched)
  return handled(searched)
}

function create(
  session: Coordinator,
  path: string,
  container: ParentOptions['container'],
): Promise<void> {
  const known = creating.get(session, path)
  if (known !== undefined) return known
  const stays = path === '/' || parentOf(session.scope.toTreePath(path)) === '/'
  const scaffold = stays ? {} : { ttl: SCAFFOLD }
  const options = container === undefined ? scaffold : { container: true }
  const made = session.patient.create(path, container?.data, options).then(
    (): void => forget(),
    (error: unknown): void => {
      forget()
      // A namespace creates nothing above its root, so another attempt would fail too.
      const isRace =
        codeOf(error) === 'NODE_EXISTS' || (codeOf(error) === 'NO_NODE' && path !== '/')
      if (!isRace && !isLostWithSession(session, error)) throw error
    },
  )
  const forget = creating.set(session, path, made)
  return handled(made)
}
