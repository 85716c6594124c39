/** Removes the item with an id, unless it is running. */
import { codeOf } from '../../core/base/kind.js'
import { joinPath, parentOf } from '../../core/protocol/path.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator } from '../../app/session/coordinator.js'
import { PerPath, Users } from '../common/per-path.js'
import { fetchChildren, fetchStat } from '../common/reads.js'
import { abortable } from '../common/requests.js'
import { LOCKS, MARKS, TEMPORARY_ITEMS, folderOf, parseItemName } from '../common/znode-names.js'
import type { ItemName } from '../common/znode-names.js'
import { forgetDelay } from './queue-delays.js'
import { createFolder, fetchItems, multiInFolders, pathIn, tagPathsOf } from './queue-folders.js'
import { followNames } from './queue-names.js'
import { isKept } from './retries.js'
import { leave } from '../common/entry.js'
import { markedItem } from './queue-mark.js'

/** An unused list of the ids is closed after this time. */
const IDLE_MS = 5000
/** Another process has changed the item or its lock since they were read. */
const RACES: readonly unknown[] = ['NO_NODE', 'NODE_EXISTS', 'BAD_VERSION']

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
  const own = marks.filter((mark) => markedItem(mark) === item.name)
  await Promise.all(own.map((mark) => leave(session, pathIn(queue, MARKS, mark))))
}

async function findItem(
  session: Coordinator,
  queue: string,
  idTag: string,
): Promise<ItemName | undefined> {
  if ((await fetchStat(session, pathIn(queue, TEMPORARY_ITEMS, idTag))) === null) return undefined
  session.scope.checkOpen()
  const known = all.ensure(session, queue, (forget) => new ItemsById(session, queue, forget))
  const item = await known.find(idTag)
  // A client's copy can lack an item that is changing its name.
  return item ?? (await fetchItems(session, queue)).find((each) => each.idTag === idTag)
}

/** @returns `undefined` if the item is running. */
async function removalOf(
  session: Coordinator,
  queue: string,
  item: ItemName,
): Promise<Op[] | undefined> {
  const lock = pathIn(queue, LOCKS, item.name)
  const tags = tagPathsOf(queue, item)
  const [folderStat, stat, ...tagStats] = await Promise.all(
    [parentOf(lock), lock, ...tags].map((one) => fetchStat(session, one)),
  )
  const paths = [pathIn(queue, folderOf(item), item.name), ...tags.filter((_, at) => tagStats[at])]
  const deletions = paths.map((path) => op.delete(path))
  if (stat) return isKept(stat) ? [...deletions, op.delete(lock, stat.version)] : undefined
  if (item.delayMs > 0) return deletions
  // Each refused write of a client costs a round trip, also if many were sent together.
  if (!folderStat) await Promise.all(createFolder(session, parentOf(lock), item.isTemporary))
  // The create fails if a taker has locked the item meanwhile.
  return [...deletions, op.create(lock, '', { ephemeral: true }), op.delete(lock)]
}

/** The items of a queue that have an id. Events keep them up to date, so that many calls share one listing. */
class ItemsById {
  readonly #items = new Map<string, ItemName>()
  readonly #users: Users
  readonly #loading: Promise<void>

  constructor(session: Coordinator, queue: string, forget: () => void) {
    let onLoad = (): void => undefined
    this.#loading = new Promise((resolve) => (onLoad = resolve))
    this.#users = new Users(session, () => {
      forget()
      stop()
      this.#items.clear()
      onLoad()
    })
    const stop = followNames(session, queue, {
      onName: (folder, name, czxid) => this.#record(folder, name, czxid !== undefined),
      known: () => Array.from(this.#items.values(), (item) => [folderOf(item), item.name] as const),
      onUpdate: () => onLoad(),
      onEnd: () => this.#users.end(),
    })
  }

  async find(idTag: string): Promise<ItemName | undefined> {
    this.#users.lingerMs = IDLE_MS
    const endUse = this.#users.add()
    await this.#loading
    endUse()
    return this.#items.get(idTag)
  }

  release(): void {
    this.#users.lingerMs = 0
    if (this.#users.count === 0) this.#users.end()
  }

  #record(folder: string, name: string, isThere: boolean): void {
    const item = parseItemName(name)
    if (item?.idTag === undefined || folderOf(item) !== folder) return
    if (isThere) this.#items.set(item.idTag, item)
    else if (this.#items.get(item.idTag)?.name === name) this.#items.delete(item.idTag)
  }
}
