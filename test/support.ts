/**
 * Directories, waiting and child processes for the tests with real processes, sockets and files.
 */
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import type { Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { ExecutionContext } from 'ava'

/** This timeout only guards against a hang: on a busy machine a process takes seconds to start. */
const GUARD_MS: number = 45_000

/** Registers teardown functions: a test, or a program that runs the same code without AVA. */
export type Scope = Pick<ExecutionContext, 'teardown'>

/**
 * A directory of the test's own, removed when it ends. Its path has no links, like the paths in
 * messages.
 */
export function temporaryDirectory(scope: Scope, parent: string = tmpdir()): string {
  const directory = mkdtempSync(join(realpathSync.native(parent), 'vivarium-system-'))
  scope.teardown(() => eventually(`${directory} is removed`, () => tryToRemove(directory)))
  return directory
}

/**
 * The workers of a killed primary run for a moment longer, and may create files during the removal.
 * The option `maxRetries` does not delete those.
 */
function tryToRemove(directory: string): boolean {
  try {
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOTEMPTY') throw error
    return false
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms)
  })
}

/**
 * Calls `isTrue` until it returns true. Fails after `timeoutMs` with the description of the
 * condition.
 */
export async function eventually(
  what: string,
  isTrue: () => boolean | Promise<boolean>,
  timeoutMs: number = GUARD_MS,
): Promise<void> {
  const end = performance.now() + timeoutMs
  while (!(await isTrue())) {
    if (performance.now() > end) throw new Error(`not within ${timeoutMs} ms: ${what}`)
    await pause(20)
  }
}

/**
 * Below the ports that systems give to outgoing connections and to listeners on port 0: another
 * process might get one of those before it is used. Also, repeated connection attempts to such a
 * port may at last connect to themselves.
 */
const PORT_MIN = 20_000
const BLOCKS = 96
const PORTS_PER_BLOCK = 104

let nextBlock = process.pid
let claiming: Promise<void> | undefined
let [nextPort, endPort] = [0, 0]

/**
 * The first of several consecutive ports that are free now, and that no running test process has
 * got before.
 */
export async function freePorts(count: number): Promise<number> {
  for (;;) {
    while (nextPort + count > endPort)
      await (claiming ??= claimBlock().finally(() => (claiming = undefined)))
    const first = nextPort
    nextPort += count
    const ports = Array.from({ length: count }, (_, index) => first + index)
    const isFree = await Promise.all(ports.map(canListen))
    if (isFree.every(Boolean)) return first
  }
}

/**
 * A port stays free until a child listens on it. So a process owns a block of ports by listening on
 * its first one.
 */
async function claimBlock(): Promise<void> {
  for (let tries = 0; tries < BLOCKS; tries += 1) {
    const port = PORT_MIN + (nextBlock++ % BLOCKS) * PORTS_PER_BLOCK
    const claim = await listenOn(port)
    if (claim === undefined) continue
    claim.unref()
    nextPort = port + 1
    endPort = port + PORTS_PER_BLOCK
    return
  }
  throw new Error(`all ${BLOCKS} blocks of ${PORTS_PER_BLOCK} ports are taken`)
}

async function canListen(port: number): Promise<boolean> {
  const server = await listenOn(port)
  if (server !== undefined) await once(server.close(), 'close')
  return server !== undefined
}

function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(undefined))
    server.listen({ port, exclusive: true }, () => resolve(server))
  })
}

/** The error code with which a promise rejects, or a description if there is none. */
export async function codeOf(promise: Promise<unknown>): Promise<string> {
  try {
    await promise
    return 'RESOLVED'
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined
    return typeof code === 'string' ? code : String(error)
  }
}

/** A compiled file beside this one. */
export function programPath(name: string): string {
  return fileURLToPath(new URL(name, import.meta.url))
}

/** The root of the repository, seen from the compiled tests. */
export function rootPath(name = ''): string {
  return fileURLToPath(new URL(`../../${name}`, import.meta.url))
}

/** The path as documents and imports write it, also on Windows. */
export function slashed(path: string): string {
  return path.replaceAll(sep, '/')
}

export interface Ended {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly stdout: string
  readonly stderr: string
}

export interface StartOptions {
  readonly execArgv?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
}

/** A program that runs to its own end. It prints lines of JSON. */
export class Child {
  readonly process: ChildProcess
  readonly ended: Promise<Ended>
  #stdout = ''
  #stderr = ''
  #isEnded = false

  /** `node <path> <args>`; killed when the test ends. */
  static start(
    scope: Scope,
    path: string,
    args: readonly string[],
    options: StartOptions = {},
  ): Child {
    const child = new Child(path, args, options)
    scope.teardown(() => child.kill())
    return child
  }

  private constructor(path: string, args: readonly string[], options: StartOptions) {
    const { execArgv = [], env = {}, cwd } = options
    this.process = spawn(process.execPath, [...execArgv, path, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...env },
      ...(cwd === undefined ? {} : { cwd }),
    })
    this.process.stdout?.on('data', (chunk: Buffer) => (this.#stdout += chunk.toString()))
    this.process.stderr?.on('data', (chunk: Buffer) => (this.#stderr += chunk.toString()))
    this.ended = new Promise((resolve) => {
      this.process.once('close', (code, signal) => {
        this.#isEnded = true
        resolve({ code, signal, stdout: this.#stdout, stderr: this.#stderr })
      })
    })
  }

  get lines(): readonly string[] {
    return this.#stdout.split('\n').slice(0, -1)
  }

  get stderr(): string {
    return this.#stderr
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** Resolves once the process has printed that line. */
  async said(line: string, timeoutMs: number = GUARD_MS): Promise<void> {
    await eventually(
      `a child says ${line}; it said ${this.#stdout} ${this.#stderr}`,
      () => {
        if (this.lines.includes(line)) return true
        if (this.#isEnded)
          throw new Error(`it ended before ${line}: ${this.#stdout}${this.#stderr}`)
        return false
      },
      timeoutMs,
    )
  }

  /** Waits for the process to exit by itself. Fails after `timeoutMs`. */
  async end(timeoutMs: number = GUARD_MS): Promise<Ended> {
    const pid = this.process.pid ?? 0
    await eventually(
      `process ${pid} ends by itself; it said ${this.#stdout}${this.#stderr}`,
      () => this.#isEnded,
      timeoutMs,
    )
    return this.ended
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.process.kill(signal)
    await this.ended
  }
}

/** Removes the warnings that a healthy process prints if its machine is very slow. */
export function withoutSlowWarnings(stderr: string): string {
  return stderr.replaceAll(
    /^.*VivariumWarning: (?:the replica .* waits for|the thread of .* does not answer|the disk of replica \d+ is slow|workers .* are not ready yet).*\n(?:\(Use `node --trace-warnings.*\n)?/gm,
    '',
  )
}

/**
 * Collects the warnings of this process that match. The returned function waits for those that are
 * on their way.
 */
export function warningsLike(scope: Scope, pattern: RegExp): () => Promise<string[]> {
  const messages: string[] = []
  const note = ({ message }: Error): void => void (pattern.test(message) && messages.push(message))
  process.on('warning', note)
  scope.teardown(() => void process.off('warning', note))
  return () => new Promise((resolve) => setImmediate(() => resolve([...messages])))
}
