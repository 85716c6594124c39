/** The *note* of a job: the JSON that its last attempt has left in a segment. */
import { VALUE_BYTES_MAX } from '../../../core/base/limits.js'
import { explain } from '../../../core/base/explanation.js'
import { isError, reasonOf } from '../../../core/base/kind.js'
import { encodeValue } from '../../../app/api/value-text.js'

const STACK_LENGTH_MAX = 1000
const REASON_LENGTH_MAX = 200

export interface Note {
  /** For a completed job: why its result is missing. */
  readonly error?: string | undefined
  readonly stack?: string | undefined
  /** The following fields are those of a completed job. The values are encoded (value-text.ts). */
  readonly result?: string | undefined
  readonly progress?: string | undefined
  readonly startedAt?: number | undefined
}

/** @param bytesMax A client may have a low limit for the size of a request. */
export function failureNote(error: unknown, bytesMax: number = Infinity): string {
  const text = JSON.stringify({ error: explain(error), stack: stackOf(error) })
  if (Buffer.byteLength(text) <= bytesMax) return text
  return JSON.stringify({ error: explain(error).slice(0, REASON_LENGTH_MAX) })
}

function stackOf(error: unknown): string | undefined {
  try {
    const stack = isError(error) ? error.stack : undefined
    return typeof stack === 'string' ? stack.slice(0, STACK_LENGTH_MAX) : undefined
    // oxlint-disable-next-line errors/named-catch -- a program's getter can throw anything
  } catch {
    return undefined
  }
}

/** Serializes the result at once, because the program may change it. */
export function resultNote(
  result: unknown,
  fields: Pick<Note, 'progress' | 'startedAt'>,
): { readonly text: string; readonly error?: string } {
  let error: string
  try {
    const { progress, startedAt } = fields
    const text = result === undefined ? undefined : encodeValue(result, VALUE_BYTES_MAX)
    const bytes = Buffer.byteLength(text ?? '')
    if (bytes <= VALUE_BYTES_MAX)
      return { text: JSON.stringify({ progress, startedAt, result: text }) }
    error = `the value has ${bytes} bytes; the limit is ${VALUE_BYTES_MAX}`
  } catch (thrown) {
    error = reasonOf(thrown).slice(0, REASON_LENGTH_MAX)
  }
  return { text: JSON.stringify({ ...fields, error }), error }
}

export function parseNote(bytes: Buffer | undefined): Note {
  return bytes === undefined ? {} : (JSON.parse(bytes.toString()) as Note)
}
