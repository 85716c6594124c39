/**
 * Runs many commands in one process, because the start of Node.js takes longer than most commands.
 * Each command runs as in a process of its own: it ends when none of its handles keeps the event
 * loop alive.
 */
import { takeCoverage } from 'node:v8'
import { Readable } from 'node:stream'
import { setImmediate as tick, setTimeout as delay } from 'node:timers/promises'

export interface Order {
  readonly args: readonly string[]
  /** The standard input of the command. */
  readonly input: string | Uint8Array
}

export interface Result {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/** The published file loads faster, but coverage is measured on the modules. */
const ENTRY = process.env['NODE_V8_COVERAGE'] ? 'lib/cli/index.js' : 'module/cli.js'
const COMMAND = new URL(`../../../${ENTRY}`, import.meta.url).href
const LOOK_AGAIN_MS = 5

let runs = 0

/** The streams are opened before the first command, because `resources` counts open streams. */
const OUTPUTS = [process.stdout, process.stderr]

// Each command adds an error listener to the stream. Without this line, Node.js would warn of a
// leak.
process.stdout.setMaxListeners(0)
process.on('message', (order: Order) => {
  void run(order).then((result) => process.send?.(result))
})

async function run({ args, input }: Order): Promise<Result> {
  const before = await resources()
  const outputs = OUTPUTS.map(captured)
  Object.defineProperty(process, 'stdin', {
    value: Readable.from([Buffer.from(input)]),
    configurable: true,
  })
  process.argv.splice(2, Infinity, ...args)
  process.exitCode = undefined
  // Each command needs a new copy of this module only, because it reads the arguments and sets the
  // exit code.
  runs += 1
  await import(`${COMMAND}?run=${runs}`)
  while ((await resources()) !== before) await delay(LOOK_AGAIN_MS)
  const code = Number(process.exitCode ?? 0)
  process.exitCode = undefined
  const [stdout = '', stderr = ''] = outputs.map((end) => end())
  // This process is killed at the end, so it reports its coverage now, if that is measured.
  if (process.env['NODE_V8_COVERAGE']) takeCoverage()
  return { code, stdout, stderr }
}

/** Returns the names of all resources that keep this process running. */
async function resources(): Promise<string> {
  await tick()
  return process.getActiveResourcesInfo().toSorted().join()
}

/** Collects what is written to a stream. Returns a function that ends this and returns the text. */
function captured(stream: NodeJS.WriteStream): () => string {
  const chunks: Buffer[] = []
  stream.write = (chunk: string | Uint8Array): boolean => {
    chunks.push(Buffer.from(chunk))
    return true
  }
  return () => {
    Reflect.deleteProperty(stream, 'write')
    return Buffer.concat(chunks).toString()
  }
}
