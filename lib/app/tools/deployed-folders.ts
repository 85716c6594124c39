/**
 * Refuses a new data directory in a folder that the next deployment replaces: a release folder, or
 * the output of a build. One that has data opens with a warning. Only the place counts, and not how
 * the process got there: Next.js changes its directory itself, and a service manager resolves
 * links.
 */
import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { hasDatabase } from '../../shell/directory/directory-link.js'
import { badArguments } from '../api/arguments.js'
import { ignore } from '../api/ignored-errors.js'
import { warnOnce } from '../api/warning.js'
import { supervision } from '../session/lifecycle/supervision.js'

/** The folders of Next.js, Nuxt and Medusa. */
const RESERVED_NAMES: readonly string[] = ['.next', '.output', '.medusa']
/** These names have other uses too, so they count only beside a package.json. */
const COMMON_NAMES: readonly string[] = ['dist', 'build']
/** Next.js writes this file into its output, whose name can be configured. */
const NEXT_MANIFEST = 'required-server-files.json'
const OPTION_ADVICE = 'If the program passes a directory to open or join, change it there instead'

/** @param dir The data directory, which need not exist yet. */
export function checkOutsideDeployment(dir: string): void {
  const real = futureRealPathOf(resolve(dir))
  for (let folder = dirname(real); folder !== dirname(folder); folder = dirname(folder)) {
    // If the body ended with `return`, Turbopack would drop the import for the loop's update.
    if (folder === supervision()?.release || currentLinkOf(folder) !== undefined)
      return report(real, `the release folder ${folder}`, 'deployment', 'releases')
    if (isBuildOutput(folder)) return report(real, `the build output ${folder}`, 'build', 'output')
  }
}

/** Returns the link `current` for a folder `releases/NAME`, the layout of most deployment tools. */
export function currentLinkOf(folder: string): string | undefined {
  const link = join(folder, '../../current')
  return basename(dirname(folder)) === 'releases' && exists(link) ? link : undefined
}

function futureRealPathOf(path: string): string {
  if (exists(path)) return realpathSync(path)
  const parent = dirname(path)
  return parent === path ? path : join(futureRealPathOf(parent), basename(path))
}

function report(real: string, folder: string, event: string, place: string): void {
  if (!exists(real) || !hasDatabase(real)) {
    throw badArguments(
      `the new data directory ${real} is inside ${folder}, which the next ${event} may delete. Set VIVARIUM_DIR to an absolute path outside the ${place}. ${OPTION_ADVICE}`,
    )
  }
  warnOnce(
    `the data directory ${real} is inside ${folder}, so the next ${event} may delete all data. Before that ${event}, stop all processes that use the directory, move it to a new path outside the ${place}, and set VIVARIUM_DIR to that absolute path. ${OPTION_ADVICE}`,
  )
}

function isBuildOutput(folder: string): boolean {
  const name = basename(folder)
  if (RESERVED_NAMES.includes(name) || exists(join(folder, NEXT_MANIFEST))) return true
  return COMMON_NAMES.includes(name) && exists(join(folder, '../package.json'))
}

function exists(path: string): boolean {
  try {
    return existsSync(path)
  } catch (error) {
    // Node's --permission may allow only the data directory.
    ignore(error, 'look for the files of a deployment', 'ERR_ACCESS_DENIED')
    return false
  }
}
