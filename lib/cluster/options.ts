/** The options of `startWorkers`, and their checks. */
import { isAbsolute, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  badArguments,
  checkBoolean,
  checkDuration,
  checkInteger,
  checkOptions,
  checkSignal,
  describe,
} from '../app/api/arguments.js'
import type { OptionSet } from '../core/base/option-set.js'

/** The options of {@link startWorkers}. */
export interface WorkersOptions {
  /**
   * The number of worker processes, from 1 to 1024. The very first start of an ensemble needs
   * `size` processes in total.
   *
   * @default The value of `size`. Without `dir` and `size`, that of the variable `VIVARIUM_SIZE`,
   *   or else 1.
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
   * process follows it anew. The data directory stays the one that the first processes have opened.
   * `open()` finds it in later releases too, and a process that opens another one is killed.
   *
   * @default The working directory of this process, which does not follow a link.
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
   * The time in ms from SIGTERM to SIGKILL when a worker is stopped. A worker that has to be killed
   * causes a warning. Make it longer than the program's graceful shutdown, including the `timeout`
   * of `drain`.
   *
   * @default 10000
   */
  readonly stopTimeout?: number | undefined
  /**
   * The time in ms in which each new process of a `restart` must become ready. Otherwise `restart`
   * rejects with `WORKER_FAILED`. It does not limit the first start.
   *
   * @default 60000
   */
  readonly readyTimeout?: number | undefined
  /**
   * The time in ms for which a worker that a signal has suspended (SIGSTOP, Ctrl-Z) may leave the
   * others without a leader. It counts from when they notice, which takes about 3 s. The worker is
   * then killed and replaced, with a warning. A worker that is only blocked, or waits at a
   * breakpoint, is left alone. `Infinity` turns this off.
   *
   * @default 5000
   */
  readonly stallTimeout?: number | undefined
  /**
   * Starts each new process beside the one that it replaces, and stops the old one only when the
   * new one is ready and has run for `minUptime`. So even a single worker refuses no connection. If
   * the new process dies or does not become ready, `restart` rejects, and the old one goes on.
   *
   * Both processes have the same `NODE_APP_INSTANCE`, and both take requests and jobs meanwhile.
   * The new one must listen on as many ports as the old one, or call {@link ready}.
   *
   * @default false
   */
  readonly overlap?: boolean | undefined
  /**
   * The time in ms for which a new process must run after it has become ready, before `restart`
   * goes on. A version that crashes sooner is not deployed to further workers. If you set this
   * option, `startWorkers` also waits until each worker listens, calls {@link ready} or has run
   * this long.
   *
   * @default 500
   */
  readonly minUptime?: number | undefined
  /**
   * The longest delay in ms before a crashed worker is restarted. The backoff begins at 100 ms and
   * doubles with each crash in a row, up to this limit. Up to half of each delay is random.
   *
   * @default 30000
   */
  readonly maxRestartDelay?: number | undefined
  /**
   * The resident memory (RSS) in bytes above which a process is replaced gracefully, as by
   * `restart`, with a warning. It is checked every second, but no process is replaced in its first
   * ten seconds. The limit includes the replica's thread, and must be at least 16 MiB. By default
   * there is none.
   */
  readonly maxMemory?: number | undefined
  /**
   * Set this if jobs send requests to their own service. In `close`, a worker then keeps its ports
   * open while the workers that stop before it still run jobs. It takes no new job meanwhile, so a
   * request that awaits one is cut off.
   *
   * @default false
   */
  readonly keepPortsOpen?: boolean | undefined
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
  /** Returns the variables that an env file adds, for one new process. It may throw. */
  readonly readEnvFile?: (() => Program['env']) | undefined
  readonly cwd: string | undefined
  readonly stopMs: number
  readonly uptimeMsMin: number | undefined
  readonly restartDelayMsMax: number
  readonly memoryBytesMax: number | undefined
}

