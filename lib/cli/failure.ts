/**
 * The exit codes of `vivarium`, and `Failure`, the error that commands throw. It has a message for
 * people and a code for scripts.
 */
import { brief } from '../core/base/brief.js'
import { codeOf, isError, reasonOf } from '../core/base/kind.js'
import { explained } from './refusal-text.js'

/** Exit codes of the command. */
export const EXIT = {
  ok: 0,
  /** The server has refused the request, or another error has occurred. */
  refused: 1,
  /** Wrong arguments, or a wrong configuration file. */
  usage: 2,
  /** No server answers. */
  unreachable: 3,
  /**
   * `vivarium lock` lost the lock and terminated its command. This is EX_TEMPFAIL of sysexits.h,
   * which few commands use themselves.
   */
  lockLost: 75,
  /** `vivarium lock` cannot start its command. Shells use 126 and 127 in the same way. */
  notExecutable: 126,
  notFound: 127,
  interrupted: 130,
} as const

export type ExitCode = (typeof EXIT)[keyof typeof EXIT]

/** An expected failure. The message is shown without a stack. */
export class Failure extends Error {
  override readonly name = 'Failure'
  readonly exitCode: number
  /** An error code for scripts, from ZooKeeper or Vivarium. */
  readonly code: string

  constructor(exitCode: number, code: string, message: string, cause?: unknown) {
    super(brief(message), cause === undefined ? undefined : { cause })
    this.exitCode = exitCode
    this.code = code
  }
}

export function usageFailure(message: string): Failure {
  return new Failure(EXIT.usage, 'USAGE', message)
}

/**
 * The error codes that mean: no server answers. For them, the exit code differs from that of a
 * refused request.
 */
const UNREACHABLE: ReadonlySet<string> = new Set([
  'CONNECTION_LOSS',
  'ECONNREFUSED',
  'ECONNRESET',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EPIPE',
  'ETIMEDOUT',
])

/**
 * Converts any error to the failure of a command. A TypeError with a code, or an error of
 * `parseArgs`, gets the exit code for wrong usage.
 */
export function failureOf(error: unknown): Failure {
  if (error instanceof Failure) return error
  const message = reasonOf(error)
  const code = codeOf(error)
  if (code === undefined) return new Failure(EXIT.refused, 'FAILED', stackOf(error), error)
  if ((isError(error) && error.name === 'TypeError') || code.startsWith('ERR_PARSE_ARGS')) {
    return new Failure(EXIT.usage, code === 'BAD_ARGUMENTS' ? code : 'USAGE', message, error)
  }
  const exitCode = UNREACHABLE.has(code) ? EXIT.unreachable : EXIT.refused
  return new Failure(exitCode, code, explained(message), error)
}

/** ZooKeeper's number for the code, if the error has one. */
export function errnoOf(error: unknown): number | undefined {
  const cause = error instanceof Failure ? error.cause : error
  if (typeof cause !== 'object' || cause === null || !('errno' in cause)) return undefined
  return typeof cause.errno === 'number' ? cause.errno : undefined
}

/** An unexpected error is a defect, so its stack is shown. */
function stackOf(error: unknown): string {
  return isError(error) ? (error.stack ?? error.message) : String(error)
}
