/** Removes the item with an id, unless it is running. */
import { codeOf } from '../../core/base/kind.js'
import { joinPath, parentOf } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { PerPath, Users } from '../common/per-path.js'
import { fetchChildren, fetchStat } from '../common/reads.js'
import { abortable } from '../common/requests.js'
import { forgetDelay } from './queue-delays.js'
import { createFolder, forEachItem, multiInFolders } from './queue-folders.js'
import {
  ITEMS,
  LOCKS,
  MARKS,
  RETRIES,
  TEMPORARY_ITEMS,
  isKept,
  itemOf,
  itemPath,
  parseItemName,
  pathIn,
  tagPathsOf,
  unlockedCheck,
} from './queue-format.js'
import type { ItemName } from './queue-format.js'
import { knownIndex } from './queue-index.js'
import { followNames, idleMsOf } from './queue-names.js'
import type { Following } from './queue-names.js'
import { leave } from '../common/entry.js'
import { RACES } from './queue-taking.js'

const all = new PerPath<ItemsById>('namespace')

/** @returns false if the queue has no such item, or if it is running. */
export async function cancelItem(
  session: Coordinator,
  queue: string,
  idTag: string,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  await session.patient.sync(queue, { signal })
  for (;;) {
    const item = await abortable(findItem(session, queue, idTag), signal)
    const ops = item && (await abortable(removalOf(session, queue, item), signal))
    if (item === undefined || ops === undefined) return false
    try {
      await multiInFolders(session, ops, item.isTemporary, signal)
      forgetDelay(session.current, queue, item.name)
      await removeMarks(session, queue, item).catch(() => undefined)
      return true
    } catch (error) {
      if (!RACES.includes(codeOf(error))) throw error
    }
  }
}

/** Closes the list of the ids as soon as no call uses it, unless a new one is made before. */
export function releaseIds(session: Coordinator, queue: string): void {
  all.get(session, queue)?.release()
}

/** A process that has died on the item has left its mark. If this fails, the next taker removes it. */
async function removeMarks(session: Coordinator, queue: string, item: ItemName): Promise<void> {
  const marks = await fetchChildren(session, joinPath(queue, MARKS))
  const own = marks.filter((mark) => itemOf(mark) === item.name)
  await Promise.all(own.map((mark) => leave(session, pathIn(queue, MARKS, mark))))
}

async function findItem(
  session: Coordinator,
  queue: string,
  idTag: string,
): Promise<ItemName | undefined> {
  if ((await fetchStat(session, pathIn(queue, TEMPORARY_ITEMS, idTag))) === null) return undefined
  session.scope.checkOpen()
  const make = (forget: () => void): ItemsById => new ItemsById(session, queue, forget)
  const index = knownIndex(session.current, queue)
  const name = await (index ?? all.ensure(session, queue, make)).nameOfId(idTag)
  let item = name === undefined ? undefined : parseItemName(name)
  // A client's copy can lack an item that is changing its name.
  if (item === undefined)
    await forEachItem(session, queue, (each) => void (each.idTag === idTag && (item = each)))
  return item
}

/** @returns `undefined` if the item is running. */
async function removalOf(
  session: Coordinator,
  queue: string,
  item: ItemName,
): Promise<Op[] | undefined> {
  const lock = pathIn(queue, LOCKS, item.name)
  const others = [...tagPathsOf(queue, item), pathIn(queue, RETRIES, item.name)]
  const [folderStat, stat, ...stats] = await Promise.all(
    [parentOf(lock), lock, ...others].map((one) => fetchStat(session, one)),
  )
  const paths = [itemPath(queue, item), ...others.filter((_, at) => stats[at])]
  const deletions = paths.map((path) => op.delete(path))
  if (stat) return isKept(stat) ? [...deletions, op.delete(lock, stat.version)] : undefined
  if (item.delayMs > 0) return deletions
  // Each refused write of a client costs a round trip, also if many were sent together.
  if (!folderStat) await Promise.all(createFolder(session, parentOf(lock), item.isTemporary))
  return [...deletions, ...unlockedCheck(queue, item)]
}

/** For a session that takes no items: the names of those that have an id. Many calls share one listing. */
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

  async nameOfId(idTag: string): Promise<string | undefined> {
    const endUse = this.#users.add()
    this.#users.lingerMs = idleMsOf(0)
    await this.#following.caughtUp()
    this.#users.lingerMs &&= idleMsOf(this.#names.size)
    endUse()
    return this.#names.get(idTag)
  }

  release(): void {
    this.#users.lingerMs = 0
    if (this.#users.count === 0) this.#users.end()
  }
}
