/** Presents a worker of `node:cluster` to the supervisor. */
import type { Worker } from 'node:cluster'
import { afterExit } from './handoffs.js'
import { COMMAND } from './messages.js'
import type { Order, Received, WorkerMessage } from './messages.js'
import { NO_OFFERS } from './offers.js'
import type { Offers } from './offers.js'
import { isHeldUp } from './output.js'
import { addressesOf } from './shared-ports.js'
import type { ProcessEvents, WorkerProcess } from './supervisor/machine.js'

export class ClusterProcess implements WorkerProcess {
  readonly release: string
  readonly #worker: Worker
  #reported = NO_OFFERS
  #hasExited = false

  constructor(worker: Worker, release: string, events: ProcessEvents) {
    this.release = release
    this.#worker = worker
    const end: ProcessEvents['onExit'] = (death) => {
      if (this.#hasExited) return
      this.#hasExited = true
      events.onExit(death)
    }
    worker.on('message', passToWatcher)
    worker.process.on('internalMessage', (message: Received<WorkerMessage>) => {
      if (message.cmd !== COMMAND || this.#hasExited) return
      if (message.act === 'report') events.onReport(message.report)
      if (message.act === 'offers') this.#reported = message.offers
      if (message.act === 'ready') events.onReady(this.#withAddresses(message.offers))
    })
    afterExit(worker.process, (code, signal) => end({ code, signal }))
    worker.on('error', (error) => {
      // Usually an `exit` event follows. It does not if the process could not be started.
      if (this.pid === undefined) end({ code: null, signal: null, error })
    })
  }

  get pid(): number | undefined {
    return this.#worker.process.pid
  }

  get offers(): Offers {
    return this.#withAddresses(this.#reported)
  }

  get isConnected(): boolean {
    return this.#worker.isConnected()
  }

  get isHeldUp(): boolean {
    return isHeldUp(this.#worker.process)
  }

  send(order: Order): void {
    // The callback gets the error of a closed channel, whose process is exiting already.
    if (this.isConnected) this.#worker.send({ cmd: COMMAND, ...order }, () => undefined)
  }

  kill(signal: 'SIGTERM' | 'SIGKILL'): void {
    this.#worker.process.kill(signal)
  }

  #withAddresses({ names, data }: Offers): Offers {
    return { names: [...new Set([...addressesOf(this.#worker.process), ...names])], data }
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
