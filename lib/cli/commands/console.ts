/** `vivarium console`: prints the address of the web console, with its token. */
import { readToken } from '../../app/tools/token-file.js'
import { Variables } from '../../open/variables.js'
import type { Flags } from '../command.js'
import { EXIT, Failure, usageFailure } from '../failure.js'
import type { ExitCode } from '../failure.js'
import type { Output } from '../output.js'
import { dataDirectoryOf } from '../target.js'

const URL_DEFAULT = 'http://127.0.0.1:9464/'

export function printConsole(
  flags: Flags,
  [address = URL_DEFAULT]: readonly string[],
  output: Output,
): ExitCode {
  if (!/^https?:\/\//i.test(address) || !URL.canParse(address))
    throw usageFailure(`${address}: expected the address of the console, such as ${URL_DEFAULT}`)
  const token = new Variables(process.env).token() ?? tokenIn(dataDirectoryOf(flags, output))
  const url = new URL(address)
  url.hash = new URLSearchParams({ token }).toString()
  output.result({ url: url.href, token }, () => `${url.href}\n`)
  return EXIT.ok
}

function tokenIn(dir: string): string {
  const token = readToken(dir)
  if (token !== undefined) return token
  throw new Failure(
    EXIT.refused,
    'NO_TOKEN',
    `${dir} has no token: no process has served a console from it, or the process was given its own token`,
  )
}
