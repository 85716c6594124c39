/**
 * The four workers as the primary sees them: it asks them questions, and notices those that end
 * without a reason.
 */
import cluster from 'node:cluster'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { startWorkers } from 'vivarium/cluster'
import type { Workers } from 'vivarium/cluster'
import { eventually } from '../../support.js'
import type { Answers } from './service.js'

const WORKERS = 4
/** A process that has not loaded its program yet drops a question. */
const ANSWER_TIMEOUT_MS = 15_000
const RETRY_MS = 200
const EXIT_TIMEOUT_MS = 60_000

export interface FleetOptions {
  readonly dir: string
  readonly journalFile: string
  readonly sessionTimeoutMs: number
}

export class Fleet {
  readonly workers: Workers
  /** The processes that a fault ends. */
  readonly doomed: Set<number> = new Set()
  /** The other processes that did not end in order. */
  readonly crashes: string[] = []
  #questions = 0

  private constructor(workers: Workers) {
    this.workers = workers
    cluster.on('exit', ({ process: { pid = 0 } }, code, signal) => {
      if (code !== 0 && !this.doomed.has(pid))
        this.crashes.push(`process ${pid} ended with ${signal ?? code}`)
    })
  }

  static async start({ dir, journalFile, sessionTimeoutMs }: FleetOptions): Promise<Fleet> {
    const workers = await startWorkers({
      workers: WORKERS,
      dir,
      exec: new URL('service.js', import.meta.url),
      args: [journalFile, String(sessionTimeoutMs)],
      execArgv: ['--expose-gc', '--no-warnings'],
      // The pauses are shorter than this, so a paused voter is not replaced.
      stallTimeout: 3 * sessionTimeoutMs,
    })
    return new Fleet(workers)
  }

  get pids(): number[] {
    return this.workers.status().flatMap(({ pid }) => pid ?? [])
  }

  get voter(): number {
    const pid = this.workers.status().find(({ leads }) => leads)?.pid
    if (pid === undefined) throw new Error('no worker leads')
    return pid
  }

  /** Resolves when the process has ended. */
  async exitOf(pid: number): Promise<void> {
    await once(workerOf(pid), 'exit', { signal: AbortSignal.timeout(EXIT_TIMEOUT_MS) })
  }

  ask<Name extends keyof Answers>(
    pid: number,
    name: Name,
    argument = 0,
  ): Promise<Awaited<ReturnType<Answers[Name]>>> {
    const question = (this.#questions += 1)
    return new Promise((resolve, reject) => {
      const worker = workerOf(pid)
      const onMessage = (message: {
        question?: number
        answer?: unknown
        error?: string
      }): void => {
        if (message.question !== question) return
        clearTimeout(timer)
        worker.off('message', onMessage)
        if (message.error === undefined) resolve(message.answer as never)
        else reject(new Error(`process ${pid}: ${message.error}`))
      }
      const timer = setTimeout(onMessage, ANSWER_TIMEOUT_MS, { question, error: 'no answer' })
      worker.on('message', onMessage).send({ question, name, argument }, () => undefined)
    })
  }

  /** Waits until all workers are ready, and each shows a new mark and all the others. */
  async whole(): Promise<void> {
    const mark = this.#questions + 1
    let obstacle: unknown
    await eventually('all workers work', async () => {
      try {
        if (this.workers.status().some(({ state }) => state !== 'ready'))
          throw new Error('a worker is not ready')
        await this.ask(this.voter, 'mark', mark)
        for (const pid of this.pids) await this.#check(pid, mark)
        return true
      } catch (error) {
        obstacle = error
        await delay(RETRY_MS)
        return false
      }
    }).catch(() => Promise.reject(obstacle))
  }

  async #check(pid: number, mark: number): Promise<void> {
    const report = await this.ask(pid, 'report')
    const { ended, members, present, marks, adminPort } = report
    const ready = await fetch(`http://127.0.0.1:${adminPort}/readyz`, {
      headers: { connection: 'close' },
    })
    const seen = { ended, members: new Set(members), present, marks, ready: ready.status }
    const text = await ready.text()
    const right = {
      ended: [],
      members: new Set(this.pids),
      present: WORKERS,
      marks: marks.map(() => mark),
      ready: 200,
    }
    if (isDeepStrictEqual(seen, right) && members.length === WORKERS) return
    throw new Error(`process ${pid} shows ${JSON.stringify({ ...seen, members })}: ${text}`)
  }
}

function workerOf(pid: number): NonNullable<typeof cluster.worker> {
  const worker = Object.values(cluster.workers ?? {}).find((each) => each?.process.pid === pid)
  if (worker === undefined) throw new Error(`process ${pid} has ended`)
  return worker
}
