/** Changes a znode's row as a flipped bit would: without a txn, and without its hash. */
import type { Acl } from '../../../lib/core/protocol/acl.js'
import { INTEGERS, PAGE_ROWS, withValue } from '../../../lib/core/tree/rows.js'
import type { Tree } from '../../../lib/core/tree/tree.js'

export function flipVersion(tree: Tree, path: string): void {
  const { row } = tree.get(path)!
  tree.rows.pageOf(row).integers[(row % PAGE_ROWS) * INTEGERS]! += 1
}

export function flipAcl(tree: Tree, path: string, acl: readonly Acl[]): void {
  const { row, owner, retention, aversion } = tree.get(path)!
  const page = tree.rows.pageOf(row)
  page.traits = withValue(page.traits, row % PAGE_ROWS, {
    acl,
    owner,
    retention,
    aversion,
    access: 0,
  })
}
