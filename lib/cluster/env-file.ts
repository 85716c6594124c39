/**
 * The env file of the option `dotenv`. Its flag cannot be called `--env-file`, because Node takes
 * that for itself, even after the name of a script.
 */
import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import type * as Dotenv from 'dotenv'
import { badArguments } from '../app/api/arguments.js'
import { readSettingsText } from '../app/api/settings-file.js'
import { reasonOf } from '../core/base/kind.js'
import { isInside } from './release-links.js'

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

/** Finds the files that Node reads before the program: `--env-file FILE` or `-r dotenv/config`. */
const NODE_FLAG = /(?:^|\s)--env-file(?:-if-exists)?[=\s](\S+)|\bdotenv\/config\b/g

type Variables = Record<string, string>

export class EnvFile {
  readonly #path: string | undefined
  /** The files from which Node has filled the environment of the primary. */
  readonly #filesOfNode: readonly string[]
  /** What all these files said at the start, or at the last forced reload. */
  #accepted: Variables

  /** @param cwd The link to the release, so that each release can have its own file. */
  constructor(cwd: string, file: string | undefined) {
    const pathOf = (name: string): string =>
      isInside(cwd, resolve(cwd, name)) ? resolve(cwd, name) : resolve(name)
    const flags = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ')
    this.#path = file && pathOf(file)
    this.#filesOfNode = Array.from(flags.matchAll(NODE_FLAG), ([, name = '.env']) => pathOf(name))
    this.#accepted = this.#parseAll()
  }

  /** Returns the variables that the file adds now. As in Node, the environment takes precedence. */
  read(): Variables {
    return Object.fromEntries(this.#parse().filter(([name]) => process.env[name] === undefined))
  }

  /** Like `read`, but its error completes the words "has died with". */
  readForProcess(): Variables {
    try {
      return this.read()
    } catch (cause) {
      throw new Error(`an unusable env file (${reasonOf(cause)})`, { cause })
    }
  }

  /** Returns the variables that have changed in a file, but that the environment overrides. */
  staleNames(): string[] {
    const now = this.#parseAll()
    return Object.keys({ ...this.#accepted, ...now }).filter((name) => {
      const isOverridden = (process.env[name] ?? now[name]) !== now[name]
      return isOverridden && now[name] !== this.#accepted[name]
    })
  }

  accept(): void {
    this.#accepted = this.#parseAll()
  }

  #parseAll(): Variables {
    const ofNode = this.#filesOfNode.filter((path) => existsSync(path))
    const entries = ofNode.flatMap((path) => entriesOf(readSettingsText(path, badArguments)))
    return Object.fromEntries([...entries, ...this.#parse()])
  }

  #parse(): [name: string, value: string][] {
    if (this.#path === undefined) return []
    const text = readSettingsText(this.#path, badArguments)
    // The messages show no text of the file, because that may be a secret.
    const line = firstInvalidLine(text)
    if (line !== undefined)
      throw badArguments(
        `line ${line} of ${this.#path} is neither NAME=value nor a comment. Put a value that has # or quotes in one pair of 'single quotes', with only a comment after it`,
      )
    const variables = entriesOf(text)
    for (const [name, value] of variables) {
      // As in "C:\repo".
      if (/\r(?!\n)/.test(value))
        throw badArguments(
          `${name} in ${this.#path} has \\r in double quotes, which is a carriage return. Put a path in 'single quotes'`,
        )
      // As in "C:\dir\", if the next quote is that of a line such as COLOR="#fff".
      if (/\\["'`][^\S\n]*\n\s*(?:#|(?:export\s+)?[\w.-]+\s*=)/.test(value))
        throw badArguments(
          `${name} in ${this.#path} has a backslash before a quote at the end of a line, and so includes the next line. Write a path without quotes`,
        )
    }
    return variables
  }
}

function entriesOf(text: string): [name: string, value: string][] {
  const { parse } = createRequire(import.meta.url)('dotenv') as typeof Dotenv
  // Without `fast`, a file with 40,000 empty lines can take more than a minute.
  return Object.entries(parse(text, { fast: true }))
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
