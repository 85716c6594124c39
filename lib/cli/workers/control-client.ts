/**
 * `vivarium reload` and `vivarium scale`: send a request to `vivarium start`, and show its answers.
 */
import { dirname } from 'node:path'
import {
  isInside,
  namedWorkingDirectory,
  realPathOf,
  realPlaceOf,
} from '../../cluster/release-links.js'
import type { Flags } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import type { ChangeRequest } from './control-messages.js'
import { directoryOf, durationOf, parseWorkerCount } from './flags.js'
import { withPrimaries } from './primaries.js'
import { describeResult } from './progress.js'

export function reload(flags: Flags, output: Output): Promise<ExitCode> {
  return askAll({ command: 'reload' }, flags, output)
}

export function scale(
  flags: Flags,
  [count = '']: readonly string[],
  output: Output,
): Promise<ExitCode> {
  return askAll({ command: 'scale', workers: parseWorkerCount('scale', count) }, flags, output)
}

function askAll(request: ChangeRequest, flags: Flags, output: Output): Promise<ExitCode> {
  const drainMs = durationOf(flags, 'drain-timeout', 0)
  return withPrimaries(flags, output, async (primaries) => {
    if (request.command === 'scale' && primaries.length > 1) {
      const message = `vivarium start runs ${primaries.length} times with the directory ${directoryOf(flags)}, and scale cannot choose one. Pass a --name that only one of them has: vivarium workers lists the names`
      throw new Failure(EXIT.refused, 'FAILED', message)
    }
    for (const primary of primaries) {
      const result = await primary.change({ ...request, drainMs })
      if (result === undefined) continue
      if (request.command === 'reload')
        otherReleaseWarnings(result.program).forEach((text) => output.note(text))
      output.result(result, () => `${describeResult(request, result)}\n`)
    }
    return EXIT.ok
  })
}

/** A primary that was started without the link's name stays with its first release. */
function otherReleaseWarnings(program: string): string[] {
  let link = namedWorkingDirectory()
  // The command may run in a subfolder of the release.
  while (link !== dirname(link) && realPlaceOf(link) === realPathOf(link)) link = dirname(link)
  const release = realPathOf(link)
  if (link === release || isInside(release, program) || !isInside(dirname(release), program))
    return []
  return [
    `${link} leads to ${release}, but the service does not follow that link. To deploy that release, restart the service with a path to the program that leads through the link`,
  ]
}
