/**
 * Makes file system calls that may hang forever, as on a hard NFS mount whose server is down.
 *
 * Such a call cannot be cancelled. It occupies one of the four threads of libuv's pool, which the
 * whole process shares for files, DNS lookups and hashes, and `process.exit` waits for it. So the
 * calls run in a child process. Where no child can be started, they run in this process one at a
 * time, which leaves three threads to the application.
 */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import { clearTimeout, setTimeout } from '../../shell/time/real-time.js'
import type { Timer } from '../../shell/time/real-time.js'
import { onAbort } from '../api/abort.js'
import { ignore } from '../api/ignored-errors.js'

type Name =
  | 'close'
  | 'fchmod'
  | 'fchown'
  | 'fstat'
  | 'fsync'
  | 'link'
  | 'lstat'
  | 'open'
  | 'read'
  | 'readdir'
  | 'realpath'
  | 'rename'
  | 'rm'
  | 'stat'
  | 'writeFile'

/**
 * Calls the function `name` of `node:fs`. `read` takes a descriptor and a length, and resolves with
 * the bytes.
 */
export type FileCall = <T = void>(name: Name, ...args: unknown[]) => Promise<T>

interface Answer {
  readonly error?: { readonly message: string; readonly code: string | undefined }
  readonly value?: unknown
}

interface Executor {
  /**
   * Starts a call, and passes its result to `done`. The returned function *abandons* the call:
   * nobody waits for it any more.
   */
  send(name: Name, args: unknown[], done: (answer: Answer) => void): () => void
}

/**
 * A child that has had no call for this long, or only abandoned ones, is killed. This is longer
 * than the interval of the archive's heartbeats, so a leader keeps its child.
 */
const IDLE_MS = 15_000
/** A child with this many abandoned calls is replaced at once, because it has no free thread. */
const ABANDONED_MAX = 4
/** In a single executable or in Electron, `execPath` would start the application. */
const NODE = /^node(js)?[\d.-]*(\.exe)?$/i

/**
 * The child's program. It ignores the signals that stop a whole service, because the last save
 * comes after them. It exits with its parent.
 */
const PROGRAM = `// vivarium archive
const fs = require('node:fs')
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {})
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))
process.on('message', ({ id, name, args }) => {
  const done = (error, value, buffer) => process.send(
    error ? { id, error: { message: error.message, code: error.code } }
      : { id, value: name === 'read' ? buffer.subarray(0, value) : name.endsWith('stat') ? { ...value } : value },
    () => {})
  try {
    if (name === 'read') fs.read(args[0], Buffer.alloc(args[1]), done)
    else fs[name](...args, done)
  } catch (error) { done(error) }
})
process.send({}, () => {})`

export class FileCalls {
  #child: ChildExecutor | undefined
  /** There is only one, so that calls that hang block only one thread of this process. */
  readonly #inProcess = new InProcessExecutor()
  readonly #canSpawn: boolean

  constructor(canSpawn: boolean = NODE.test(basename(process.execPath))) {
    this.#canSpawn = canSpawn
  }

  /**
   * Returns a function whose calls all go to one process, so that they can share file descriptors.
   * After `signal` has aborted, the function still makes the calls that clean up (`close` and
   * `rm`), but does not wait for them.
   */
  async begin(signal: AbortSignal): Promise<FileCall> {
    const executor = await this.#running()
    return <T>(name: Name, ...args: unknown[]) =>
      new Promise<T>((resolve, reject) => {
        if (signal.aborted) {
          if (name === 'close' || name === 'rm') executor.send(name, args, () => undefined)()
          return reject(signal.reason)
        }
        const off = onAbort(signal, () => {
          abandon()
          reject(signal.reason)
        })
        const abandon = executor.send(name, args, ({ error, value }) => {
          off()
          if (error === undefined) resolve(value as T)
          else reject(Object.assign(new Error(error.message), { code: error.code }))
        })
      })
  }

  /** Kills the child process. A later call starts another one. */
  close(): void {
    this.#child?.end()
  }

