/**
 * Refuses a new data directory in a subfolder of a project that has one at the same relative path.
 * A script that is started in that subfolder would otherwise write to data that no service reads.
 */
import { existsSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { hasDatabase } from '../../shell/directory/directory-link.js'
import { UNREADABLE } from '../../shell/logging/ignored-errors.js'
import { badArguments } from '../api/arguments.js'
import { ignore } from '../api/ignored-errors.js'

/** @throws TypeError (`BAD_ARGUMENTS`) with both paths. */
export function checkNotBelowData(given: string): void {
  if (isAbsolute(given)) return
  const found = ancestorsOf(process.cwd()).find((folder) => isProjectWith(folder, given))
  if (found === undefined || (existsSync(given) && hasDatabase(given))) return
  throw badArguments(
    `the data directory ${resolve(given)} would be new, but the project in ${found} has its data in ${join(found, given)}. ` +
      `To use that data, start the program in ${found}. Otherwise set VIVARIUM_DIR to the absolute path that you mean. If the program passes a directory to open or join, change it there instead`,
  )
}

function ancestorsOf(folder: string): string[] {
  const parent = dirname(folder)
  return parent === folder ? [] : [parent, ...ancestorsOf(parent)]
}

function isProjectWith(folder: string, dir: string): boolean {
  try {
    return existsSync(join(folder, 'package.json')) && hasDatabase(join(folder, dir))
  } catch (error) {
    // Node's --permission may allow only the data directory.
    ignore(error, "look for the project's data", UNREADABLE)
    return false
  }
}
