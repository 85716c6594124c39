/** Measures the processor time of other programs. A load average would also count our own. */
import { readFileSync, readdirSync } from 'node:fs'

/** A machine is busy if other programs use more cores than this, on average. */
export const BUSY_CORES = 0.1
const TICK_MS = 10
const KERNEL_THREAD_FLAG = 0x20_0000

/** Includes the children that have ended. Kernel threads do not count: they write our files. */
export function cpuMsOf(pid: string): number {
  let stat: string
  try {
    stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  } catch {
    // The process has just ended.
    return 0
  }
  // From the third field of proc_pid_stat(5).
  const fields = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number)
  if ((fields[6]! & KERNEL_THREAD_FLAG) !== 0) return 0
  return fields.slice(11, 15).reduce((sum, ticks) => sum + ticks * TICK_MS, 0)
}

function othersCpuMs(): number {
  const pids = readdirSync('/proc').filter(
    (name) => /^\d+$/.test(name) && Number(name) !== process.pid,
  )
  return pids.reduce((sum, pid) => sum + cpuMsOf(pid), 0)
}

/**
 * Resolves with the cores that other programs used during `work`, or with `undefined` outside
 * Linux. Processes that `work` starts and waits for do not count. Those of other containers are
 * invisible.
 */
export async function otherCoresDuring(work: () => Promise<void>): Promise<number | undefined> {
  if (process.platform !== 'linux') return work().then(() => undefined)
  const [beforeMs, startMs] = [othersCpuMs(), performance.now()]
  await work()
  return (othersCpuMs() - beforeMs) / (performance.now() - startMs)
}
