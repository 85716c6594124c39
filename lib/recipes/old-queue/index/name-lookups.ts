/**
 * Finds the znodes that belong to one *owner*, without listing the queue for each call. The owner
 * of an item, a dead letter or a completed job is its id; the owner of a delivery record, an error
 * record or a backoff override is its item.
 *
 * An id's marker znode cannot store the name of its item, because the sequence number is not known
 * before the txn. So a consumer asks its in-memory index. Any other session lists a long folder (a
 * child of the queue's znode) once, and then watches it.
 */
import { joinPath } from '../../../core/protocol/path.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import { Users, perPath } from '../../common/per-path.js'
import { fetchChildren, fetchStat } from '../../common/reads.js'
import { forEachItem } from '../znodes/queue-folders.js'
import {
  DEAD_LETTERS,
  ITEMS,
  ITEM_PREFIX,
  DELIVERIES,
  RETRIES,
  TEMPORARY_ITEMS,
  itemOf,
  parseDeadLetter,
  parseItemName,
  pathIn,
} from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'
import { knownIndex } from './queue-index.js'
import { watchFolders, idleMsOf } from './folder-watcher.js'
import type { FolderWatcher } from './folder-watcher.js'
import { COMPLETED, parseCompletedName } from '../znodes/outcome-format.js'

/** A folder with at most this many names is listed for each call, which needs no watch. */
const LISTED_MAX = 100
/**
 * The owner of the consumer registrations, which are the names in `RETRIES` that belong to no item.
 */
export const CONSUMERS = ''

type Folder =
  | typeof ITEMS
  | typeof DEAD_LETTERS
  | typeof RETRIES
  | typeof DELIVERIES
  | typeof COMPLETED

/**
 * For each folder, a function that returns the owner of a name: an id marker, or the name of an
 * item.
 */
const OWNERS: Record<Folder, (name: string) => string | undefined> = {
  [ITEMS]: (name) => parseItemName(name)?.idMarker,
  [DEAD_LETTERS]: (name) => parseDeadLetter(pathIn('/', DEAD_LETTERS, name))?.item.idMarker,
  [RETRIES]: (name) => (name.startsWith(ITEM_PREFIX) ? itemOf(name) : CONSUMERS),
  [DELIVERIES]: itemOf,
  [COMPLETED]: (name) => parseCompletedName(name)?.idMarker,
}

/** Closes the lookups as soon as no call uses them, unless a new call comes before. */
export function releaseLookups(session: Coordinator, queue: string): void {
  for (const folder of Object.keys(OWNERS))
    perPath(session, Lookup, 'namespace').get(queue, folder)?.users.release()
}

/**
 * For the `TimeoutError` of a call that needs the names of all jobs. A replica loads them without a
 * leader too. A client waits for its server instead, and the error says that by itself.
 */
export function awaitsLoad({ hasWholeTree }: Coordinator): string | undefined {
  if (!hasWholeTree) return undefined
  return 'this process to load the queue (a long one needs a longer timeout)'
}

/** For the `TimeoutError` of a call with an id, which needs all names only to fill a lookup. */
export function awaitsLookup(session: Coordinator, queue: string): string | undefined {
  const lookups = Object.keys(OWNERS).map((folder) =>
    perPath(session, Lookup, 'namespace').get(queue, folder),
  )
  const isLoading = lookups.some((lookup) => lookup && lookup.waitingCalls > 0)
  return isLoading ? awaitsLoad(session) : undefined
}

/**
 * Returns the names in `folder` that belong to those owners. The result is at least as new as the
 * responses to earlier requests.
 */
export async function fetchNamesOf(
  session: Coordinator,
  queue: string,
  folder: Exclude<Folder, typeof ITEMS>,
  owners: readonly string[],
): Promise<string[]> {
  const path = joinPath(queue, folder)
  const size = (await fetchStat(session, path))?.numChildren ?? 0
  if (size === 0) return []
  const isIndexed = folder === RETRIES || folder === DELIVERIES
  const index = isIndexed ? knownIndex(session.current, queue) : undefined
  if (index?.hasLoaded === true) return owners.flatMap((owner) => index.namesOf(folder, owner))
  if (size > LISTED_MAX)
    return lookupOf(session, queue, folder).namesOf(owners, index !== undefined)
  const wanted = new Set<unknown>(owners)
  return (await fetchChildren(session, path)).filter((name) => wanted.has(OWNERS[folder](name)))
}

