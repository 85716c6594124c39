/** Decodes text that people have saved or typed. */
import { isUtf8 } from 'node:buffer'

/** Completes a sentence about input that `decodeUserText` refuses. */
export const NOT_UTF8 = 'is not UTF-8 text. If it is in UTF-16 or Latin-1, save it as UTF-8'

/**
 * Decodes UTF-8, without its byte order mark.
 *
 * @returns `undefined` for other bytes. NUL counts as such, because UTF-16 can be valid UTF-8.
 */
export function decodeUserText(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) && !bytes.includes(0) ? new TextDecoder().decode(bytes) : undefined
}

/** Removes empty lines and the blanks around each line. The line breaks of the result are `\n`. */
export function trimLines(text: string): string {
  const lines = text.split(/[\r\n]/)
  return lines.flatMap((line) => line.trim() || []).join('\n')
}
