/** `vivarium start`: runs `startWorkers` with the flags as its options, and a control socket. */
import { existsSync, readdirSync } from 'node:fs'
import { isAbsolute, parse, relative, resolve } from 'node:path'
import { Deferred } from '../../app/api/deferred.js'
import { handledElsewhere, ignore } from '../../app/api/ignored-errors.js'
import { checkWorkersOptions, HANG_MS_MIN } from '../../cluster/options.js'
import type { CheckedWorkers, OpenWorkersOptions } from '../../cluster/options.js'
import { isInside, namedWorkingDirectory, realPathOf } from '../../cluster/release-links.js'
import { Workers } from '../../cluster/workers.js'
import { Variables } from '../../open/variables.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { serveControl } from './control-server.js'
import { directoryOf, durationOf, limitOf, nameOf, parseMemory, parseWorkerCount } from './flags.js'
import { progressListener, workerCountText } from './progress.js'
import { stopSignal } from './stop-signal.js'

export async function start(
  flags: Flags,
  [file = '', ...args]: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const signal = stopSignal()
  // Ctrl-C also ends the reader of a pipe, such as `tee`. The workers must still be stopped.
  for (const stream of [process.stdout, process.stderr])
    stream.removeAllListeners('error').on('error', () => undefined)
  // Node's own listener prints plain text. It is missing under `--no-warnings`.
  if (flags['json'] === true && process.listenerCount('warning') > 0)
    process.removeAllListeners('warning').on('warning', ({ message }) => output.note(message))
  const cwd = namedWorkingDirectory(file)
  const exec = programPathOf(cwd, file)
  const name = nameOf(flags) ?? parse(exec).name
  const given = isAbsolute(file) ? exec : relative(cwd, exec) || '.'
  const settings = settingsOf(flags, { cwd, exec: given, args })
  const note = (line: string): void => output.note(line)
  const controlDirectoryOf = controlDirectories(flags, settings)
  if (signal.aborted) return EXIT.ok
  const { workers, started } = Workers.begin(settings)
  const dir = (): string | undefined => controlDirectoryOf(workers)
  const startEnded = Promise.allSettled([started])
  const serving = new Deferred<void>()
  const onServing = (): void => serving.resolve()
  const service = { workers, name, exec, dir, startEnded, readyMs: settings.readyMs, onServing }
  const failure = new AbortController()
  const served = serveControl(service, output, AbortSignal.any([signal, failure.signal]))
  // The result of the close is awaited below, also if it interrupts the start.
  signal.addEventListener('abort', () => void workers.close().catch(handledElsewhere))
  try {
    await started
    workers.on(
      'worker',
      progressListener(() => workers.status(), note),
    )
    workers.supervisor.onNotice(({ kind, text }) => {
      if (kind === 'note') note(text)
    })
    // A script may reload as soon as it has read this line.
    await Promise.race([serving.promise, served])
    if (!signal.aborted)
      note(
        `started ${realPathOf(exec)} in ${workerCountText(settings.workers)}, with the directory ${dir()}`,
      )
  } catch (error) {
    failure.abort()
    if (!signal.aborted) throw error
  } finally {
    await served
  }
  await workers.close()
  return EXIT.ok
}

/**
 * Returns a function that gives the directory of the control socket: the one that the workers have
 * opened. Until then, it is the one that they are expected to open. Such a guess must be in use
 * already, because a program may test whether its directory is new, or open another.
 */
function controlDirectories(
  flags: Flags,
  { envFile }: CheckedWorkers,
): (workers: Workers) => string | undefined {
  const fallback = realPathOf(directoryOf(flags))
  const inFile = 'dir' in flags ? undefined : new Variables(envFile.read()).dir()
  const expected = inFile === undefined ? fallback : realPathOf(resolve(inFile))
  let opened: string | undefined
  return ({ supervisor: { data, isStarting } }) => {
    const dirs = data.flatMap(({ place, isDirectory }) => (isDirectory ? place : []))
    opened = dirs.includes(expected) ? expected : (dirs[0] ?? opened)
    if (opened !== undefined || data.length > 0 || !isStarting) return opened ?? fallback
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

function settingsOf(flags: Flags, options: OpenWorkersOptions): CheckedWorkers {
  const read = (name: string, parseValue: typeof parseMemory): number | undefined => {
    const text = flagValue(flags, name)
    return text === undefined ? undefined : parseValue(`--${name}`, text)
  }
  const dotenv = flagValue(flags, 'dotenv')
  if (dotenv === '') throw usageFailure('--dotenv is empty: expected a file')
  const checked = checkWorkersOptions({
    ...options,
    dotenv,
    workers: read('workers', parseWorkerCount),
    minUptime: durationOf(flags, 'min-uptime', 0),
    maxRestartDelay: durationOf(flags, 'max-restart-delay', 0),
    maxMemory: read('max-memory', parseMemory),
    readyTimeout: durationOf(flags, 'ready-timeout', 1),
    stopTimeout: durationOf(flags, 'stop-timeout', 0),
    drainTimeout: durationOf(flags, 'drain-timeout', 0),
    hangTimeout: limitOf(flags, 'hang-timeout', HANG_MS_MIN),
    stallTimeout: limitOf(flags, 'stall-timeout', 0),
  } satisfies OpenWorkersOptions)
  const readEnvFile = (): Record<string, string> =>
    withDirectory(flags, checked.envFile.readForProcess())
  return { ...checked, program: { ...checked.program, readEnvFile } }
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
