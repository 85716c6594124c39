/**
 * Runs many seeds on all cores, one at a time in each thread. Threads end with this process, even
 * if it is killed. A thread that does not answer is replaced.
 */
import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import { failure } from './report.js'
import type { Report, Task } from './report.js'

/** Real ms after which a run counts as hung. */
const RUN_MS_MAX = 180_000

export class ThreadPool {
  readonly size: number
  readonly #runMsMax: number
  readonly #idle: Worker[] = []
  readonly #busy = new Set<Worker>()

  constructor(size: number = availableParallelism(), runMsMax: number = RUN_MS_MAX) {
    this.size = size
    this.#runMsMax = runMsMax
  }

  /** Runs all tasks from `take`, one per thread at a time. `add` gets each report. */
  async runAll(
    take: () => Task | undefined,
    add: (report: Report, task: Task) => void,
  ): Promise<void> {
    const lanes = Array.from({ length: this.size }, async () => {
      for (let task = take(); task !== undefined; task = take()) add(await this.run(task), task)
    })
    await Promise.all(lanes)
  }

  /** Never rejects: a run that hangs or dies has a report that says so. */
  async run(task: Task): Promise<Report> {
    const worker = this.#idle.pop() ?? new Worker(new URL('worker.js', import.meta.url))
    this.#busy.add(worker)
    const report = await this.#answer(worker, task)
    this.#busy.delete(worker)
    // Leftovers of this run could fail during the next one, so the next one gets a new thread.
    if (report.isOver) void worker.terminate()
    else this.#idle.push(worker)
    return report
  }

  close(): void {
    for (const worker of [...this.#idle, ...this.#busy]) void worker.terminate()
    this.#idle.length = 0
  }

  #answer(worker: Worker, task: Task): Promise<Report> {
    return new Promise((resolve) => {
      const settle = (report: Report): void => {
        clearTimeout(timer)
        for (const event of ['message', 'error', 'exit']) worker.removeAllListeners(event)
        // A thread that is ended anyway may fail once more.
        worker.on('error', () => undefined)
        resolve(report)
      }
      const timer = setTimeout(() => {
        settle(failure(task.seed, `hang: no answer within ${this.#runMsMax / 1000} s`))
      }, this.#runMsMax)
      worker.once('message', settle)
      worker.once('error', (error: Error) => {
        settle(failure(task.seed, `outside: ${error.stack ?? error.message}`))
      })
      worker.once('exit', () => settle(failure(task.seed, 'hang: the thread has ended')))
      worker.postMessage(task)
    })
  }
}
