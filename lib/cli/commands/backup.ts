/**
 * `vivarium backup` writes the state of a directory's replicas to a file. `vivarium restore`
 * creates a new ensemble from such a file, or only verifies the file (`--check`). The work is done
 * in app/tools/backup.ts; this file parses the flags and prints the results.
 */
import type { CheckedBackup } from '../../app/tools/restore.js'
import { backup, checkBackup, restore } from '../../app/tools/backup.js'
import { Variables } from '../../open/variables.js'
import { afterTokenOf } from '../after-token.js'
import { parseInteger, isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { dataDirectoryOf } from '../target.js'
import { Interruption } from '../interruption.js'
import { EXIT, Failure, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { formatFields } from '../table.js'
import { timeText } from '../times.js'
import { DIRECTORY_TIMEOUT_MS, waitOptionsOf } from '../timeouts.js'
import { hexText } from '../znode-text.js'

const NO_SERVER =
  'there is no backup over --connect, because ZooKeeper’s protocol has no consistent snapshot: ' +
  'run vivarium backup --dir DIRECTORY FILE on the machine of a member (vivarium export can read a server)'

/**
 * The digest (the hash of the state after a backup's last txn) is printed with this many
 * hexadecimal digits.
 */
const DIGEST_DIGITS = 13

export async function writeBackup(
  flags: Flags,
  [file = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  if (flags['connect'] !== undefined) throw usageFailure(NO_SERVER)
  const dir = dataDirectoryOf(flags, output)
  const idText = flagValue(flags, 'id')
  const id = idText === undefined ? undefined : parseInteger('--id', idText)
  const wait = waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS)
  const since = performance.now()
  return unlessInterrupted(async (signal, progress) => {
    const onProgress = (bytes: number): void => progress.show(`${mebibytes(bytes)} written`)
    const made = await backup(dir, file, { id, signal, onProgress, ...wait })
    progress.end()
    if (made.zxid > made.decided) {
      output.note(`txns after ${hexText(made.decided)} may never have been decided`)
    }
    const seconds = Math.round(performance.now() - since) / 1000
    output.result({ ...made, seconds }, () => {
      return formatFields([
        ['file', made.path],
        ['bytes', made.bytes],
        ['zxid', hexText(made.zxid)],
        ['digest', digestText(made.digest)],
        ['read from', `replica ${made.id}${made.isStopped ? ', which does not run' : ''}`],
        ['seconds', seconds],
      ])
    })
  })
}

/**
 * Runs `work` with a signal that SIGINT or SIGTERM aborts. After an abort, `work` must clean up and
 * reject.
 */
async function unlessInterrupted(
  work: (signal: AbortSignal, progress: Progress) => Promise<void>,
): Promise<ExitCode> {
  const progress = new Progress()
  const interruption = new Interruption()
  const { signal } = interruption
  try {
    await work(signal, progress)
    return EXIT.ok
  } catch (error) {
    if (!signal.aborted) throw error
    throw new Failure(EXIT.refused, 'INTERRUPTED', 'interrupted: nothing was written', error)
  } finally {
    progress.end()
    interruption.stop()
  }
}

export async function restoreBackup(
  flags: Flags,
  [file = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const isCheck = isSet(flags, 'check')
  if (isCheck && 'dir' in flags) throw usageFailure('--check cannot be used with --dir')
  // A check accepts the flags of the restore that it prepares, and refuses the same mistakes.
  const voterIds = votersIn(flags)
  if (isCheck && 'after-token' in flags) afterTokenOf(flags)
  const target = isCheck
    ? undefined
    : { dir: namedDirectoryOf(flags, output), afterToken: afterTokenOf(flags) }
  return unlessInterrupted(async (signal, progress) => {
    const onProgress = (read: number, size: number): void => {
      progress.show(read < size ? `${mebibytes(read)} of ${mebibytes(size)} read` : 'writing')
    }
    if (target === undefined) {
      const checked = await checkBackup(file, { signal, onProgress })
      progress.end()
      return output.result(checked, () => formatFields(fieldsOf(checked)))
    }
    const { dir, afterToken } = target
    const restored = await restore(file, dir, { voterIds, afterToken, signal, onProgress })
    progress.end()
    output.result({ ...restored, dir }, () => {
      const { clusterId, tokensAbove } = restored
      const voters = restored.voterIds.join(', ')
      return formatFields([
        ...fieldsOf(restored),
        ['new cluster', clusterId],
        ['voters', voters],
        ['tokens above', tokensAbove],
      ])
    })
  })
}

/** A restore has no default directory, because no service might ever open that one. */
function namedDirectoryOf(flags: Flags, output: Output): string {
  const named = flagValue(flags, 'dir') ?? new Variables(process.env).dir()
  if (named !== undefined) return dataDirectoryOf(flags, output)
  throw usageFailure('restore needs --dir or VIVARIUM_DIR: the data directory of the new ensemble')
}

/**
 * Returns the voter ids from `--voters` or `--size`. `undefined` means: keep the voters that the
 * backup lists.
 */
function votersIn(flags: Flags): readonly number[] | undefined {
  const [size, voters] = [flagValue(flags, 'size'), flagValue(flags, 'voters')]
  if (size !== undefined && voters !== undefined)
    throw usageFailure('--size cannot be used with --voters')
  if (voters !== undefined) {
    return voters
      .split(',')
      .map((id) => parseInteger('--voters', id.trim()))
      .sort((a, b) => a - b)
  }
  if (size === undefined) return undefined
  return Array.from({ length: parseInteger('--size', size) }, (_, index) => index + 1)
}

function fieldsOf(backup: CheckedBackup): (readonly [string, string | number])[] {
  const { path, bytes, origin, znodes, ephemerals, sessions, zxid, digest } = backup
  return [
    ['file', path],
    ['bytes', bytes],
    ['taken', timeText(origin.time)],
    ['of cluster', origin.clusterId],
    ['znodes', znodes],
    ['ephemerals', ephemerals],
    ['sessions', sessions],
    ['zxid', hexText(zxid)],
    ['digest', digestText(digest)],
  ]
}

function digestText(digest: number): string {
  return digest.toString(16).padStart(DIGEST_DIGITS, '0')
}

/** The minimum time between two updates of the progress line. */
const PROGRESS_INTERVAL_MS = 200
const MIB = 1024 * 1024

/**
 * Shows the progress of long work on a terminal: one line on standard error, which is replaced
 * again and again and removed at the end.
 */
class Progress {
  readonly #isShown: boolean
  #shownAt = 0
  #width = 0

  constructor() {
    this.#isShown = process.stderr.isTTY
  }

  show(text: string): void {
    if (!this.#isShown || performance.now() - this.#shownAt < PROGRESS_INTERVAL_MS) return
    this.#shownAt = performance.now()
    process.stderr.write(`\r${text.padEnd(this.#width)}`)
    this.#width = text.length
  }

  end(): void {
    if (this.#width > 0) process.stderr.write(`\r${' '.repeat(this.#width)}\r`)
    this.#width = 0
  }
}

function mebibytes(bytes: number): string {
  return `${(bytes / MIB).toFixed(1)} MiB`
}
