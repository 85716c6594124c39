/** Runs commands and servers for the tests of the command line. */
import { fork } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { connect } from 'node:net'
import { Child, eventually, rootPath } from '../../support.js'
import type { Scope } from '../../support.js'
import type { Order, Result } from './command-process.js'

export const COMMAND: string = rootPath('dist/module/cli.js')

/** A limit only for tests that hang. The machine may be busy with other tests. */
const HANG_MS = 60_000

/**
 * Options for commands that use a server. With this timeout, a busy machine or an election does not
 * matter.
 */
export const LONG_TIMEOUT: readonly string[] = ['--timeout', '45000ms']

const idle: ChildProcess[] = []

/** Runs `vivarium <args>` and waits for its end. */
export async function vivarium(
  args: readonly string[],
  input: string | Uint8Array = '',
): Promise<Result> {
  const child = idle.pop() ?? startCommands()
  const timeoutArgs = args.includes('--connect') && !args.includes('--timeout') ? LONG_TIMEOUT : []
  const result = await answerTo({ args: [...args, ...timeoutArgs], input }, child)
  if (child.connected) idle.push(child)
  return result
}

/** Starts a process that runs commands. It ends with this process. */
function startCommands(): ChildProcess {
  const child = fork(new URL('command-process.js', import.meta.url), [], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    serialization: 'advanced',
    execArgv: [],
  })
  child.unref()
  child.channel?.unref()
  return child
}

function answerTo(order: Order, child: ChildProcess): Promise<Result> {
  return new Promise((resolve) => {
    const end = (result: Result): void => {
      clearTimeout(timer)
      for (const event of ['message', 'exit']) child.removeAllListeners(event)
      resolve(result)
    }
    const timer = setTimeout(() => child.kill('SIGKILL'), HANG_MS)
    child.once('message', (result: Result) => end(result))
    child.once('exit', (code, signal) => {
      end({ code: -1, stdout: '', stderr: `its process ended: ${code ?? signal}` })
    })
    child.send(order)
  })
}

/** Parses the output of `--json`: one value per line. */
export function jsonOf(text: string): unknown[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as unknown)
}

interface Serving {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly size: number
  readonly startMs: number
}

/** A process of `vivarium serve` that has printed that it serves clients. */
export interface Server extends Serving {
  readonly child: Child
  /** The address for `--connect`. */
  readonly address: string
}

export function startServer(scope: Scope, args: readonly string[]): Child {
  return Child.start(scope, COMMAND, ['serve', '--json', ...args])
}

/** Waits until the process has printed that it serves clients. */
export async function serving(child: Child): Promise<Server> {
  await eventually(
    'a server says that it serves',
    () => {
      if (child.isEnded) throw new Error(`it ended: ${child.stderr}`)
      return child.lines.length > 0
    },
    HANG_MS,
  )
  const said = JSON.parse(child.lines[0] ?? '') as Serving
  return { ...said, child, address: `${said.host}:${said.port}` }
}

export async function serve(scope: Scope, args: readonly string[]): Promise<Server> {
  return serving(startServer(scope, [...args, '--client-port', '0']))
}

/** Returns the whole answer of a server to a four-letter word. */
export function ask(port: number, word: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => socket.write(word))
    let answer = ''
    socket.on('data', (chunk) => (answer += chunk.toString()))
    socket.once('error', reject)
    socket.once('close', () => resolve(answer))
  })
}
