/** Asks the system about other processes, and asks cluster workers to shut down. */
import type { Worker } from 'node:cluster'
import { codeOf } from '../../core/base/kind.js'
import { UNREADABLE, ignoring } from '../logging/ignored-errors.js'
import { HAS_SIGNALS } from './system.js'

/** The IPC message that replaces SIGTERM where there are no signals. */
const TERMINATE = 'terminate'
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

/** Makes the worker emit `SIGTERM`. The worker must have called `acceptTermination`. */
export function terminate(worker: Worker): void {
  if (HAS_SIGNALS) worker.process.kill('SIGTERM')
  else worker.send({ vivarium: TERMINATE }, () => undefined)
}

/** @param own The worker that this process is. */
export function acceptTermination(own: Worker): void {
  if (HAS_SIGNALS) return
  own.on('message', (message: { readonly vivarium?: unknown } | null | undefined) => {
    if (message?.vivarium === TERMINATE) terminateSelf()
  })
}

/** Calls the listeners for `SIGTERM`. Without any, the process ends. */
export function terminateSelf(): void {
  if (!process.emit('SIGTERM', 'SIGTERM')) process.kill(process.pid, 'SIGTERM')
}
