/** A random history of ZooKeeper, with a snapshot that is written while txns go on. */
import type { Random } from '../../../lib/core/base/random.js'
import { CONTAINER_OWNER } from '../../../lib/app/convert/zookeeper-tree.js'
import type {
  Change,
  LoggedTxn,
  ZooKeeperTree,
  ZooKeeperZnode,
} from '../../../lib/app/convert/zookeeper-tree.js'
import { OPEN_ACL } from '../../../lib/core/protocol/acl.js'
import { joinPath, parentOf } from '../../../lib/core/protocol/path.js'
import { SESSION, creation, emptyTree, snapshotOf, txnOf } from './files.js'

export class History {
  readonly tree: ZooKeeperTree = emptyTree()
  readonly txns: LoggedTxn[] = []
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  write(count: number): void {
    for (let left = count; left > 0; left--) {
      const txn = txnOf(this.txns.length + 1, ...this.#changes())
      this.tree.replay(txn)
      this.txns.push({ ...txn, digest: this.tree.digest() })
    }
  }

  /**
   * Walks the tree as ZooKeeper does: the table of ACLs first, then each znode with the children
   * that it has then.
   */
  fuzzySnapshot(): Buffer {
    const acls = [...this.tree.znodes.values()].map(({ acl }) => acl)
    const seen: [string, ZooKeeperZnode][] = []
    const visit = (path: string): void => {
      this.write(this.#random.integer(8))
      const znode = this.tree.znodes.get(path)
      if (znode === undefined) return
      seen.push([path, { ...znode }])
      for (const child of this.#childrenOf(path)) visit(child)
    }
    visit('/')
    return snapshotOf(seen, acls)
  }

  #childrenOf(path: string): string[] {
    return [...this.tree.znodes.keys()].filter((each) => each !== '/' && parentOf(each) === path)
  }

  /** There are few names, so that znodes are often deleted and created again. */
  #changes(): readonly Change[] {
    const random = this.#random
    const own = [...this.tree.znodes].filter(([path]) => !path.startsWith('/zookeeper'))
    const [path, znode] = random.pick(own)
    const acl = random.chance(0.5)
      ? OPEN_ACL
      : [{ perms: random.integer(32), scheme: 'ip', id: '::1' }]
    switch (random.integer(12)) {
      case 0:
        return [
          {
            kind: 'setData',
            path,
            data: Buffer.of(random.integer(256)),
            version: znode.version + 1,
          },
        ]
      case 1:
        return [{ kind: 'setAcl', path, acl, aversion: znode.aversion + 1 }]
      case 2: {
        const paths = own.filter(([, { owner }]) => owner === SESSION).map(([each]) => each)
        return [{ kind: 'closeSession', session: SESSION, paths }]
      }
      case 3: {
        const subtree = own.filter(([each]) => `${each}/`.startsWith(`${path}/`) && each !== '/')
        return subtree.reverse().map(([each]) => ({ kind: 'delete', path: each }))
      }
      default: {
        const child = joinPath(path, random.pick(['a', 'b']))
        if (znode.owner === SESSION || child.length > 6 || this.tree.znodes.has(child)) return []
        const owner = random.pick([0, 0, SESSION, CONTAINER_OWNER])
        return [creation(child, { acl, owner, parentCreated: znode.created + 1 })]
      }
    }
  }
}
