/**
 * Asks the operating system which processes a signal has suspended (SIGSTOP, Ctrl-Z). A process
 * that a debugger holds does not count.
 */
import { spawnSync } from 'node:child_process'
import { isStopped } from '../shell/directory/process-identity.js'
import { HAS_PROC, HAS_SIGNALS } from '../shell/platform/system.js'

const PS_MS_MAX = 1000

export function stoppedAmong(pids: readonly number[], hasProc: boolean = HAS_PROC): number[] {
  if (!HAS_SIGNALS) return []
  if (hasProc) return pids.filter(isStopped)
  const args = ['-o', 'pid=', '-o', 'stat=', '-p', pids.join(',')]
  const { output } = spawnSync('ps', args, { encoding: 'utf8', timeout: PS_MS_MAX })
  // `T` means stopped, and `X` traced. There is no output if `ps` is missing.
  const lines = (output?.[1] ?? '').matchAll(/^ *(\d+) +T[^X\n]*$/gm)
  return Array.from(lines, ([, pid]) => Number(pid))
}
