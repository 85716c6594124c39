/** Reads JSON that is stored, or that a user has typed. */
import { decodeTypedText } from '../app/api/typed-text.js'
import { reasonOf } from '../core/base/kind.js'
import { standardInput } from './command.js'
import { Failure, usageFailure } from './failure.js'

/** Enough for the largest value, with indentation and in UTF-16. */
const INPUT_BYTES_MAX: number = 16 * 2 ** 20

/** @returns `undefined` if the data is not JSON. */
export function jsonIn(data: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(data).toString())
  } catch {
    return undefined
  }
}

/** Parses an argument, or standard input for `-`. */
export async function typedJson(word: string): Promise<unknown> {
  const isInput = word === '-'
  const text = decodeTypedText(isInput ? await standardInput(INPUT_BYTES_MAX) : Buffer.from(word))
  if (text === undefined) throw usageFailure('the value is not text: expected JSON in UTF-8')
  try {
    return JSON.parse(text, (_key, value: unknown) => {
      if (value !== Infinity && value !== -Infinity) return value
      throw usageFailure('the value has a number that is too large for JSON')
    })
  } catch (error) {
    if (error instanceof Failure) throw error
    // The parser's message quotes the value, which may contain a secret.
    const place = / at position \d+/.exec(reasonOf(error))?.[0] ?? ''
    const hint = isInput ? '' : `. A shell needs quotes around it, as in '{"on":true}' or '"text"'`
    throw usageFailure(`the value is not JSON${place}, so nothing was stored${hint}`)
  }
}
