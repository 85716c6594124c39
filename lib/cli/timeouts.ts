/**
 * The flag `--timeout`: its defaults, and the message that tells the user what a slow command is
 * waiting for.
 */
import { isSet, flagValue } from './command.js'
import type { Flags } from './command.js'
import { Output } from './output.js'
import { parseDuration } from './times.js'

/** The default timeout for a server's reply, and for `status` and `top` with `--dir`. */
export const REPLY_TIMEOUT_MS = 5000
/**
 * The default timeout of the other commands with `--dir`. It is longer, because a replica cannot
 * answer while it writes to its disk.
 */
export const DIRECTORY_TIMEOUT_MS = 30_000
/** A command says what it waits for after this time. */
export const NOTE_AFTER_MS = 2000

export interface WaitOptions {
  /** In ms. */
  readonly timeout: number
  /** Tells the user, on standard error, what the command is waiting for. */
  readonly onWait: (what: string) => void
}

export function waitOptionsOf(flags: Flags, defaultMs: number): WaitOptions {
  const timeout = parseDuration('--timeout', flagValue(flags, 'timeout') ?? `${defaultMs}ms`)
  const output = new Output(isSet(flags, 'json'))
  return {
    timeout,
    onWait: (what) => output.note(`waits at most ${timeout} ms (--timeout) for ${what}`),
  }
}
