/** `vivarium start`: starts workers with the settings that suit most services. */
import { once } from 'node:events'
import { existsSync, lstatSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { isAbsolute, parse, relative, resolve } from 'node:path'
import { checkWorkersOptions, sizeIn } from '../../cluster/options.js'
import type { CheckedWorkers, OpenWorkersOptions } from '../../cluster/options.js'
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
  let workers: Workers
  try {
    workers = await Workers.start(settingsOf(flags, envFile, { cwd, exec: given, args, signal }))
  } catch (error) {
    if (signal.aborted) return EXIT.ok
    throw error
  }
  const dir = workers.directory ?? directoryOf(flags)
  const release = realPathOf(cwd)
  const warnings = (): string[] => [
    ...dataInReleaseWarnings(cwd, release, dir),
    ...envFile.warnings(),
  ]
  const note = (line: string): void => output.note(line)
  note(
    `started ${realPathOf(exec)} in ${workerCountText(workers.status().length)}, with the directory ${dir}`,
  )
  warnings().forEach(note)
  workers.on(
    'worker',
    progressListener(() => workers.status(), note),
  )
  workers.supervisor.onNotice(({ kind, text }) => {
    if (kind !== 'warning') note(text)
  })
  await serveControl({ workers, name, exec, dir, warnings }, output, signal)
  if (!signal.aborted) await once(signal, 'abort')
  await workers.closeAtOnce()
  return EXIT.ok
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
  const env = { ...process.env, ...envFile.read() }
  const checked = checkWorkersOptions({ ...optionsOf(flags, env), ...options })
  return {
    ...checked,
    program: { ...checked.program, readEnvFile: () => envFile.readForProcess() },
    waitsForReady: isSet(flags, 'wait-ready'),
    drainMs: durationOf(flags, 'drain-timeout', 0) ?? checked.drainMs,
    hangMs: durationOf(flags, 'hang-timeout', HANG_MS_MIN) ?? checked.hangMs,
  }
}

function optionsOf(flags: Flags, env: NodeJS.ProcessEnv): Omit<OpenWorkersOptions, 'exec'> {
  const read = (name: string, parseValue: typeof parseMemory): number | undefined => {
    const text = flagValue(flags, name)
    return text === undefined ? undefined : parseValue(`--${name}`, text)
  }
  const cores = Math.min(availableParallelism(), DEFAULT_WORKERS_MAX)
  // Without the flag, the variable stays unset, because it would override the program's env file.
  // For clients, the directory has only the control socket.
  const setsDir = 'dir' in flags && new Variables(env).connect() === undefined
  return {
    workers: read('workers', parseWorkerCount) ?? Math.max(cores, sizeIn(env)),
    env: { VIVARIUM_SIGHUP: 'ignore', ...(setsDir && { VIVARIUM_DIR: directoryOf(flags) }) },
    overlap: true,
    minUptime: durationOf(flags, 'min-uptime', 0) ?? UPTIME_MS_MIN,
    maxRestartDelay: durationOf(flags, 'max-restart-delay', 0) ?? RESTART_DELAY_MS_MAX,
    maxMemory: read('max-memory', parseMemory),
    readyTimeout: durationOf(flags, 'ready-timeout', 1),
    stopTimeout: durationOf(flags, 'stop-timeout', 0),
  }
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
