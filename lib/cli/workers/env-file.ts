/**
 * The env file of `vivarium start --dotenv`. The flag cannot be called `--env-file`, because Node
 * takes that for itself, even after the name of a script.
 */
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import type * as Dotenv from 'dotenv'
import { isInside } from '../../cluster/release-links.js'
import { reasonOf } from '../../core/base/kind.js'
import { usageFailure } from '../failure.js'
import { readText } from '../serve/config-files.js'

const BLANKS = String.raw`[^\S\n]*`
/** Outside of quotes, a `#` must follow a blank. */
const COMMENT = String.raw`(?<!\S)#[^\n]*`
/** The forms of a value, each with the rest of its last line. */
const VALUES = [
  // Without quotes.
  String.raw`(?:[^\s#'"\x60][^#\n]*)?(?:${COMMENT})?`,
  // Empty, as in `NAME=# comment`, but not as in `COLOR=#fff`.
  String.raw`#(?!\S)[^\n]*`,
  // In quotes, perhaps with line breaks and escaped quotes.
  ...['"', "'", '`'].map((q) => `${q}[^${q}]*(?:(?<=\\\\)${q}[^${q}]*)*${q}${BLANKS}(?:#[^\\n]*)?`),
  // As in "{"a":"b"}", but not as in "a" B="b".
  String.raw`"[^"#\n]*"[^\s;#][^#\n]*"${BLANKS}(?:${COMMENT})?`,
]
const VARIABLE = String.raw`(?:export[^\S\n]+)?[\w.-]+${BLANKS}=${BLANKS}(?:${VALUES.join('|')})`
/** Matches variables, comments and empty lines, from the start and without gaps. */
const ENTRIES = new RegExp(String.raw`${BLANKS}(?:${VARIABLE}|${COMMENT})?\n`, 'gy')

export class EnvFile {
  readonly #path: string | undefined

  /** @param cwd The link to the release, so that each release can have its own file. */
  constructor(cwd: string, file: string | undefined) {
    if (file === '') throw usageFailure('--dotenv is empty: expected a file')
    this.#path = file && (isInside(cwd, resolve(cwd, file)) ? resolve(cwd, file) : resolve(file))
  }

  /** Returns the variables that the file adds now. As in Node, the environment takes precedence. */
  read(): Record<string, string> {
    return Object.fromEntries(this.#parse().filter(([name]) => process.env[name] === undefined))
  }

  /** Like `read`, but its error completes the words "has died with". */
  readForProcess(): Record<string, string> {
    try {
      return this.read()
    } catch (cause) {
      throw new Error(`an unusable env file (${reasonOf(cause)})`, { cause })
    }
  }

  /** Returns the reasons why a new process may not get what its env file says. */
  warnings(): string[] {
    const flags = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ')
    const isReadByNode = /(^| )--env-file|\bdotenv\/config\b/.test(flags)
    const ofFlag =
      'the variables that Node has read with --env-file or dotenv/config keep their first values, so a reload can mix them with new ones. Use vivarium start --dotenv FILE instead of that flag'
    try {
      const names = this.#parse().flatMap(([name, value]) =>
        (process.env[name] ?? value) === value ? [] : name,
      )
      const overridden = `the environment of vivarium start overrides ${names.join(', ')} of ${this.#path}`
      return isReadByNode ? [ofFlag] : names.length > 0 ? [overridden] : []
    } catch (error) {
      return [reasonOf(error)]
    }
  }

  #parse(): [name: string, value: string][] {
    if (this.#path === undefined) return []
    const text = readText(this.#path)
    const { parse } = createRequire(import.meta.url)('dotenv') as typeof Dotenv
    // The messages show no text of the file, because that may be a secret.
    const line = firstInvalidLine(text)
    if (line !== undefined)
      throw usageFailure(
        `line ${line} of ${this.#path} is neither NAME=value nor a comment. Put a value that has # or quotes in one pair of 'single quotes', with only a comment after it`,
      )
    // Without `fast`, a file with 40,000 empty lines can take more than a minute.
    const variables = Object.entries(parse(text, { fast: true }))
    for (const [name, value] of variables) {
      // As in "C:\repo".
      if (/\r(?!\n)/.test(value))
        throw usageFailure(
          `${name} in ${this.#path} has \\r in double quotes, which is a carriage return. Put a path in 'single quotes'`,
        )
      // As in "C:\dir\", if the next quote is that of a line such as COLOR="#fff".
      if (/\\["'`][^\S\n]*\n\s*(?:#|(?:export\s+)?[\w.-]+\s*=)/.test(value))
        throw usageFailure(
          `${name} in ${this.#path} has a backslash before a quote at the end of a line, and so includes the next line. Write a path without quotes`,
        )
    }
    return variables
  }
}

/**
 * Returns the number of the first line that begins no entry. dotenv reports no errors: it skips
 * `NAME value`, cuts `pass#word`, and keeps the quotes of `"text";`.
 */
function firstInvalidLine(text: string): number | undefined {
  const lines = `${text.replaceAll(/\r\n?/g, '\n')}\n`
  const rest = lines.replaceAll(ENTRIES, '')
  return rest === '' ? undefined : lines.slice(0, -rest.length).split('\n').length
}
