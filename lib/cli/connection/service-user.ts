/**
 * Lets root run a command with `--dir` on a service that belongs to another user. Joining the
 * ensemble creates sockets and files in the directory. If root owned them, the service could not
 * use them, and they would later block it. So this process switches to the service's user.
 */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { EXIT, Failure } from '../failure.js'

/**
 * If this process is root, switches to the owner of a replica's database. Only the effective uid
 * and gid change, so a child process can still run with the real ones.
 *
 * @param id A replica whose database is in the directory.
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

/**
 * Returns the `uid` and `gid` for a child process. If root acts as the service's user, the child
 * runs as root again.
 */
export function realUser(): {
  readonly uid?: number | undefined
  readonly gid?: number | undefined
} {
  const isActing = process.getuid?.() === 0 && process.geteuid?.() !== 0
  return isActing ? { uid: 0, gid: process.getgid?.() } : {}
}
