/**
 * Parses JSON from znodes and from the command line. Also detects integers that are too large for a
 * JavaScript number, which `JSON.parse` would round without an error.
 */
import { NOT_UTF8, decodeUserText } from '../app/api/user-text.js'
import { reasonOf } from '../core/base/kind.js'
import { ignore } from '../app/api/ignored-errors.js'
import { readStdin } from './command.js'
import { Failure, usageFailure } from './failure.js'

/** Enough for the largest value, with indentation. */
const INPUT_BYTES_MAX: number = 16 * 2 ** 20
/**
 * Matches an escape, a quotation mark, an integer (perhaps with `.0`; its digits are group 1), or
 * another number.
 */
const TOKEN = /\\.|"|(\d+)(?:\.0+)?(?![\d.eE])|\d[\d.eE+-]*/g

/** @returns `undefined` if the data is not JSON. */
export function tryParseJson(data: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(data).toString())
  } catch (error) {
    ignore(error, 'parse a value', 'SyntaxError')
    return undefined
  }
}

/**
 * Returns the position of the first integer in valid JSON that parsing would change; `undefined` if
 * there is none.
 */
export function findRoundedInteger(json: string): number | undefined {
  let isInString = false
  for (const { 0: token, 1: digits, index } of json.matchAll(TOKEN)) {
    if (token === '"') isInString = !isInString
    else if (!isInString && digits !== undefined && isRounded(digits)) return index
  }
  return undefined
}

/**
 * True if parsing changes the integer. JavaScript prints a large number as the shortest digits that
 * identify it, padded with zeros. That form also counts as exact, so that a value which the command
 * has printed can be stored again.
 */
function isRounded(digits: string): boolean {
  const number = Number(digits)
  if (Number.isSafeInteger(number)) return false
  if (number === Infinity) return true
  const shortest = number.toExponential().replaceAll(/\.|e.*/g, '')
  return BigInt(number) !== BigInt(digits) && shortest.padEnd(digits.length, '0') !== digits
}

/** Parses a command-line argument as JSON, or standard input if the argument is `-`. */
export async function parseJsonArgument(arg: string): Promise<unknown> {
  const isInput = arg === '-'
  const text = decodeUserText(isInput ? await readStdin(INPUT_BYTES_MAX) : Buffer.from(arg))
  if (text === undefined) throw usageFailure(`standard input ${NOT_UTF8}`)
  try {
    const parsed: unknown = JSON.parse(text, (_key, value: unknown) => {
      if (value !== Infinity && value !== -Infinity) return value
      throw usageFailure('the value has a number that is too large for JSON')
    })
    const position = findRoundedInteger(text)
    if (position === undefined) return parsed
    throw usageFailure(
      `the integer at position ${position} of the value is too large for JavaScript and would be rounded, so nothing was stored. Write it as a string, in double quotes`,
    )
  } catch (error) {
    if (error instanceof Failure) throw error
    // The parser's message quotes the value, which may contain a secret.
    const position = / at position (\d+)/.exec(reasonOf(error))?.[1] ?? findUnexpectedToken(text)
    const hint = isInput ? '' : `. A shell needs quotes around it, as in '{"on":true}' or '"text"'`
    throw usageFailure(
      `the value is not JSON at position ${position}, so nothing was stored${hint}`,
    )
  }
}

/**
 * Node gives no position for an unexpected token, as in `{"on": True}`. The position is the length
 * of the longest prefix without that error.
 */
function findUnexpectedToken(text: string): number {
  let [low, high] = [0, text.length]
  while (low < high) {
    const middle = Math.ceil((low + high) / 2)
    if (hasUnexpectedToken(text.slice(0, middle))) high = middle - 1
    else low = middle
  }
  return low
}

function hasUnexpectedToken(text: string): boolean {
  try {
    JSON.parse(text)
    return false
  } catch (error) {
    return reasonOf(error).endsWith('is not valid JSON')
  }
}
