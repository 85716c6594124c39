/**
 * Three processes that create one object of each recipe (service-process.ts). The test can stop and
 * continue them.
 */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Told } from './service-process.js'

const PROGRAM = fileURLToPath(new URL('service-process.js', import.meta.url))
export const PROCESSES = 3

/** A report of a process, and the time at which it arrived, by `performance.now()`. */
export type Report = Told & { readonly process: number; readonly heardAt: number }

export class Service {
  readonly reports: Report[] = []
  readonly #dir = mkdtempSync(join(tmpdir(), 'vivarium-service-'))
  readonly #children: ChildProcess[] = []
  readonly #listeners = new Set<() => void>()

  /** @param timeoutMs The session timeout of the processes. */
  constructor(timeoutMs: number) {
    for (let process = 0; process < PROCESSES; process += 1) {
      const child = fork(PROGRAM, [this.#dir, String(PROCESSES), String(timeoutMs)])
      this.#children.push(child)
      child.on('message', (told: Told) => {
        this.reports.push({ ...told, process, heardAt: performance.now() })
        for (const listener of this.#listeners) listener()
      })
    }
  }

  /** Resolves with the matching reports, once there are `count`. */
  until(count: number, fits: (report: Report) => boolean): Promise<Report[]> {
    return new Promise((resolve) => {
      const look = (): void => {
        const reports = this.reports.filter(fits)
        if (reports.length < count) return
        this.#listeners.delete(look)
        resolve(reports)
      }
      this.#listeners.add(look)
      look()
    })
  }

  stop(process: number): void {
    this.#children[process]?.kill('SIGSTOP')
  }

  /** Continues the process, and asks it to report each recipe that works. */
  goOn(process: number): void {
    this.#children[process]?.kill('SIGCONT')
    this.#children[process]?.send('what works?')
  }

  kill(process: number): Promise<void> {
    const child = this.#children[process]
    return new Promise((resolve) => {
      if (child === undefined || child.exitCode !== null || child.signalCode !== null)
        return resolve()
      child.once('exit', () => resolve())
      child.kill('SIGKILL')
    })
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((_, process) => this.kill(process)))
    rmSync(this.#dir, { recursive: true, force: true })
  }
}
