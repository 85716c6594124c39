/** The test's end of one process of an ensemble (program.ts). */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { eventually, programPath } from '../../support.js'
import type { Scope } from '../../support.js'
import type { Command, Report, Settings } from './program.js'

/** This limit only detects hangs. The machine may be busy with other tests. */
export const HANG_MS = 120_000

/** How a process ends: in good order, or in the middle of its writes. */
export type Ending = 'leave' | 'kill'

export class Member {
  readonly #process: ChildProcess
  /** Exit code or signal. */
  #end: string | undefined
  #output = ''
  #report: Report | undefined

  /** @param temporary The temporary directory of the process. */
  constructor(scope: Scope, settings: Settings, temporary: string) {
    const child = fork(programPath('system/secret-change/program.js'), [JSON.stringify(settings)], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      serialization: 'advanced',
      execArgv: [],
      env: { ...process.env, TMPDIR: temporary },
    })
    this.#process = child
    child.stdout?.on('data', (chunk: Buffer) => (this.#output += chunk.toString()))
    child.stderr?.on('data', (chunk: Buffer) => (this.#output += chunk.toString()))
    child.on('message', (report: Report) => (this.#report = report))
    child.once('exit', (code, signal) => (this.#end = String(code ?? signal)))
    scope.teardown(() => this.end('kill'))
  }

  /**
   * The last report; `undefined` until it has joined. Throws if its process has ended by itself.
   */
  get report(): Report | undefined {
    if (this.#end === undefined) return this.#report
    throw new Error(`a process ended (${this.#end}): ${this.#output}`)
  }

  send(command: Command): void {
    this.#process.send(command)
  }

  async end(ending: Ending): Promise<void> {
    if (this.#end !== undefined) return
    if (ending === 'kill') this.#process.kill('SIGKILL')
    else this.send('leave')
    await eventually(`a process ends: ${this.#output}`, () => this.#end !== undefined, HANG_MS)
    if (ending === 'leave' && this.#end !== '0') throw new Error(`${this.#end}: ${this.#output}`)
  }
}
