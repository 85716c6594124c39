/**
 * Lets root join a service of another user. The service could not use a socket or a file of root, and such files would
 * later be in its way. So this process acts as that user.
 */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { EXIT, Failure } from '../failure.js'

/**
 * Changes only the effective ids, so a child process can have the real ones.
 *
 * @param id A replica that runs in the directory.
 * @throws Failure if that user cannot read the files of this package.
 */
export function actAsServiceUser(dir: string, id: number): void {
  if (process.geteuid?.() !== 0) return
  const { uid, gid } = statSync(join(dir, `${id}.db`))
  if (uid === 0) return
  process.setegid?.(gid)
  process.seteuid?.(uid)
  try {
    readdirSync(new URL('../..', import.meta.url))
  } catch (error) {
    const message = `the replicas in ${dir} belong to user ${uid}, who cannot read this installation of vivarium: use that of the service`
    throw new Failure(EXIT.refused, 'INSTALLATION', message, error)
  }
}

/** Returns the `uid` and `gid` for a child process. If root acts as the service's user, the child runs as root again. */
export function realUser(): {
  readonly uid?: number | undefined
  readonly gid?: number | undefined
} {
  const isActing = process.getuid?.() === 0 && process.geteuid?.() !== 0
  return isActing ? { uid: 0, gid: process.getgid?.() } : {}
}
