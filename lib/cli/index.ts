#!/usr/bin/env node
/**
 * The entry point of the command `vivarium`. It finds and runs a command, and converts a thrown
 * error to an exit code.
 */
import { readFileSync } from 'node:fs'
import { warnIfUnexpanded } from '../app/api/unexpanded-path.js'
import { commandHelp, filePathsOf, generalHelp, parseCommand } from './command.js'
import { COMMANDS } from './command-table.js'
import { EXIT, failureOf, usageFailure } from './failure.js'
import type { ExitCode } from './failure.js'
import { Output } from './output.js'

async function main(args: readonly string[]): Promise<number> {
  const [name, ...rest] = args
  if (name === undefined) {
    process.stderr.write(generalHelp(COMMANDS))
    return EXIT.usage
  }
  if (name === '--help' || name === '-h' || name === 'help') return help(rest[0])
  if (name === '--version' || name === '-V' || name === 'version') return version()
  const command = COMMANDS.find((each) => each.name === name)
  if (command === undefined) throw usageFailure(`there is no command '${name}' (try --help)`)
  const { flags, positionals } = parseCommand(command, rest)
  if (flags['help'] === true) return help(name)
  for (const path of filePathsOf(command, { flags, positionals })) warnIfUnexpanded(path)
  const output = new Output(flags['json'] === true)
  if (!('connect' in command.options)) return command.run(flags, positionals, output)
  const { withTarget } = await import('./target.js')
  return command.run(withTarget(flags, output), positionals, output)
}

function help(name: string | undefined): ExitCode {
  const command = COMMANDS.find((each) => each.name === name)
  if (name !== undefined && command === undefined) {
    throw usageFailure(`there is no command '${name}' (try --help)`)
  }
  process.stdout.write(command === undefined ? generalHelp(COMMANDS) : commandHelp(command))
  return EXIT.ok
}

/**
 * Prints the version from the package.json of this package, which is three folders above
 * dist/lib/cli.
 */
function version(): ExitCode {
  const text = readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')
  const found = JSON.parse(text) as { readonly version: string }
  process.stdout.write(`${found.version}\n`)
  return EXIT.ok
}

const args = process.argv.slice(2)

/** Prints the error, and returns its exit code. */
function report(error: unknown): number {
  const failure = failureOf(error)
  const options = args.includes('--') ? args.slice(0, args.indexOf('--')) : args
  new Output(options.includes('--json')).failure(failure)
  return failure.exitCode
}

// EPIPE is expected: in `vivarium ls | head`, the reader closes the pipe early.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') report(error)
  process.exit(error.code === 'EPIPE' ? EXIT.ok : EXIT.refused)
})

try {
  process.exitCode = await main(args)
} catch (error) {
  process.exitCode = report(error)
}
