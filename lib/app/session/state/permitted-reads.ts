/**
 * Reads a tree in memory, with the same checks in the same order as ZooKeeper. These functions do
 * not handle watches, session states or namespaces.
 *
 * @see org.apache.zookeeper.server.FinalRequestProcessor
 */
import { OPEN_ACL, PERMS } from '../../../core/protocol/acl.js'
import type { Acl, Identity } from '../../../core/protocol/acl.js'
import { joinPath } from '../../../core/protocol/path.js'
import type { SessionId } from '../../../core/protocol/request.js'
import type { Stat } from '../../../core/protocol/stat.js'
import { ZooKeeperError } from '../../../core/protocol/zookeeper-error.js'
import { maskAcl, mayDo } from '../../../core/tree/access.js'
import { quotaStatsData } from '../../../core/tree/quotas.js'
import type { Tree } from '../../../core/tree/tree.js'
import type { Znode } from '../../../core/tree/znode.js'
import type { Content } from '../../api/data.js'

type Auth = readonly Identity[]

// In the functions below, `shown` is the path for error messages: the path as the application
// passed it.

/**
 * @returns `undefined` if the znode does not exist.
 * @throws ZooKeeperError `NO_AUTH` if the znode exists but may not be read.
 */
export function statOf(
  tree: Tree,
  path: string,
  auth: Auth,
  shown: string = path,
): Stat | undefined {
  const znode = tree.get(path)
  if (znode === undefined) return undefined
  if (!mayRead(znode, auth)) throw noAuth(shown)
  return shownStat(tree, path, znode)
}

/**
 * Returns the data of a znode; `undefined` is ZooKeeper's null. Do not write to the bytes, because
 * they are shared. For a znode that shows the usage of a quota, the data is made from the present
 * usage.
 *
 * @throws ZooKeeperError `NO_NODE` if the znode is missing; `NO_AUTH` if its ACL forbids the read.
 */
export function dataOf(
  tree: Tree,
  path: string,
  auth: Auth,
  shown: string = path,
): { readonly content: Content; readonly stat: Stat } {
  const znode = readable(tree, path, auth, shown)
  const usage = quotaStatsData(tree, path)
  if (usage === undefined) return { content: znode, stat: znode.stat }
  const content = { data: usage, text: undefined, json: undefined }
  return { content, stat: shownStat(tree, path, znode, usage) }
}

/**
 * Returns the names of the children in a new array, in the order in which this replica created the
 * znodes.
 *
 * @throws ZooKeeperError `NO_NODE` if the znode is missing; `NO_AUTH` if its ACL forbids the read.
 */
export function childrenOf(
  tree: Tree,
  path: string,
  auth: Auth,
  shown: string = path,
): { readonly children: string[]; readonly stat: Stat } {
  const znode = readable(tree, path, auth, shown)
  const stat = shownStat(tree, path, znode)
  return { children: [...znode.childNames], stat }
}

/**
 * Returns the ACL of a znode. Requires READ or ADMIN permission. Without ADMIN, password hashes are
 * masked.
 *
 * @throws ZooKeeperError `NO_NODE` if the znode is missing; `NO_AUTH` if its ACL forbids the read.
 */
export function aclOf(
  tree: Tree,
  path: string,
  auth: Auth,
  shown: string = path,
): { readonly acl: readonly Acl[]; readonly stat: Stat } {
  const znode = existing(tree, path, shown)
  const { acl } = znode
  if (!mayDo(acl, PERMS.READ | PERMS.ADMIN, auth)) throw noAuth(shown)
  return { acl: maskAcl(acl, auth), stat: shownStat(tree, path, znode) }
}

/**
 * Returns the paths of the session's ephemerals that begin with `prefix`, a plain string as in
 * ZooKeeper. ACLs are not checked.
 */
export function ephemeralsOf(tree: Tree, session: SessionId, prefix: string): string[] {
  const paths: string[] = []
  for (const path of tree.sessions.get(session)?.ephemerals ?? []) {
    if (path.startsWith(prefix)) paths.push(path)
  }
  return paths
}

/**
 * Returns the number of znodes in the subtree, without its root. Requires READ on the root only.
 * Takes time linear in the size of the subtree.
 *
 * @throws ZooKeeperError `NO_NODE` if the znode is missing; `NO_AUTH` if its ACL forbids the read.
 */
export function descendantsOf(tree: Tree, path: string, auth: Auth, shown: string = path): number {
  readable(tree, path, auth, shown)
  if (path === '/') return tree.znodes.size - 1
  let count = 0
  const waiting = [path]
  for (let parent = waiting.pop(); parent !== undefined; parent = waiting.pop()) {
    const znode = tree.get(parent)
    count += znode?.numChildren ?? 0
    for (const name of znode?.children() ?? []) {
      const child = joinPath(parent, name)
      if (tree.get(child)?.numChildren !== 0) waiting.push(child)
    }
  }
  return count
}

/**
 * Returns up to `limit` paths of the subtree, children before their parents. In this order the
 * znodes can be deleted. If the root of the subtree is included, it is the last. The result is
 * empty if the root does not exist.
 *
 * @param names Converts paths for error messages.
 * @throws ZooKeeperError `NO_AUTH` if an ACL hides the children of a znode.
 */
export function bottomUp(
  tree: Tree,
  root: string,
  auth: Auth,
  limit: number,
  names: { toClientPath(path: string): string },
): string[] {
  const paths: string[] = []
  const open: { readonly path: string; readonly children: Iterator<string> }[] = []
  const enter = (path: string): void => {
    const znode = tree.get(path)
    if (znode === undefined) return
    if (!mayRead(znode, auth)) throw noAuth(names.toClientPath(path))
    open.push({ path, children: znode.children() })
  }
  enter(root)
  for (let top = open.at(-1); top !== undefined && paths.length < limit; top = open.at(-1)) {
    const child = top.children.next()
    if (child.done !== true) {
      enter(joinPath(top.path, child.value))
    } else {
      paths.push(top.path)
      open.pop()
    }
  }
  return paths
}

/** Returns the znode if it exists and may be read. Throws otherwise. */
function readable(tree: Tree, path: string, auth: Auth, shown: string): Znode {
  const znode = existing(tree, path, shown)
  if (!mayRead(znode, auth)) throw noAuth(shown)
  return znode
}

function existing(tree: Tree, path: string, shown: string): Znode {
  const znode = tree.get(path)
  if (znode !== undefined) return znode
  throw new ZooKeeperError('NO_NODE', `no znode ${shown}`, { path: shown })
}

/**
 * Most znodes share the object `OPEN_ACL`, so a comparison by identity usually avoids checking the
 * ACL entries.
 */
export function mayRead(znode: Pick<Znode, 'acl'>, auth: Auth): boolean {
  return znode.acl === OPEN_ACL || mayDo(znode.acl, PERMS.READ, auth)
}

function noAuth(path: string): ZooKeeperError {
  return new ZooKeeperError('NO_AUTH', `no permission to read ${path}`, { path })
}

/**
 * For a znode that shows the usage of a quota, `dataLength` is the length of the text that `dataOf`
 * makes.
 */
function shownStat(
  tree: Tree,
  path: string,
  { stat }: Znode,
  usage: Uint8Array | undefined = quotaStatsData(tree, path),
): Stat {
  return usage === undefined ? stat : Object.freeze({ ...stat, dataLength: usage.length })
}
