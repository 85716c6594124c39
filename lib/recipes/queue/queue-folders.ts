/**
 * The folders of a queue are the children of its znode (znode-names.ts). This file creates them and the items in them.
 *
 * A taker deletes or locks an item by its name, and its request can be late. So no name may be used twice. The folder
 * `items` would begin its sequence numbers again if it were deleted, so it stays. The name of a temporary item contains
 * a zxid instead. So the folders that are created for such items can go away when they are empty.
 */
import { codeOf } from '../../core/base/kind.js'
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import type { OperationResult } from '../../core/protocol/request.js'
import { handled } from '../../app/api/deferred.js'
import { op } from '../../app/api/op.js'
import type { Op } from '../../app/api/op.js'
import type { Coordinator, Data } from '../../app/session/coordinator.js'
import { failedOp } from '../common/multis.js'
import { createParent, prepareParents, withParents } from '../common/parents.js'
import {
  ITEMS,
  TEMPORARY_ITEMS,
  folderOf,
  itemLabel,
  parseItemName,
  tagsOf,
} from '../common/znode-names.js'
import type { ItemName, Tags } from '../common/znode-names.js'
import { fetchListings } from '../common/reads.js'

/** Returns the path of a znode in a folder of the queue. */
export function pathIn(queue: string, folder: string, name: string): string {
  return `${joinPath(queue, folder)}/${name}`
}

/**
 * Returns the operation that puts an item again, behind all others of its priority. It keeps its tags.
 *
 * @param zxid The czxid of a znode that the same transaction deletes. So no other item gets a name from it.
 */
export function itemCreation(
  queue: string,
  item: ItemName,
  data: Data,
  zxid: number,
  delayMs: number = 0,
): Op {
  const stem = pathIn(queue, folderOf(item), itemLabel(item.priority, delayMs, item))
  if (item.isTemporary) return op.create(`${stem}${zxid}.0`, data)
  return op.create(stem, data, { sequential: true })
}

export function tagPathsOf(queue: string, tags: Tags): string[] {
  return tagsOf(tags).map((tag) => pathIn(queue, TEMPORARY_ITEMS, tag))
}

export function tagCreations(queue: string, tags: Tags): Op[] {
  return tagPathsOf(queue, tags).map((path) => op.create(path, ''))
}

export function tagDeletions(queue: string, tags: Tags): Op[] {
  return tagPathsOf(queue, tags).map((path) => op.delete(path))
}

/** Lists the items of both folders, as of one moment. */
export async function fetchItems(
  session: Coordinator,
  queue: string,
  signal?: AbortSignal,
): Promise<ItemName[]> {
  const folders = [ITEMS, TEMPORARY_ITEMS].map((folder) => joinPath(queue, folder))
  const listings = await fetchListings(session, folders, signal)
  return listings.flat().flatMap((name) => parseItemName(name) ?? [])
}

/** Sends a multi, and creates the folders that it needs. */
export function multiInFolders(
  session: Coordinator,
  ops: readonly Op[],
  isTemporary: boolean,
  signal?: AbortSignal,
): Promise<OperationResult<Coordinator['id']>[]> {
  const create = (path: string): Promise<unknown>[] => createFolder(session, path, isTemporary)
  return withParents(
    () => prepareParents(session, () => foldersOf(ops).flatMap(create)),
    () => session.patient.multi(ops, { signal }),
    signal,
    (error) => failedOp(ops, error)?.kind === 'create',
  )
}

export function createFolder(
  session: Coordinator,
  path: string,
  isTemporary: boolean,
): Promise<unknown>[] {
  const isScaffold = isTemporary || nameOf(path) === TEMPORARY_ITEMS
  return (isScaffold ? createParent : createLasting)(session, path)
}

/** A full state still has room for scaffolds. So consumers can shrink it, although they lack a folder. */
function createLasting(session: Coordinator, path: string): Promise<unknown>[] {
  const inFullState = (error: unknown): Promise<unknown> => {
    if (codeOf(error) !== 'QUOTA_EXCEEDED' || nameOf(path) === ITEMS) throw error
    return Promise.all(createParent(session, path))
  }
  return createParent(session, path, { lifetime: 'lasting' }).map((made) =>
    handled(made.catch(inFullState)),
  )
}

/** Returns the parents of the creates, without those that the operations create themselves. */
function foldersOf(ops: readonly Op[]): string[] {
  const paths = ops.filter(({ kind }) => kind === 'create').map(({ path }) => path)
  return paths.map((path) => parentOf(path)).filter((parent) => !paths.includes(parent))
}
