/** The lines in which `start`, `reload` and `scale` report what the workers do. */
import type { WorkerStatus } from '../../cluster/index.js'
import { causeOfDeath } from '../../cluster/pool.js'
import type { ControlReply, ControlRequest } from './control-messages.js'

/**
 * Returns a listener for the event `worker`. It prints each step of a process once, because a
 * healthy process also passes through `starting` at each election.
 */
export function progressListener(
  current: () => readonly WorkerStatus[],
  print: (line: string) => void,
): (status: WorkerStatus) => void {
  const steps = ['starting', 'ready', 'stopping']
  const reached = new Map(current().map(({ pid, state }) => [pid, steps.indexOf(state)]))
  return (status) => {
    const { number, pid, state } = status
    if (state === 'waiting')
      print(`worker ${number} has died with ${causeOfDeath(status)}, and is restarted`)
    if (pid === undefined) {
      const running = new Set(current().map((each) => each.pid))
      for (const known of reached.keys()) if (!running.has(known)) reached.delete(known)
    } else if (steps.indexOf(state) > (reached.get(pid) ?? -1)) {
      reached.set(pid, steps.indexOf(state))
      print(`worker ${number}: process ${pid} is ${state}`)
    }
  }
}

export function describeResult(
  { command }: ControlRequest,
  { workers, program }: NonNullable<ControlReply['result']>,
): string {
  return command === 'reload'
    ? `deployed ${program} to ${workerCountText(workers)}`
    : `scaled to ${workerCountText(workers)}`
}

export function workerCountText(count: number): string {
  return count === 1 ? '1 worker' : `${count} workers`
}