  async #running(): Promise<Executor> {
    if (!this.#canSpawn) return this.#inProcess
    try {
      if (this.#child?.hasEnded !== false) this.#child = new ChildExecutor()
      const child = this.#child
      await child.started
      return child
    } catch (error) {
      // The child could not be started, because of Node's permission model or a limit on processes
      // or descriptors. The next call tries again.
      ignore(error, "start the archive's child process", 'ERR_ACCESS_DENIED')
      return this.#inProcess
    }
  }
}

class ChildExecutor implements Executor {
  /** Rejects if the child cannot run. */
  readonly started: Promise<void>
  /** True if the child accepts no further calls. Its file descriptors are closed then. */
  hasEnded = false
  readonly #child: ChildProcess
  readonly #waiting = new Map<number, (answer: Answer) => void>()
  readonly #abandoned = new Set<number>()
  #lastId = 0
  #idle: Timer | undefined

  constructor() {
    const { NODE_OPTIONS: _, WATCH_REPORT_DEPENDENCIES: __, ...env } = process.env
    const child = spawn(process.execPath, ['-e', PROGRAM], {
      cwd: dirname(process.execPath),
      env: { ...env, UV_THREADPOOL_SIZE: String(ABANDONED_MAX) },
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      serialization: 'advanced',
      windowsHide: true,
    })
    this.#child = child
    // The caller's time limit keeps this process alive during a call. A child that hangs in the
    // kernel may outlast even SIGKILL.
    child.unref()
    child.channel?.unref()
    this.started = new Promise((resolve, reject) => {
      const onEnd = (): void => {
        // If `end` has killed the child, that is no failure to start, and no reason to fall back to
        // calls in this process.
        if (this.hasEnded) resolve()
        else reject(new Error('the process has not started'))
        this.end()
      }
      child.on('error', onEnd).on('exit', onEnd)
      child.on('message', ({ id = 0, ...answer }: Answer & { readonly id?: number }) => {
        resolve()
        this.#settle(id, answer)
      })
    })
  }

  send(name: Name, args: unknown[], done: (answer: Answer) => void): () => void {
    const id = (this.#lastId += 1)
    this.#waiting.set(id, done)
    clearTimeout(this.#idle)
    if (this.hasEnded) queueMicrotask(() => this.end())
    else this.#child.send({ id, name, args }, (error) => error && this.end())
    return () => {
      if (!this.#waiting.delete(id)) return
      if (name !== 'close' && name !== 'rm') this.#abandoned.add(id)
      if (this.#abandoned.size >= ABANDONED_MAX) this.end()
      else this.#restartIdleTimer()
    }
  }

  end(): void {
    this.hasEnded = true
    clearTimeout(this.#idle)
    this.#child.kill('SIGKILL')
    const error = { message: 'the process that uses the directory has ended', code: undefined }
    for (const id of this.#waiting.keys()) this.#settle(id, { error })
  }

  #settle(id: number, answer: Answer): void {
    const done = this.#waiting.get(id)
    this.#waiting.delete(id)
    this.#abandoned.delete(id)
    this.#restartIdleTimer()
    done?.(answer)
  }

  #restartIdleTimer(): void {
    clearTimeout(this.#idle)
    if (this.hasEnded || this.#waiting.size > 0) return
    this.#idle = setTimeout(() => this.end(), IDLE_MS).unref()
  }
}

class InProcessExecutor implements Executor {
  /** The pending calls, in order. Only the first call is running. */
  readonly #queue = new Set<() => void>()

  send(name: Name, args: unknown[], done: (answer: Answer) => void): () => void {
    const finish = (error: NodeJS.ErrnoException | null, value?: unknown, bytes?: Buffer): void => {
      this.#queue.delete(run)
      this.#first?.()
      if (error) done({ error: { message: error.message, code: error.code } })
      else done({ value: name === 'read' ? bytes?.subarray(0, Number(value)) : value })
    }
    const run = (): void => {
      const given = name === 'read' ? [args[0], Buffer.alloc(Number(args[1]))] : args
      try {
        Reflect.apply(fs[name], fs, [...given, finish])
      } catch (error) {
        queueMicrotask(() => finish(error as Error))
      }
    }
    if (this.#queue.add(run).size === 1) run()
    return () => {
      if (run !== this.#first && name !== 'close' && name !== 'rm') this.#queue.delete(run)
    }
  }

  get #first(): (() => void) | undefined {
    return this.#queue.values().next().value
  }
}
