/** Controls a process that runs member-program.ts. The process starts with the first call. */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import type { Answer, Commands, Request } from './member-program.js'

const PROGRAM = new URL('member-program.js', import.meta.url)
const OUTPUT_LENGTH_MAX = 8000

/** The library has rejected a call. The message has the codes and messages of all causes. */
export class Rejection extends Error {}

export class Member {
  /** The end of what the process has printed. */
  output = ''
  readonly #role: string
  readonly #checkout: string
  readonly #env: NodeJS.ProcessEnv
  readonly #hangMs: number
  readonly #waiting = new Map<number, (answer: Answer | Error) => void>()
  #child: ChildProcess | undefined
  #end: Error | undefined
  #lastId = 0

  /** @param hangMs  A call that takes this long counts as hanging. */
  constructor(role: string, checkout: string, env: NodeJS.ProcessEnv, hangMs: number) {
    this.#role = role
    this.#checkout = checkout
    this.#env = env
    this.#hangMs = hangMs
  }

  /** @throws Rejection if the library rejects, and Error if the call hangs or the process ends. */
  async call<Name extends keyof Commands>(
    name: Name,
    ...[argument]: Parameters<Commands[Name]>
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    if (this.#end !== undefined) throw this.#end
    const id = (this.#lastId += 1)
    let timer: NodeJS.Timeout | undefined
    const answer = await new Promise<Answer | Error>((resolve) => {
      this.#waiting.set(id, resolve)
      timer = setTimeout(
        () => resolve(new Error(`${name} hangs in the ${this.#role}`)),
        this.#hangMs,
      )
      ;(this.#child ??= this.#start()).send([id, name, argument] satisfies Request)
    })
    clearTimeout(timer)
    this.#waiting.delete(id)
    if (answer instanceof Error) throw answer
    if (answer[2] !== undefined)
      throw new Rejection(`${name} of the ${this.#role} rejects with ${answer[2]}`)
    return answer[1] as Awaited<ReturnType<Commands[Name]>>
  }

  /** Closes the session, if the process runs. */
  async leave(timeoutMs?: number): Promise<void> {
    if (this.#child !== undefined) await this.call('close', timeoutMs)
  }

  /** Ends the process with SIGKILL. The next call starts another. */
  async kill(): Promise<void> {
    const child = this.#child
    if (child !== undefined && this.#end === undefined) {
      child.kill('SIGKILL')
      await once(child, 'close')
    }
    this.#child = undefined
    this.#end = undefined
  }

  #start(): ChildProcess {
    const child = fork(PROGRAM, [this.#checkout], {
      // Node would parse these certificates at each start. Calls through io_uring bypass the shim.
      env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined, UV_USE_IO_URING: '0', ...this.#env },
      execArgv: [],
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    child.stderr?.on('data', (bytes: Buffer) => {
      if (this.#role !== 'subject' && process.env['DEBUG'] !== undefined)
        process.stderr.write(bytes)
      this.output = (this.output + bytes.toString()).slice(-OUTPUT_LENGTH_MAX)
    })
    child.on('message', (answer: Answer) => this.#waiting.get(answer[0])?.(answer))
    // A message to a process that has ended fails. The event `close` reports that end.
    child.on('error', () => undefined)
    child.on('close', (code, signal) => {
      this.#end = new Error(`the process of the ${this.#role} has ended with ${signal ?? code}`)
      for (const settle of this.#waiting.values()) settle(this.#end)
    })
    return child
  }
}
