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
    // Without `fast`, a file with 40,000 empty lines can take more than a minute.
    const variables = Object.entries(parse(text, { fast: true }))
    for (const [name, value] of variables) {
      const fault = faultOf(text, name, value)
      if (fault !== undefined) throw usageFailure(`${name} in ${this.#path} ${fault}`)
    }
    return variables
  }
}

/** Says why dotenv's value is probably not what was meant. It never shows the value. */
function faultOf(text: string, name: string, value: string): string | undefined {
  // As in "C:\repo".
  if (/\r(?!\n)/.test(value))
    return "has \\r in double quotes, which is a carriage return. Put a path in 'single quotes'"
  // As in "text"; and in "text
  if (/^["'`]/.test(value) && text.includes(`${name}=${value}`))
    return 'has no closing quote, or text after it. Put the whole value in one pair of quotes'
  // As in pass#word and in "{"color":"#fff"}".
  if (value !== '' && [value, `"${value}"`].some((cut) => text.includes(`${name}=${cut}#`)))
    return "is cut at a #. Put the value in 'single quotes', or a space before a comment"
  return undefined
}
