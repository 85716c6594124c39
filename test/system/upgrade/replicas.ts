/** Processes of the last release and of today's code, for the tests of their meetings. */
import { createHash } from 'node:crypto'
import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import anyTest from 'ava'
import type { SerialFn } from 'ava'
import type { JoinOptions } from '../../../lib/index.js'
import { Child, eventually, pause } from '../../support.js'
import type { Ended, Scope } from '../../support.js'
import { TODAY, releasedBuilds } from '../releases/builds.js'
import type { Build } from '../releases/builds.js'
import type { Task } from './replica-program.js'

const { builds } = await releasedBuilds()

export const OLD: Build = builds.at(-1) ?? TODAY
export const NEW: Build = TODAY
/** Skips its test if the last release cannot be built. */
export const test: SerialFn | SerialFn['skip'] = OLD === NEW ? anyTest.serial.skip : anyTest.serial
/** The outcome of a new process that meets an old one. */
export const REFUSED: RegExp = /^INCOMPATIBLE_RELEASE: .* older release .* make a backup/

const PROGRAM = fileURLToPath(new URL('replica-program.js', import.meta.url))
const GUARD_MS = 180_000

export function start(scope: Scope, { library }: Build, task: Task): Child {
  return Child.start(scope, PROGRAM, [library, JSON.stringify(task)])
}

/** Resolves with `done`, or with the code and the message of the error. */
export async function outcomeOf(child: Child): Promise<string> {
  await eventually('an outcome', () => child.lines.length > 0 || child.isEnded, GUARD_MS)
  return child.lines[0] ?? child.stderr
}

export function run(scope: Scope, build: Build, task: Task): Promise<string> {
  return outcomeOf(start(scope, build, task))
}

/** Resolves when the replica has a session. */
export async function serve(scope: Scope, build: Build, options: JoinOptions): Promise<Child> {
  const child = start(scope, build, { join: options })
  await child.said('done', GUARD_MS)
  return child
}

/** Writes a znode, and resolves with the number of all such znodes. */
export async function write(child: Child): Promise<number> {
  const before = child.lines.length
  child.process.kill('SIGUSR2')
  await eventually('a write', () => child.lines.length > before, GUARD_MS)
  return Number(child.lines[before]?.replace('has ', ''))
}

export async function stop(...children: Child[]): Promise<void> {
  await Promise.all(children.map((child) => child.kill('SIGTERM')))
}

export function command(scope: Scope, { library }: Build, ...args: string[]): Promise<Ended> {
  return Child.start(scope, fileURLToPath(`${library}cli/index.js`), args).end(GUARD_MS)
}

/** Resolves when a process that waits has warned why. */
export function warned(child: Child, pattern: RegExp): Promise<void> {
  return eventually(`a warning like ${pattern}`, () => pattern.test(child.stderr), GUARD_MS)
}

/** Returns a hash of each regular file, by its name. */
export function filesIn(dir: string): Record<string, string> {
  const files = readdirSync(dir, { withFileTypes: true }).filter((entry) => entry.isFile())
  const hashOf = (name: string): string =>
    createHash('sha256')
      .update(readFileSync(join(dir, name)))
      .digest('hex')
  return Object.fromEntries(files.map(({ name }) => [name, hashOf(name)]))
}

/** A suspended process keeps its locks, and changes no file. */
export async function suspend(child: { kill(signal: 'SIGSTOP'): unknown }): Promise<void> {
  child.kill('SIGSTOP')
  await pause(200)
}
