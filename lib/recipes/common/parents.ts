/**
 * Creates the missing parents of a recipe's znode.
 *
 * Paths often contain a key, as in `/orders/<id>/payment`. So the parents are scaffolds: the leader deletes them when
 * they are empty, unless the application uses them too (app/session/scaffolds.ts). A child of the tree's root and the root of
 * a namespace stay, because applications list them and create their own znodes in them.
 */
import { codeOf } from '../../core/base/kind.js'
import { parentOf } from '../../core/protocol/path.js'
import { SCAFFOLD } from '../../core/protocol/retention.js'
import { handled } from '../../app/api/deferred.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { PerPath } from './per-path.js'

export interface ParentOptions {
  /** Stops further attempts. */
  readonly signal?: AbortSignal | undefined
  /** The parent itself is a container with this data. */
  readonly container?: { readonly data: Data | undefined } | undefined
}

/** The creates that are on their way. Concurrent calls share them. */
const creating = new PerPath<Promise<void>>()

/**
 * Sends the creates of `parent` and of its ancestors if they are missing, and then `request`, in one round trip.
 * Repeats that while `request` rejects with `NO_NODE`, because the leader may just have deleted the parent.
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
    const parents = createScaffolds(session, parent, container)
    try {
      return await request()
    } catch (error) {
      if (codeOf(error) !== 'NO_NODE') throw error
    }
    await Promise.all(parents)
    signal?.throwIfAborted()
  }
}

/** Sends the creates of `parent` and of its ancestors if they are missing. The promises may be dropped. */
export function createScaffolds(
  session: Coordinator,
  parent: string,
  container?: ParentOptions['container'],
): Promise<void>[] {
  return missing(session, parent).map((path) =>
    create(session, path, path === parent ? container : undefined),
  )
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
      if (!isRace) throw error
    },
  )
  const forget = creating.set(session, path, made)
  return handled(made)
}
