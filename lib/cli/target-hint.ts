/**
 * After a command has found no server at the default address, shows how it reaches the data that
 * `open` would use.
 */
import { readdirSync } from 'node:fs'
import { resolve } from 'node:path'
import { ignore } from '../app/api/ignored-errors.js'
import { shellQuote } from '../core/base/shell-quote.js'
import { DEFAULT_DIR } from '../open/open-options.js'
import { Variables } from '../open/variables.js'
import { parseCommand } from './command.js'
import type { Command } from './command.js'

type Values = Readonly<Record<string, string | undefined>>

/** Returns `undefined` if `args` name a directory or a server. */
export function targetHint(
  command: Command,
  args: readonly string[],
  values: Values,
): string | undefined {
  const { flags, positionals } = parseCommand(command, args)
  if ('dir' in flags || 'connect' in flags) return undefined
  const target = targetOf(values)
  // `--auth` excludes `--dir`.
  if (target === undefined || (target.flag === '--dir' && 'auth' in flags))
    return '--connect names another server, and --dir the data directory of a service'
  const { flag, value, what } = target
  const addition = `${flag} ${shellQuote(value)}`
  const { name, runsProgram = false } = command
  const hasData = ['create', 'set'].includes(name)
    ? positionals.length > 1
    : positionals[1] === 'set'
  // Errors end up in logs, and these arguments may contain passwords.
  if ('auth' in flags || hasData || runsProgram)
    return `To use ${what}, repeat the command with ${addition} after vivarium ${name}`
  const program = values['npm_command'] === 'exec' ? 'npx vivarium' : 'vivarium'
  return `To use ${what}, run: ${[program, name, addition, ...args.map(shellQuote)].join(' ')}`
}

function targetOf(values: Values): Record<'flag' | 'value' | 'what', string> | undefined {
  const variables = new Variables(values)
  try {
    const servers = variables.connect()
    if (servers !== undefined)
      return { flag: '--connect', value: servers, what: 'the servers of VIVARIUM_CONNECT' }
    const dir = resolve(variables.dir() ?? DEFAULT_DIR)
    if (readdirSync(dir).some((name) => /^\d+\.db$/.test(name)))
      return { flag: '--dir', value: dir, what: 'the data directory' }
  } catch (error) {
    ignore(error, 'look for the data of open', 'ENOENT', 'ENOTDIR', 'EACCES', 'BAD_ARGUMENTS')
  }
  return undefined
}
