/** The options of `startWorkers`, and their checks. */
import { availableParallelism } from 'node:os'
import { isAbsolute, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  badArguments,
  checkDuration,
  checkInteger,
  checkOptions,
  checkSignal,
  describe,
} from '../app/api/arguments.js'
import type { OptionSet } from '../core/base/option-set.js'
import { EnvFile } from './env-file.js'
import { isInside, namedWorkingDirectory, realPathOf } from './release-links.js'

/** The options of {@link startWorkers}. The flags of `vivarium start` have the same defaults. */
export interface WorkersOptions {
  /**
   * The number of worker processes, from 1 to 1024. The very first start of an ensemble needs
   * `size` processes in total.
   *
   * @default One for each available core, but at least `size` or `VIVARIUM_SIZE`.
   */
  readonly workers?: number | undefined
  /** The directory that the program joins. The program gets its absolute path in `VIVARIUM_DIR`. */
  readonly dir: string
  /**
   * The number of voters, from 1 to 99, as in the program's call of `join`. The program gets it in
   * `VIVARIUM_SIZE`.
   *
   * @default 1
   */
  readonly size?: number | undefined
  /**
   * The program that each worker runs: a path or a `file:` URL. Each new process reads the file
   * again.
   */
  readonly exec: string | URL
  /**
   * The working directory of the workers, in which a relative `exec` is looked up. For release
   * folders, pass the absolute path of the symbolic link, such as `/srv/service/current`: each new
   * process follows it anew. The data directory must be outside the release folders.
   *
   * @default The working directory of this process. If the variable `PWD` or the path of this
   *   program shows that it was entered through a link, a relative `exec` follows that link.
   */
  readonly cwd?: string | undefined
  /** The command-line arguments of the program. By default there are none. */
  readonly args?: readonly string[] | undefined
  /**
   * Flags of Node.js for the workers. The default is the flags of this process, so that loaders
   * such as tsx and ts-node also apply to the workers.
   */
  readonly execArgv?: readonly string[] | undefined
  /**
   * Environment variables for the workers, in addition to those of this process. `undefined`
   * removes a variable. As under pm2, each worker also gets its own `NODE_APP_INSTANCE`, from 0 on,
   * which a replacement process keeps.
   */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /**
   * The path of an env file, which is read again for each new process. A relative path is looked up
   * in `cwd`. The environment of this process and `env` take precedence.
   */
  readonly dotenv?: string | undefined
  /**
   * The time in ms that a worker has for its shutdown, after which it is killed. The worker's own
   * shutdown follows it: requests and jobs get all but the last 3 s, and at least 70 %. A worker
   * is not killed during its last backup, or while a longer `timeout` or `delay` runs that its
   * program has passed to `gracefulShutdown`.
   *
   * @default 10000
   */
  readonly stopTimeout?: number | undefined
  /**
   * The extra time in ms for the running jobs, cron runs, singletons and held locks of a process
   * that is replaced or surplus. `stopTimeout` begins after it. It does not apply to `close`.
   *
   * @default 20000, or 0 for a process that has exceeded `maxMemory`.
   */
  readonly drainTimeout?: number | undefined
  /**
   * The time in ms in which a new process must call {@link ready}. Otherwise its `restart` or
   * `scale` rejects with `WORKER_FAILED`. It does not limit the first start.
   *
   * @default 60000
   */
  readonly readyTimeout?: number | undefined
  /**
   * The time in ms, from 1,000 on, after which a worker whose event loop is blocked is killed and
   * restarted. Choose more than your longest synchronous work, or `Infinity`. Until it is ready, a
   * process has at least `readyTimeout`. A process with an open inspector is left alone.
   *
   * @default 30000
   */
  readonly hangTimeout?: number | undefined
  /**
   * The time in ms for which a worker that a signal has suspended (SIGSTOP, Ctrl-Z) may leave the
   * others without a leader. It counts from when they notice, which takes about 3 s. The worker is
   * then killed and replaced, with a warning. `Infinity` turns this off.
   *
   * @default 5000
   */
  readonly stallTimeout?: number | undefined
  /**
   * The time in ms for which a new process must run after it has become ready, before the process
   * that it replaces is stopped. A release that crashes sooner is not deployed.
   *
   * @default 3000
   */
  readonly minUptime?: number | undefined
  /**
   * The longest delay in ms before a crashed worker is restarted. With a higher limit, the backoff
   * begins at 100 ms and doubles with each crash in a row. Up to half of each delay is random.
   * Crashes in a row often come from bad jobs or requests, and a long delay would close the port.
   *
   * @default 50
   */
  readonly maxRestartDelay?: number | undefined
  /**
   * The resident memory (RSS) in bytes above which a process is replaced gracefully, as by
   * `restart`, with a warning. It is checked every second, but no process is replaced in its first
   * ten seconds. The limit includes the replica's thread, and must be at least 16 MiB. A job that
   * is cut off by this counts it as a crash. By default there is no limit.
   */
  readonly maxMemory?: number | undefined
  /** Aborts the start and stops all workers. Has no effect once `startWorkers` has resolved. */
  readonly signal?: AbortSignal | undefined
}

