/**
 * Shows a program's values in the console and the `vivarium` command. A plain value is shown as
 * JSON. A typed value, which JSON cannot hold, is shown as `console.log` would print it.
 */
import { inspect } from 'node:util'
import { ignore } from '../app/api/ignored-errors.js'
import { decodeValue, encodeValue, isTypedText } from '../app/api/value-text.js'

const IN_FULL = {
  depth: Infinity,
  maxArrayLength: Infinity,
  maxStringLength: Infinity,
  breakLength: Infinity,
  compact: true,
}

/** @returns `undefined` for a plain JSON value, and for `undefined`. */
export function showTyped(value: unknown): string | undefined {
  if (value === undefined || !isTypedText(encodeValue(value, Infinity))) return undefined
  return inspect(value, IN_FULL)
}

/** @returns `undefined` unless the data is the stored text of a typed value. */
export function showTypedData(data: Uint8Array): string | undefined {
  if (!isTypedText(String.fromCharCode(data[0] ?? 0))) return undefined
  try {
    return inspect(decodeValue(Buffer.from(data).toString()), IN_FULL)
  } catch (error) {
    ignore(error, 'parse a typed value', 'SyntaxError')
    return undefined
  }
}

/** The fields in which a report has the value of a store's key. Exactly one is set. */
export interface ValueFields {
  /** A plain JSON value. */
  readonly value?: unknown
  /** A value that is a Buffer. */
  readonly base64?: string
  /** Any other value, as text for people. */
  readonly typed?: string
}

export function valueFieldsOf(value: unknown): ValueFields {
  if (Buffer.isBuffer(value)) return { base64: value.toString('base64') }
  const typed = showTyped(value)
  return typed === undefined ? { value } : { typed }
}
