/**
 * Applies a txn over a fuzzy snapshot: a snapshot that was written while txns were being applied.
 * Each of its znodes may show the state at a different zxid between the snapshot's `start` and
 * `end`.
 *
 * The state may already include this txn or later ones, so nothing is asserted. Txns hold absolute
 * values. So after the txn at `end` every znode is exact. Sessions, outcomes and members are not
 * changed: the snapshot's tail holds them as of its end.
 *
 * @see ZOOKEEPER-3125, 3145, 3249, 1046: what goes wrong if the parents' counters are not replayed
 *   too
 */
import { unreachable } from '../base/assert.js'
import { parentOf } from '../protocol/path.js'
import { CONFIG_PATH, CONFIG_VERSION } from '../protocol/voter-list.js'
import type { Zxid } from '../protocol/zxid.js'
import { addDigest, subtractDigest } from './digest.js'
import type { Store } from './store.js'
import type { CreateTxn, OperationTxn, SetAclTxn, SetDataTxn, Txn } from './txn.js'
import { createZnode } from './znode.js'
import type { Znode } from './znode.js'

/** A tree that was loaded from a fuzzy snapshot. The parent of a znode may be missing. */
interface FuzzyTree extends Store {
  insert(path: string, znode: Znode, parentPath: string, parent: Znode | undefined): void
  remove(path: string, znode: Znode, parentPath: string, parent: Znode | undefined): void
}

export function replayTxn(tree: FuzzyTree, zxid: Zxid, txn: Txn): void {
  const { body, time } = txn
  switch (body.kind) {
    case 'create':
    case 'delete':
    case 'setData':
      replayOperation(tree, zxid, time, body)
      return
    case 'setAcl':
      replaySetAcl(tree, body)
      return
    case 'multi':
      for (const operation of body.operations) replayOperation(tree, zxid, time, operation)
      return
    case 'closeSession':
      for (const path of body.paths) replayDelete(tree, zxid, path)
      return
    case 'register':
      for (const closed of body.closed) {
        for (const path of closed.paths) replayDelete(tree, zxid, path)
      }
      return
    case 'reconfigure':
      replaySetData(tree, zxid, time, {
        path: CONFIG_PATH,
        data: body.data,
        version: CONFIG_VERSION,
      })
      return
    case 'error':
    case 'sync':
    case 'createSession':
    case 'attachSession':
      return
    default:
      unreachable(body)
  }
}

function replayOperation(tree: FuzzyTree, zxid: Zxid, time: number, operation: OperationTxn): void {
  switch (operation.kind) {
    case 'create':
      replayCreate(tree, zxid, time, operation)
      return
    case 'delete':
      replayDelete(tree, zxid, operation.path)
      return
    case 'setData':
      replaySetData(tree, zxid, time, operation)
      return
    case 'check':
      return
    default:
      unreachable(operation)
  }
}

/**
 * If the znode exists already, replaces it by one without children. Children that exist at the
 * snapshot's end were created after this txn, so the log creates them again. The new znode is last
 * in the tree's map, which must keep the order of creation.
 */
function replayCreate(tree: FuzzyTree, zxid: Zxid, time: number, txn: CreateTxn): void {
  const parentPath = parentOf(txn.path)
  const parent = tree.get(parentPath)
  const old = tree.get(txn.path)
  if (old !== undefined) removeHashed(tree, txn.path, old, parentPath, parent)

  const znode = createZnode(tree.rows, txn, zxid, time)
  tree.insert(txn.path, znode, parentPath, parent)
  tree.digest = addDigest(tree.digest, znode.hash)
  // If the parent is missing, it was deleted before the snapshot reached it. A later txn then
  // deletes this child too.
  if (parent !== undefined) updateParent(tree, parent, txn.parentCreated, zxid)
}

function replayDelete(tree: FuzzyTree, zxid: Zxid, path: string): void {
  const parentPath = parentOf(path)
  const parent = tree.get(parentPath)
  const znode = tree.get(path)
  if (znode !== undefined) removeHashed(tree, path, znode, parentPath, parent)
  // Set the parent's pzxid even if the znode is missing: the parent's row may predate this delete
  // (ZOOKEEPER-3125).
  if (parent !== undefined) updateParent(tree, parent, parent.created, zxid)
}

function replaySetData(
  tree: FuzzyTree,
  zxid: Zxid,
  time: number,
  txn: Omit<SetDataTxn, 'kind'>,
): void {
  const znode = tree.get(txn.path)
  if (znode === undefined) return
  const bytes = (txn.data?.length ?? 0) - znode.dataLength
  const rest = subtractDigest(tree.digest, znode.hash)
  znode.setData(txn.data, txn.version, zxid, time)
  tree.digest = addDigest(rest, znode.hash)
  tree.dataChanged(txn.path, znode, bytes)
}

function replaySetAcl(tree: FuzzyTree, txn: SetAclTxn): void {
  const znode = tree.get(txn.path)
  if (znode === undefined) return
  const rest = subtractDigest(tree.digest, znode.hash)
  znode.setAcl(tree.replaceAcl(znode.acl, txn.acl), txn.aversion)
  tree.digest = addDigest(rest, znode.hash)
}

function removeHashed(
  tree: FuzzyTree,
  path: string,
  znode: Znode,
  parentPath: string,
  parent: Znode | undefined,
): void {
  tree.digest = subtractDigest(tree.digest, znode.hash)
  tree.remove(path, znode, parentPath, parent)
}

function updateParent(tree: FuzzyTree, parent: Znode, created: number, zxid: Zxid): void {
  const rest = subtractDigest(tree.digest, parent.hash)
  parent.childrenChanged(created, zxid)
  tree.digest = addDigest(rest, parent.hash)
}
