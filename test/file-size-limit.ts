/**
 * Fills the disk for one process only, by a limit on the size of its files. That needs Linux and
 * `prlimit`.
 */
import { execFileSync, spawnSync } from 'node:child_process'

/** The shell sets the limit on itself, from another process. */
export const CAN_LIMIT_FILE_SIZE: boolean =
  spawnSync('sh', ['-c', 'prlimit --pid $$ --fsize=0:unlimited; exit $?']).status === 0

/** With a limit of 0, no file of that process can grow. */
export function limitFileSize(pid: number | undefined, bytes: 0 | 'unlimited'): void {
  execFileSync('prlimit', ['--pid', String(pid), `--fsize=${bytes}:unlimited`])
}
