/**
 * Applies ACLs to what tools find by scanning the whole tree. A session learns a path by listing
 * each of its ancestors, so a single ancestor that it may not read hides the path.
 */
import type { Identity } from '../../core/protocol/acl.js'
import { parentOf } from '../../core/protocol/path.js'
import type { Tree } from '../../core/tree/tree.js'
import { mayRead } from '../session/state/permitted-reads.js'

/** It remembers what it has found out about parents, so use it for one answer only. */
export class Visibility {
  readonly #tree: Pick<Tree, 'get'>
  readonly #auth: readonly Identity[]
  readonly #root: string
  readonly #parents = new Map<string, boolean>()

  /** @param root A path that the session knows without listing, such as its namespace. */
  constructor(tree: Pick<Tree, 'get'>, auth: readonly Identity[], root = '/') {
    this.#tree = tree
    this.#auth = auth
    this.#root = root
  }

  /** True if no ACL of an ancestor hides the path. The znode need not exist. */
  isListed(path: string): boolean {
    const unknown: string[] = []
    let isOpen: boolean | undefined
    // No recursion, because a path may have many thousand names.
    for (let at = path; isOpen === undefined && at !== '/' && at !== this.#root;) {
      at = parentOf(at)
      isOpen = this.#parents.get(at)
      if (isOpen === undefined) unknown.push(at)
    }
    isOpen ??= true
    for (const parent of unknown.reverse()) {
      isOpen &&= this.#mayRead(parent)
      this.#parents.set(parent, isOpen)
    }
    return isOpen
  }

  /** True if the path is listed, and the znode's own ACL does not hide its data and stat. */
  isReadable(path: string): boolean {
    return this.isListed(path) && this.#mayRead(path)
  }

  #mayRead(path: string): boolean {
    const znode = this.#tree.get(path)
    return znode === undefined || mayRead(znode, this.#auth)
  }
}