export interface CheckedWorkers {
  readonly workers: number
  readonly program: Program
  readonly readyMs: number
  readonly stallMs: number
  readonly overlaps: boolean
  readonly keepsPorts: boolean
  /** This and the next four are set only by the flags of `vivarium start`. */
  readonly waitsForReady: boolean
  readonly hasStrictPorts: boolean
  readonly needsSamePorts: boolean
  readonly drainMs: number
  readonly hangMs: number
  readonly signal: AbortSignal | undefined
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
  overlap: true,
  minUptime: true,
  maxRestartDelay: true,
  maxMemory: true,
  keepPortsOpen: true,
  signal: true,
}
export const WORKERS_MAX = 1024
/** A smaller limit is a number of megabytes or kilobytes by mistake. */
export const MEMORY_BYTES_MIN: number = 16 * 2 ** 20
const RESTART_DELAY_MS_MAX = 30_000
const FILE_URL = /^file:\/\//i
const SIZE_MAX = 99
const STOP_MS = 10_000
const READY_MS = 60_000
const STALL_MS = 5000
/** The longest delay of a timer. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1

/** @throws TypeError (`BAD_ARGUMENTS`) if an option is invalid. The message names the option. */
export function checkWorkersOptions(options: unknown): CheckedWorkers {
  if (typeof options !== 'object' || options === null) {
    throw badArguments(`startWorkers needs an options object, not ${describe(options)}`)
  }
  checkOptions(options as WorkersOptions, NAMES)
  const given: { readonly [Name in keyof WorkersOptions]?: unknown } = options
  const size = checkInteger('size', given.size ?? 1, SIZE_MAX)
  const env = checkEnv(given.env ?? {})
  const setsSize = (given.dir ?? given.size) !== undefined
  const stopMs = given.stopTimeout ?? STOP_MS
  checkDuration('stopTimeout', stopMs, 0, TIMEOUT_MS_MAX)
  const readyMs = given.readyTimeout ?? READY_MS
  checkDuration('readyTimeout', readyMs, 1, TIMEOUT_MS_MAX)
  const stallMs = given.stallTimeout ?? STALL_MS
  if (stallMs !== Infinity) checkDuration('stallTimeout', stallMs, 0, TIMEOUT_MS_MAX)
  const { overlap, minUptime, maxMemory, maxRestartDelay = RESTART_DELAY_MS_MAX } = given
  checkBoolean('overlap', overlap)
  checkBoolean('keepPortsOpen', given.keepPortsOpen)
  if (minUptime !== undefined) checkDuration('minUptime', minUptime, 0, TIMEOUT_MS_MAX)
  checkDuration('maxRestartDelay', maxRestartDelay, 0, TIMEOUT_MS_MAX)
  const cwd = given.cwd === undefined ? undefined : resolve(checkText('cwd', given.cwd))
  checkSignal(given.signal)
  return {
    workers: checkInteger(
      'workers',
      given.workers ?? (setsSize ? size : sizeIn({ ...process.env, ...env })),
      WORKERS_MAX,
    ),
    readyMs: Number(readyMs),
    stallMs: Number(stallMs),
    overlaps: overlap === true,
    keepsPorts: given.keepPortsOpen === true,
    waitsForReady: false,
    hasStrictPorts: false,
    needsSamePorts: false,
    drainMs: 0,
    hangMs: Infinity,
    signal: given.signal,
    program: {
      exec: checkExec(given.exec, cwd),
      isRelative:
        typeof given.exec === 'string' && !isAbsolute(given.exec) && !FILE_URL.test(given.exec),
      cwd,
      args: checkStrings('args', given.args ?? []),
      execArgv: checkStrings('execArgv', given.execArgv ?? withoutInlineCode(process.execArgv)),
      env: {
        ...env,
        ...(given.dir !== undefined && { VIVARIUM_DIR: resolve(checkText('dir', given.dir)) }),
        ...(setsSize && { VIVARIUM_SIZE: String(size) }),
      },
      stopMs: Number(stopMs),
      uptimeMsMin: minUptime === undefined ? undefined : Number(minUptime),
      restartDelayMsMax: Number(maxRestartDelay),
      memoryBytesMax: checkMemory(maxMemory),
    },
  }
}

function checkMemory(bytes: unknown): number | undefined {
  if (bytes === undefined || (typeof bytes === 'number' && bytes >= MEMORY_BYTES_MIN)) return bytes
  throw badArguments(
    `option 'maxMemory' must be a number of bytes from ${MEMORY_BYTES_MIN} (16 MiB) on, not ${describe(bytes)}`,
  )
}

/** `open` refuses a malformed variable, and names it. */
export function sizeIn(env: Program['env']): number {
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
