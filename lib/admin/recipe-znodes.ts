/** Recognizes the recipes of `vivarium/recipes` by the names of their znodes. docs/recipes.md describes the recipes. */
import { parseContender } from '../recipes/contenders.js'
import { ITEM_START, LABEL, LOCKS, folderOf, parseItemName } from '../recipes/znode-names.js'
import type { ItemName } from '../recipes/znode-names.js'
import type { ZnodeEntry } from '../session/whole-state.js'

export type RecipeKind =
  | 'lock'
  | 'readWriteLock'
  | 'semaphore'
  | 'election'
  | 'queue'
  | 'doubleBarrier'
  | 'simpleLock'
  | 'barrier'

/** One znode of a recipe. It is a holder, a waiting contender, or an item of a queue. */
export interface Contender {
  readonly znode: string
  readonly name: string
  /** The priority of an item. Lower numbers come first. */
  readonly priority: number
  readonly sequence: number
  readonly role: 'reader' | 'writer' | 'item' | undefined
  readonly session: number
  readonly czxid: number
  readonly ctime: number
}

export interface Place {
  readonly kind: RecipeKind
  /** The path with which the recipe was created. */
  readonly path: string
  readonly contender: Contender
}

/**
 * Matches the label (the znode's name without its sequence number) of a double barrier's member. The session id at the
 * start distinguishes it from the label of a member of a `GroupMembership`.
 */
const MEMBER_OF_BARRIER = new RegExp(`^\\d+-${LABEL.member}$`)

/** Delayed items are listed behind all others, in the order in which they are due. */
const DELAYED_PRIORITY = 10_000

const KINDS: readonly (readonly [end: string, kind: RecipeKind, role?: 'reader' | 'writer'])[] = [
  [LABEL.lock, 'lock'],
  [LABEL.candidate, 'election'],
  [LABEL.permit, 'semaphore'],
  [LABEL.reader, 'readWriteLock', 'reader'],
  [LABEL.writer, 'readWriteLock', 'writer'],
]

/** @returns `undefined` if the znode does not belong to a recipe that this file knows. */
export function placeOf(path: string, znode: ZnodeEntry): Place | undefined {
  const slash = path.lastIndexOf('/')
  // Only ephemerals and queue items can be contenders. This quick test excludes most znodes.
  if (znode.owner === 0 && !path.startsWith(ITEM_START, slash + 1)) return undefined
  const name = path.slice(slash + 1)
  const parent = slash === 0 ? '/' : path.slice(0, slash)
  const numbered = parseContender(parent, name)
  const { owner: session, czxid, ctime } = znode
  const common = { znode: path, name, session, czxid, ctime, role: undefined, priority: 0 }
  const item = parseItemName(name)
  if (item !== undefined) return itemOf(parent, item, common)
  if (numbered === undefined) return single(path, znode, { ...common, sequence: 0 })
  const { label, sequence } = numbered
  const contender = { ...common, sequence }
  if (session === 0) return undefined
  if (MEMBER_OF_BARRIER.test(label)) return { kind: 'doubleBarrier', path: parent, contender }
  const found = KINDS.find(([end]) => label.endsWith(end))
  if (found === undefined) return undefined
  const [, kind, role] = found
  return { kind, path: parent, contender: { ...contender, role } }
}

/**
 * Recognizes an item of a queue, or its lock. An item in progress has a lock of the same name under `LOCKS`.
 */
function itemOf(
  parent: string,
  item: ItemName,
  found: Omit<Contender, 'sequence'>,
): Place | undefined {
  const isLock = found.session !== 0
  const end = `/${isLock ? LOCKS : folderOf(item)}`
  if (!parent.endsWith(end)) return undefined
  const path = parent.slice(0, -end.length) || '/'
  const order =
    item.delayMs === 0
      ? { priority: item.priority, sequence: item.sequence ?? found.czxid }
      : { priority: DELAYED_PRIORITY, sequence: found.ctime + item.delayMs }
  return {
    kind: 'queue',
    path,
    contender: { ...found, ...order, role: isLock ? undefined : 'item' },
  }
}

/**
 * Recognizes a recipe that is a single ephemeral without children. `SimpleLock` has null as its data, `Barrier` an
 * empty string. An ephemeral of the application may look the same. A barrier without an owner looks like any other
 * znode, and is not recognized.
 */
function single(
  path: string,
  { data, owner }: ZnodeEntry,
  contender: Contender,
): Place | undefined {
  if (owner === 0 || (data !== undefined && data.length > 0)) return undefined
  return { kind: data === undefined ? 'simpleLock' : 'barrier', path, contender }
}
