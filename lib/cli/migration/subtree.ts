/**
 * Resolves the PATH argument of `vivarium export` and `import`. These commands connect without the
 * chroot of `--connect` and prepend it themselves, because quotas are stored below `/zookeeper`,
 * outside any chroot.
 */
import type { WireStat } from '../../shell/jute/records.js'
import { checkPath } from '../../app/api/arguments.js'
import type { Flags } from '../command.js'
import { connectStringOf, flagsWithoutChroot, underChroot } from '../connect-string.js'
import { usageFailure } from '../failure.js'

export interface Subtree {
  /** The flags, with the chroot removed from `--connect`. */
  readonly flags: Flags
  readonly chroot: string
  /** The path of the subtree's root in the whole tree. */
  readonly root: string
}

/** @throws Failure (usage) or TypeError if `path` is invalid. */
export function subtreeOf(flags: Flags, path: string): Subtree {
  if (!path.startsWith('/')) throw usageFailure(`${path}: invalid znode path; a path starts with /`)
  const chroot = flags['connect'] === undefined ? '' : connectStringOf(flags).chroot
  const root = underChroot(chroot, path)
  checkPath(root)
  return { flags: flagsWithoutChroot(flags), chroot, root }
}

/**
 * Returns the sequence counter of a znode: the number that its next sequential child gets, which is
 * the number of children ever created.
 */
export function sequenceOf({ cversion, numChildren }: WireStat): number {
  // cversion is creations plus deletions, and numChildren is creations minus deletions. So their
  // sum is twice the creations. In ZooKeeper's protocol, cversion is a signed 32-bit integer, which
  // can overflow.
  const twice = cversion + numChildren
  // The built-in znodes do not count as created, so the root of a new tree has the cversion −1.
  return (twice < 0 ? twice + 2 ** 32 : twice) / 2
}
