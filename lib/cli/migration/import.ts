/**
 * `vivarium import`: creates and changes znodes, so that they match a file from `vivarium export`.
 * It has four phases, and only the last one writes: parse the file (export-format.ts), read what
 * exists (import-scan.ts), plan the steps (import-plan.ts), and send them (import-writes.ts).
 *
 * Versions and sequence counters cannot be set directly, so they are *raised* by repeated writes. A
 * *loss* is something in the file that cannot be preserved. Each loss is printed as a note. The
 * import then writes nothing, unless `--plain` accepts the losses.
 */
import { createReadStream } from 'node:fs'
import type { ServerSession } from '../connection/server-session.js'
import { parseInteger, isSet, flagValue } from '../command.js'
import type { Flags } from '../command.js'
import { withoutChroot } from '../connect-string.js'
import { EXIT, Failure, failureOf, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import { checkConflicts } from './import-conflicts.js'
import { DirectoryTarget } from './import-directory.js'
import { withQueueBatches } from './import-jobs.js'
import { planImport } from './import-plan.js'
import { scanTarget } from './import-scan.js'
import type { ImportZnode } from './import-scan.js'
import { ServerTarget, DRY_RUN_TARGET } from './import-target.js'
import type { ImportTarget } from './import-target.js'
import { withMissingTimers } from './import-timers.js'
import { writeSteps } from './import-writes.js'
import type { Report } from './import-writes.js'
import type { Step } from './import-znode.js'
import { Interruption } from '../interruption.js'
import type { Output } from '../output.js'
import { openRemote } from '../connection/remote.js'
import { timesMissingIn } from './store-times.js'
import { subtreeOf } from './subtree.js'
import { truncate, parseTree } from './export-format.js'
import type { WantedZnode } from './export-format.js'
import { openReader } from '../connection/open-reader.js'

const RAISE_MAX_DEFAULT = 10_000_000
/** If raising counters takes more writes than this, the user is told beforehand. */
const RAISES_WARNING_THRESHOLD = 100_000

export async function importTree(
  rawFlags: Flags,
  [path = '/', file = '-']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  const { flags, root, chroot } = subtreeOf(rawFlags, path)
  const raiseMax = parseInteger(
    '--raise-max',
    flagValue(flags, 'raise-max') ?? String(RAISE_MAX_DEFAULT),
  )
  const wanted = withMissingTimers(await readLines(file))
  const dir = flagValue(flags, 'dir')
  if (dir !== undefined) checkIdentities(wanted)
  const remote = dir === undefined ? await openRemote(flags) : undefined
  const reader = remote ?? (await openReader(flags, output))
  const target = targetOf(flags, remote?.client)
  const printer = new Printer(output, (planned) => withoutChroot(chroot, planned))
  try {
    const lose = (znode: ImportZnode, what: string): void => printer.lose(znode, what)
    const raisesExisting = isSet(flags, 'raise-existing')
    const context = { target, raiseMax, raisesExisting, lose }
    const isDryRun = isSet(flags, 'dry-run')
    if (!isDryRun) await reader.sync?.()
    const { lines, losses } = await withQueueBatches(reader, root, wanted)
    const scan = await scanTarget(reader, root, lines)
    await checkConflicts(reader, scan)
    const steps = await planImport(context, reader, scan)
    for (const znode of scan.all.values()) {
      const what = timesMissingIn(znode)
      if (what !== undefined) lose(znode, what)
    }
    for (const loss of losses) if (loss.isMissing) printer.lose(loss, loss.what)
    if (printer.losses > 0 && !isSet(flags, 'plain')) {
      const message =
        'the notes above name what cannot be kept, so nothing was written: add --plain to import without it'
      throw new Failure(EXIT.refused, 'INEXACT', message)
    }
    // No import can preserve the timestamps of znodes, so these losses are only named.
    for (const loss of losses) if (!loss.isMissing) printer.noteLoss(loss, loss.what)
    printer.announce(steps)
    if (isDryRun) for (const step of steps) printer.made(step)
    else if (steps.length > 0) await write(target, steps, printer)
    const made = isDryRun ? 'would be made' : 'made'
    output.note(`${wanted.length} znodes read, ${steps.length} changes ${made}`)
  } finally {
    await target.close()
    await reader.close()
  }
  return EXIT.ok
}

function targetOf(flags: Flags, client: ServerSession | undefined): ImportTarget {
  if (client === undefined) return new DirectoryTarget(flagValue(flags, 'dir') ?? '', flags)
  return isSet(flags, 'dry-run') ? DRY_RUN_TARGET : new ServerTarget(client)
}

async function readLines(file: string): Promise<readonly WantedZnode[]> {
  if (file === '-') return parseTree('standard input', process.stdin)
  try {
    return await parseTree(file, createReadStream(file))
  } catch (error) {
    if (error instanceof Failure) throw error
    throw new Failure(EXIT.usage, 'BAD_ARGUMENTS', `${file}: ${failureOf(error).message}`, error)
  }
}

/**
 * An ACL of the scheme `auth` means the identities of the writer. With `--dir` the user has no
 * identity, so such an ACL is refused.
 */
function checkIdentities(wanted: readonly WantedZnode[]): void {
  const found = wanted.find(({ acl }) => acl.some(({ scheme }) => scheme === 'auth'))
  if (found === undefined) return
  throw usageFailure(
    `${found.location}: an ACL with the scheme 'auth' needs --connect and VIVARIUM_AUTH`,
  )
}

async function write(
  target: ImportTarget,
  steps: readonly Step[],
  printer: Printer,
): Promise<void> {
  await target.open()
  const interruption = new Interruption()
  try {
    await writeSteps((request) => target.send(request), steps, printer, interruption.signal)
  } catch (error) {
    const { exitCode, code, message, cause } = failureOf(error)
    const state = `${printer.changes} changes were made, and are printed. To continue, import the file again with --raise-existing`
    throw new Failure(exitCode, code, `${message}. ${state}`, cause)
  } finally {
    interruption.stop()
  }
}

type Located = Pick<ImportZnode, 'path' | 'wanted'>

/** Prints changes as results, and everything else as notes. */
class Printer implements Report {
  changes: number = 0
  losses: number = 0
  readonly #output: Output
  readonly #shown: (path: string) => string

  constructor(output: Output, shown: (path: string) => string) {
    this.#output = output
    this.#shown = shown
  }

  lose(znode: Located, what: string): void {
    this.losses += 1
    this.noteLoss(znode, what)
  }

  noteLoss(znode: Located, what: string): void {
    this.#output.note(
      `${znode.wanted.location}: ${truncate(this.#pathOf(znode))} does not keep ${what}`,
    )
  }

  announce(steps: readonly Step[]): void {
    const temporaryAcls = steps.filter(({ usesTemporaryAcl }) => usesTemporaryAcl === true).length
    const raises = steps.reduce((sum, step) => sum + (step.raises ?? 0), 0)
    if (temporaryAcls > 0) {
      this.#output.note(
        `${temporaryAcls} znodes get their ACL last, which raises its version to at least 1. Until then this user may change them. If it has no identity, everybody may change those that everybody may read`,
      )
    }
    if (raises > RAISES_WARNING_THRESHOLD) {
      this.#output.note(
        `raising versions and sequence counters takes ${raises} writes (--raise-max 0 --plain leaves them out)`,
      )
    }
  }

  made({ action, znode }: Step): void {
    const path = this.#pathOf(znode)
    this.changes += 1
    this.#output.result({ action, path }, () => `${action} ${path}\n`)
  }

  unknown({ action, znode }: Step): void {
    this.#output.note(`this change may have been made: ${action} ${this.#pathOf(znode)}`)
  }

  temporaryAclLeft(znode: ImportZnode): void {
    this.#output.note(
      `${this.#pathOf(znode)} may still have a temporary ACL, which allows more than its line`,
    )
  }

  #pathOf({ path }: Located): string {
    return this.#shown(path)
  }
}