/**
 * The options of {@link startWorkers} for a program that calls `open`, which can take its settings
 * from environment variables.
 */
export interface OpenWorkersOptions extends Omit<WorkersOptions, 'dir'> {
  /**
   * The directory that the program opens, which gets its absolute path in `VIVARIUM_DIR`. Without
   * this option, the program's own settings decide, and the workers may be clients of a server.
   */
  readonly dir?: string | undefined
}

/** The settings with which every worker is started. */
export interface Program {
  readonly exec: string
  /** True if `exec` was given relative to `cwd`. */
  readonly isRelative: boolean
  readonly args: readonly string[]
  readonly execArgv: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
  /** Returns the variables that the env file adds, for one new process. It may throw. */
  readonly readEnvFile: () => Program['env']
  readonly cwd: string | undefined
}

/** The settings of the supervisor. */
export interface Settings {
  readonly workers: number
  readonly stopMs: number
  /** `undefined` unless the user has chosen one. */
  readonly drainMs: number | undefined
  readonly readyMs: number
  readonly hangMs: number
  readonly stallMs: number
  readonly uptimeMsMin: number
  readonly restartDelayMsMax: number
  readonly memoryBytesMax: number | undefined
  readonly signal: AbortSignal | undefined
}

export interface CheckedWorkers extends Settings {
  readonly program: Program
  readonly envFile: EnvFile
}

const NAMES: OptionSet<WorkersOptions> = {
  workers: true,
  dir: true,
  size: true,
  exec: true,
  args: true,
  execArgv: true,
  env: true,
  stopTimeout: true,
  readyTimeout: true,
  stallTimeout: true,
  cwd: true,
  dotenv: true,
  drainTimeout: true,
  hangTimeout: true,
  minUptime: true,
  maxRestartDelay: true,
  maxMemory: true,
  signal: true,
}
export const WORKERS_MAX = 1024
/** A smaller limit is a number of megabytes or kilobytes by mistake. */
export const MEMORY_BYTES_MIN: number = 16 * 2 ** 20
/** A shorter time is a number of seconds by mistake, and would kill healthy workers. */
export const HANG_MS_MIN = 1000
/** A directory admits 255 processes. That leaves room for a reload, and for commands. */
const DEFAULT_WORKERS_MAX = 250
const FILE_URL = /^file:\/\//i
const SIZE_MAX = 99
/** The longest delay of a timer. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1

/** @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid. The message names the option. */
export function checkWorkersOptions(options: unknown): CheckedWorkers {
  if (typeof options !== 'object' || options === null) {
    throw badArguments(`startWorkers needs an options object, not ${describe(options)}`)
  }
  checkOptions(options as WorkersOptions, NAMES)
  const given: { readonly [Name in keyof WorkersOptions]?: unknown } = options
  checkSignal(given.signal)
  const size = checkInteger('size', given.size ?? 1, SIZE_MAX)
  const env = {
    ...checkEnv(given.env ?? {}),
    ...(given.dir !== undefined && { VIVARIUM_DIR: resolve(checkText('dir', given.dir)) }),
    ...((given.dir ?? given.size) !== undefined && { VIVARIUM_SIZE: String(size) }),
  }
  const cwd = given.cwd === undefined ? linkTo(given.exec) : resolve(checkText('cwd', given.cwd))
  const dotenv = given.dotenv === undefined ? undefined : checkText('dotenv', given.dotenv)
  const envFile = new EnvFile(cwd ?? resolve(), dotenv)
  const workers = Math.max(
    Math.min(availableParallelism(), DEFAULT_WORKERS_MAX),
    sizeIn({ ...process.env, ...envFile.read(), ...env }),
  )
  const limitOf = (name: 'hangTimeout' | 'stallTimeout', minMs: number): number | undefined =>
    given[name] === Infinity ? Infinity : optionalDuration(name, given[name], minMs)
  return {
    workers: checkInteger('workers', given.workers ?? workers, WORKERS_MAX),
    stopMs: optionalDuration('stopTimeout', given.stopTimeout, 0) ?? 10_000,
    drainMs: optionalDuration('drainTimeout', given.drainTimeout, 0),
    readyMs: optionalDuration('readyTimeout', given.readyTimeout, 1) ?? 60_000,
    hangMs: limitOf('hangTimeout', HANG_MS_MIN) ?? 30_000,
    stallMs: limitOf('stallTimeout', 0) ?? 5000,
    uptimeMsMin: optionalDuration('minUptime', given.minUptime, 0) ?? 3000,
    restartDelayMsMax: optionalDuration('maxRestartDelay', given.maxRestartDelay, 0) ?? 50,
    memoryBytesMax: checkMemory(given.maxMemory),
    signal: given.signal,
    envFile,
    program: {
      exec: checkExec(given.exec, cwd),
      isRelative:
        typeof given.exec === 'string' && !isAbsolute(given.exec) && !FILE_URL.test(given.exec),
      cwd,
      args: checkStrings('args', given.args ?? []),
      execArgv: checkStrings('execArgv', given.execArgv ?? withoutInlineCode(process.execArgv)),
      env,
      readEnvFile: () => envFile.readForProcess(),
    },
  }
}

