/** The subtree that `export` and `import` work on. Its quotas are outside of it, and outside of a chroot. */
import type { WireStat } from '../../shell/jute/records.js'
import { checkPath } from '../../app/api/arguments.js'
import type { Given } from '../command.js'
import { connectStringOf, forWholeTree, underChroot } from '../connect-string.js'
import { usageFailure } from '../failure.js'

export interface Subtree {
  /** The options without a chroot in `--connect`. */
  readonly given: Given
  readonly chroot: string
  /** The path of the subtree's root in the whole tree. */
  readonly root: string
}

/** @throws Failure (usage) or TypeError if `path` is invalid. */
export function subtreeOf(given: Given, path: string): Subtree {
  if (!path.startsWith('/')) throw usageFailure(`${path}: invalid znode path; a path starts with /`)
  const { chroot } = connectStringOf(given)
  const root = underChroot(chroot, path)
  checkPath(root)
  return { given: forWholeTree(given), chroot, root }
}

/** The number that the next sequential child of a znode gets. */
export function sequenceOf({ cversion, numChildren }: WireStat): number {
  // cversion counts creations and deletions. In ZooKeeper's protocol it has 32 bits and a sign.
  const twice = cversion + numChildren
  // The znodes that every tree has were not created, so the root of a new tree has the cversion −1.
  return (twice < 0 ? twice + 2 ** 32 : twice) / 2
}
