/**
 * Maps the names that a program passes to the methods of `open` to znode paths. The paths are
 * stored, so they must never change.
 */
import { checkText, shortName } from '../../app/api/short-name.js'

/** The rest of a path's 4 KiB is left for a chroot, and for the recipe's own znodes. */
const NAME_BYTES_MAX = 2048

/** The top-level znode for each type of named resource. */
export type ResourceRoot =
  | 'locks'
  | 'queues'
  | 'stores'
  | 'topics'
  | 'limits'
  | 'settings'
  | 'adapters'

/** @throws TypeError (`BAD_ARGUMENTS`) if the name is no string, or too long. */
export function znodeNameOf(name: string): string {
  checkText('a name', name)
  return shortName(name, NAME_BYTES_MAX)
}

export function namedPath(root: ResourceRoot, name: string): string {
  return `/${root}/${znodeNameOf(name)}`
}
