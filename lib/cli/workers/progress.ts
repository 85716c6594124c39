/** The lines in which `start`, `reload` and `scale` report what the workers do. */
import type { WorkerStatus } from '../../cluster/index.js'
import type { Supervisor } from '../../cluster/supervisor/supervisor.js'
import { causeOfDeath } from '../../cluster/worker-status.js'
import type { ChangeRequest, ControlReply } from './control-messages.js'

/** Longer than the default of `--min-uptime`, so that an ordinary reload prints no wait. */
const WAIT_MS_MIN = 4000
const WAIT_CHECK_MS = 1000
/** A wait is printed again after this time, because CI systems end a step that stays silent. */
const WAIT_REPEAT_MS = 60_000

/** Prints what the supervisor has been waiting for, until the returned function is called. */
export function showWaits(supervisor: Supervisor, print: (line: string) => void): () => void {
  let last = { text: '', at: -Infinity }
  const timer = setInterval(() => {
    const awaited = supervisor.awaited(WAIT_MS_MIN)
    const [text, at] = [awaited.join(), performance.now()]
    if (text === '' || at - last.at < (text === last.text ? WAIT_REPEAT_MS : WAIT_MS_MIN)) return
    last = { text, at }
    for (const what of awaited) print(`waits for ${what}`)
  }, WAIT_CHECK_MS)
  return () => clearInterval(timer)
}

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
      print(`worker ${number} has died with ${causeOfDeath(status.death)}, and is restarted`)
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
  { command }: ChangeRequest,
  { workers, program }: NonNullable<ControlReply['result']>,
): string {
  return command === 'reload'
    ? `deployed ${program} to ${workerCountText(workers)}`
    : `scaled to ${workerCountText(workers)}`
}

export function workerCountText(count: number): string {
  return count === 1 ? '1 worker' : `${count} workers`
}
