/** Tells whether a path still leads to the same file, or to another one that has taken its name. */
import { statSync } from 'node:fs'
import { codeOf } from '../../core/base/kind.js'

/** The numbers are strings, because they can exceed the safe integers, and are stored as JSON. */
export interface FileIdentity {
  readonly inode: string
  /**
   * The time of creation, if the file system records it. A new file can get the inode of a deleted
   * one.
   */
  readonly created?: string | undefined
}

/**
 * Returns `undefined` if there is no such file.
 *
 * @throws Other errors of the file system, so that an inaccessible file is not taken for a deleted
 *   one.
 */
export function fileIdentityOf(path: string): FileIdentity | undefined {
  try {
    const stats = statSync(path, { bigint: true, throwIfNoEntry: false })
    if (stats === undefined) return undefined
    const { ino, birthtimeNs, ctimeNs } = stats
    // Where the time of creation is unknown, Node reports the time of the last change instead.
    return { inode: `${ino}`, created: birthtimeNs === ctimeNs ? undefined : `${birthtimeNs}` }
  } catch (error) {
    if (codeOf(error) === 'ENOTDIR') return undefined
    throw error
  }
}

/** True if `path` leads to the file with that identity. */
export function isAt(path: string, identity: FileIdentity | undefined): boolean {
  const found = fileIdentityOf(path)
  if (found === undefined || found.inode !== identity?.inode) return false
  if (found.created === undefined || identity.created === undefined) return true
  return millisecondsOf(found.created) === millisecondsOf(identity.created)
}

/** Deno reports whole milliseconds, and a process of another runtime may have stored the time. */
function millisecondsOf(nanoseconds: string): string {
  return nanoseconds.slice(0, -6)
}
