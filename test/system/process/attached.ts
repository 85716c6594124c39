/** Threads of a test's own process that attach to its replica, driven over their ports. */
import { Worker } from 'node:worker_threads'
import type { AttachOptions, Session } from '../../../lib/index.js'
import { eventually, programPath } from '../../support.js'
import type { Scope } from '../../support.js'

export interface AttachedActions {
  create(path: string, data: string, ephemeral: boolean): Promise<string>
  /** Writes, and reads right after each write. */
  writeAndRead(path: string, count: number): Promise<string[]>
  /** Sets a watch that records the znode's data at each event. `events` returns the records. */
  watch(path: string): Promise<void>
  events(): Promise<string[]>
  states(): Promise<string[]>
  writeUntil(path: string, counter: SharedArrayBuffer, count: number): Promise<void>
  /**
   * Blocks until the `Blockade` ends. Returns whether the session was alive right before and right
   * after.
   */
  block(control: SharedArrayBuffer): Promise<boolean[]>
  serve(): Promise<number>
  status(): Promise<{ ownSessions: number; watches: number; id: number }>
  throw(): Promise<void>
  close(): Promise<void>
}

export interface AttachedCall {
  readonly number: number
  readonly name: keyof AttachedActions
  readonly args: readonly unknown[]
}

interface Reply {
  readonly number: number
  readonly value?: unknown
  /** The error code, if the call failed. */
  readonly code?: string
}

interface Waiting {
  readonly resolve: (value: unknown) => void
  readonly reject: (error: Error) => void
}

export const BLOCKED = 1
const RELEASED = 2

/** Blocks a thread from one moment to another, both chosen by the test. */
export class Blockade {
  readonly #control = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)
  readonly #phase = new Int32Array(this.#control)
  readonly #ended: Promise<boolean[]>

  private constructor(attached: Attached) {
    this.#ended = attached.call('block', this.#control)
  }

  static async begin(scope: Scope, attached: Attached): Promise<Blockade> {
    const blockade = new Blockade(attached)
    scope.teardown(() => blockade.end())
    await eventually('it is blocked', () => Atomics.load(blockade.#phase, 0) === BLOCKED)
    return blockade
  }

  /** @returns Whether the session was alive before, and after. */
  end(): Promise<boolean[]> {
    Atomics.store(this.#phase, 0, RELEASED)
    Atomics.notify(this.#phase, 0)
    return this.#ended
  }
}

export class Attached {
  readonly worker: Worker
  /** Resolves with the exit code. */
  readonly ended: Promise<number>
  readonly errors: unknown[] = []
  readonly #waiting = new Map<number, Waiting>()
  #newest = 0

  private constructor(port: AttachOptions['port'], options: Omit<AttachOptions, 'port'>) {
    this.worker = new Worker(programPath('system/process/attached-program.js'), {
      workerData: { port, ...options },
      transferList: [port],
      execArgv: [],
    })
    this.worker.on('error', (error) => this.errors.push(error))
    this.ended = new Promise((resolve) => {
      this.worker.once('exit', (code) => {
        resolve(code)
        for (const { reject } of this.#waiting.values()) reject(new Error('the thread has ended'))
      })
    })
    this.worker.on('message', ({ number, value, code }: Reply) => {
      const waiting = this.#waiting.get(number)
      this.#waiting.delete(number)
      if (code === undefined) waiting?.resolve(value)
      else waiting?.reject(Object.assign(new Error(code), { code }))
    })
  }

  /** Resolves when it has a session. Terminated when the test ends. */
  static async start(
    scope: Scope,
    { replica }: Session,
    options: Omit<AttachOptions, 'port'> = {},
  ): Promise<Attached> {
    const attached = new Attached(replica.attach(), options)
    scope.teardown(() => attached.worker.terminate())
    await attached.#answer(0)
    return attached
  }

  call<Name extends keyof AttachedActions>(
    name: Name,
    ...args: Parameters<AttachedActions[Name]>
  ): ReturnType<AttachedActions[Name]> {
    this.#newest += 1
    const call: AttachedCall = { number: this.#newest, name, args }
    this.worker.postMessage(call)
    return this.#answer(this.#newest) as ReturnType<AttachedActions[Name]>
  }

  #answer(number: number): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#waiting.set(number, { resolve, reject })
    })
  }
}
