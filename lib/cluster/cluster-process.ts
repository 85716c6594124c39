/** Presents a worker of `node:cluster` to the supervisor. */
import type { Worker } from 'node:cluster'
import { terminate } from '../shell/platform/processes.js'
import { setImmediate } from '../shell/time/real-time.js'
import { COMMAND } from './messages.js'
import type { Message, Order } from './messages.js'
import { reportIn } from './report.js'
import { portsOf } from './shared-ports.js'
import type { ProcessEvents, WorkerProcess } from './supervisor/machine.js'
import type { Death } from './worker-status.js'

export class ClusterProcess implements WorkerProcess {
  readonly release: string
  readonly #worker: Worker
  /** `undefined` after the exit, because a message can still arrive then. */
  #events: ProcessEvents | undefined
  #isStopping = false

  constructor(worker: Worker, release: string, events: ProcessEvents) {
    this.release = release
    this.#worker = worker
    this.#events = events
    worker.on('message', (message: unknown) => {
      const report = reportIn(message)
      if (report !== undefined) this.#events?.onReport(report)
      else if (message === 'ready') this.#events?.onReadyMessage()
      else passToWatcher(message)
    })
    worker.process.on('internalMessage', (message: Message) => {
      if (message.cmd === COMMAND && message.act === 'heartbeat')
        this.#events?.onHeartbeat(message.heartbeat)
    })
    worker.on('listening', () => this.#events?.onListening())
    worker.once('exit', (code: number | null, signal: string | null) => {
      const end = (): void => this.#end({ code, signal })
      // The last heartbeat says what was cut off. Node reads it between these two immediates.
      if (this.#isStopping && worker.isConnected()) setImmediate(() => setImmediate(end))
      else end()
    })
    worker.on('error', (error) => {
      // Usually an `exit` event follows. It does not if the process could not be started.
      if (this.pid === undefined) this.#end({ code: null, signal: null, error })
    })
  }

  get pid(): number | undefined {
    return this.#worker.process.pid
  }

  get portCount(): number {
    return portsOf(this.#worker.process).length
  }

  get ports(): string[] {
    return portsOf(this.#worker.process).flatMap(({ name }) => name ?? [])
  }

  get isConnected(): boolean {
    return this.#worker.isConnected()
  }

  send(order: Order): void {
    if (order.act === 'drain') this.#isStopping = true
    // The callback gets the error of a closed channel, whose process is exiting already.
    if (this.isConnected) this.#worker.send({ cmd: COMMAND, ...order }, () => undefined)
  }

  terminate(): void {
    this.#isStopping = true
    terminate(this.#worker)
  }

  kill(): void {
    this.#worker.process.kill('SIGKILL')
  }

  #end(death: Death): void {
    const events = this.#events
    this.#events = undefined
    events?.onExit(death)
  }
}

/**
 * Under `node --watch`, each process reports the files that it loads to its parent. Forwards the
 * workers' reports to the watcher.
 */
function passToWatcher(message: unknown): void {
  if (process.env['WATCH_REPORT_DEPENDENCIES'] === undefined) return
  if (!['watch:import', 'watch:require'].some((key) => key in Object(message))) return
  // The empty callback swallows the error of a closed channel.
  process.send?.(message, undefined, undefined, () => undefined)
}
