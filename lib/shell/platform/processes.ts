/** Asks the system about other processes, and asks this one to shut down. */
import { codeOf } from '../../core/base/kind.js'
import { UNREADABLE, ignoring } from '../logging/ignored-errors.js'

const LSOF_MS_MAX = 5000

/** False only if the kernel knows no such pid. */
export function isKnownPid(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return codeOf(error) !== 'ESRCH'
  }
}

/**
 * Returns the names under which the process has bound its open Unix sockets; `undefined` if `lsof`
 * cannot tell.
 */
export async function socketNamesOf(pid: number): Promise<string[] | undefined> {
  const { execFile } = await import('node:child_process')
  const env = { PATH: '/usr/sbin:/usr/bin:/usr/local/sbin' }
  const args = ['-a', '-U', '-p', String(pid), '-Fn']
  return new Promise<string[] | undefined>((resolve) => {
    execFile('lsof', args, { env, timeout: LSOF_MS_MAX }, (error, output) => {
      // The exit code is 1 if there is no such socket.
      resolve(error === null || error.code === 1 ? (output.match(/(?<=^n).*/gm) ?? []) : undefined)
    })
  }).catch(ignoring('start lsof', UNREADABLE))
}

/** Calls the listeners for `SIGTERM`. Without any, the process ends. */
export function terminateSelf(): void {
  if (!process.emit('SIGTERM', 'SIGTERM')) process.kill(process.pid, 'SIGTERM')
}
