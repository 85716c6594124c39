/**
 * Defines how a command of `vivarium` is declared, parses its arguments, and formats its help. The
 * help and the parser (`node:util`) use the same table, so they always have the same options.
 */
import { parseArgs } from 'node:util'
import type { ParseArgsConfig } from 'node:util'
import { failureOf, usageFailure } from './failure.js'
import type { Output } from './output.js'
import { formatFields } from './table.js'

interface OptionSpec {
  readonly short?: string
  /** The placeholder for the value in the help. An option without a placeholder is a boolean. */
  readonly value?: string
  /** The option may be given several times. */
  readonly isList?: boolean
  readonly help: string
}

export type OptionTable = Readonly<Record<string, OptionSpec>>

/**
 * The parsed command-line flags by name: `true` for a boolean flag, and one or several strings for
 * a flag with a value.
 */
export type Flags = Readonly<Record<string, string | boolean | readonly string[] | undefined>>

export interface Command {
  readonly name: string
  /** The arguments after the command's name, as the help shows them. */
  readonly usage: string
  /** One line that says what the command does. */
  readonly summary: string
  /** More lines for the help of this command. */
  readonly details?: string
  readonly options: OptionTable
  /** The minimum and maximum number of positional arguments. */
  readonly positionals: readonly [number, number]
  /**
   * True if the positional arguments after the first are a program to run, or its arguments. `--`
   * must precede them, so that the program's own flags are not parsed.
   */
  readonly runsProgram?: boolean
  /** Loads the command's module and runs the command. Resolves with the exit code, or throws. */
  run(flags: Flags, positionals: readonly string[], output: Output): Promise<number>
}

export const JSON_OPTION: OptionTable = {
  json: { help: 'one JSON value per line instead of text' },
}

export const YES_OPTION: OptionTable = {
  yes: { short: 'y', help: 'do not ask for confirmation' },
}

export const SECRET_OPTION: OptionTable = {
  'secret-file': { value: 'FILE', help: 'with --dir: the secret of the members (VIVARIUM_SECRET)' },
  'accept-secret-file': { value: 'FILE', help: 'their second secret, while they change it' },
}

const HELP_OPTION: OptionTable = { help: { short: 'h', help: 'this help' } }

export interface ParsedArgs {
  readonly flags: Flags
  readonly positionals: readonly string[]
}

/** @throws Failure (usage) for an invalid option or a wrong number of arguments. */
export function parseCommand(command: Command, args: readonly string[]): ParsedArgs {
  const table = allOptions(command)
  const options: NonNullable<ParseArgsConfig['options']> = {}
  for (const [name, { short, value, isList = false }] of Object.entries(table)) {
    const type = value === undefined ? 'boolean' : 'string'
    options[name] = { type, multiple: isList, ...(short === undefined ? {} : { short }) }
  }
  try {
    const parsed = parseArgs({ args: [...args], options, allowPositionals: true, strict: true })
    const flags: Flags = { ...(parsed.values as Flags) }
    if (command.runsProgram === true) checkProgram(command, args, parsed.positionals, flags)
    if (flags['help'] !== true) checkPositionalCount(command, parsed.positionals)
    return { flags, positionals: parsed.positionals }
  } catch (error) {
    const hint = `try vivarium ${command.name} --help`
    throw usageFailure(`${command.name}: ${failureOf(error).message} (${hint})`)
  }
}

function checkProgram(
  { usage }: Command,
  args: readonly string[],
  positionals: readonly string[],
  flags: Flags,
): void {
  const after = args.includes('--') ? args.length - args.indexOf('--') - 1 : 0
  if (positionals.length === after + 1 || (flags['help'] === true && positionals.length === 0))
    return
  throw usageFailure(
    usage.includes('COMMAND')
      ? 'expected one path, then --, then the command'
      : `expected ${usage}`,
  )
}

function checkPositionalCount(
  { positionals: [least, most], usage }: Command,
  found: readonly string[],
): void {
  if (found.length >= least && found.length <= most) return
  const what = found.length < least ? 'too few' : 'too many'
  throw usageFailure(`${what} arguments, expected ${usage}`)
}

/**
 * Returns the arguments that may name a file or a directory. They are recognized by their
 * placeholders in the help.
 */
export function filePathsOf(
  { options, usage }: Command,
  { flags, positionals }: ParsedArgs,
): string[] {
  const ofOptions = Object.entries(options).flatMap(([name, { value }]) =>
    value === 'DIR' || value === 'FILE' ? (flagValue(flags, name) ?? []) : [],
  )
  const ofPositionals = /FILE|zoo\.cfg/.test(usage)
    ? positionals.slice(usage.includes('PATH') ? 1 : 0)
    : []
  return [...ofOptions, ...ofPositionals]
}

/** Returns the value of a flag; `undefined` if it was not given. */
export function flagValue(flags: Flags, name: string): string | undefined {
  const value = flags[name]
  return typeof value === 'string' ? value : undefined
}

/** Returns all values of a flag that may be given several times. */
export function flagValues(flags: Flags, name: string): readonly string[] {
  const value = flags[name]
  return Array.isArray(value) ? (value as readonly string[]) : []
}

export function isSet(flags: Flags, name: string): boolean {
  return flags[name] === true
}

/** Returns the options of the command and those that all commands have. */
function allOptions(command: Command): OptionTable {
  return { ...command.options, ...HELP_OPTION }
}

export function generalHelp(commands: readonly Command[]): string {
  const list = formatFields(commands.map(({ name, summary }) => [name, summary]))
  return `vivarium: ZooKeeper as an embeddable library, and as a command

Usage: vivarium <command> [options]

${indented(list)}
  vivarium <command> --help   more about one command
  vivarium --version          the version of the package

Exit codes: 0 done; 1 refused (the code is printed); 2 wrong usage; 3 no server answers.
`
}

export function commandHelp(command: Command): string {
  const { name, usage, summary, details } = command
  const options = Object.entries(allOptions(command)).map(
    ([option, spec]) => [optionText(option, spec), spec.help] as const,
  )
  const parts = [`vivarium ${name}: ${summary}`, `Usage: vivarium ${name} ${usage}`.trimEnd()]
  if (details !== undefined) parts.push(details.trim())
  parts.push(`Options:\n${indented(formatFields(options)).trimEnd()}`)
  if (Object.values(command.options).some(({ value }) => value === 'TIME'))
    parts.push('TIME is a duration with a unit, such as 500ms, 30s, 1.5m, 2h or 7d.')
  return `${parts.join('\n\n')}\n`
}

function optionText(name: string, { short, value }: OptionSpec): string {
  const text = `${short === undefined ? '    ' : `-${short}, `}--${name}`
  return value === undefined ? text : `${text} ${value}`
}

export function indented(text: string): string {
  return text.replaceAll(/^(?=.)/gm, '  ')
}

/**
 * Reads standard input to its end.
 *
 * @throws Failure (usage) as soon as the input exceeds `bytesMax` bytes.
 */
export async function readStdin(bytesMax: number = Infinity): Promise<Uint8Array> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > bytesMax) throw usageFailure(`standard input has more than ${bytesMax} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/**
 * Parses the value of the flag `name` as a non-negative integer. `--id` allows the larger range of
 * replica ids.
 */
export function parseInteger(name: string, text: string): number {
  if (name === '--id' ? isId(text) : /^\d{1,9}$/.test(text)) return Number(text)
  throw usageFailure(`${name} ${text}: expected a number`)
}

/** True if the text is a replica id, which is an unsigned 32-bit integer. */
export function isId(text: string): boolean {
  return /^\d{1,10}$/.test(text) && Number(text) < 2 ** 32
}
