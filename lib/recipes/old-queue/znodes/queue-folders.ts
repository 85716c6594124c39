/**
 * Lists and creates the *folders* of a queue: the children of its znode, such as `items` and
 * `locks`. Folders are created on demand. Some are implicit parents, which the leader deletes once
 * they are empty. queue-format.ts describes their contents.
 */
import { codeOf } from '../../../core/base/kind.js'
import { joinPath, nameOf, parentOf } from '../../../core/protocol/path.js'
import type { OperationResult } from '../../../core/protocol/request.js'
import { handled } from '../../../app/api/deferred.js'
import type { Op } from '../../../app/api/op.js'
import type { Coordinator } from '../../../app/session/coordinator.js'
import type { Listing } from '../../../app/session/calls/tree-access.js'
import { failedOp, rewrite } from '../../common/multis.js'
import { createParent, prepareParents, withParents } from '../../common/parents.js'
import { fetchZnode } from '../../common/reads.js'
import { withReserve } from '../../common/reserve.js'
import { inSlices } from '../../common/slices.js'
import {
  ITEMS,
  RETRIES,
  TEMPORARY_ITEMS,
  parseItemName,
  parseObject,
  pathIn,
} from './queue-format.js'
import type { ItemName, JobMetadata, Markers } from './queue-format.js'
import { COMPLETED } from './outcome-format.js'
import type { JobIdentity } from './outcome-format.js'

/**
 * A caller is waiting for the scan of all items, so the scan keeps more reads in flight than an
 * index that loads.
 */
const SLICES_AHEAD = 7

/** An item's job metadata, and the marker znode that stores it. */
export interface FoundMetadata {
  readonly metadata: JobMetadata
  /** The item's first marker (id, or else key); `undefined` if the item has none. */
  readonly marker?: (JobIdentity & { readonly path: string; readonly version: number }) | undefined
}

const NO_METADATA: FoundMetadata = { metadata: {} }

export async function fetchMetadata(
  session: Coordinator,
  queue: string,
  { idMarker, keyMarker }: Markers,
): Promise<FoundMetadata> {
  const name = idMarker ?? keyMarker
  if (name === undefined) return NO_METADATA
  const path = pathIn(queue, TEMPORARY_ITEMS, name)
  const known = session.scope.peek(path)
  const found =
    known?.dataLength === 0 ? { stat: known, data: undefined } : await fetchZnode(session, path)
  if (found === undefined) return NO_METADATA
  const { version, ctime, czxid } = found.stat
  return { metadata: parseObject<JobMetadata>(found.data), marker: { path, version, ctime, czxid } }
}

/** Lists folders of the queue at one moment. */
export async function fetchFolders(
  session: Coordinator,
  queue: string,
  folders: readonly string[],
): Promise<Listing[]> {
  return session.access.list(folders.map((folder) => joinPath(queue, folder)))
}

/** Visits the persistent and the temporary items, from one consistent listing. */
export async function forEachItem(
  session: Coordinator,
  queue: string,
  visit: (item: ItemName) => Promise<void> | void,
): Promise<void> {
  await forEachItemIn(session, await fetchFolders(session, queue, [ITEMS, TEMPORARY_ITEMS]), visit)
}

export async function forEachItemIn(
  session: Coordinator,
  listings: readonly Listing[],
  visit: (item: ItemName) => Promise<void> | void,
): Promise<void> {
  const onName = (name: string): Promise<void> | void => {
    const item = parseItemName(name)
    return item && visit(item)
  }
  for (const names of listings)
    await inSlices(session, names, onName, { slicesAhead: SLICES_AHEAD })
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
    () => rewrite(session, ops, signal),
    signal,
    (error) => failedOp(ops, error)?.kind === 'create',
  )
}

/**
 * Like `multiInFolders`, but the multi may use the reserve that remains when the tree has reached
 * its size limit.
 */
export function multiInReserve(
  session: Coordinator,
  queue: string,
  ops: readonly Op[],
  isTemporary: boolean,
  signal?: AbortSignal,
): ReturnType<typeof multiInFolders> {
  return withReserve(queue, (reserving) =>
    multiInFolders(session, [...ops, ...reserving], isTemporary, signal),
  )
}

export function createFolder(
  session: Coordinator,
  path: string,
  isTemporary: boolean,
): Promise<unknown>[] {
  const isImplicit = isTemporary || [TEMPORARY_ITEMS, RETRIES, COMPLETED].includes(nameOf(path))
  return (isImplicit ? createParent : createPersistent)(session, path)
}

/**
 * Creates a persistent folder. If the tree is full, falls back to an implicit parent, which a full
 * tree still accepts. Otherwise consumers that lack a folder could never drain the queue.
 */
function createPersistent(session: Coordinator, path: string): Promise<unknown>[] {
  const inFullState = (error: unknown): Promise<unknown> => {
    if (codeOf(error) !== 'QUOTA_EXCEEDED' || nameOf(path) === ITEMS) throw error
    return Promise.all(createParent(session, path))
  }
  return createParent(session, path, { lifetime: 'persistent' }).map((made) =>
    handled(made.catch(inFullState)),
  )
}

/** Returns the parents of the creates, without those that the operations create themselves. */
export function foldersOf(ops: readonly Op[]): string[] {
  const paths = ops.filter(({ kind }) => kind === 'create').map(({ path }) => path)
  return paths.map((path) => parentOf(path)).filter((parent) => !paths.includes(parent))
}
