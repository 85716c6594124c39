/** Starts the worker processes of these examples, collects their reports, and kills them. */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** False in the primary, which starts the workers and prints their results. */
export const isWorker: boolean = process.send !== undefined

/** In a worker: the shared directory. */
export const dir: string = process.argv[2] ?? ''

/** In a worker: its number, 0, 1 or 2. */
export const number: string = process.argv[3] ?? ''

// A worker ends with its primary.
if (isWorker) process.once('disconnect', () => process.exit(0))

/** In a worker: reports a fact to the primary. */
export function say(fact: Record<string, unknown>): void {
  process.send?.(fact)
}

export type Fact = Readonly<Record<string, unknown>> & { readonly worker: number }

export class Workers {
  readonly facts: Fact[] = []
  readonly #processes: ChildProcess[] = []
  readonly #listeners = new Set<() => void>()

  /**
   * Runs `primary` with three workers of that file in a new directory. Rejects if `primary`
   * rejects.
   */
  static async run(url: string, primary: (workers: Workers) => Promise<void>): Promise<void> {
    const workers = new Workers()
    const shared = await mkdtemp(join(tmpdir(), 'vivarium-example-'))
    try {
      for (const id of [0, 1, 2]) workers.#start(fileURLToPath(url), shared, id)
      await primary(workers)
    } finally {
      await Promise.all(workers.#processes.map((_, id) => workers.kill(id)))
      await rm(shared, { recursive: true })
    }
  }

  /** Resolves with the matching facts as soon as `isEnough` accepts them. */
  until(fits: (fact: Fact) => boolean, isEnough: (facts: Fact[]) => boolean): Promise<Fact[]> {
    return new Promise((resolve) => {
      const look = (): void => {
        const facts = this.facts.filter(fits)
        if (!isEnough(facts)) return
        this.#listeners.delete(look)
        resolve(facts)
      }
      this.#listeners.add(look)
      look()
    })
  }

  /** kill -9 */
  async kill(id: number): Promise<void> {
    const worker = this.#processes[id]
    if (worker === undefined || worker.exitCode !== null || worker.signalCode !== null) return
    const gone = new Promise((resolve) => worker.once('exit', resolve))
    worker.kill('SIGKILL')
    await gone
  }

  #start(file: string, shared: string, id: number): void {
    const worker = fork(file, [shared, String(id)])
    this.#processes.push(worker)
    worker.on('message', (fact: Record<string, unknown>) => {
      this.facts.push({ ...fact, worker: id })
      for (const listener of this.#listeners) listener()
    })
  }
}
