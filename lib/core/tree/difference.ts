/**
 * Fires watches after a snapshot from the leader has replaced the state by a newer one. The txns
 * between the two states are unknown, so the events follow from a comparison of the states: at most
 * one event per path and kind, all with the later state's zxid. If a znode's czxid has changed, the
 * znode was deleted and created again.
 */
import { assert } from '../base/assert.js'
import { OPEN_ACL } from '../protocol/acl.js'
import type { Acl } from '../protocol/acl.js'
import { joinPath, parentOf } from '../protocol/path.js'
import type { Zxid } from '../protocol/zxid.js'
import type { Tree } from './tree.js'
import type { Firing, WatchTable } from './watches.js'
import type { Znode } from './znode.js'

/** A change found by comparing the old tree with the new tree. `at` is the zxid of the change. */
interface Update {
  readonly at: Zxid
  readonly kind: 'created' | 'data' | 'children'
  readonly path: string
}

/** A znode of the old tree that has been deleted. `at` is its czxid. */
interface Deletion {
  readonly at: Zxid
  readonly path: string
}

/**
 * Fires the watches for the difference, and removes the one-shot ones among them from the table.
 * Deletions come first, children before their parents, then all other changes in the order of their
 * zxids.
 *
 * Compares only watched paths, and the subtrees of recursively watched ones.
 *
 * @param zxid The last zxid of `after`. Every event carries it.
 */
export function difference<W>(
  before: Tree,
  after: Tree,
  watches: WatchTable<W>,
  zxid: Zxid,
): Firing<W>[] {
  assert(before.lastZxid <= after.lastZxid, 'a tree must not be replaced by an older tree')
  const deletions: Deletion[] = []
  const updates: Update[] = []
  for (const path of interestingPaths(before, after, watches)) {
    compare(path, before.get(path), after.get(path), deletions, updates)
  }
  // Path length breaks ties, because one multi can create a parent and its child with the same
  // zxid.
  deletions.sort((left, right) => right.at - left.at || right.path.length - left.path.length)
  updates.sort((left, right) => left.at - right.at || left.path.length - right.path.length)

  const firings: Firing<W>[] = []
  for (const { path } of deletions) watches.fireDeleted(path, zxid, readers(before, path), firings)
  for (const { kind, path } of updates) {
    const acl = readers(after, path)
    if (kind === 'created') watches.fireData('NodeCreated', path, zxid, acl, firings)
    else if (kind === 'data') watches.fireData('NodeDataChanged', path, zxid, acl, firings)
    else watches.fireChildren(path, zxid, acl, firings)
  }
  return firings
}

/** The ACL that decides who gets events about the znode; `undefined`: everybody. */
function readers(tree: Tree, path: string): readonly Acl[] | undefined {
  const acl = tree.get(path)?.acl
  return acl === OPEN_ACL ? undefined : acl
}

function compare(
  path: string,
  old: Znode | undefined,
  now: Znode | undefined,
  deletions: Deletion[],
  updates: Update[],
): void {
  const survived = old !== undefined && now !== undefined && old.czxid === now.czxid
  if (old !== undefined && !survived) deletions.push({ at: old.czxid, path })
  if (now === undefined) return
  if (!survived) updates.push({ at: now.czxid, kind: 'created', path })
  // At creation, mzxid and pzxid equal czxid. So for a new znode, a comparison with czxid finds any
  // later change.
  const base = survived ? old : { mzxid: now.czxid, pzxid: now.czxid }
  if (now.mzxid !== base.mzxid) updates.push({ at: now.mzxid, kind: 'data', path })
  if (now.pzxid !== base.pzxid) updates.push({ at: now.pzxid, kind: 'children', path })
}

function interestingPaths<W>(before: Tree, after: Tree, watches: WatchTable<W>): Set<string> {
  const paths = new Set(watches.paths())
  const roots = new Set(watches.recursivePaths())
  for (const root of roots) {
    if (isBelowAnother(root, roots)) continue
    addSubtree(before, root, paths)
    addSubtree(after, root, paths)
  }
  return paths
}

function isBelowAnother(path: string, roots: ReadonlySet<string>): boolean {
  for (let ancestor = path; ancestor !== '/';) {
    ancestor = parentOf(ancestor)
    if (roots.has(ancestor)) return true
  }
  return false
}

function addSubtree(tree: Tree, root: string, paths: Set<string>): void {
  const waiting = [root]
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    paths.add(path)
    for (const name of tree.get(path)?.children() ?? []) waiting.push(joinPath(path, name))
  }
}