export function optionalDuration(name: string, ms: unknown, minMs: number): number | undefined {
  if (ms === undefined) return undefined
  checkDuration(name, ms, minMs, TIMEOUT_MS_MAX)
  return Number(ms)
}

/**
 * Returns the link through which this process has entered its directory, if `exec` is behind it.
 */
function linkTo(exec: unknown): string | undefined {
  const link = namedWorkingDirectory()
  return link !== realPathOf('.') && isInside(link, checkExec(exec, link)) ? link : undefined
}

function checkMemory(bytes: unknown): number | undefined {
  if (bytes === undefined || (typeof bytes === 'number' && bytes >= MEMORY_BYTES_MIN)) return bytes
  throw badArguments(
    `option 'maxMemory' must be a number of bytes from ${MEMORY_BYTES_MIN} (16 MiB) on, not ${describe(bytes)}`,
  )
}

/** `open` refuses a malformed variable, and names it. */
function sizeIn(env: Program['env']): number {
  return Number(/^[\s'"]*([1-9]\d?)[\s'"]*$/.exec(env['VIVARIUM_SIZE'] ?? '')?.[1] ?? 1)
}

/**
 * Removes flags with inline code, such as `-e`. A worker would otherwise run that code instead of
 * its file.
 */
function withoutInlineCode(execArgv: readonly string[]): string[] {
  return execArgv.filter((word, at) => {
    const flag = word.startsWith('-') ? word.replace(/=.*/s, '') : execArgv[at - 1]
    return !/^(-e|-p|-pe|--eval|--print|--input-type)$/.test(flag ?? '')
  })
}

function checkExec(exec: unknown, cwd = ''): string {
  // A URL is recognized by its fields, because jsdom has its own class.
  if (typeof exec === 'object' && exec !== null && 'href' in exec) {
    const { href } = exec
    if (typeof href === 'string' && href.startsWith('file:')) return pathOfExecUrl(href)
  }
  const text = checkText('exec', exec)
  return FILE_URL.test(text) ? pathOfExecUrl(text) : resolve(cwd, text)
}

function pathOfExecUrl(url: string): string {
  try {
    return checkText('exec', fileURLToPath(url))
  } catch {
    throw badArguments(`option 'exec' must be a path or the URL of a file, not ${describe(url)}`)
  }
}

function checkText(name: string, value: unknown): string {
  if (typeof value === 'string' && value !== '' && !value.includes('\0')) return value
  throw badArguments(`option '${name}' must be a path, not ${describe(value)}`)
}

function checkStrings(name: string, value: unknown): string[] {
  const isList = Array.isArray(value) && value.every((word) => typeof word === 'string')
  if (isList) return [...value]
  throw badArguments(`option '${name}' must be a list of strings, not ${describe(value)}`)
}

function checkEnv(env: unknown): Readonly<Record<string, string | undefined>> {
  const isRecord = typeof env === 'object' && env !== null
  const fits = (value: unknown): boolean => value === undefined || typeof value === 'string'
  if (isRecord && Object.values(env).every(fits)) return { ...env }
  throw badArguments(`option 'env' must map names to strings, not ${describe(env)}`)
}
