/** Finds the data directory of a command that works only on a directory, as `open` finds it. */
import { resolve } from 'node:path'
import { warnIfUnexpanded } from '../app/api/unexpanded-path.js'
import { DEFAULT_DIR } from '../open/open-options.js'
import { Variables } from '../open/variables.js'
import { flagValue } from './command.js'
import type { Flags } from './command.js'
import { usageFailure } from './failure.js'
import type { Output } from './output.js'

/**
 * Returns `--dir`. Without that flag, returns the directory of `open`, and names it in a note.
 *
 * @throws Failure (usage) if `open` would be a client, so that `./data` is at most a leftover.
 */
export function dataDirectoryOf(flags: Flags, output: Output): string {
  const given = flagValue(flags, 'dir')
  if (given !== undefined) return given
  const variables = new Variables(process.env)
  if (variables.connect() !== undefined) {
    throw usageFailure(
      'VIVARIUM_CONNECT says that servers have the data, so this command needs --dir, on the machine of a server',
    )
  }
  const named = variables.dir()
  if (named !== undefined) warnIfUnexpanded(named)
  const dir = resolve(named ?? DEFAULT_DIR)
  output.note(`uses the directory ${dir} (${named === undefined ? 'the default' : 'VIVARIUM_DIR'})`)
  return dir
}
