/**
 * Runs a command inside a serial test, with its own `process`, virtual time and servers in memory.
 * A test file must import this file before any of lib/.
 */
import childProcess from 'node:child_process'
import type { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import { FakeProcess, emitterAs, errorWith, replace } from '../../fake-process.js'
import { failureOf } from '../../../lib/cli/failure.js'
import { Output } from '../../../lib/cli/output.js'
import { TCP } from '../../../lib/client/link/network.js'
import type { Channel, ChannelListener, Target } from '../../../lib/client/link/network.js'
import { FrameSplitter } from '../../../lib/shell/jute/frames.js'
import { writeNotification } from '../../../lib/shell/jute/replies.js'
import type { Notification } from '../../../lib/shell/jute/replies.js'
import { decodeRequest } from '../../../lib/shell/jute/requests.js'
import type { ClientRequest } from '../../../lib/shell/jute/requests.js'
import { JuteWriter } from '../../../lib/shell/jute/writer.js'
import type { Scope } from '../../support.js'
import { answerToHello, welcome } from '../gateway/scripted-server.js'
import { encodeReply } from '../jute/encode.js'

type Run = (output: Output) => Promise<number>

/** Like `replace`, also for the modules that import the function from Node by its name. */
export function replaceBuiltIn(scope: Scope, owner: object, members: object): void {
  scope.teardown(syncBuiltinESMExports)
  for (const [name, value] of Object.entries(members)) replace(scope, owner, name, value)
  syncBuiltinESMExports()
}

export class Stage extends FakeProcess {
  /** Each write to standard output or standard error, and the end of each command. */
  readonly #printed: string[] = []
  #isRunning = false
  /** The timer of the latest sleep. */
  #sleep: unknown

  constructor(scope: Scope, members: object = {}) {
    super(scope, { env: {}, hrtime: {}, title: '', ...members })
    const write = (chunk: unknown): unknown => chunk === '' || this.#printed.push(String(chunk))
    for (const stream of [process.stdout, process.stderr]) Object.assign(stream, { write })
    process.hrtime.bigint = () => BigInt(this.now) * 1_000_000n
    for (const clock of [Date, performance]) replace(scope, clock, 'now', () => this.now)
    const { clearTimeout: clearReal } = globalThis
    const clear = (timer: NodeJS.Timeout): unknown => this.timers.delete(timer) || clearReal(timer)
    const globals = {
      setTimeout: (run: () => void, ms: number) => this.setTimer(run, ms, false),
      setInterval: (run: () => void, ms: number) => this.setTimer(run, ms, true),
      clearTimeout: clear,
      clearInterval: clear,
    }
    for (const [name, value] of Object.entries(globals)) replace(scope, globalThis, name, value)
    const sleep = (ms: number, _: unknown, { signal }: { signal?: AbortSignal } = {}) =>
      new Promise<void>((resolve, reject) => {
        const abort = (): void => {
          clear(timer)
          reject(errorWith('ABORT_ERR'))
        }
        const wake = (): void => resolve(signal?.removeEventListener('abort', abort))
        const timer: NodeJS.Timeout = (this.#sleep = setTimeout(wake, ms))
        if (signal?.aborted) abort()
        signal?.addEventListener('abort', abort)
      })
    replaceBuiltIn(scope, timers, { setTimeout: sleep })
  }

  get isSleeping(): boolean {
    return this.timers.has(this.#sleep)
  }

  /** Returns what was printed since the last call. */
  take(): string[] {
    return this.#printed.splice(0)
  }

  /** Starts a command. Its exit code, with its failure if it has one, counts as its last output. */
  begin(command: Run, isJson: boolean = false): void {
    void this.#finish(command, isJson)
  }

  /** Runs a command while the virtual time stands still, and returns its output. */
  async run(command: Run, isJson: boolean = false): Promise<string[]> {
    this.begin(command, isJson)
    return this.output()
  }

  /** Like `run`, for a command that needs no timer. It does not poll. */
  async finished(command: Run, isJson: boolean = false): Promise<string[]> {
    await this.#finish(command, isJson)
    return this.take()
  }

  /** Like `run`, for a command that has begun. */
  async output(): Promise<string[]> {
    await this.until(() => !this.#isRunning)
    return this.take()
  }

  /** Waits for real I/O while the virtual time stands still. The limit only ends a hanging test. */
  async until(isTrue: () => unknown): Promise<void> {
    for (const limit = process.uptime() + 60; !isTrue(); await this.advance())
      if (process.uptime() > limit) throw new Error(`it hangs after: ${this.#printed.join('')}`)
  }

  /** Lets time pass until the command has ended. Returns that time in ms, and then its output. */
  async end(): Promise<unknown[]> {
    return [await this.msUntil(() => !this.#isRunning, 60_000), ...this.take()]
  }

  /** Returns the timers and the listeners of the process that still exist. */
  leftovers(): unknown[] {
    return [...this.timers, ...process.eventNames()]
  }

  async #finish(command: Run, isJson: boolean): Promise<void> {
    this.#isRunning = true
    try {
      const exitCode = await command(new Output(isJson))
      this.#printed.push(String(exitCode))
    } catch (error) {
      const { exitCode, code, message } = failureOf(error)
      this.#printed.push(`${exitCode} ${code}: ${message}`)
    }
    this.#isRunning = false
  }
}

export const STAT = {
  czxid: 42,
  mzxid: 42,
  pzxid: 42,
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: 0,
  dataLength: 0,
  numChildren: 0,
}

export type Asked = ClientRequest & { readonly path?: string }
/** The fields of a reply that differ from the defaults, or an error's number. */
type Answer = object | number | 'silence' | 'close' | undefined

/** Takes the place of TCP. Every server gives the same answers, and grants a timeout of 12 s. */
export class Servers {
  readonly requests: Asked[] = []
  /** The server and the requested session timeout of each handshake. */
  readonly handshakes: string[] = []
  state: 'serving' | 'electing' | 'down' = 'serving'
  handshakeMs: number = 0
  answer: (request: Asked) => Answer
  #listener: ChannelListener | undefined

  constructor(scope: Scope, answer: (request: Asked) => Answer = () => undefined) {
    this.answer = answer
    replace(scope, TCP, 'resolve', (host: string, done: (found: string[]) => void) => done([host]))
    replace(scope, TCP, 'dial', this.#dial.bind(this))
  }

  drop(): void {
    this.#listener?.onClose(undefined)
  }

  notify(type: Notification['type'], path: string): void {
    const writer = new JuteWriter()
    writeNotification(writer, { type, path, zxid: 9 })
    this.#listener?.onData(writer.take())
  }

  #dial({ name }: Target, listener: ChannelListener): Channel {
    this.#listener = listener
    const splitter = new FrameSplitter()
    let isGreeted = false
    const onFrame = (frame: Uint8Array): void => {
      if (isGreeted) return this.#reply(frame, listener)
      isGreeted = true
      this.handshakes.push(`${name} ${Buffer.from(frame).readInt32BE(12)}`)
      const greet = (): void => listener.onData(welcome(12_000))
      if (this.state === 'electing') listener.onClose(undefined)
      else if (this.handshakeMs === 0) greet()
      else setTimeout(greet, this.handshakeMs)
    }
    queueMicrotask(() =>
      this.state === 'down' ? listener.onClose(errorWith('ECONNREFUSED')) : listener.onOpen(),
    )
    const write = (bytes: Uint8Array): void => {
      splitter.push(Buffer.from(bytes))
      queueMicrotask(() => {
        for (let frame = splitter.next(); frame; frame = splitter.next()) onFrame(frame)
      })
    }
    return { write, destroy: () => undefined }
  }

  #reply(frame: Uint8Array, listener: ChannelListener): void {
    const { xid, request } = decodeRequest(frame)
    const hello = answerToHello({ xid, request })
    if (hello !== undefined) return listener.onData(hello)
    const { kind, path } = request as Asked
    if (kind !== 'ping') this.requests.push(request as Asked)
    const answer = this.answer(request as Asked)
    if (answer === 'silence') return
    if (answer === 'close') return listener.onClose(undefined)
    if (typeof answer === 'number')
      return listener.onData(encodeReply({ xid, zxid: 9, err: answer }))
    const defaults = { stat: STAT, children: [], results: [{ kind: 'check' }], err: 0 }
    const body = { kind, path, ...defaults, ...answer }
    listener.onData(encodeReply({ xid, zxid: 9, err: 0 }, body as never))
  }
}

export interface FakeGuard extends EventEmitter {
  connected: boolean
  /** The arguments of `fork`, after the file. */
  forked: unknown[]
  /** The messages that it has got, and the signals. */
  readonly got: unknown[]
}

/** Takes the place of the process that `vivarium lock` forks. */
export function fakeGuard(scope: Scope): FakeGuard {
  const got: unknown[] = []
  const guard = emitterAs<FakeGuard>({
    connected: true,
    got,
    send: (message: unknown, then: () => void) => got.push(message) && then(),
    kill: (signal: string) => got.push(signal),
  })
  const fork = (_file: URL, ...forked: unknown[]): FakeGuard => Object.assign(guard, { forked })
  replaceBuiltIn(scope, childProcess, { fork })
  return guard
}
