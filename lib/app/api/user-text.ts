/** Decodes text files that people have written by hand. */
import { TextDecoder } from 'node:util'
import { ignore } from './ignored-errors.js'

/**
 * Decodes UTF-8, and also UTF-16 with a byte order mark, which some editors and shells of Windows
 * write. The result has no byte order mark.
 *
 * @returns `undefined` if the bytes are not text.
 */
export function decodeUserText(bytes: Uint8Array): string | undefined {
  const [first, second] = bytes
  const isLittle = first === 0xff && second === 0xfe
  const isBig = first === 0xfe && second === 0xff
  const encoding = isLittle ? 'utf-16le' : isBig ? 'utf-16be' : 'utf-8'
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch (error) {
    ignore(error, 'decode a text', 'ERR_ENCODING_INVALID_ENCODED_DATA')
    return undefined
  }
}

/**
 * Like `decodeUserText`, but tolerates invalid UTF-8: a comment may be in Latin-1, and a secret may
 * be random bytes.
 */
export function decodeLoosely(bytes: Uint8Array): string {
  return decodeUserText(bytes) ?? Buffer.from(bytes).toString()
}

/**
 * Returns the text without empty lines and without the blanks around its lines. Its line breaks are
 * `\n`.
 */
export function tidyText(bytes: Uint8Array): string {
  const lines = decodeLoosely(bytes).split(/[\r\n]/)
  return lines.flatMap((line) => line.trim() || []).join('\n')
}

/** Reads the bytes as UTF-8, and removes only their last line break. */
export function withoutLastBreak(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString()
    .replace(/\r?\n$/, '')
}
