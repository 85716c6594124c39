/** `vivarium start`: starts workers with the settings that suit most services. */
import { existsSync, lstatSync, readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { isAbsolute, parse, relative, resolve } from 'node:path'
import { ignore } from '../../app/api/ignored-errors.js'
import { checkWorkersOptions, sizeIn } from '../../cluster/options.js'
import type { CheckedWorkers, OpenWorkersOptions, Program } from '../../cluster/options.js'
import { isInside, namedWorkingDirectory, realPathOf } from '../../cluster/release-links.js'
import { Workers } from '../../cluster/workers.js'
import { Variables } from '../../open/variables.js'
import { flagValue, isSet } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { serveControl } from './control-server.js'
import { EnvFile } from './env-file.js'
import { directoryOf, durationOf, nameOf, parseMemory, parseWorkerCount } from './flags.js'
import { progressListener, workerCountText } from './progress.js'
import { stopSignal } from './stop-signal.js'

const UPTIME_MS_MIN = 3000
/**
 * Crashes in a row often come from bad jobs or requests, and a long backoff would close the port.
 */
const RESTART_DELAY_MS_MAX = 50
/** A directory admits 255 processes. That leaves room for an overlap, and for commands. */
const DEFAULT_WORKERS_MAX = 250
/** A shorter time is a number of seconds by mistake, and would kill healthy workers. */
const HANG_MS_MIN = 1000

export async function start(
  flags: Flags,
  [file = '', ...args]: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const signal = stopSignal()
  // Ctrl-C also ends the reader of a pipe, such as `tee`. The workers must still be stopped.
  process.stderr.on('error', () => undefined)
  // Node's own listener prints plain text. It is missing under `--no-warnings`.
  if (flags['json'] === true && process.listenerCount('warning') > 0)
    process.removeAllListeners('warning').on('warning', ({ message }) => output.note(message))
  const cwd = namedWorkingDirectory(file)
  const exec = programPathOf(cwd, file)
  const name = nameOf(flags) ?? parse(exec).name
  const envFile = new EnvFile(cwd, flagValue(flags, 'dotenv'))
  const given = isAbsolute(file) ? exec : relative(cwd, exec) || '.'
  const settings = settingsOf(flags, envFile, { cwd, exec: given, args, signal })
  const note = (line: string): void => output.note(line)
  // These may explain why the start fails.
  envFile.warnings().forEach(note)
  if (signal.aborted) return EXIT.ok
  const controlDirectoryOf = controlDirectories(flags, envFile)
  const release = realPathOf(cwd)
  const { workers, started } = Workers.begin(settings)
  const dir = (): string | undefined => controlDirectoryOf(workers)
  const warnings = (): string[] => [
    ...dataInReleaseWarnings(cwd, release, dir() ?? ''),
    ...envFile.warnings(),
    ...ignoredSettingWarnings(workers, settings, flags),
  ]
  const startEnded = Promise.allSettled([started])
  const service = { workers, name, exec, dir, warnings, startEnded, readyMs: settings.readyMs }
  const failure = new AbortController()
  const served = serveControl(service, output, AbortSignal.any([signal, failure.signal]))
  try {
    await started
  } catch (error) {
    failure.abort()
    await served
    if (signal.aborted) return EXIT.ok
    throw error
  }
  note(
    `started ${realPathOf(exec)} in ${workerCountText(workers.status().length)}, with the directory ${dir()}`,
  )
  dataInReleaseWarnings(cwd, release, dir() ?? '').forEach(note)
  workers.on(
    'worker',
    progressListener(() => workers.status(), note),
  )
  workers.supervisor.onNotice(({ kind, text }) => {
    if (kind !== 'warning') note(text)
  })
  await served
  await workers.closeAtOnce()
  return EXIT.ok
}

/**
 * Returns a function that gives the directory of the control socket. During the start, that is the
 * one that a worker has opened, or else the one that it is expected to open. Such a guess must
 * be in use already, because a program may test whether its directory is new, or open another.
 */
function controlDirectories(
  flags: Flags,
  envFile: EnvFile,
): (workers: Workers) => string | undefined {
  const fallback = realPathOf(directoryOf(flags))
  const inFile = 'dir' in flags ? undefined : new Variables(envFile.read()).dir()
  const expected = inFile === undefined ? fallback : realPathOf(resolve(inFile))
  let opened: string | undefined
  return ({ pinned, supervisor }) => {
    if (pinned !== undefined) return pinned.shared ?? fallback
    opened ??= supervisor.reports.find(({ directories }) => directories)?.directories?.[0]
    if (opened !== undefined) return opened
    if (supervisor.reports.some(({ inSync }) => inSync)) return fallback
    return isInUse(expected) ? expected : undefined
  }
}

/** True if the directory has the files of a service, or the socket of another `vivarium start`. */
function isInUse(dir: string): boolean {
  try {
    return readdirSync(dir).some((name) => /^(ensemble\.json|\d+\.db|start\d+\.ctl)$/.test(name))
  } catch (error) {
    ignore(error, 'list the expected directory', 'ENOENT', 'ENOTDIR', 'EACCES')
    return false
  }
}

/** As with `node`, the name may lack its extension. The path keeps its symbolic links. */
function programPathOf(cwd: string, file: string): string {
  const exec = isInside(cwd, resolve(cwd, file)) ? resolve(cwd, file) : resolve(file)
  if (file !== '' && ['', '.js', '.ts'].some((end) => existsSync(exec + end))) return exec
  const advice = /^(npm|npx|pnpm|yarn)$/.test(file)
    ? `. Workers cannot share a port through ${file}: name the file that its script runs`
    : ''
  throw usageFailure(`start: there is no program ${exec}${advice}`)
}

function settingsOf(flags: Flags, envFile: EnvFile, options: OpenWorkersOptions): CheckedWorkers {
  const env = { ...process.env, ...withDirectory(flags, envFile.read()) }
  const checked = checkWorkersOptions({ ...optionsOf(flags, env), ...options })
  return {
    ...checked,
    program: {
      ...checked.program,
      readEnvFile: () => withDirectory(flags, envFile.readForProcess()),
    },
    waitsForReady: isSet(flags, 'wait-ready'),
    hasStrictPorts: isSet(flags, 'strict-ports') || isSet(flags, 'same-ports'),
    needsSamePorts: isSet(flags, 'same-ports'),
    drainMs: durationOf(flags, 'drain-timeout', 0) ?? checked.drainMs,
    hangMs: durationOf(flags, 'hang-timeout', HANG_MS_MIN) ?? checked.hangMs,
  }
}

function optionsOf(flags: Flags, env: NodeJS.ProcessEnv): Omit<OpenWorkersOptions, 'exec'> {
  const read = (name: string, parseValue: typeof parseMemory): number | undefined => {
    const text = flagValue(flags, name)
    return text === undefined ? undefined : parseValue(`--${name}`, text)
  }
  return {
    workers: read('workers', parseWorkerCount) ?? defaultWorkerCount(env),
    env: { VIVARIUM_SIGHUP: 'ignore' },
    overlap: true,
    minUptime: durationOf(flags, 'min-uptime', 0) ?? UPTIME_MS_MIN,
    maxRestartDelay: durationOf(flags, 'max-restart-delay', 0) ?? RESTART_DELAY_MS_MAX,
    maxMemory: read('max-memory', parseMemory),
    readyTimeout: durationOf(flags, 'ready-timeout', 1),
    stopTimeout: durationOf(flags, 'stop-timeout', 0),
  }
}

function defaultWorkerCount(env: NodeJS.ProcessEnv): number {
  return Math.max(Math.min(availableParallelism(), DEFAULT_WORKERS_MAX), sizeIn(env))
}

/**
 * Adds `--dir` to the variables of the env file. Without the flag, the variable stays unset,
 * because it would override the program's own env file. For clients, the directory has only the
 * control socket.
 */
function withDirectory(flags: Flags, fromFile: Record<string, string>): Record<string, string> {
  const isClient = new Variables({ ...process.env, ...fromFile }).connect() !== undefined
  return 'dir' in flags && !isClient ? { ...fromFile, VIVARIUM_DIR: directoryOf(flags) } : fromFile
}

/** Names the settings that a reload ignores, and the next start would use. */
function ignoredSettingWarnings(
  { pinned }: Workers,
  settings: CheckedWorkers,
  flags: Flags,
): string[] {
  let fromFile: Program['env'] | undefined
  try {
    fromFile = settings.program.readEnvFile?.()
  } catch (error) {
    // The reload fails with that error.
    ignore(error, 'read the env file')
    return []
  }
  // The next start resolves a relative `--dir` in the new release.
  const flag = flagValue(flags, 'dir')
  const override = pinned?.overrideFor({ ...fromFile, ...(flag && { VIVARIUM_DIR: flag }) })
  const count =
    'workers' in flags ? settings.workers : defaultWorkerCount({ ...process.env, ...fromFile })
  return [
    override &&
      `the workers keep the directory ${override.pinned}, but at the next start of the service, ${flag ? '--dir' : 'VIVARIUM_DIR or its default'} leads to ${override.ignored}, and not to their data. Correct that, or stop the service and move the directory`,
    count !== settings.workers &&
      `a reload keeps the number of workers, but with the present VIVARIUM_SIZE, the next start of the service has ${count}`,
  ].flatMap((text) => text || [])
}

/**
 * @param release The real path of `cwd` at the start. A link further up counts once it has changed.
 */
function dataInReleaseWarnings(cwd: string, release: string, dir: string): string[] {
  const isLink = lstatSync(cwd, { throwIfNoEntry: false })?.isSymbolicLink() === true
  if (!isInside(release, dir) || (!isLink && realPathOf(cwd) === release)) return []
  return [
    `the data directory ${dir} is behind a symbolic link in ${cwd}. If deployments switch that link, a command in a later release will not find it: stop the service, move the directory out of the release, and pass it as --dir`,
  ]
}
