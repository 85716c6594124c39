/**
 * Finds the processes that block the ensemble. That is the case if a signal such as SIGSTOP has
 * suspended a worker that may hold a vote, and no running worker is in sync. A suspended worker
 * that the others do not need is left alone.
 */
import type { Report } from '../report.js'
import type { Machine, WorkerProcess } from './machine.js'

export interface Running {
  readonly child: Pick<WorkerProcess, 'pid'>
  readonly report: Pick<Report, 'inSync' | 'votes'>
}

export function blockersAmong(
  processes: readonly Running[],
  machine: Pick<Machine, 'stoppedAmong'>,
): Running[] {
  const running = processes.filter(({ child }) => child.pid !== undefined)
  if (running.every(({ report }) => report.inSync)) return []
  const pids = machine.stoppedAmong(running.flatMap(({ child }) => child.pid ?? []))
  const stopped = running.filter(({ child }) => pids.some((pid) => pid === child.pid))
  const others = running.filter((each) => !stopped.includes(each))
  if (others.length === 0 || others.some(({ report }) => report.inSync)) return []
  // A worker that was not in sync may have taken a vote after its last report.
  return stopped.filter(({ report }) => report.votes.length > 0 || !report.inSync)
}
