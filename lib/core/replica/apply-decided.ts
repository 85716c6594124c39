/**
 * Applies decided txns. If a txn cannot be applied or gives a wrong digest, the state or the log of
 * this replica differs from the leader's (P9 in docs/reference/promises.md).
 */
import { InvariantError } from '../base/assert.js'
import type { Applied } from '../tree/change.js'
import { DivergenceError } from '../tree/divergence-error.js'
import { Overlay } from '../tree/leader/overlay.js'
import type { Store } from '../tree/store.js'
import type { Tree } from '../tree/tree.js'
import type { Txn } from '../tree/txn.js'
import type { Entry } from '../zab/entry.js'
import type { History } from '../zab/history.js'

/** @throws DivergenceError if the digest is wrong or the txn does not fit the state. */
export function applyDecided(tree: Tree, entry: Entry<Txn>): Applied {
  return follow(tree, entry, () => tree.apply(entry, 'strict'))
}

/**
 * Checks the log's txns that the tree has not applied yet, by applying them to an overlay. The tree
 * does not change.
 *
 * @throws DivergenceError if a txn gives a wrong digest or does not fit the state.
 */
export function verifyUnappliedLog(tree: Tree, history: History<Txn>): void {
  const overlay = new Overlay(tree)
  for (const entry of history.between(tree.lastZxid, history.lastZxid))
    follow(overlay, entry, () => overlay.apply(entry))
}

/**
 * Checks the digest of a replica that is about to lead. The digests of its proposals are computed
 * from its tree's digest, so a wrong digest would enter the logs of all members.
 *
 * @throws DivergenceError if the tree has changed since it applied the newest entry.
 */
export function checkDigest(tree: Tree, { newest }: History<Txn>): void {
  if (newest === undefined || newest.txn.digest === tree.digest) return
  throw new DivergenceError(newest.zxid, newest.txn.digest, tree.digest)
}

function follow<T>(state: Store, { zxid, txn }: Entry<Txn>, apply: () => T): T {
  try {
    return apply()
  } catch (error) {
    if (!(error instanceof InvariantError)) throw error
    throw new DivergenceError(zxid, txn.digest, state.digest)
  }
}
