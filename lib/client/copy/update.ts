/**
 * Applies the results of one round of reads (round.ts) to a client's copy (copy.ts), and computes
 * the watch events from the difference. A *listed parent* is a znode whose children's names the
 * copy keeps.
 */
import { joinPath, nameOf, parentOf } from '../../core/protocol/path.js'
import { isSameData, isSameZnode } from '../../core/protocol/stat.js'
import type { Change } from '../../core/tree/change.js'
import { isBegun, isLoaded, NEED } from './areas.js'
import type { Areas, Area } from './areas.js'
import type { CopiedTree, CopiedZnode, Found, FoundZnode, Stat } from './copied-tree.js'
import { CHILDREN, SELF } from './pending-changes.js'
import type { NameChange, PendingChanges } from './pending-changes.js'
import type { WatchEvent, WatchEventType } from '../../core/protocol/watch-event.js'
import type { MirrorListener } from '../../app/session/state/mirror.js'

/** The sort key for a change whose zxid is unknown: its event comes last. */
const LAST = Number.MAX_SAFE_INTEGER

/** A znode whose stat may have to be replaced. */
interface Touched {
  /** `undefined` if the znode is new to the copy. */
  readonly before: Stat | undefined
  /** `undefined` if the znode was not read in this round. */
  read: Stat | undefined
  /** The number of children that the znode has gained or lost. */
  changes: number
}

/** A znode whose stat shows that its children have changed. */
export interface Parent {
  readonly path: string
  /** True if the changes of the update name such a child. */
  readonly isNamed: boolean
}

export class Update {
  readonly parents: Parent[] = []
  readonly #tree: CopiedTree
  readonly #areas: Areas
  readonly #found: Map<string, Found>
  /** The events that came during the round. */
  readonly #later: PendingChanges
  readonly #touched = new Map<string, Touched>()
  readonly #deletions: Change[] = []
  readonly #others: (Change & { readonly at: number })[] = []

  constructor(tree: CopiedTree, areas: Areas, found: Map<string, Found>, later: PendingChanges) {
    this.#tree = tree
    this.#areas = areas
    this.#found = found
    this.#later = later
  }

