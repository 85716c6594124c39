/**
 * The output of a command. Results go to standard output, as text or, with `--json`, as one JSON
 * value per line. All other texts go to standard error. A terminal gets no control characters from
 * znodes or servers.
 */
import { errnoOf } from './failure.js'
import type { Failure } from './failure.js'

/**
 * Control characters except tabs and line breaks, and the characters that reverse the direction of
 * text.
 */
const UNSAFE = /[^\P{Cc}\t\n\r]|\r(?!\n)|[\u202a-\u202e\u2066-\u2069]/gu
const ERASE_LINE = '\r\u001b[K'

/** Escapes unsafe characters as JSON does. So a JSON text keeps its value. */
function escapeUnsafe(text: string): string {
  return text.replaceAll(UNSAFE, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** The results that wait for a slow reader are joined in groups of this many. */
const HELD_MAX = 1000
const held: Uint8Array[] = []

/** Node.js sends all waiting writes at once, which fails in Node 26 if there are more than 2²⁰. */
function print(data: string | Uint8Array): void {
  if (!process.stdout.writableNeedDrain) return void process.stdout.write(data)
  if (held.push(Buffer.from(data)) === 1) process.stdout.on('drain', printHeld)
  if (held.length === HELD_MAX) printHeld()
}

function printHeld(): void {
  process.stdout.off('drain', printHeld)
  process.stdout.write(Buffer.concat(held.splice(0)))
}

export class Output {
  readonly isJson: boolean
  #hasProgress = false

  constructor(isJson: boolean) {
    this.isJson = isJson
  }

  /**
   * Prints one result: `value` with `--json`, and otherwise what `text` returns, which must include
   * its own line breaks.
   */
  result(value: unknown, text: () => string | Uint8Array): void {
    this.endProgress()
    const exact = this.isJson ? `${JSON.stringify(value)}\n` : text()
    // Files and pipes get the exact bytes.
    print(process.stdout.isTTY ? escapeUnsafe(Buffer.from(exact).toString()) : exact)
  }

  clearScreen(): void {
    print('\u001b[H\u001b[J')
  }

  /** Shows a progress line if standard error is a terminal. The next output replaces it. */
  progress(what: string, done: number, total: number): void {
    if (!process.stderr.isTTY || this.isJson) return
    this.#hasProgress = true
    process.stderr.write(`${ERASE_LINE}${what}: ${Math.floor((100 * done) / total)} %`)
  }

  endProgress(): void {
    if (this.#hasProgress) process.stderr.write(ERASE_LINE)
    this.#hasProgress = false
  }

  /** Prints a message for the user, such as a warning, on standard error. */
  note(text: string): void {
    this.endProgress()
    process.stderr.write(
      escapeUnsafe(this.isJson ? `${JSON.stringify({ note: text })}\n` : `vivarium: ${text}\n`),
    )
  }

  failure(failure: Failure): void {
    const { code, message } = failure
    const errno = errnoOf(failure)
    const text = this.isJson
      ? JSON.stringify({ error: { code, errno, message } })
      : `vivarium: ${message.includes(code) ? '' : `${code}: `}${message}`
    process.stderr.write(escapeUnsafe(`${text}\n`))
  }
}
