/**
 * `vivarium revive`: makes a running instance the only voter, after a majority of the voters is
 * permanently lost. *Instances* are identical processes that discover each other and choose their
 * voters by themselves. The work is done in app/tools/revive.ts.
 */
import { revive } from '../../app/tools/revive.js'
import type { Flags } from '../command.js'
import { confirmLostWrites } from '../confirm.js'
import { dataDirectoryOf } from '../target.js'
import { EXIT, Failure, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { DIRECTORY_TIMEOUT_MS, waitOptionsOf } from '../timeouts.js'
import { exists } from '../../shell/platform/presence.js'

export async function reviveInstance(flags: Flags, output: Output): Promise<ExitCode> {
  const dir = dataDirectoryOf(flags, output)
  if (!exists(dir))
    throw usageFailure(
      `revive needs the directory of a running instance, but ${dir} does not exist`,
    )
  const wait = waitOptionsOf(flags, DIRECTORY_TIMEOUT_MS)
  await confirmLostWrites({ flags, output }, `make the instance in ${dir} the only voter`)
  const { id, refusals } = await revive(dir, wait)
  if (id === undefined)
    throw new Failure(EXIT.refused, 'BAD_ARGUMENTS', `nothing was changed: ${refusals.join('; ')}`)
  output.result({ id }, () => {
    return `Replica ${id} is the only voter. The other instances follow it, and get their votes by themselves.\nWrites that no survivor had received are lost.\n`
  })
  return EXIT.ok
}
