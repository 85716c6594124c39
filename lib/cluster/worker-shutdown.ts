/** Shuts down a worker whose program does not handle SIGTERM. */
import type { Worker } from 'node:cluster'
import { once } from 'node:events'
import { warn, warningsDelivered } from '../app/api/warning.js'
import type { OpenReplica } from '../app/join/replica-handle.js'
import { clearTimeout, setTimeout } from '../shell/time/real-time.js'
import type { Timer } from '../shell/time/real-time.js'
import type { WorkerReporter } from './worker-reporter.js'

/** After SIGTERM, the worker waits at most this long for its pending writes. */
const SETTLE_MS_MAX = 2000

export class WorkerShutdown {
  readonly #worker: Worker
  readonly #reporter: WorkerReporter
  readonly #drainMs: number
  #isLeaving = false

  /** @param drainMs  How long connections may stay open after SIGTERM. */
  constructor(worker: Worker, reporter: WorkerReporter, drainMs: number) {
    this.#worker = worker
    this.#reporter = reporter
    this.#drainMs = drainMs
  }

  /** Handles SIGTERM. If the program has its own listener for SIGTERM, the program must end the process. */
  readonly onTerminate = (): void => {
    if (this.#isLeaving) return
    if (process.listenerCount('SIGTERM') === 1) {
      this.#isLeaving = true
      void this.#leave()
      return
    }
    // Remove this listener before the other SIGTERM listeners run. Some libraries, such as signal-exit, end the process
    // only if no listener but their own is registered.
    process.off('SIGTERM', this.onTerminate)
    // The channel to the primary process does not keep this process running any more. So the process ends once the
    // program has closed everything.
    process.channel?.unref()
  }

  /**
   * The default shutdown: waits until connections have finished and writes are settled, then terminates the process with SIGTERM.
   * The jobs of sessions with the option `resume` are drained meanwhile.
   *
   * The sessions of replicas are not closed, because the program would get errors from them. They end with the process, whose exit
   * the other members notice at once. A server would not notice the exit of a client, so a client's session is closed last.
   */
  async #leave(): Promise<void> {
    const disconnected = once(this.#worker, 'disconnect')
    this.#worker.disconnect()
    // The program may have loaded an older version of this package, which lacks the method.
    for (const { replica } of this.#reporter.sessions)
      (replica as Partial<OpenReplica>).beginDrain?.()
    const sessions = [...this.#reporter.sessions, ...this.#reporter.clients]
    const drained = sessions.filter(({ resumes }) => resumes).map(({ jobs }) => jobs.all)
    // The promise never resolves, so that the program's calls, such as `consume`, do not reject.
    for (const jobs of drained) jobs.drain(new Promise(() => undefined))
    let hasJobs = true
    const idle = Promise.all(drained.map((jobs) => jobs.idle())).then(() => (hasJobs = false))
    await within(this.#drainMs, Promise.all([disconnected, idle]))
    if (hasJobs) {
      warn(
        `this worker ends with unfinished jobs, ${this.#drainMs} ms after SIGTERM. A longer stopTimeout of startWorkers gives them more time`,
      )
    }
    // This is a graceful shutdown, so a queue must not add it to the crash count of the running jobs.
    for (const { jobs } of sessions) jobs.all.close()
    // A sync settles after all earlier requests of its session.
    const connected = this.#reporter.sessions.filter(({ state }) => state === 'connected')
    const syncs = connected.map((session) => session.sync())
    const closings = this.#reporter.clients.map((client) => client.close())
    await within(SETTLE_MS_MAX, Promise.allSettled([...syncs, ...closings]))
    await this.#saveToArchives()
    await warningsDelivered()
    process.off('SIGTERM', this.onTerminate)
    process.kill(process.pid, 'SIGTERM')
  }

  /**
   * Makes the last save to each archive. The program's calls wait meanwhile, and may time out. Uncaught errors are therefore
   * ignored, so that they cannot abort the save.
   */
  async #saveToArchives(): Promise<void> {
    const archived = this.#reporter.sessions.filter(
      ({ replica }) => 'archiveFailures' in replica.metrics(),
    )
    if (archived.length === 0) return
    for (const event of ['uncaughtException', 'unhandledRejection'])
      process.removeAllListeners(event).on(event, () => undefined)
    await Promise.allSettled(
      archived.map(({ replica }) => (replica as OpenReplica).saveBeforeExit()),
    )
  }
}

async function within(ms: number, promise: Promise<unknown>): Promise<void> {
  let timer: Timer | undefined
  const isOver = new Promise((resolve) => {
    timer = setTimeout(resolve, ms)
  })
  await Promise.race([promise, isOver])
  clearTimeout(timer)
}
