/**
 * `vivarium reload` and `vivarium scale`: send a request to `vivarium start`, and show its answers.
 */
import { isAbsolute, resolve } from 'node:path'
import { realPathOf } from '../../cluster/release-links.js'
import { isSet } from '../command.js'
import type { Flags } from '../command.js'
import { EXIT, Failure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import type { ChangeRequest } from './control-messages.js'
import { directoryOf, durationOf, parseWorkerCount } from './flags.js'
import { withPrimaries } from './primaries.js'
import { describeResult } from './progress.js'

export function reload(flags: Flags, output: Output): Promise<ExitCode> {
  return askAll(
    { command: 'reload', force: isSet(flags, 'force'), folder: ownFolder() },
    flags,
    output,
  )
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
  const readyMs = durationOf(flags, 'ready-timeout', 1)
  return withPrimaries(flags, output, async (primaries) => {
    if (request.command === 'scale' && primaries.length > 1) {
      const message = `vivarium start runs ${primaries.length} times with the directory ${directoryOf(flags)}, and scale cannot choose one. Pass a --name that only one of them has: vivarium workers lists the names`
      throw new Failure(EXIT.refused, 'FAILED', message)
    }
    for (const primary of primaries) {
      const result = await primary.change({ ...request, drainMs, readyMs })
      if (result === undefined) continue
      output.result(result, () => `${describeResult(request, result)}\n`)
    }
    return EXIT.ok
  })
}

/** A shell that has entered a link stays in the old release when that link is switched. */
function ownFolder(): string {
  const named = process.env['PWD'] ?? ''
  return isAbsolute(named) && realPathOf(named) !== resolve(named) ? named : realPathOf('.')
}