  /**
   * Applies the results. If a stat is not exact yet, marks its znode for the next round.
   *
   * @param names The children that were created or deleted before the round began.
   * @returns The deletions, children before their parents, and then the other changes in the order
   *   of their zxids.
   */
  apply(names: ReadonlyMap<string, NameChange>): Change[] {
    for (const path of this.#found.keys()) {
      if (this.#areas.needOf(path, isBegun) >= NEED.znode) continue
      this.#found.delete(path)
      this.#tree.counted.delete(path)
    }
    const parentsFirst = [...this.#found].sort(([left], [right]) => left.length - right.length)
    for (const [path, found] of parentsFirst) this.#put(path, found)
    for (const [path, change] of names) this.#putName(path, change)
    const unsettled = this.#unsettledParents()
    for (const [path, touched] of this.#touched) this.#putStat(path, touched, unsettled.has(path))
    return [...this.#deletions, ...this.#others.sort((left, right) => left.at - right.at)]
  }

  #put(path: string, found: Found): void {
    const { znodes } = this.#tree
    if (found === 'missing') return this.#remove(path)
    const parent = parentOf(path)
    if (path !== '/' && !znodes.has(parent) && this.#isListedParent(parent)) {
      // The parent was read before it was created again, or its ACL has hidden its creation.
      this.#remove(path)
      this.#tree.counted.delete(path)
      for (const each of [parent, path]) this.#later.mark(each, SELF)
      return
    }
    const stat = found === 'hidden' ? undefined : (found.stat as Stat)
    const known = znodes.get(path)
    const znode = known ?? {
      stat,
      data: undefined,
      text: undefined,
      json: undefined,
      names: undefined,
    }
    const old = known?.stat
    const isReplaced = old !== undefined && stat !== undefined && !isSameZnode(old, stat)
    const isKept = old === undefined || stat === undefined ? old === stat : isSameData(old, stat)
    const hasNewData = known === undefined || isReplaced || !isKept
    if (isReplaced) this.#report('deleted', path, LAST)
    if (isReplaced || (known === undefined && !this.#tree.isListed(path)))
      this.#report('created', path, stat?.czxid ?? LAST)
    else if (known !== undefined && hasNewData) this.#report('data', path, stat?.mzxid ?? LAST)
    if (known === undefined) znodes.set(path, znode)
    this.#setName(path, true, isReplaced)
    if (hasNewData) setData(znode, found)
    const before = isReplaced ? undefined : old
    this.#touched.set(path, { before, read: stat, changes: 0 })
    znode.stat = stat
    if (found !== 'hidden' && found.names !== undefined) this.#putListing(path, znode, found.names)
  }

  /**
   * Applies a listing. For a child that was read in this round, the child's own answer takes
   * precedence.
   */
  #putListing(parentPath: string, znode: CopiedZnode, names: readonly string[]): void {
    if (!this.#isListedParent(parentPath)) return
    const listed = new Set(names)
    const isFirst = this.#areas.needOf(parentPath, isLoaded) < NEED.folder
    if (isFirst && this.#areas.needsOnlyNames(parentPath)) {
      znode.names = listed.size === 0 ? undefined : listed
      return
    }
    for (const name of znode.names ?? []) {
      const path = joinPath(parentPath, name)
      if (!listed.has(name) && !this.#found.has(path)) this.#remove(path)
    }
    for (const name of names) {
      const path = joinPath(parentPath, name)
      if (znode.names?.has(name) !== true && !this.#found.has(path)) this.#addName(path)
    }
  }

  #putName(path: string, { exists, wasDeleted }: NameChange): void {
    const parent = this.#found.get(parentOf(path))
    const isListed = typeof parent === 'object' && parent.names !== undefined
    if (isListed || this.#areas.needOf(path, isBegun) !== NEED.name) return
    if (wasDeleted) this.#remove(path)
    if (exists && !this.#tree.isListed(path)) this.#addName(path)
  }

  #addName(path: string): void {
    if (this.#tree.get(parentOf(path)) === undefined) return
    if (!this.#tree.znodes.has(path)) this.#report('created', path, LAST)
    this.#setName(path, true, false)
  }

  /** Removes the znode and its subtree. */
  #remove(root: string): void {
    const { znodes, counted } = this.#tree
    if (!znodes.has(root) && !this.#tree.isListed(root)) return
    const paths = [root]
    for (const path of paths) {
      for (const name of znodes.get(path)?.names ?? []) paths.push(joinPath(path, name))
    }
    for (const path of paths.reverse()) {
      this.#report('deleted', path, LAST)
      znodes.delete(path)
      counted.delete(path)
    }
    this.#setName(root, false, false)
  }

  #setName(path: string, exists: boolean, isReplaced: boolean): void {
    const parentPath = parentOf(path)
    const znode = this.#tree.znodes.get(parentPath)
    if (path === '/' || znode === undefined || !this.#isListedParent(parentPath)) return
    const name = nameOf(path)
    if (exists === (znode.names?.has(name) === true) && !isReplaced) return
    znode.names?.delete(name)
    if (exists) (znode.names ??= new Set()).add(name)
    const touched = this.#touched.get(parentPath) ?? {
      before: znode.stat,
      read: undefined,
      changes: 0,
    }
    // The first listing of a parent changes nothing for its readers.
    if (this.#areas.needOf(parentPath, isLoaded) === NEED.folder) touched.changes += 1
    this.#touched.set(parentPath, touched)
  }

  /**
   * Returns the listed parents whose children have changed in a way that this update does not show.
   */
  #unsettledParents(): Set<string> {
    const { names, unread } = this.#later
    const parentPaths = new Set<string>()
    for (const path of names.keys()) {
      if (this.#found.has(path) && !unread.has(path)) names.delete(path)
      else parentPaths.add(parentOf(path))
    }
    for (const parentPath of parentPaths) this.#later.mark(parentPath, CHILDREN)
    return parentPaths
  }

  /**
   * Stores the stat. A listed parent's stat is adjusted to the names in the copy, because it may
   * have been read at another moment.
   */
  #putStat(path: string, { before, read, changes }: Touched, isUnsettled: boolean): void {
    const znode = this.#tree.znodes.get(path)
    let stat = read ?? before
    if (znode?.stat === undefined || stat === undefined) return
    if (this.#isListedParent(path)) {
      const numChildren = znode.names?.size ?? 0
      const isBehind = changes > 0 && ((stat.cversion - (before?.cversion ?? 0)) | 0) < changes
      if (before !== undefined && (isUnsettled || isBehind)) {
        const pzxid = changes > 0 ? stat.pzxid : before.pzxid
        stat = { ...stat, cversion: (before.cversion + changes) | 0, pzxid }
        this.#later.mark(path, CHILDREN)
      }
      if (stat.numChildren !== numChildren) stat = { ...stat, numChildren }
    }
    znode.stat = before !== undefined && isSame(before, stat) ? before : Object.freeze(stat)
    if (before === undefined) return
    if (before.cversion !== stat.cversion || before.pzxid !== stat.pzxid)
      this.parents.push({ path, isNamed: changes > 0 })
  }

  /**
   * A path that no loaded area covers has no change to report, because no reader has seen it
   * before.
   */
  #report(kind: Change['kind'], path: string, at: number): void {
    if (this.#areas.needOf(path, isLoaded) === NEED.nothing) return
    const parent = parentOf(path)
    if (kind === 'deleted') this.#deletions.push({ kind, path, parent })
    else this.#others.push({ kind, path, parent, at })
  }

  #isListedParent(path: string): boolean {
    return this.#areas.needOf(path, isBegun) === NEED.folder
  }
}

function setData(znode: CopiedZnode, found: FoundZnode | 'hidden'): void {
  // The bytes of an answer are a part of a larger buffer, which they would keep in memory.
  znode.data =
    found === 'hidden' || found.data === undefined ? undefined : new Uint8Array(found.data)
  znode.text = undefined
  znode.json = undefined
}

function isSame(left: Stat, right: Stat): boolean {
  return (
    isSameData(left, right) &&
    left.pzxid === right.pzxid &&
    left.cversion === right.cversion &&
    left.aversion === right.aversion &&
    left.numChildren === right.numChildren
  )
}

const TYPES = {
  created: 'NodeCreated',
  deleted: 'NodeDeleted',
  data: 'NodeDataChanged',
} as const satisfies Record<Change['kind'], WatchEventType>

export type Report = readonly [Area, MirrorListener, WatchEvent]

/**
 * Decides which mirrors get which events. Call this before the areas of the round count as loaded.
 */
export function reportUpdate(
  areas: Areas,
  changes: readonly Change[],
  parents: readonly Parent[],
  zxid: number,
): Report[] {
  const reports: Report[] = []
  const add = (type: WatchEventType, path: string, wants: (area: Area) => boolean): void => {
    const event = Object.freeze({ type, path, zxid })
    for (const area of areas.around(path)) {
      if (!area.isLoaded || !wants(area)) continue
      for (const user of area.users)
        if (user.onEvent !== undefined) reports.push([area, user, event])
    }
  }
  for (const { kind, path } of changes)
    add(TYPES[kind], path, (area) => kind !== 'data' || hasZnode(area, path))
  for (const { path, isNamed } of parents) {
    add('NodeChildrenChanged', path, (area) =>
      area.extent === 'znode' ? true : !isNamed && hasZnode(area, path),
    )
  }
  return reports
}

/** False if the area has only the name of the path. */
function hasZnode(area: Area, path: string): boolean {
  return area.isSubtree || area.path === path
}
