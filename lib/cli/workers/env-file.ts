/**
 * The env file of `vivarium start --dotenv`. The flag cannot be called `--env-file`, because Node
 * takes that for itself, even after the name of a script.
 */
import { resolve } from 'node:path'
import * as util from 'node:util'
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
    return Object.fromEntries(this.#entries().filter(([name]) => process.env[name] === undefined))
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
    if (process.execArgv.some((flag) => flag.startsWith('--env-file'))) {
      return [
        'the variables that Node has read with --env-file keep their first values, so a reload can mix them with new ones. Use vivarium start --dotenv FILE instead of that flag',
      ]
    }
    try {
      const names = this.#entries().flatMap(([name, value]) =>
        (process.env[name] ?? value) === value ? [] : name,
      )
      const text = `the environment of vivarium start overrides ${names.join(', ')} of ${this.#path}`
      return names.length === 0 ? [] : [text]
    } catch (error) {
      return [reasonOf(error)]
    }
  }

  #entries(): [name: string, value: string][] {
    if (this.#path === undefined) return []
    const text = readText(this.#path).replaceAll(/\r\n?/g, '\n')
    // Node 24 takes the next line for the value if only blanks follow the `=`.
    const parsed = util.parseEnv(`${text.replaceAll(/=[ \t]+$/gm, '=')}\n`)
    return Object.entries(parsed as Record<string, string>).flatMap(([key, value]) => {
      // Node 20 makes preceding lines without `=` a part of the name. Later versions skip them.
      const name = /(?:^|\n)\s*(?:export\s+)?([\w.-]+)\s*$/.exec(key)?.[1]
      if (name === undefined) return []
      if (!value.includes('\ufffd')) return [[name, value]]
      throw usageFailure(`${name} in ${this.#path} is not UTF-8 text: save it as UTF-8`)
    })
  }
}
