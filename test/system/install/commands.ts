/**
 * The commands of `npm run install-matrix`. They work in a temporary folder, which is deleted at
 * the end.
 */
import { spawn } from 'node:child_process'
import type { ChildProcess, StdioOptions } from 'node:child_process'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '../../support.js'
import { COMMONJS, MODULE } from './programs.js'

/** The directory of a command, perhaps with further variables. */
export type Place = string | { readonly cwd: string; readonly env?: NodeJS.ProcessEnv }

const WAIT_MS = 120_000
const HANG_MS = 600_000

export const base: string = realpathSync(mkdtempSync(join(tmpdir(), 'vivarium-matrix-')))
/** The running process groups. A package manager starts child processes. */
const running = new Set<number>()
process.once('exit', () => {
  for (const group of running) process.kill(-group, 'SIGKILL')
  rmSync(base, { recursive: true, force: true, maxRetries: 9 })
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => process.exit(1))
}

export const ENV: NodeJS.ProcessEnv = {
  ...process.env,
  NO_COLOR: '1',
  npm_config_cache: join(base, 'cache'),
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
  // The new folder is no Corepack project, and no user can answer prompts.
  COREPACK_ENABLE_STRICT: '0',
  CI: 'true',
  YARN_ENABLE_IMMUTABLE_INSTALLS: 'false',
  YARN_ENABLE_TELEMETRY: 'false',
  YARN_GLOBAL_FOLDER: join(base, 'yarn'),
  XDG_CACHE_HOME: join(base, 'caches'),
  XDG_DATA_HOME: join(base, 'stores'),
  NEXT_TELEMETRY_DISABLED: '1',
  DENO_NO_UPDATE_CHECK: '1',
  DO_NOT_TRACK: '1',
}

/** A running command. Its process group ends with the matrix at the latest. */
export class Command {
  /** Resolves with the exit code, or with the name of the signal. */
  readonly ended: Promise<number | string>
  stdout = ''
  output = ''
  readonly #child: ChildProcess

  constructor(place: Place, command: string, ...args: readonly string[]) {
    const { cwd, env = {} } = typeof place === 'string' ? { cwd: place } : place
    const stdio: StdioOptions = ['ignore', 'pipe', 'pipe']
    const child = spawn(command, args, { cwd, env: { ...ENV, ...env }, detached: true, stdio })
    this.#child = child
    if (child.pid !== undefined) running.add(child.pid)
    child.stdout?.on('data', (chunk: Buffer) => void (this.stdout += chunk.toString()))
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk: Buffer) => void (this.output += chunk.toString()))
    }
    this.ended = new Promise((resolve) => {
      child.once('error', (error) => resolve(error.message))
      child.once('close', (code, signal) => {
        running.delete(child.pid ?? 0)
        resolve(code ?? String(signal))
      })
    })
  }

  /** Waits for a condition. If it does not come true, the error contains all output. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await eventually(what, condition, WAIT_MS).catch(() => {
      throw new Error(`it never happened that ${what}\n${this.output}`)
    })
  }

  /** Signals the whole process group, and waits for the end. */
  stop(signal: NodeJS.Signals): Promise<number | string> {
    const { pid = 0 } = this.#child
    try {
      if (running.has(pid)) process.kill(-pid, signal)
    } catch (error) {
      // The command may have just exited by itself.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
    return this.ended
  }
}

/** Returns the command's standard output. If it fails, the error contains all its output. */
export async function said(
  place: Place,
  command: string,
  ...args: readonly string[]
): Promise<string> {
  const started = new Command(place, command, ...args)
  const timer = setTimeout(() => void started.stop('SIGKILL'), HANG_MS)
  const code = await started.ended.finally(() => clearTimeout(timer))
  if (code === 0) return started.stdout.trim()
  throw new Error(`${command} ${args.join(' ')} ended with ${code}\n${started.output}`)
}

/**
 * Runs one check and prints its line. A check that throws or gives another answer makes the exit
 * code 1.
 */
export async function row(
  name: string,
  check: () => Promise<string>,
  expected: RegExp,
): Promise<void> {
  const answer = await check().catch(String)
  const isRight = expected.test(answer)
  if (!isRight) process.exitCode = 1
  const seconds = /\(.* s\)$/.exec(answer)?.[0] ?? ''
  const detail = isRight ? ` ${seconds}`.trimEnd() : `\n       ${answer.trim().slice(-1500)}`
  console.log(`${isRight ? 'right' : 'WRONG'}  ${name}${detail}`)
}

/** A folder with the two programs. */
export function project(name: string): string {
  const dir = join(base, name)
  mkdirSync(dir)
  writeFileSync(join(dir, 'package.json'), '{ "private": true }')
  writeFileSync(join(dir, 'module.mjs'), MODULE)
  writeFileSync(join(dir, 'commonjs.cjs'), COMMONJS)
  return dir
}