export async function findItem(
  session: Coordinator,
  queue: string,
  idMarker: string,
): Promise<ItemName | undefined> {
  // The item may have finished or changed its name since the marker was read.
  for (let misses = 0; misses < 2; misses++) {
    if (!(await fetchStat(session, pathIn(queue, TEMPORARY_ITEMS, idMarker)))) return undefined
    const name = await nameOfId(session, queue, idMarker)
    if (name !== undefined) return parseItemName(name)
  }
  // Fall back to a full scan: a client's cache is lagging, or the item was deleted by hand.
  let item: ItemName | undefined
  await forEachItem(session, queue, (each) => void (each.idMarker === idMarker && (item = each)))
  return item
}

async function nameOfId(
  session: Coordinator,
  queue: string,
  idMarker: string,
): Promise<string | undefined> {
  const index = knownIndex(session.current, queue)
  if (index?.hasLoaded === true) return index.nameOfId(idMarker)
  // The index of a long queue takes seconds to load. On a replica, the part that it has is up to
  // date.
  const early = index?.isUpToDate === true ? index.markers.byName.get(idMarker)?.entry : undefined
  return (
    early?.name ??
    (await lookupOf(session, queue, ITEMS).namesOf([idMarker], index !== undefined)).at(-1)
  )
}

function lookupOf(session: Coordinator, queue: string, folder: Folder): Lookup {
  session.scope.checkOpen()
  return perPath(session, Lookup, 'namespace').ensure(
    queue,
    (forget) => new Lookup(session, queue, folder, forget),
    folder,
  )
}

/**
 * A watched map from owners to their names in one folder. `ITEMS` stands for both the persistent
 * and the temporary items.
 */
class Lookup {
  readonly users: Users
  waitingCalls = 0
  /** Most owners have one name, and need no set. */
  readonly #names = new Map<string, string | Set<string>>()
  readonly #watcher: FolderWatcher
  #endReason: Error | undefined

  constructor(session: Coordinator, queue: string, folder: Folder, forget: () => void) {
    this.users = new Users(session, () => {
      forget()
      this.#watcher.stop()
    })
    this.#watcher = watchFolders(session, queue, {
      folders: folder === ITEMS ? [ITEMS, TEMPORARY_ITEMS] : [folder],
      onItem: ({ name, idMarker }, isThere) => this.#onName(idMarker, name, isThere),
      onName: (_, name, isThere) =>
        folder === ITEMS ? undefined : this.#onName(OWNERS[folder](name), name, isThere),
      known: () => [...this.#names.values()].flatMap(listOf),
      onEnd: (error) => {
        this.#endReason = error
        this.users.end()
      },
    })
  }

  /**
   * @param isIndexLoading True if an index will soon answer the calls, so that this lookup need not
   *   stay for long.
   */
  async namesOf(owners: readonly string[], isIndexLoading: boolean): Promise<string[]> {
    const endUse = this.users.add()
    this.users.lingerMs = idleMsOf(0)
    this.waitingCalls += 1
    await this.#watcher.caughtUp()
    this.waitingCalls -= 1
    this.users.lingerMs &&= idleMsOf(isIndexLoading ? 0 : this.#names.size)
    endUse()
    if (this.#endReason !== undefined) throw this.#endReason
    return owners.flatMap((owner) => listOf(this.#names.get(owner)))
  }

  #onName(owner: string | undefined, name: string, isThere: boolean): void {
    if (owner === undefined) return
    const known = this.#names.get(owner) ?? name
    if (known === name)
      return void (isThere ? this.#names.set(owner, name) : this.#names.delete(owner))
    const names = typeof known === 'string' ? new Set([known]) : known
    if (isThere) names.add(name)
    else names.delete(name)
    this.#names.set(owner, names.size === 1 ? [...names][0]! : names)
  }
}

function listOf(names: string | Set<string> | undefined = new Set()): string[] {
  return typeof names === 'string' ? [names] : [...names]
}
