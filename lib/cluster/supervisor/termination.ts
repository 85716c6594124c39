/** Stops one process: first the time for its jobs, then `stopTimeout`, and then SIGKILL. */
import type { RunningWork } from '../../app/session/lifecycle/supervision.js'
import type { Heartbeat } from '../messages.js'
import { causeOfDeath } from '../worker-status.js'
import type { Death } from '../worker-status.js'
import { log } from './machine.js'
import type { Cancel, Context, WorkerProcess } from './machine.js'

/** Programs such as Next.js end a graceful shutdown with this code, as a shell would. */
const SIGTERM_CODE = 143

interface Pulse {
  readonly heartbeat: Heartbeat | undefined
  readonly blockedMs: number
}

export class Termination {
  readonly since: number
  readonly #number: number
  readonly #child: WorkerProcess
  readonly #pulse: Pulse
  readonly #context: Context
  /** Without a channel, the process cannot say what it cuts off. */
  readonly #wasConnected: boolean
  #drainEnd = -Infinity
  #hasExitHooks = false
  #cancel: Cancel | undefined

  constructor(number: number, child: WorkerProcess, pulse: Pulse, context: Context) {
    this.since = context.machine.now()
    this.#number = number
    this.#child = child
    this.#wasConnected = child.isConnected
    this.#pulse = pulse
    this.#context = context
  }

  /** Completes the words "waits for". */
  get awaited(): string {
    const { heartbeat, blockedMs } = this.#pulse
    const work = describeWork(heartbeat?.running)
    const blocked = blockedMs > 0 ? ', but its event loop is blocked' : ''
    return `${this.#name} to ${work === '' ? 'exit' : `finish ${work}`}${blocked}`
  }

  get #name(): string {
    return `process ${this.#child.pid} of worker ${this.#number}`
  }

  begin(drainMs: number): void {
    const child = this.#child
    log.debug('stops %s, with %d ms more for its jobs', this.#name, drainMs)
    if (drainMs > 0 && this.#pulse.heartbeat !== undefined && child.isConnected) {
      // The process signals itself, because a signal from here could overtake this order.
      child.send({ act: 'drain', drainMs })
      return this.#endDrainAfter(drainMs)
    }
    if (drainMs > 0) {
      const reason = 'it has not started yet, or has no channel to its primary'
      this.#context.notify('note', `--drain-timeout has no effect on ${this.#name}: ${reason}`)
    }
    child.terminate()
    this.#killAfterTimeout()
  }

  /** Ends the time for the jobs after `drainMs`, unless it ends sooner anyway. */
  limitDrain(drainMs: number): void {
    if (this.#context.machine.now() + drainMs < this.#drainEnd) this.#endDrainAfter(drainMs)
  }

  /** The default shutdown holds the signal back from these hooks, so the timeout doubles. */
  onExitHooks(): void {
    this.#hasExitHooks = true
  }

  /** Tells the operator what the exit has cut off. */
  onExit(death: Death): void {
    this.#cancel?.()
    const { heartbeat } = this.#pulse
    const [lost, unknown] = [describeWork(heartbeat?.cutOff), describeWork(heartbeat?.running)]
    const isClean = death.code === 0 || death.code === SIGTERM_CODE || death.signal === 'SIGTERM'
    const tell = (text: string): void => this.#context.notify('cutOff', `${this.#name} ${text}`)
    if (lost !== '') tell(`has cut off ${lost}`)
    if (unknown !== '' || (lost === '' && !(isClean && this.#wasConnected)))
      tell(`has ended with ${causeOfDeath(death)}, which may have cut off ${unknown || 'its work'}`)
    if (heartbeat?.cutOff?.jobs.length && this.#drainEnd === -Infinity)
      this.#context.notify('note', 'to let the jobs finish in a reload, use --drain-timeout')
  }

  #endDrainAfter(drainMs: number): void {
    const { machine } = this.#context
    this.#cancel?.()
    this.#drainEnd = machine.now() + drainMs
    this.#cancel = machine.after(drainMs, () => {
      this.#child.send({ act: 'endDrain' })
      this.#killAfterTimeout()
    })
  }

  #killAfterTimeout(timeouts = 1): void {
    const { stopMs } = this.#context.settings.program
    this.#cancel = this.#context.machine.after(stopMs, () => {
      if (this.#hasExitHooks && timeouts === 1) return this.#killAfterTimeout(2)
      this.#context.notify(
        'warning',
        `worker ${this.#number} is killed: process ${this.#child.pid} has not ended within ${timeouts * stopMs} ms after SIGTERM. The option stopTimeout of startWorkers (--stop-timeout) must be longer than the program's shutdown, including the timeout of drain()`,
      )
      this.#child.kill()
    })
  }
}

function describeWork(work: RunningWork | undefined): string {
  const { requests = 0, jobs = [] } = work ?? {}
  const count = requests === 1 ? '1 request' : `${requests} requests`
  return [...jobs, ...(requests > 0 ? [count] : [])].join(', ')
}
