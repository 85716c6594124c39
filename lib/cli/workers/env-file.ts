/**
 * The env file of `vivarium start --dotenv`. The flag cannot be called `--env-file`, because Node
 * takes that for itself, even after the name of a script.
 */
import { resolve } from 'node:path'
import { isInside } from '../../cluster/release-links.js'
import { reasonOf } from '../../core/base/kind.js'
import { usageFailure } from '../failure.js'
import { readText } from '../serve/config-files.js'
import { parseEnv } from './env-syntax.js'
import type { ParsedEnv } from './env-syntax.js'

const LINE_WARNINGS_MAX = 20

export class EnvFile {
  readonly #path: string | undefined

  /** @param cwd The link to the release, so that each release can have its own file. */
  constructor(cwd: string, file: string | undefined) {
    if (file === '') throw usageFailure('--dotenv is empty: expected a file')
    this.#path = file && (isInside(cwd, resolve(cwd, file)) ? resolve(cwd, file) : resolve(file))
  }

  /** Returns the variables that the file adds now. As in Node, the environment takes precedence. */
  read(): Record<string, string> {
    return Object.fromEntries(
      [...this.#parse().variables].filter(([name]) => process.env[name] === undefined),
    )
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
      const { variables, warnings } = this.#parse()
      const names = [...variables].flatMap(([name, value]) =>
        (process.env[name] ?? value) === value ? [] : name,
      )
      const overridden = `the environment of vivarium start overrides ${names.join(', ')} of ${this.#path}`
      const more = warnings.length - LINE_WARNINGS_MAX
      return [
        ...warnings.slice(0, LINE_WARNINGS_MAX).map((text) => `${this.#path}: ${text}`),
        ...(more > 0 ? [`${this.#path}: ${more} more lines have such faults`] : []),
        ...(isReadByNode ? [ofFlag] : names.length > 0 ? [overridden] : []),
      ]
    } catch (error) {
      return [reasonOf(error)]
    }
  }

  #parse(): ParsedEnv {
    const parsed = parseEnv(this.#path === undefined ? '' : readText(this.#path))
    for (const [name, value] of parsed.variables) {
      if (value.includes('\ufffd'))
        throw usageFailure(`${name} in ${this.#path} is not UTF-8 text: save it as UTF-8`)
    }
    return parsed
  }
}
