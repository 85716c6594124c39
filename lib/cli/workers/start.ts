/** `vivarium start`: calls `startWorkers` with the settings that suit most services. */
import { once } from 'node:events'
import { existsSync, lstatSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { startWorkers } from '../../cluster/index.js'
import type { OpenWorkersOptions, Workers } from '../../cluster/index.js'
import { sizeIn } from '../../cluster/options.js'
import { isInside, namedWorkingDirectory, realPathOf } from '../../cluster/release-links.js'
import { Variables } from '../../open/variables.js'
import { flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { parseDuration } from '../times.js'
import { serveControl } from './control-server.js'
import { directoryOf, parseMemory, parseWorkerCount } from './flags.js'
import { progressListener, workerCountText } from './progress.js'
import { stopSignal } from './stop-signal.js'

const UPTIME_MS_MIN = 3000
/**
 * Crashes in a row often come from bad jobs or requests, and a long backoff would close the port.
 */
const RESTART_DELAY_MS_MAX = 50
/** A directory admits 255 processes. That leaves room for an overlap, and for commands. */
const DEFAULT_WORKERS_MAX = 250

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
  let workers: Workers
  try {
    workers = await startWorkers({ ...optionsOf(flags), cwd, exec, args, signal })
  } catch (error) {
    if (signal.aborted) return EXIT.ok
    throw error
  }
  const dir = workers.directory ?? directoryOf(flags)
  const release = realPathOf(cwd)
  const warnings = (): string[] => dataInReleaseWarnings(cwd, release, dir)
  const note = (line: string): void => output.note(line)
  note(
    `started ${realPathOf(exec)} in ${workerCountText(workers.status().length)}, with the directory ${dir}`,
  )
  warnings().forEach(note)
  workers.on(
    'worker',
    progressListener(() => workers.status(), note),
  )
  await serveControl({ workers, exec, dir, warnings }, output, signal)
  if (!signal.aborted) await once(signal, 'abort')
  await workers.closeAtOnce()
  return EXIT.ok
}

/** As with `node`, the name may lack its extension. The path keeps its symbolic links. */
function programPathOf(cwd: string, file: string): string {
  const exec = isInside(cwd, resolve(cwd, file)) ? resolve(cwd, file) : resolve(file)
  if (file !== '' && ['', '.js', '.ts'].some((end) => existsSync(exec + end))) return exec
  throw usageFailure(`start: there is no program ${exec}`)
}

function optionsOf(flags: Flags): Omit<OpenWorkersOptions, 'exec'> {
  const read = (
    name: string,
    parse: (name: string, text: string) => number,
  ): number | undefined => {
    const text = flagValue(flags, name)
    return text === undefined ? undefined : parse(`--${name}`, text)
  }
  const durationOrZero = (name: string, text: string): number => parseDuration(name, text, 0)
  const cores = Math.min(availableParallelism(), DEFAULT_WORKERS_MAX)
  // Without the flag, the variable stays unset, because it would override the program's env file.
  // For clients, the directory has only the control socket.
  const setsDir = 'dir' in flags && new Variables(process.env).connect() === undefined
  return {
    workers: read('workers', parseWorkerCount) ?? Math.max(cores, sizeIn(process.env)),
    env: { VIVARIUM_SIGHUP: 'ignore', ...(setsDir && { VIVARIUM_DIR: directoryOf(flags) }) },
    overlap: true,
    minUptime: read('min-uptime', durationOrZero) ?? UPTIME_MS_MIN,
    maxRestartDelay: read('max-restart-delay', durationOrZero) ?? RESTART_DELAY_MS_MAX,
    maxMemory: read('max-memory', parseMemory),
    readyTimeout: read('ready-timeout', parseDuration),
    stopTimeout: read('stop-timeout', durationOrZero),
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
