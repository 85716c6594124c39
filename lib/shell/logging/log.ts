/**
 * The debug log (`DEBUG=vivarium:*`). It has names, paths and numbers, but never a program's
 * values. docs/internals/logging.md has the rules.
 */
import { createRequire } from 'node:module'
import type createDebug from 'debug'
import { escaped } from '../../core/base/brief.js'
import { explain } from '../../core/base/explanation.js'
import { codeOf, isError } from '../../core/base/kind.js'

/** Objects are excluded, because they may contain a program's values. */
type LogArgument = string | number | boolean | undefined

const ARGUMENT_UNITS_MAX = 1000
const FRAMES_MAX = 4

/** One namespace of the debug log. */
export class Log {
  readonly #topic: string
  /** `undefined` until the first use, and `null` if nothing can be logged. */
  #debug: createDebug.Debugger | null | undefined

  /** @param topic The namespace, without the prefix `vivarium:`. */
  constructor(topic: string) {
    this.#topic = topic
  }

  /** Check this before you compute an argument of `debug`. */
  get isEnabled(): boolean {
    if (this.#debug === undefined) this.#debug = loadDebug()?.(`vivarium:${this.#topic}`) ?? null
    return this.#debug !== null && this.#debug.enabled
  }

  /**
   * @param format A literal with `%s` and `%d`. A user's text belongs in `args`, which are escaped.
   */
  debug(format: string, ...args: LogArgument[]): void {
    if (this.isEnabled) this.#debug!(format, ...args.map(printable))
  }

  /** Like `debug`, and adds the error's message and place. A program's error needs `errorName`. */
  failure(error: unknown, format: string, ...args: LogArgument[]): void {
    if (this.isEnabled) this.debug(`${format}: %s%s`, ...args, explain(error), placeOf(error))
  }
}

/**
 * Returns the code of a thrown value, or else its name. Its message may quote a program's values.
 */
export function errorName(thrown: unknown): string {
  try {
    return codeOf(thrown) ?? (isError(thrown) ? String(thrown.name) : `a thrown ${typeof thrown}`)
    // oxlint-disable-next-line errors/named-catch -- a program's getter can throw anything
  } catch {
    return 'an unreadable error'
  }
}

/** Returns the error's path and its first stack frames, without its message. */
export function placeOf(error: unknown): string {
  try {
    if (!isError(error)) return ''
    const { stack = '', message } = error
    const path = 'path' in error && typeof error.path === 'string' ? ` for ${error.path}` : ''
    const start = stack.indexOf(message)
    const frames =
      start < 0 ? null : stack.slice(start + message.length).match(/(?<=\n {3}) at .*/g)
    return path + (frames ?? []).slice(0, FRAMES_MAX).join(',')
    // oxlint-disable-next-line errors/named-catch -- a program's getter can throw anything
  } catch {
    return ''
  }
}

function printable(argument: LogArgument): LogArgument {
  if (typeof argument !== 'string') return argument
  const isLong = argument.length > ARGUMENT_UNITS_MAX
  return escaped(isLong ? `${argument.slice(0, ARGUMENT_UNITS_MAX)}…` : argument)
}

/**
 * The package is loaded only if `DEBUG` is set, because it would slow down each program's start.
 */
function loadDebug(): typeof createDebug | undefined {
  try {
    if (!process.env['DEBUG']) return undefined
    return createRequire(import.meta.url)('debug') as typeof createDebug
    // oxlint-disable-next-line errors/named-catch -- a bundled client lacks the package
  } catch {
    return undefined
  }
}
