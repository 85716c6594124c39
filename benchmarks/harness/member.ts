/** Processes that write when they are told to. */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { JoinOptions } from 'vivarium'
import type { Joined } from './replica-process.js'
import type { Run, RunResult, Writer } from './run.js'

/** A replica in a process of its own. */
export class Member implements Writer {
  readonly #child: ChildProcess
  #joined: Joined = { id: 0, leader: 0 }

  /** @param checkout A built checkout whose package the process uses. */
  constructor(options: JoinOptions, checkout?: string) {
    const entry = fileURLToPath(new URL('./replica-process.js', import.meta.url))
    this.#child = fork(entry, [JSON.stringify(options), ...(checkout ? [checkout] : [])])
  }

  get isLeader(): boolean {
    return this.#joined.id === this.#joined.leader
  }

  async joined(): Promise<void> {
    this.#joined = (await this.#message()) as Joined
  }

  run(run: Run): Promise<RunResult> {
    this.#child.send(run)
    return this.#message() as Promise<RunResult>
  }

  async close(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const exited = new Promise((resolve) => this.#child.once('exit', resolve))
    this.#child.kill('SIGKILL')
    await exited
  }

  #message(): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const onExit = (code: number | null): void =>
        reject(new Error(`a replica's process ended with ${code}`))
      this.#child.once('exit', onExit)
      this.#child.once('message', (message) => {
        this.#child.off('exit', onExit)
        resolve(message)
      })
    })
  }
}
