/**
 * Keeps a process from deleting a Unix socket that the workers share. The primary
 * would put it back (shared-sockets.ts), but clients that connect meanwhile would be refused.
 */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, resolve } from 'node:path'
import { realPlaceOf } from './release-links.js'

type Deletion = (path: unknown, ...rest: unknown[]) => unknown

const paths = new Set<string>()

/** Makes the deletion of this path through `node:fs` succeed without an effect. */
export function protectSocket(path: string): void {
  if (paths.size === 0) guardDeletions()
  paths.add(resolve(path)).add(realPlaceOf(resolve(path)))
}

function isProtected(path: string): boolean {
  const isCandidate = [...paths].some((each) => basename(each) === basename(path))
  return isCandidate && (paths.has(resolve(path)) || paths.has(realPlaceOf(resolve(path))))
}

function guardDeletions(): void {
  const skip = (owner: object, name: string, succeed: (rest: unknown[]) => unknown): void => {
    const original = Reflect.get(owner, name) as Deletion
    const guarded: Deletion = (path, ...rest) =>
      typeof path === 'string' && isProtected(path) ? succeed(rest) : original(path, ...rest)
    Reflect.set(owner, name, guarded)
  }
  for (const name of ['unlink', 'rm']) {
    skip(fs, `${name}Sync`, () => undefined)
    skip(fs, name, (rest) => process.nextTick(rest.at(-1) as () => void, null))
    skip(fs.promises, name, () => Promise.resolve())
  }
  syncBuiltinESMExports()
}
