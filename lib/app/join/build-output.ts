/**
 * Refuses a new data directory that the working directory puts into the output of a build, which
 * the next build deletes. One that has data opens with a warning. Only the place counts, and not
 * how the process got there: Next.js changes its directory itself, but a service manager may also
 * start it there.
 */
import { existsSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, sep } from 'node:path'
import { hasDatabase } from '../../shell/directory/directory-link.js'
import { badArguments } from '../api/arguments.js'
import { ignore } from '../api/ignored-errors.js'
import { warnOnce } from '../api/warning.js'

/** The folders of Next.js, Nuxt and Medusa. */
const RESERVED_NAMES: readonly string[] = ['.next', '.output', '.medusa']
/** These names have other uses too, so they count only beside a package.json. */
const COMMON_NAMES: readonly string[] = ['dist', 'build']
/** Next.js writes this file into its output, whose name can be configured. */
const NEXT_MANIFEST = 'required-server-files.json'

/** @param real The real path of the directory `given`. */
export function checkOutsideBuildOutput(given: string, real: string): void {
  if (isAbsolute(given)) return
  for (let folder = process.cwd(); folder !== dirname(folder); folder = dirname(folder)) {
    // If the body ended with `return`, Turbopack would drop the import for the loop's update.
    if (real.startsWith(folder + sep) && isBuildOutput(folder))
      return reportBuildOutput(real, folder)
  }
}

function reportBuildOutput(real: string, folder: string): void {
  if (!hasDatabase(real)) {
    throw badArguments(
      `the new data directory ${real} is inside the build output ${folder}, which the next build may delete. Set VIVARIUM_DIR to an absolute path outside the output. If the program passes a directory to open or join, change it there instead`,
    )
  }
  warnOnce(
    `the data directory ${real} is inside the build output ${folder}, so the next build may delete all data. Before that build, stop all processes that use the directory, move it to a new path outside the output, and set VIVARIUM_DIR to that absolute path. If the program passes a directory to open or join, change it there instead`,
  )
}

function isBuildOutput(folder: string): boolean {
  const name = basename(folder)
  if (RESERVED_NAMES.includes(name)) return true
  try {
    if (existsSync(join(folder, NEXT_MANIFEST))) return true
    return COMMON_NAMES.includes(name) && existsSync(join(folder, '../package.json'))
  } catch (error) {
    // Node's --permission may allow only the data directory.
    ignore(error, 'look for the files of a build', 'ERR_ACCESS_DENIED')
    return false
  }
}
