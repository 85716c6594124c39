/** Runs the text of a program in real workers, for the tests of the worker's side. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { startWorkers } from '../../../lib/cluster/index.js'
import type { OpenWorkersOptions, Workers } from '../../../lib/cluster/index.js'
import { eventually, freePorts, temporaryDirectory } from '../../support.js'
import { isRunning, moduleUrl } from './support.js'

/** A limit only for tests that hang. */
export const HANG_MS = 180_000

/** The URL of an entry point of the package, as a string literal. */
export const entry = (name: string): string => JSON.stringify(moduleUrl(name))

/** The URL of an installed package, as a string literal. */
export const installed = (name: string): string => JSON.stringify(import.meta.resolve(name))

const prelude = (port: number): string => `
  import fs from 'node:fs'
  import { createServer } from 'node:http'
  import net from 'node:net'
  import { setTimeout as delay } from 'node:timers/promises'
  import { gracefulShutdown, join, open } from ${entry('index')}
  import { ready } from ${entry('cluster')}
  const [port, host, never] = [${port}, '127.0.0.1', new Promise(() => {})]
  const note = (text) => fs.appendFileSync('notes', text + '\\n')
  const listen = (server, at = port) => new Promise((resolve) => server.listen(at, host, () => resolve(server)))
  const until = async (isTrue) => { while (!isTrue()) await delay(10) }
`

interface Service {
  readonly workers: Workers
  /** The working directory of the program. Its data is in `data`. */
  readonly root: string
  /** The first of the free ports, which the program has in `port`. */
  readonly port: number
  /** The lines that the program has passed to `note`. */
  readonly notes: () => string[]
  readonly noted: (line: string, count?: number) => Promise<void>
  /** Replaces the text that new processes run. */
  readonly release: (code: string) => void
}

export async function run(
  t: ExecutionContext,
  code: string,
  options: Partial<OpenWorkersOptions> = {},
): Promise<Service> {
  t.timeout(HANG_MS)
  const [root, port] = [temporaryDirectory(t), await freePorts(6)]
  const ended = new AbortController()
  t.teardown(() => ended.abort())
  const release = (text: string) => writeFileSync(join(root, 'program.mjs'), prelude(port) + text)
  const notes = () => readFileSync(join(root, 'notes'), 'utf8').split('\n').slice(0, -1)
  const noted = (line: string, count = 1) =>
    eventually(line, () => notes().filter((each) => each === line).length >= count, HANG_MS)
  writeFileSync(join(root, 'notes'), '')
  release(code)
  const workers = await startWorkers({
    exec: 'program.mjs',
    cwd: root,
    execArgv: ['--no-warnings'],
    workers: 1,
    minUptime: 0,
    // Longer than any test, so that a shutdown that waits for its timeout fails the test.
    stopTimeout: 10 * HANG_MS,
    signal: ended.signal,
    ...options,
  })
  t.teardown(async () => {
    const pids = workers.status().flatMap(({ pid }) => pid ?? [])
    const closed = workers.close().catch(() => undefined)
    for (const pid of pids.filter(isRunning)) process.kill(pid, 'SIGKILL')
    await closed
  })
  await eventually('ready', () => workers.status().every(({ state }) => state === 'ready'), HANG_MS)
  return { workers, root, port, notes, noted, release }
}
