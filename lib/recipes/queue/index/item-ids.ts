/** Finds the item that has an id. Its tag does not tell its name, because earlier releases rename items without writing the tag. */
import type { Coordinator } from '../../../app/session/coordinator.js'
import { PerPath, Users } from '../../common/per-path.js'
import { fetchStat } from '../../common/reads.js'
import { forEachItem } from '../znodes/queue-folders.js'
import { ITEMS, TEMPORARY_ITEMS, parseItemName, pathIn } from '../znodes/queue-format.js'
import type { ItemName } from '../znodes/queue-format.js'
import { knownIndex } from './queue-index.js'
import { followNames, idleMsOf } from './queue-names.js'
import type { Following } from './queue-names.js'

const all = new PerPath<ItemsById>('namespace')

/** Closes the list of the ids as soon as no call uses it, unless a new one is made before. */
export function releaseIds(session: Coordinator, queue: string): void {
  all.get(session, queue)?.release()
}

export async function findItem(
  session: Coordinator,
  queue: string,
  idTag: string,
): Promise<ItemName | undefined> {
  if ((await fetchStat(session, pathIn(queue, TEMPORARY_ITEMS, idTag))) === null) return undefined
  session.scope.checkOpen()
  const name = await nameOfId(session, queue, idTag)
  let item = name === undefined ? undefined : parseItemName(name)
  // A client's copy can lack an item that is changing its name.
  if (item === undefined)
    await forEachItem(session, queue, (each) => void (each.idTag === idTag && (item = each)))
  return item
}

async function nameOfId(
  session: Coordinator,
  queue: string,
  idTag: string,
): Promise<string | undefined> {
  const index = knownIndex(session.current, queue)
  if (index?.hasLoaded === true) return index.nameOfId(idTag)
  // The index of a long queue takes seconds to load. On a replica, the part that it has is up to date.
  const early = session.hasWholeTree ? index?.tags.byName.get(idTag)?.entry : undefined
  if (early !== undefined) return early.name
  const ids = all.ensure(session, queue, (forget) => new ItemsById(session, queue, forget))
  return ids.nameOfId(idTag, index !== undefined)
}

/** For a session without an index: the names of the items that have an id. Many calls share one listing. */
class ItemsById {
  readonly #names = new Map<string, string>()
  readonly #users: Users
  readonly #following: Following

  constructor(session: Coordinator, queue: string, forget: () => void) {
    this.#users = new Users(session, () => {
      forget()
      this.#following.stop()
    })
    this.#following = followNames(session, queue, {
      folders: [ITEMS, TEMPORARY_ITEMS],
      onItem: ({ name, idTag }, isThere) => {
        if (idTag === undefined) return
        if (isThere) this.#names.set(idTag, name)
        else if (this.#names.get(idTag) === name) this.#names.delete(idTag)
      },
      known: () => this.#names.values(),
      onEnd: () => this.#users.end(),
    })
  }

  /** @param isStopgap True if an index is loading, and will soon answer the calls. */
  async nameOfId(idTag: string, isStopgap: boolean): Promise<string | undefined> {
    const endUse = this.#users.add()
    this.#users.lingerMs = idleMsOf(0)
    await this.#following.caughtUp()
    this.#users.lingerMs &&= idleMsOf(isStopgap ? 0 : this.#names.size)
    endUse()
    return this.#names.get(idTag)
  }

  release(): void {
    this.#users.lingerMs = 0
    if (this.#users.count === 0) this.#users.end()
  }
}
